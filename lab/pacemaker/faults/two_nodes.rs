//! Two nodes cannot tell a dead neighbour from a cut cable.

use crate::cluster::wait_until;
use crate::history::Hit;
use crate::trial::Trial;

/// Both shoot. `priority-fencing-delay` gives the primary the first shot.
pub(super) fn cut_off(trial: &Trial<'_>) -> Vec<Hit> {
    let (primary, secondary) = (trial.primary(), trial.secondary());
    primary.cut();
    trial.wait_until_fenced(secondary);
    primary.mend();
    vec![Hit::Machine(secondary)]
}

/// The other one may have newer data. It must be there once before one of them may be alone.
pub(super) fn boots_alone(trial: &Trial<'_>) -> Vec<Hit> {
    let (primary, secondary) = (trial.primary(), trial.secondary());
    secondary.power_off();
    primary.power_off();
    secondary.power_on();
    wait_until("the node is alone", || {
        let seen = secondary.run(&["crm_mon", "--one-shot", "--output-as=xml"]).unwrap_or_default();
        seen.contains(r#"with_quorum="false""#) && seen.contains(r#"role="Stopped""#)
    });
    assert_eq!(trial.primary(), primary, "{secondary} was promoted without quorum");
    primary.power_on();
    [primary, secondary].map(Hit::Machine).to_vec()
}

/// Both fence without a delay, and either may win.
pub(super) fn fence_race(trial: &Trial<'_>) -> Vec<Hit> {
    let set_delay =
        |delay| trial.order(&["crm_attribute", "-n", "priority-fencing-delay", "-v", delay]);
    let primary = trial.primary();
    set_delay("0");
    primary.cut();
    wait_until("one node is fenced", || !trial.fenced().is_empty());
    primary.mend();
    trial.wait_until_in_sync();
    set_delay("2s");
    vec![Hit::Machine(trial.fenced()[0])]
}
