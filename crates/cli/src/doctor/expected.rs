//! Whether the expected votes fit the nodes.

use super::finding::{Check, Finding, counted};
use super::map::Map;
use crate::state::{Ballot, Config, Quorum};

const REMOVE: &str = "remove `expected_votes` from corosync.conf on all nodes, and run `quorate reload`: \
    it defaults to the sum";

const RESTORE: &str = "start the missing nodes, which raises the expected votes, or remove them from \
    corosync.conf. `quorate reload` restores the configured votes now, even if that costs the quorum";

/// `quorum.expected_votes`, unless corosync ignores it.
pub(crate) fn setting(map: &Map) -> Option<u64> {
    let votes = map.number("quorum.expected_votes").filter(|votes| *votes > 0 && !is_tracked(map));
    votes?.try_into().ok()
}

pub(crate) fn check(map: &Map, config: &Config, quorum: &Quorum) -> Option<Finding> {
    const CHECK: Check = Check::ExpectedVotes;
    let info = &quorum.local;
    let configured = Ballot::configured(config, info.qdevice_votes);
    if let Some(votes) = setting(map).filter(|votes| configured.allows_split(*votes)) {
        let what = format!(
            "`expected_votes` is {votes}, but {} votes are configured: two partitions that start apart \
             can both be quorate",
            configured.total()
        );
        return Some(Finding::problem(CHECK, what, REMOVE));
    }
    let (expected, ballot) = (u64::from(info.expected_votes), Ballot::running(config, quorum));
    let total = ballot.total();
    let lowered_by = quorum.lowered_by().filter(|_| expected < total);
    let what = match lowered_by {
        Some(option) => {
            format!("`{option}` has lowered the expected votes from {total} to {expected}")
        }
        None => format!("corosync expects {}, of {total} configured", counted(expected, "vote")),
    };
    if quorum.is_too_low(config) {
        let what = format!("{what}: two partitions can both reach the quorum of {}", info.quorum);
        let remedy = match lowered_by {
            _ if expected / 2 >= u8::MAX.into() => {
                "corosync keeps the quorum in 8 bits: lower `quorum_votes` to a sum below 510"
            }
            Some(_) => {
                "start the missing nodes. `wait_for_all: 1` keeps them from a quorum of their own"
            }
            None => RESTORE,
        };
        return Some(Finding::problem(CHECK, what, remedy));
    }
    // corosync adds the votes of a device only as nodes join.
    if total == 0 || (ballot.of_nodes()..=total).contains(&expected) {
        return None;
    }
    let note = Finding::note(CHECK, what);
    Some(if lowered_by.is_some() || is_tracked(map) {
        note
    } else if setting(map).is_some_and(|votes| votes != total) {
        note.remedy(REMOVE)
    } else if expected < total {
        note.remedy(RESTORE)
    } else {
        note.remedy(format!("unless that is on purpose: `quorate votes set-expected {total}`"))
    })
}

/// Whether corosync keeps the highest expected votes that it has seen.
fn is_tracked(map: &Map) -> bool {
    map.is_set("quorum.expected_votes_tracking") || map.is_set("quorum.allow_downscale")
}
