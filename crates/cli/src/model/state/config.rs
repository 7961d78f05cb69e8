//! The running configuration, and the names it gives to nodes.

use std::time::Duration;

use corosync_cmap::{Client, Error, MemberStatus, Node, NodeId, Nodes, Value};
use quorate_codec::cmap::conf::{self, Conf};

use super::{Links, Map, Quorum, on_new_connection};
use crate::util::bytes::printable;
use crate::util::cluster::Cluster;

/// What cmap reports. All text is escaped, except in `nodes`. The default stands for an unreadable cmap.
#[derive(Clone, Debug, Default)]
pub(crate) struct Config {
    pub(crate) nodes: Nodes,
    pub(crate) cluster_name: Option<String>,
    pub(crate) version: Option<u64>,
    /// `knet`, `udpu` or `udp`.
    pub(crate) transport: Option<String>,
    pub(crate) has_reload_failed: bool,
    /// Why knet could not apply a file that corosync had accepted. Requires corosync 3.1.9 or later.
    pub(crate) reload_error: Option<String>,
}

impl Config {
    pub(crate) const TOKEN: &str = "runtime.config.totem.token";

    /// Connects and reads.
    pub(crate) async fn fetch(cluster: &Cluster) -> Result<Self, Error> {
        let fetch = || async { Self::read(&cluster.cmap().connect().await?).await };
        on_new_connection(Duration::from_secs(1), fetch).await
    }

    pub(crate) async fn read(cmap: &Client) -> Result<Self, Error> {
        let nodes = cmap.configured_nodes().await?;
        let default_transport = (!nodes.may_be_corosync_2()).then(|| "knet".to_owned());
        let (reload_error, status, in_progress, cluster_name, version, transport) = tokio::try_join!(
            text(cmap, "config.reload_error_message"),
            number(cmap, "config.reload_status"),
            number(cmap, "config.totemconfig_reload_in_progress"),
            text(cmap, "totem.cluster_name"),
            number(cmap, "totem.config_version"),
            text(cmap, "totem.transport"),
        )?;
        // 1 is CS_OK. After a syntax error corosync keeps the old status, but leaves the second key set.
        let has_reload_failed = reload_error.is_some()
            || status.is_some_and(|status| status != 1)
            || in_progress == Some(1);
        let transport = transport.or(default_transport);
        Ok(Self { nodes, cluster_name, version, transport, has_reload_failed, reload_error })
    }

    /// Restores the nodes that a refused reload has deleted from cmap. Returns the links that include
    /// them, or `None` if no node can be missing.
    ///
    /// corosync deletes the keys that a file lacks before it validates the file. The keys of nodes are
    /// numbered by position, so it deletes the last entries, whichever nodes the file has removed.
    pub(crate) async fn restore_nodes(
        &mut self,
        cluster: &Cluster,
        map: &Map,
        quorum: Option<&Quorum>,
        conf: Option<&Conf>,
    ) -> Option<Result<Links, Error>> {
        let quorum = quorum.filter(|_| self.has_reload_failed)?;
        let links = Links::fetch(cluster, &self.restored(map, quorum, conf, |_| true)).await;
        let is_linked = |node| links.as_ref().is_ok_and(|links| links.to(node).next().is_some());
        *self = self.restored(map, quorum, conf, is_linked);
        Some(links)
    }

    /// Adds the members, and the file's nodes that corosync has seen or still has links to. Those that
    /// cmap does not list get their settings from the file.
    pub(crate) fn restored(
        &self,
        map: &Map,
        quorum: &Quorum,
        conf: Option<&Conf>,
        is_linked: impl Fn(NodeId) -> bool,
    ) -> Self {
        let entries = conf.map(Conf::nodes).unwrap_or_default();
        let listed = entries.iter().filter_map(|entry| entry.id().map(NodeId::new));
        let known = listed.filter(|id| quorum.node(*id).is_some() || is_linked(*id));
        let ids = known
            .chain(quorum.members.iter().copied())
            .chain(self.nodes.iter().map(|node| node.id));
        let lost = ids.filter(|id| self.nodes.get(*id).is_none_or(|node| node.position.is_none()));
        let restore = |id: NodeId| {
            let entry = entries.iter().find(|entry| entry.id() == Some(id.get()));
            let mut node = entry.map(node_of).unwrap_or_default();
            node.id = id;
            node.votes = quorum.node(id).map(|info| info.votes).or(node.votes);
            node.status = quorum.members.contains(&id).then_some(MemberStatus::Joined);
            node.config_version = map.get(&format!("runtime.members.{id}.config_version"));
            node
        };
        let nodes = self.nodes.iter().cloned().chain(lost.map(restore)).collect();
        Self { nodes, ..self.clone() }
    }

    /// The name of a node in all output: its configured name, else its first address, else its id.
    pub(crate) fn name(&self, id: NodeId) -> String {
        let node = self.nodes.get(id).into_iter();
        let mut names = node.flat_map(|node| node.name.iter().chain(node.addresses.values()));
        names.find(|name| !name.is_empty()).map_or_else(|| id.to_string(), printable)
    }

    /// Whether there is a complete node list, and this node is not in it.
    pub(crate) fn omits(&self, id: NodeId) -> bool {
        !self.nodes.is_empty() && self.nodes.is_complete() && self.nodes.get(id).is_none()
    }
}

/// The settings of an entry in a file.
fn node_of(entry: &conf::Node<'_>) -> Node {
    let address = |link| Some((link, entry.address(link)?.into()));
    let mut node = Node::default();
    node.name = entry.name().map(Into::into);
    node.votes = Some(entry.votes());
    node.addresses = entry.links().into_iter().filter_map(address).collect();
    node
}

/// A string value as printable text, whatever its encoding.
pub(crate) fn text_of(value: &Value) -> Option<String> {
    match value {
        Value::String(bytes) => Some(printable(String::from_utf8_lossy(bytes))),
        _ => None,
    }
}

async fn text(cmap: &Client, key: &str) -> Result<Option<String>, Error> {
    Ok(cmap.find(key).await?.as_ref().and_then(text_of))
}

async fn number(cmap: &Client, key: &str) -> Result<Option<u64>, Error> {
    Ok(cmap.find(key).await?.and_then(|value: Value| value.to_integer()?.try_into().ok()))
}
