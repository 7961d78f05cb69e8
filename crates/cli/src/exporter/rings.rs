//! Rings, as ha_cluster_exporter has them: the links with the same number.

use std::fmt;

use corosync_cfg::Interface;

use super::page::Page;
use crate::bytes::printable;
use crate::state::{Config, Links, Quorum};

#[derive(Debug)]
pub(super) struct Ring {
    number: String,
    address: String,
    reaches_members: bool,
}

impl Ring {
    pub(super) fn of_links(links: &Links, config: &Config, quorum: &Quorum) -> Vec<Self> {
        let reaches_members = |ring| {
            links.remote().all(|(node, number, link)| {
                number != ring || link.is_connected || !quorum.members.contains(&node)
            })
        };
        let rings = links.local_faults(config).into_iter().map(|(number, fault)| Self {
            number: number.to_string(),
            address: links.local_address(number).unwrap_or_default().into(),
            reaches_members: fault.is_none() && reaches_members(number),
        });
        rings.collect()
    }

    /// For corosync before 3.1.1. `None` if the status does not fit the configured nodes.
    pub(super) fn of_interface(
        interface: &Interface,
        config: &Config,
        quorum: &Quorum,
    ) -> Option<Self> {
        let (name, status) = (printable(&interface.name), interface.status.to_string());
        let (number, address) = name.split_once(' ')?;
        let is_peer = |id| id != quorum.local.node_id && quorum.members.contains(&id);
        let reaches_members = match &*status {
            "OK" => true,
            "FAULTY" => false,
            // knet has a digit for each node, by id. Its second bit says that the link is connected.
            _ if status.len() == config.nodes.len() => {
                let mut links = config.nodes.iter().zip(status.chars());
                links.all(|(node, state)| !is_peer(node.id) || matches!(state, '3' | '7'))
            }
            _ => return None,
        };
        Some(Self { number: number.into(), address: address.into(), reaches_members })
    }
}

pub(super) fn encode(rings: &[Ring], quorum: &Quorum, page: &mut Page<'_>) -> fmt::Result {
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
