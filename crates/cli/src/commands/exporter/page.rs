//! The metrics of one scrape: their names, help texts and samples.

use std::fmt;
use std::time::Duration;

use prometheus_client::collector::Collector;
use prometheus_client::encoding::{
    DescriptorEncoder, EncodeCounterValue, EncodeGaugeValue, EncodeMetric,
};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;
use votequorum::{NodeId, NodeInfoFlags, NodeState};

use super::reading::{Pauses, Reading, Ring, Silence};
use crate::model::state::clients::Programs;
use crate::model::state::{
    Config, Device, Links, LocalFault, Node, Presence, Quorum, Totem, counted_device_votes, rejoins,
};
use crate::util::bytes::printable;

const STATES: [(&str, Presence); 4] = [
    ("member", Presence::Seen(NodeState::Member)),
    ("dead", Presence::Seen(NodeState::Dead)),
    ("leaving", Presence::Seen(NodeState::Leaving)),
    ("not_seen", Presence::NotSeen),
];

/// The results of one scrape.
#[derive(Debug)]
pub(super) struct Scrape {
    pub(super) quorate: Result<bool, Silence>,
    pub(super) reading: Reading,
    pub(super) pauses: Option<Pauses>,
    pub(super) took: Duration,
}

impl Collector for Scrape {
    fn encode(&self, encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let Self { quorate, reading, pauses, took } = self;
        let mut page = Page(encoder);
        page.gauge(
            "quorate_up",
            "Whether corosync answers the exporter.",
            [([], u32::from(quorate.is_ok()))],
        )?;
        page.gauge(
            "quorate_silent",
            "Whether there is a connection to corosync, but no answer in time.",
            [([], u32::from(*quorate == Err(Silence::Silent)))],
        )?;
        page.gauge(
            "ha_cluster_corosync_quorate",
            "Whether the partition of this node is quorate; 0 while that is undecided.",
            quorate.iter().map(|quorate| ([], u32::from(*quorate))),
        )?;
        if let Some(config) = &reading.config {
            encode_config(config, reading.links.is_some(), &mut page)?;
            if let Some(quorum) = &reading.quorum {
                encode_votes(quorum, config, &mut page)?;
            }
            if let Some(links) = &reading.links {
                encode_links(links, config, &mut page)?;
            }
            if let (Some(rings), Some(quorum)) = (&reading.rings, &reading.quorum) {
                encode_rings(rings, quorum, &mut page)?;
            }
        }
        if let Some(totem) = &reading.totem {
            encode_totem(totem, &mut page)?;
        }
        if let Some(pauses) = pauses {
            encode_pauses(pauses, &mut page)?;
        }
        if let Some(programs) = &reading.programs {
            encode_programs(programs, &mut page)?;
        }
        let is_complete = quorate.is_ok() && reading.problem.is_none();
        let collector = || [("collector", "corosync".to_owned())];
        page.gauge(
            "ha_cluster_scrape_success",
            "Whether everything could be read.",
            [(collector(), u32::from(is_complete))],
        )?;
        page.gauge(
            "ha_cluster_scrape_duration_seconds",
            "How long it took to read corosync.",
            [(collector(), took.as_secs_f64())],
        )
    }
}

/// `is_recent` says that corosync is known to record the outcome of reloads.
fn encode_config(config: &Config, is_recent: bool, page: &mut Page<'_>) -> fmt::Result {
    let labels = [("cluster_name", &config.cluster_name), ("transport", &config.transport)];
    page.gauge(
        "quorate_cluster_info",
        "The name of the cluster and totem's transport.",
        [(labels.map(|(name, value)| (name, value.clone().unwrap_or_default())), 1u32)],
    )?;
    // As floats, because the encoder rejects integers above i64::MAX.
    page.gauge(
        "quorate_config_version",
        "totem.config_version of this node; 0 if it is not set.",
        [([], config.version.unwrap_or(0) as f64)],
    )?;
    page.gauge(
        "quorate_node_config_version",
        "The config_version that a node last announced.",
        config
            .nodes
            .iter()
            .filter_map(|node| Some((node_labels(node.id, config), node.config_version? as f64))),
    )?;
    page.gauge(
        "quorate_config_reload_failed",
        "Whether this node rejected corosync.conf at the last reload.",
        (is_recent || config.has_reload_failed)
            .then_some(([], u32::from(config.has_reload_failed))),
    )?;
    page.gauge(
        "quorate_node_configured_votes",
        "The votes of a node in corosync.conf.",
        config.nodes.iter().map(|node| (node_labels(node.id, config), node.votes.unwrap_or(1))),
    )
}

fn encode_votes(quorum: &Quorum, config: &Config, page: &mut Page<'_>) -> fmt::Result {
    let Quorum { local, token_age, max_token_age, .. } = quorum;
    page.gauge(
        "quorate_quorum_undecided",
        "Whether corosync has yet to decide on the quorum of a new membership, or has no token.",
        [([], u32::from(quorum.undecided().is_some()))],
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
        [([], u32::from(quorum.is_too_low(config)))],
    )?;
    let peers = config.nodes.iter().filter(|node| node.id != local.node_id);
    page.counter(
        "quorate_node_rejoins",
        "How often a node has come back into the membership of this node.",
        peers.filter_map(|node| Some((node_labels(node.id, config), rejoins(node)?))),
    )?;
    let members = quorum.members().map(|node| {
        let [id, name] = node_labels(node.node_id, config);
        ([id, name, ("local", (node.node_id == local.node_id).to_string())], node.votes)
    });
    page.gauge(
        "ha_cluster_corosync_member_votes",
        "Votes of each member; the quorum device is node 0.",
        members.chain(device_votes(quorum)),
    )?;
    let sample = |node, state: &str, is_current| {
        let [id, name] = node_labels(node, config);
        ([id, name, ("state", state.to_owned())], u32::from(is_current))
    };
    page.gauge(
        "quorate_node_state",
        "1 for the state that a configured node is in.",
        Node::all(quorum, config)
            .iter()
            .filter(|node| node.presence != Presence::Removed)
            .flat_map(|node| {
                STATES.map(|(name, state)| sample(node.id, name, node.presence == state))
            }),
    )?;
    page.gauge(
        "quorate_qdevice_state",
        "1 for the state that the quorum device of a member is in.",
        quorum.devices().flat_map(|(id, device)| {
            Device::ALL.map(|state| sample(id, state.as_str(), device == state))
        }),
    )
}

/// The quorum device of the local node, whose votes count only while it votes.
fn device_votes(quorum: &Quorum) -> Option<([(&'static str, String); 3], u32)> {
    let local = &quorum.local;
    let name = local.qdevice_name.as_ref()?;
    let labels = [("node_id", "0".into()), ("node", printable(name)), ("local", false.to_string())];
    let is_registered = local.flags.contains(NodeInfoFlags::QDEVICE_REGISTERED);
    is_registered.then(|| (labels, counted_device_votes(local)))
}

fn encode_links(links: &Links, config: &Config, page: &mut Page<'_>) -> fmt::Result {
    let remote = links.remote().map(|(node, number, link)| {
        let [id, name] = node_labels(node, config);
        ([id, name, ("link", number.to_string())], link)
    });
    page.gauge(
        "quorate_link_connected",
        "Whether the link to a node is up.",
        remote.clone().map(|(labels, link)| (labels, u32::from(link.is_connected))),
    )?;
    page.gauge(
        "quorate_link_latency_seconds",
        "Average ping time of the link.",
        remote
            .clone()
            .filter_map(|(labels, link)| Some((labels, f64::from(link.latency_us()?) / 1e6))),
    )?;
    page.gauge(
        "quorate_link_mtu_bytes",
        "Largest payload of a packet on the link.",
        remote.clone().filter_map(|(labels, link)| Some((labels, link.mtu?))),
    )?;
    page.counter(
        "quorate_link_errors",
        "Packets that could not be sent over the link.",
        remote.clone().filter_map(|(labels, link)| Some((labels, link.statistics?.send_errors))),
    )?;
    page.counter(
        "quorate_link_downs",
        "How often the link went down.",
        remote.filter_map(|(labels, link)| Some((labels, link.statistics?.downs))),
    )?;
    page.gauge(
        "quorate_local_link_fault",
        "Whether a link is disabled on this node, or bound to loopback.",
        links.local_faults(config).into_iter().flat_map(|(number, found)| {
            [("disabled", LocalFault::Disabled), ("loopback", LocalFault::Loopback)].map(
                |(name, fault)| {
                    (
                        [("link", number.to_string()), ("fault", name.into())],
                        u32::from(found == Some(fault)),
                    )
                },
            )
        }),
    )
}

fn encode_rings(rings: &[Ring], quorum: &Quorum, page: &mut Page<'_>) -> fmt::Result {
    page.gauge(
        "ha_cluster_corosync_rings",
        "Whether a ring reaches all members.",
        rings.iter().map(|ring| {
            let labels = [
                ("ring_id", quorum.ring_id.to_string()),
                ("node_id", quorum.local.node_id.to_string()),
                ("number", ring.number.clone()),
                ("address", ring.address.clone()),
            ];
            (labels, u32::from(ring.reaches_members))
        }),
    )?;
    page.gauge(
        "ha_cluster_corosync_ring_errors",
        "How many rings are faulty.",
        [([], rings.iter().filter(|ring| !ring.reaches_members).count())],
    )
}

fn encode_totem(totem: &Totem, page: &mut Page<'_>) -> fmt::Result {
    page.counter(
        "quorate_token_losses",
        "How often this node noticed first that the token was lost.",
        [([], totem.token_losses)],
    )?;
    page.counter(
        "quorate_retransmits",
        "Messages that this node has sent again, because others did not receive them.",
        [([], totem.retransmits)],
    )?;
    page.counter(
        "quorate_messages_received",
        "Messages that this node has received, including its own and retransmits.",
        [([], totem.received)],
    )
}

fn encode_pauses(pauses: &Pauses, page: &mut Page<'_>) -> fmt::Result {
    let seconds = |time: Duration| [([], time.as_secs_f64())];
    page.counter(
        "quorate_pauses",
        "How often corosync was not scheduled for most of the token timeout.",
        [([], pauses.count)],
    )?;
    page.gauge(
        "quorate_last_pause_seconds",
        "The length of the last pause; 0 if none is on record.",
        seconds(pauses.last.length),
    )?;
    page.gauge(
        "quorate_last_pause_timestamp_seconds",
        "When the last pause ended; 0 if none is on record.",
        seconds(pauses.last.ended),
    )
}

fn encode_programs(programs: &Programs, page: &mut Page<'_>) -> fmt::Result {
    let programs = programs.0.iter().map(|((service, program), connections)| {
        ([("service", service.clone()), ("program", program.clone())], connections)
    });
    page.gauge(
        "quorate_ipc_connections",
        "Connections of programs to corosync.",
        programs.clone().map(|(labels, connections)| (labels, connections.count)),
    )?;
    page.gauge(
        "quorate_ipc_queued",
        "Events that wait in corosync for the program to read them.",
        programs.map(|(labels, connections)| (labels, connections.queued)),
    )
}

/// The names of labels, with their values.
pub(super) type Labels<const N: usize> = [(&'static str, String); N];

/// The encoder of metrics. A metric without samples is omitted.
#[derive(Debug)]
struct Page<'a>(DescriptorEncoder<'a>);

impl Page<'_> {
    fn gauge<const N: usize, V: EncodeGaugeValue>(
        &mut self,
        name: &str,
        help: &str,
        samples: impl IntoIterator<Item = (Labels<N>, V)>,
    ) -> fmt::Result {
        let samples = samples.into_iter().map(|(labels, value)| (labels, ConstGauge::new(value)));
        self.metric(name, help, MetricType::Gauge, samples)
    }

    /// `name` is without the suffix `_total`, which is added.
    fn counter<const N: usize, V: EncodeCounterValue>(
        &mut self,
        name: &str,
        help: &str,
        samples: impl IntoIterator<Item = (Labels<N>, V)>,
    ) -> fmt::Result {
        let samples = samples.into_iter().map(|(labels, value)| (labels, ConstCounter::new(value)));
        self.metric(name, help, MetricType::Counter, samples)
    }

    fn metric<const N: usize>(
        &mut self,
        name: &str,
        help: &str,
        kind: MetricType,
        samples: impl Iterator<Item = (Labels<N>, impl EncodeMetric)>,
    ) -> fmt::Result {
        let mut samples = samples.peekable();
        if samples.peek().is_none() {
            return Ok(());
        }
        let mut metric = self.0.encode_descriptor(name, help, None, kind)?;
        samples.try_for_each(|(labels, value)| value.encode(metric.encode_family(&labels)?))
    }
}

/// The labels of a node, which are the same in all metrics.
pub(super) fn node_labels(id: NodeId, config: &Config) -> Labels<2> {
    [("node_id", id.to_string()), ("node", config.name(id))]
}
