//! Reads the [`Topology`] from cmap.

use std::net::IpAddr;
use std::time::Duration;

use corosync_cmap::node_list::NodeListReader;
use corosync_cmap::{Client, Node};
use tokio::net::lookup_host;

use super::protocol::Topology;
use crate::error::Error;

#[derive(Default)]
pub(crate) struct TopologyReader {
    node_list: NodeListReader,
    /// What the last read has to say about a refused reload.
    pub(super) warning: Option<&'static str>,
}

impl TopologyReader {
    /// Reads corosync's configuration. Without `address`, the node's first link is its HA address.
    pub(crate) async fn read(
        &mut self,
        node: &str,
        address: Option<&str>,
    ) -> Result<Topology, Error> {
        let client = Client::connect().await?;
        let list = self.node_list.read(&client).await?;
        self.warning = list.warning();
        let mut detection = Duration::ZERO;
        for key in ["runtime.config.totem.token", "runtime.config.totem.consensus"] {
            detection += Duration::from_millis(client.get::<u32>(key).await.unwrap_or(0).into());
        }
        let address = match address {
            Some(address) if address.parse::<IpAddr>().is_ok() => address.to_owned(),
            // The daemon would take a name for an address of its external IPC.
            Some(name) => {
                let mut found =
                    lookup_host((name, 0)).await.into_iter().flatten().map(|socket| socket.ip());
                let found = found.find(|ip| !ip.is_loopback() || list.count() == 1);
                found.ok_or_else(|| Error::BadAddress(name.to_owned()))?.to_string()
            }
            None => {
                // Nodes need not have names in corosync.conf.
                let id: u32 = client.get("runtime.votequorum.this_node_id").await?;
                let own = list.nodes.by_name(node).or_else(|| list.nodes.get(id));
                let unknown = || Error::NoAddress(node.to_owned());
                let link = own.and_then(first_link).ok_or_else(unknown)?;
                let found = lookup_host((link, 0)).await.ok().and_then(|mut all| all.next());
                found.ok_or_else(unknown)?.ip().to_string()
            }
        };
        // A multicast cluster can do without a node list.
        let nodes = match list.count() {
            0 => list.expected_votes.ok_or(Error::NoNodes)? as usize,
            nodes => nodes,
        };
        Ok(Topology { address, nodes, detection })
    }
}

/// Returns the address of a node's first link. If a refused reload has deleted the configured ones,
/// it is taken from those in use, which have the form `r(0) ip(192.0.2.1) r(1) ip(..)`.
fn first_link(node: &Node) -> Option<&str> {
    if let Some(configured) = node.addresses.values().next() {
        return Some(configured);
    }
    let mut words = node.ip.as_deref()?.split_whitespace();
    words.find_map(|word| word.strip_prefix("ip(")?.strip_suffix(')'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_address_in_use_stands_in_for_a_deleted_one() {
        let mut node = Node::default();
        assert_eq!(first_link(&node), None);
        node.ip = Some("r(0) ip(2001:db8::3) r(1) ip(192.0.2.3) ".to_owned());
        assert_eq!(first_link(&node), Some("2001:db8::3"));
        node.addresses.insert(1, "n3".to_owned());
        assert_eq!(first_link(&node), Some("n3"));
    }
}
