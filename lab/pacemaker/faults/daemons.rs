//! What happens to the daemons of corosync and Pacemaker on the primary's node.

use super::machines::fenced;
use crate::cluster::wait_until;
use crate::history::Hit;
use crate::trial::Trial;

pub(super) fn corosync(trial: &Trial<'_>) -> Vec<Hit> {
    let primary = trial.primary();
    primary.kill("corosync");
    fenced(trial, primary)
}

/// pacemakerd starts it again, unless another node notices first that it is gone.
pub(super) fn controld(trial: &Trial<'_>) -> Vec<Hit> {
    restarted(trial, "pacemaker-controld")
}

/// systemd starts it again, and the other daemons work on.
pub(super) fn pacemakerd(trial: &Trial<'_>) -> Vec<Hit> {
    restarted(trial, "pacemakerd")
}

fn restarted(trial: &Trial<'_>, program: &str) -> Vec<Hit> {
    let primary = trial.primary();
    let before = primary.run(&["pidof", program]);
    primary.kill(program);
    wait_until(&format!("{program} runs again, or {primary} is fenced"), || {
        let now = primary.run(&["pidof", program]);
        now.is_some() && now != before || trial.fenced().contains(&primary)
    });
    vec![Hit::Machine(primary)]
}
