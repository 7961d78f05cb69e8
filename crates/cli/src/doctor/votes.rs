//! Whether the partition is quorate, and whether the settings fit the nodes.

use corosync_cmap::{NodeId, Nodes};
use votequorum::{NodeInfo, Reason};

use super::finding::{Check, Finding};
use super::map::Map;
use crate::output::join;
use crate::state::{Config, Device, Node, Quorate, Quorum};

const NO_TOKEN: &str = "corosync cannot form a membership, even alone, and the others may be quorate \
    without it. The usual cause is the local firewall: allow corosync's UDP port (5405) in both \
    directions, also on `lo` (`nft list ruleset`)";

/// Whether this partition has enough votes.
pub(crate) fn quorum(quorum: &Quorum) -> Finding {
    let votes = quorum.votes();
    let remedy = match quorum.quorate {
        Quorate::Yes => {
            let what = format!("this partition is quorate: {votes}");
            return match quorum.token_age {
                Some(_) => Finding::ok(Check::Quorum, what),
                None => Finding::note(Check::Quorum, what)
                    .remedy("the token's age is unknown, so this may be out of date"),
            };
        }
        Quorate::Undecided(reason) => {
            let remedy = match reason {
                Reason::NoToken => NO_TOKEN,
                Reason::TokenUnreadable => "see `services`, and corosync's log",
                _ => {
                    "corosync is waiting for the quorum device, or for the members to synchronize; \
                     `quorate watch` shows the decision"
                }
            };
            return Finding::problem(
                Check::Quorum,
                quorum.why_undecided().unwrap_or_default(),
                remedy,
            );
        }
        Quorate::No if quorum.local.total_votes >= quorum.local.quorum => {
            "start the other nodes: with `wait_for_all` or `two_node`, all must join once after a start"
        }
        Quorate::No => "restore the missing nodes or the quorum device",
    };
    Finding::problem(Check::Quorum, format!("this partition is not quorate: {votes}"), remedy)
}

/// Whether the quorum device, if one is configured, votes on every member.
pub(crate) fn device(quorum: &Quorum, config: &Config) -> Vec<Finding> {
    const CHECK: Check = Check::QuorumDevice;
    if quorum.undecided().is_some() && quorum.devices().next().is_some() {
        let what = match quorum.is_synchronizing() {
            true => "the quorum device has not voted on this membership yet",
            false => "not checked while the quorum is undecided",
        };
        return vec![Finding::note(CHECK, what)];
    }
    // In a minority, withholding the vote is the device's job.
    let should_vote =
        quorum.quorate == Quorate::Yes || !Node::all(quorum, config).iter().any(Node::is_missing);
    let finding = |state| {
        let nodes = quorum.devices().filter(|(_, device)| *device == state);
        let nodes = join(nodes.map(|(id, _)| config.name(id)), ", ");
        let what = |verb| format!("the quorum device {verb} on {nodes}");
        (!nodes.is_empty()).then(|| match state {
            Device::Voting => Finding::ok(CHECK, what("votes")),
            Device::Unregistered => Finding::problem(
                CHECK,
                what("is configured but not registered"),
                "start it there: `systemctl start corosync-qdevice`, or `quorate qdevice run`",
            ),
            Device::NotAlive => Finding::problem(
                CHECK,
                what("is not alive"),
                "its daemon has died, hangs, or has not reached qnetd since it started; \
                 `corosync-qdevice-tool -s` there shows which",
            ),
            Device::NotVoting if should_vote => Finding::problem(
                CHECK,
                what("does not vote"),
                "qnetd is down or unreachable, or the device's check fails; \
                 `corosync-qdevice-tool -sv` there shows which",
            ),
            Device::NotVoting => Finding::note(CHECK, what("does not vote")).remedy(
                "it votes for another partition, or qnetd is unreachable; \
                 `corosync-qdevice-tool -sv` shows which",
            ),
        })
    };
    // Faults first.
    Device::ALL.into_iter().rev().filter_map(finding).collect()
}

/// Two nodes have no majority without each other. What is to be done about it is a setting.
pub(crate) fn two_nodes(map: &Map, config: &Config) -> Option<Finding> {
    let count = config.nodes.len();
    let is_set = |key: &str| map.number(key).map(|value| value != 0);
    Some(match (is_set("quorum.two_node") == Some(true), count) {
        (true, 2) if is_set("quorum.wait_for_all") == Some(false) => Finding::note(
            Check::TwoNodes,
            "`two_node` without `wait_for_all`: two nodes that start partitioned are both quorate",
        )
        .remedy("remove `wait_for_all: 0`, and use fencing"),
        (true, 2) => Finding::note(
            Check::TwoNodes,
            "`two_node`: two nodes that lose each other both stay quorate",
        )
        .remedy("what must not run twice needs fencing"),
        (true, _) => Finding::problem(
            Check::TwoNodes,
            format!("`two_node` is set, but {count} nodes are configured"),
            "remove it from `quorum` of corosync.conf",
        ),
        (false, 2) if !has_device(map) => Finding::note(
            Check::TwoNodes,
            match survivor(map, &config.nodes) {
                Some(id) => format!(
                    "two nodes without `two_node`: only {} stays quorate alone",
                    config.name(id)
                ),
                None => "two nodes without `two_node`: neither stays quorate alone".into(),
            },
        )
        .remedy("add a quorum device, or set `two_node: 1` and use fencing"),
        (false, _) => return None,
    })
}

/// Which of two nodes keeps quorum without the other, by votes or by `auto_tie_breaker`.
fn survivor(map: &Map, nodes: &Nodes) -> Option<NodeId> {
    let mut votes = nodes.iter().map(|node| (node.votes.unwrap_or(1), node.id));
    let (low, high) = (votes.next()?, votes.next()?);
    if low.0 != high.0 {
        return Some(low.max(high).1);
    }
    map.number("quorum.auto_tie_breaker").filter(|is_set| *is_set != 0)?;
    match map.text("quorum.auto_tie_breaker_node").unwrap_or("lowest") {
        "lowest" => Some(low.1),
        "highest" => Some(high.1),
        ids => ids.split_whitespace().find_map(|id| Some(nodes.get(id.parse::<u32>().ok()?)?.id)),
    }
}

/// Whether corosync expects the votes that the nodes have.
pub(crate) fn expected(map: &Map, nodes: &Nodes, info: &NodeInfo) -> Option<Finding> {
    let votes: u32 = nodes.iter().map(|node| node.votes.unwrap_or(1)).sum();
    let expected = info.expected_votes;
    // The votes of a device are expected too, and have no fixed default.
    if votes == expected || votes == 0 || has_device(map) {
        return None;
    }
    let what = format!("{expected} votes are expected, and the configured nodes have {votes}");
    let remedy = if map.number("quorum.expected_votes").is_some() {
        "remove `expected_votes` from `quorum` of corosync.conf: it defaults to the sum".to_owned()
    } else {
        format!("unless that is on purpose: `quorate votes set-expected {votes}`")
    };
    Some(Finding::note(Check::ExpectedVotes, what).remedy(remedy))
}

fn has_device(map: &Map) -> bool {
    map.text("quorum.device.model").is_some()
}
