//! The top of the screen: the verdict, then the faults.

use std::fmt::Display;

use anstyle::{AnsiColor, Style};

use crate::model::state::{Device, State};
use crate::util::explain;
use crate::util::line::Line;
use crate::util::node_table::or_absent;
use crate::util::output::{BAD, join};

const GOOD: Style = AnsiColor::Green.on_default();

const WARNING: Style = AnsiColor::Yellow.on_default();

pub(super) fn unknown(why: impl Display, width: usize) -> Vec<Line> {
    let mut lines = vec![Line::new("Quorate: unknown", BAD.bold())];
    lines.extend(Line::new(why, Style::new()).wrapped(width));
    lines
}

pub(super) fn of(state: &State, width: usize) -> Vec<Line> {
    let State { quorum, config, .. } = state;
    let why = quorum.why_undecided().unwrap_or_else(|| quorum.votes());
    let verdict = format!("Quorate: {} ({why})", quorum.quorate.as_str());
    let style = if state.is_quorate() { GOOD } else { BAD };
    let mut lines = Line::new(verdict, style.bold()).wrapped(width);
    if quorum.is_too_low(config) {
        let risk = match quorum.partition().two_node {
            true => "`two_node` is set for more than two nodes: two partitions can both be quorate",
            false => "Expected votes are too low: two partitions can both be quorate",
        };
        lines.extend(Line::new(risk, BAD).wrapped(width));
    }
    lines.extend(faults(state));
    let missing = state.missing.iter().map(|missing| ("Links are unknown", &missing.error));
    let age = quorum.token_error.iter().map(|error| ("The quorum may be out of date", error));
    for (what, error) in missing.chain(age) {
        let warning = Line::new(format_args!("{what}: {}", explain::text(error)), WARNING);
        lines.extend(warning.wrapped(width));
    }
    let cluster = format!(
        "Node {}, cluster {}, config version {}, ring {}",
        config.name(quorum.local.node_id),
        or_absent(config.cluster_name.as_ref()),
        or_absent(config.version),
        quorum.ring_id,
    );
    lines.extend(Line::new(cluster, Style::new()).wrapped(width));
    lines
}

/// A line for each kind of fault. The count comes first, because the list may be clipped.
fn faults(state: &State) -> impl Iterator<Item = Line> {
    let State { quorum, config, links, .. } = state;
    let absent = state.nodes().into_iter().filter(|node| node.is_missing()).map(|node| node.name);
    let down = links
        .remote()
        .filter(|(node, _, link)| !link.is_connected && quorum.members.contains(node))
        .map(|(node, number, _)| format!("link {number} to {}", config.name(node)));
    let silent = quorum.devices().filter(|(_, device)| *device != Device::Voting);
    let kinds: [(_, Vec<_>); 3] = [
        ("Missing nodes", absent.collect()),
        ("Links down", down.collect()),
        ("Quorum device not voting", silent.map(|(node, _)| config.name(node)).collect()),
    ];
    kinds.into_iter().filter(|(_, faults)| !faults.is_empty()).map(|(kind, faults)| {
        Line::new(format_args!("{kind} ({}): {}", faults.len(), join(&faults, ", ")), BAD)
    })
}
