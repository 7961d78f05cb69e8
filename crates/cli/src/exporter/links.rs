use std::fmt;

use super::page::{Page, node_labels};
use crate::state::{Config, Links, LocalFault};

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
