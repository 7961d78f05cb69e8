use std::fmt;

use votequorum::NodeState;

use super::page::{Page, node_labels};
use crate::state::{Config, Links, LocalFault, Quorum};

pub(super) fn encode(links: &Links, config: &Config, page: &mut Page<'_>) -> fmt::Result {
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

/// Links with the same number are a ring.
pub(super) fn encode_rings(
    links: &Links,
    config: &Config,
    quorum: &Quorum,
    page: &mut Page<'_>,
) -> fmt::Result {
    let is_member = |id| quorum.node(id).is_some_and(|node| node.state == NodeState::Member);
    let reaches_members = |ring| {
        links
            .remote()
            .all(|(node, number, link)| number != ring || link.is_connected || !is_member(node))
    };
    let faults = links.local_faults(config).into_iter();
    let rings: Vec<_> =
        faults.map(|(ring, fault)| (ring, fault.is_none() && reaches_members(ring))).collect();
    page.gauge(
        "ha_cluster_corosync_rings",
        "Whether a ring reaches all members.",
        rings.iter().map(|(number, is_healthy)| {
            let labels = [
                ("ring_id", quorum.ring_id.to_string()),
                ("node_id", links.local.to_string()),
                ("number", number.to_string()),
                ("address", links.local_address(*number).unwrap_or_default().into()),
            ];
            (labels, u32::from(*is_healthy))
        }),
    )?;
    page.gauge(
        "ha_cluster_corosync_ring_errors",
        "How many rings are faulty.",
        [([], rings.iter().filter(|(_, is_healthy)| !is_healthy).count())],
    )
}
