use std::fmt;

use votequorum::{NodeInfoFlags, NodeState};

use super::page::{Page, node_labels};
use crate::bytes::printable;
use crate::state::{Config, Device, Node, Presence, Quorum, counted_device_votes, rejoins};

/// The votes of the nodes, and their states.
#[derive(Debug)]
pub(super) struct Votes(pub(super) Quorum);

const STATES: [(&str, Presence); 4] = [
    ("member", Presence::Seen(NodeState::Member)),
    ("dead", Presence::Seen(NodeState::Dead)),
    ("leaving", Presence::Seen(NodeState::Leaving)),
    ("not_seen", Presence::NotSeen),
];

impl Votes {
    pub(super) fn encode(&self, config: &Config, page: &mut Page<'_>) -> fmt::Result {
        let Quorum { local, token_age, max_token_age, .. } = &self.0;
        page.gauge(
            "quorate_quorum_undecided",
            "Whether corosync has yet to decide on the quorum of a new membership, or has no token.",
            [([], u32::from(self.0.undecided().is_some()))],
        )?;
        page.gauge(
            "quorate_token_age_seconds",
            "An upper bound on the time since this node received the token.",
            token_age.map(|age| ([], age.as_secs_f64())),
        )?;
        page.gauge(
            "quorate_token_age_limit_seconds",
            "The age of the token beyond which the quorum is undecided.",
            token_age.map(|_| ([], max_token_age.as_secs_f64())),
        )?;
        page.gauge(
            "ha_cluster_corosync_quorum_votes",
            "Votes that are expected, that are present, and that are needed for quorum.",
            [
                ("expected_votes", local.expected_votes),
                ("highest_expected", local.highest_expected),
                ("total_votes", local.total_votes),
                ("quorum", local.quorum),
            ]
            .map(|(kind, votes)| ([("type", kind.to_owned())], votes)),
        )?;
        page.gauge(
            "quorate_quorum_too_low",
            "Whether two partitions can both reach the current quorum.",
            [([], u32::from(self.0.is_too_low(config)))],
        )?;
        let peers = config.nodes.iter().filter(|node| node.id != local.node_id);
        page.counter(
            "quorate_node_rejoins",
            "How often a node has come back into the membership of this node.",
            peers.filter_map(|node| Some((node_labels(node.id, config), rejoins(node)?))),
        )?;
        let members = self.0.members().map(|node| {
            let [id, name] = node_labels(node.node_id, config);
            ([id, name, ("local", (node.node_id == local.node_id).to_string())], node.votes)
        });
        page.gauge(
            "ha_cluster_corosync_member_votes",
            "Votes of each member; the quorum device is node 0.",
            members.chain(self.device()),
        )?;
        let sample = |node, state: &str, is_current| {
            let [id, name] = node_labels(node, config);
            ([id, name, ("state", state.to_owned())], u32::from(is_current))
        };
        page.gauge(
            "quorate_node_state",
            "1 for the state that a configured node is in.",
            Node::all(&self.0, config)
                .iter()
                .filter(|node| node.presence != Presence::Removed)
                .flat_map(|node| {
                    STATES.map(|(name, state)| sample(node.id, name, node.presence == state))
                }),
        )?;
        page.gauge(
            "quorate_qdevice_state",
            "1 for the state that the quorum device of a member is in.",
            self.0.devices().flat_map(|(id, device)| {
                Device::ALL.map(|state| sample(id, state.as_str(), device == state))
            }),
        )
    }

    /// The quorum device of the local node, whose votes count only while it votes.
    fn device(&self) -> Option<([(&'static str, String); 3], u32)> {
        let local = &self.0.local;
        let name = local.qdevice_name.as_ref()?;
        let labels =
            [("node_id", "0".into()), ("node", printable(name)), ("local", false.to_string())];
        let is_registered = local.flags.contains(NodeInfoFlags::QDEVICE_REGISTERED);
        is_registered.then(|| (labels, counted_device_votes(local)))
    }
}
