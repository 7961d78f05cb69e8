use std::fmt;

use super::page::{Page, node_labels};
use crate::state::Config;

/// `is_recent` says that corosync is known to record the outcome of reloads.
pub(super) fn encode(config: &Config, is_recent: bool, page: &mut Page<'_>) -> fmt::Result {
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
