//! Past faults: link downs, token losses, rejoins, retransmits and scheduling pauses.
//!
//! They are notes rather than problems, because the counts remain after the cause is gone.

use std::cmp::Reverse;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use qbipc::engine::Error;

use super::answers::Answers;
use super::finding::{Check, Finding, counted};
use super::remedy::Remedy;
use crate::model::state::{Config, Links, Pause, Totem, rejoins};
use crate::util::output::join;

/// How many nodes or links a finding names.
const MAX_NAMED: usize = 8;

const LEAD: &str = "look for the times in `journalctl -u corosync`; `quorate cmap clear all` resets \
    all counts but rejoins. Possible causes";

const CAUSES: [&str; 4] = [
    "nodes were restarted",
    "the members' timeouts differ (compare `token` in corosync.conf on all of them)",
    "the network is unreliable or congested",
    "a node was not scheduled in time (see `pauses` on every node)",
];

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
        let what = format!("corosync has recorded that {events}");
        findings.push(Finding::note(Check::History, what).remedy(Remedy::causes(LEAD, CAUSES)));
    }
    let unknown = |what, error| not_checked(Check::History, error).about(what);
    findings.extend(links.as_ref().err().map(|error| unknown("link downs", error)));
    findings.extend(totem.as_ref().err().map(|error| unknown("token losses", error)));
    if findings.is_empty() {
        // Only knet counts link downs.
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

fn times(count: u64) -> String {
    if count == 1 { "once".into() } else { format!("{count} times") }
}

/// Reports the times that corosync was not scheduled. `detection_time` is in milliseconds, and
/// `raise_advice` explains how to raise it.
pub(crate) fn pauses(
    pauses: &[Pause],
    detection_time: Option<i128>,
    raise_advice: impl FnOnce() -> Remedy,
) -> Finding {
    let Some(last) = pauses.first() else {
        return Finding::ok(Check::Pauses, "no pause is on record");
    };
    let longest = pauses.iter().map(|pause| pause.length).max().unwrap_or_default().as_millis();
    let at_least = if pauses.len() < Pause::KEPT { "" } else { "at least " };
    let times = times(pauses.len() as u64);
    let ago = ago(last.ended);
    let mut what = format!(
        "corosync was not scheduled in time {at_least}{times}, the last time {ago}, for up to {longest} ms"
    );
    if let Some(limit) = detection_time {
        what += &format!(
            "; after {limit} ms, token plus consensus, the other nodes can go on without it"
        );
    }
    let lead =
        "check for overload, swapping, and suspension or migration of the machine. Otherwise, ";
    Finding::note(Check::Pauses, what).remedy(raise_advice().after(lead))
}

/// Formats how long ago a Unix time was.
fn ago(time: Duration) -> String {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    let seconds = now.saturating_sub(time).as_secs();
    match seconds {
        0..120 => format!("{seconds} s ago"),
        120..7200 => format!("{} minutes ago", seconds / 60),
        7200..172_800 => format!("{} hours ago", seconds / 3600),
        _ => format!("{} days ago", seconds / 86_400),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pause_finding_reports_the_count_the_longest_and_the_latest() {
        assert!(pauses(&[], None, Remedy::default).to_string().starts_with("ok "));
        let pauses = [(1000, 900), (500, 3185)].map(|(ended, length)| Pause {
            ended: Duration::from_millis(ended),
            length: Duration::from_millis(length),
        });
        let found = super::pauses(&pauses, Some(1000), Remedy::default).to_string();
        assert!(found.contains("time 2 times") && found.contains("for up to 3185 ms"), "{found}");
        assert!(found.contains(" days ago") && found.contains("after 1000 ms"), "{found}");
        assert!(
            super::pauses(&[pauses[0]; 10], None, Remedy::default)
                .what
                .contains("at least 10 times")
        );
    }
}
