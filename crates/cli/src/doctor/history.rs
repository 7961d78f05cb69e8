//! What went wrong since corosync started. These are notes: the counts stay after the cause is gone.

use std::cmp::Reverse;

use qbipc::engine::Error;

use super::answers::Answers;
use super::finding::{Check, Finding, counted};
use crate::output::join;
use crate::state::{Config, Links, Totem, rejoins};

/// How many nodes or links a finding names.
const MAX_NAMED: usize = 8;

const REMEDY: &str = "unless nodes were restarted, look for an unreliable or congested network, and at \
    `pauses` on every node. `journalctl -u corosync` has the times; `quorate cmap clear all` resets all \
    counts but rejoins";

pub(crate) fn check(
    config: &Config,
    answers: &Answers,
    not_checked: impl Fn(Check, &Error) -> Finding,
) -> Vec<Finding> {
    let Answers { links, totem, .. } = answers;
    let downs = links.iter().flat_map(Links::remote).filter_map(|(node, number, link)| {
        Some((format!("link {number} to {}", config.name(node)), link.statistics?.downs))
    });
    let downs: Vec<_> = downs.collect();
    let has_links = !downs.is_empty();
    let rejoins =
        config.nodes.iter().filter_map(|node| Some((config.name(node.id), rejoins(node)?)));
    let Totem { token_losses, retransmits, .. } = totem.as_ref().copied().unwrap_or_default();
    let events = [
        worst(downs).map(|links| format!("links went down: {links}")),
        (token_losses > 0).then(|| format!("the token was lost {}", times(token_losses))),
        worst(rejoins.collect()).map(|nodes| format!("nodes left and rejoined: {nodes}")),
        (retransmits > 0).then(|| format!("this node made {}", counted(retransmits, "retransmit"))),
    ];
    let events = join(events.into_iter().flatten(), "; ");
    let mut findings = Vec::new();
    if !events.is_empty() {
        let what = format!("since corosync started, {events}");
        findings.push(Finding::note(Check::History, what).remedy(REMEDY));
    }
    let unknown = |what, error| not_checked(Check::History, error).about(what);
    findings.extend(links.as_ref().err().map(|error| unknown("link downs", error)));
    findings.extend(totem.as_ref().err().map(|error| unknown("token losses", error)));
    if findings.is_empty() {
        // Only knet counts them.
        let downs = if has_links { "link downs, " } else { "" };
        let what = format!("no {downs}token losses, rejoins or retransmits are on record");
        findings.push(Finding::ok(Check::History, what));
    }
    findings
}

/// The highest counts with their names; `None` if all are zero.
fn worst(mut counts: Vec<(String, u64)>) -> Option<String> {
    counts.retain(|(_, count)| *count > 0);
    counts.sort_by_key(|(_, count)| Reverse(*count));
    let named = counts.iter().map(|(name, count)| format!("{name} {}", times(*count)));
    let more = (counts.len() > MAX_NAMED).then(|| format!("and {} more", counts.len() - MAX_NAMED));
    (!counts.is_empty()).then(|| join(named.take(MAX_NAMED).chain(more), ", "))
}

pub(super) fn times(count: u64) -> String {
    if count == 1 { "once".into() } else { format!("{count} times") }
}
