use votequorum::{Event, LossReason, Node, RingId};

use crate::extra_info;
use crate::output::BAD;
use crate::state::{Config, Presence};

/// An event for people, with the names of the nodes.
pub(super) fn of(event: &Event, config: &Config) -> String {
    let name = |id| config.name(id);
    match event {
        Event::Nodelist(nodelist) => {
            let members: Vec<_> = nodelist.nodes.iter().copied().map(name).collect();
            format!("ring {}: members {}", nodelist.ring_id, members.join(" "))
        }
        Event::Quorum(quorum) => {
            let state = |node: Node| {
                format!("{} {}", name(node.id), Presence::of(node.id, node.state, config))
            };
            let mut nodes: Vec<_> = quorum.nodes().collect();
            nodes.sort_by_key(|node| node.id);
            let nodes: Vec<_> = nodes.into_iter().map(state).collect();
            let quorate = match quorum.quorate {
                true => "quorate".to_owned(),
                false => format!("{BAD}NOT quorate{BAD:#}"),
            };
            let device = if quorum.device().is_some() { "; quorum device registered" } else { "" };
            format!("{quorate}: {}{device}", nodes.join(", "))
        }
        Event::ExpectedVotes(expected) => {
            format!("expected votes: {}", expected.expected_votes)
        }
        Event::QdeviceExtraInfo(extra) => {
            format!(
                "quorum device of node {}: {}",
                name(extra.node),
                extra_info::as_text(&extra.info)
            )
        }
        Event::Unknown(unknown) => format!("unknown notification {}", unknown.id),
        Event::Lagged { missed } => format!("events missed because they came too fast: {missed}"),
        Event::Lost { reason } => format!("connection lost: {}", loss(*reason)),
        Event::Restored => "connection restored".into(),
        other => format!("{other:?}"),
    }
}

pub(super) fn undecided(ring: RingId) -> String {
    format!("{BAD}undecided{BAD:#}: waiting for the quorum of ring {ring}")
}

fn loss(reason: LossReason) -> String {
    match reason {
        LossReason::Disconnected => "corosync has closed it".into(),
        LossReason::Protocol => "corosync has broken the protocol".into(),
        other => format!("{other:?}"),
    }
}
