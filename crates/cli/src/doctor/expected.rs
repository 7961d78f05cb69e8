//! Whether the expected votes fit the nodes.

use votequorum::NodeInfoFlags;

use super::adviser::{Adviser, RELOAD};
use super::finding::{Check, Finding, counted};
use crate::consequences::{Change, Edit, Running};
use crate::state::{Ballot, Map, Quorum};

/// `quorum.expected_votes`, unless corosync ignores it.
fn setting(map: &Map) -> Option<u64> {
    let votes = map.number("quorum.expected_votes").filter(|votes| *votes > 0 && !is_tracked(map));
    votes?.try_into().ok()
}

pub(super) fn check(quorum: &Quorum, adviser: Adviser<'_>) -> Option<Finding> {
    const CHECK: Check = Check::ExpectedVotes;
    let Running { map, config, .. } = adviser.running;
    let remove = || {
        let action = format!("remove `expected_votes`, which defaults to the sum, {RELOAD}");
        adviser.reload(&Edit::RemoveExpectedVotes, &action)
    };
    let restore = || {
        let action = format!(
            "they rise as the missing nodes join. To restore the configured votes now, {RELOAD}"
        );
        adviser.reload(&Edit::None, &action)
    };
    let info = &quorum.local;
    let configured = Ballot::configured(config, info.qdevice_votes);
    if let Some(votes) = setting(map).filter(|votes| configured.allows_split(*votes)) {
        let what = format!(
            "`expected_votes` is {votes}, but {} votes are configured: two partitions that start apart \
             can both be quorate",
            configured.total()
        );
        return Some(Finding::problem(CHECK, what, remove()));
    }
    let expected = u64::from(info.expected_votes);
    let ballot = Ballot::running(config, quorum);
    let total = ballot.total();
    let lowered_by = quorum.lowered_by().filter(|_| expected < total);
    let what = match lowered_by {
        Some(option) => {
            format!("`{option}` has lowered the expected votes from {total} to {expected}")
        }
        None => format!("corosync expects {}, of {total} configured", counted(expected, "vote")),
    };
    // The check of two nodes reports a quorum that `two_node` lowers.
    if quorum.is_too_low(config) && !info.flags.contains(NodeInfoFlags::TWONODE) {
        let what = format!("{what}: two partitions can both reach the quorum of {}", info.quorum);
        let remedy = match lowered_by {
            _ if expected / 2 >= u8::MAX.into() => {
                "corosync keeps the quorum in 8 bits: lower `quorum_votes` to a sum below 510".into()
            }
            Some(_) => {
                "let the missing nodes join. `wait_for_all: 1` keeps them from a quorum of their own".into()
            }
            None => restore(),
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
        note.remedy(remove())
    } else if expected < total {
        note.remedy(restore())
    } else {
        let action = format!("unless that is on purpose: `quorate votes set-expected {total}`");
        note.remedy(adviser.advise(Change::ExpectedVotes(total.try_into().ok()?), &action))
    })
}

/// Whether corosync keeps the highest expected votes that it has seen.
fn is_tracked(map: &Map) -> bool {
    map.is_set("quorum.expected_votes_tracking") || map.is_set("quorum.allow_downscale")
}
