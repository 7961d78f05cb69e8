//! What happens to a whole node, which is fenced for it.

use crate::history::Hit;
use crate::node::Node;
use crate::trial::Trial;

pub(super) fn power_loss(trial: &Trial<'_>) -> Vec<Hit> {
    let primary = trial.primary();
    primary.power_off();
    fenced(trial, primary)
}

pub(super) fn freeze(trial: &Trial<'_>) -> Vec<Hit> {
    let primary = trial.primary();
    primary.freeze();
    fenced(trial, primary)
}

pub(super) fn cut_off(trial: &Trial<'_>) -> Vec<Hit> {
    cut(trial, trial.primary())
}

pub(super) fn secondary_cut_off(trial: &Trial<'_>) -> Vec<Hit> {
    cut(trial, trial.secondary())
}

fn cut(trial: &Trial<'_>, node: Node) -> Vec<Hit> {
    node.cut();
    let hits = fenced(trial, node);
    node.mend();
    hits
}

pub(super) fn fenced(trial: &Trial<'_>, node: Node) -> Vec<Hit> {
    trial.wait_until_fenced(node);
    vec![Hit::Machine(node)]
}
