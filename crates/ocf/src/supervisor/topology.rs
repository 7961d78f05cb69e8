//! Reads the [`Topology`] from cmap.

use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use corosync_cmap::node_list::{NodeList, NodeListReader};
use corosync_cmap::{Client, Node};
use serde::{Deserialize, Serialize};
use tokio::net::lookup_host;

use super::protocol::Topology;
use crate::error::Error;
use crate::files;

/// The expected votes that a file or an operator has set. A refused reload leaves them alone.
const EXPECTED_VOTES: &str = "runtime.votequorum.ev_barrier";

pub(crate) struct TopologyReader {
    node_list: NodeListReader,
    /// The file with the last [`Census`].
    census: PathBuf,
    /// What the last read has to say about a refused reload.
    pub(super) warning: Option<&'static str>,
    /// Whether the last read has had to estimate the nodes.
    pub(crate) has_estimated: bool,
}

/// The last count of the nodes that was certain. It outlasts a supervisor, whose successor may find
/// only what a refused reload has left of the list.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
struct Census {
    nodes: usize,
    expected_votes: Option<u32>,
}

impl TopologyReader {
    pub(crate) fn new(run_directory: &Path) -> Self {
        let census = run_directory.join("nodes");
        Self { node_list: NodeListReader::default(), census, warning: None, has_estimated: false }
    }

    /// Reads corosync's configuration. Without `address`, the node's first link is its HA address.
    pub(crate) async fn read(
        &mut self,
        node: &str,
        address: Option<&str>,
    ) -> Result<Topology, Error> {
        let client = Client::builder().small().connect().await?;
        let expected_votes = client.find(EXPECTED_VOTES).await?;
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
        Ok(Topology { address, nodes: self.count(&list, expected_votes)?, detection })
    }

    fn count(&mut self, list: &NodeList, expected_votes: Option<u32>) -> Result<usize, Error> {
        let last = files::read_json::<Census>(&self.census);
        // Higher votes mean that a reload since the census may have added a node.
        let valid = last.filter(|last| list.is_estimate && expected_votes <= last.expected_votes);
        self.has_estimated = list.is_estimate && valid.is_none();
        if let Some(census) = valid {
            let is_present = |node: &&Node| node.position.is_some() || node.is_member();
            return Ok(census.nodes.max(list.nodes.iter().filter(is_present).count()));
        }
        // A multicast cluster can do without a node list.
        let nodes = match list.count() {
            0 => list.expected_votes.ok_or(Error::NoNodes)? as usize,
            nodes => nodes,
        };
        if list.is_estimate {
            return Ok(last.map_or(nodes, |last| last.nodes.max(nodes)));
        }
        let census = Census { nodes, expected_votes };
        if last != Some(census) {
            let _not_kept = files::write_json(&self.census, &census);
        }
        Ok(nodes)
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

    /// A list with these configured nodes, and those that are only known as former members.
    fn list(configured: u32, former: u32, is_estimate: bool) -> NodeList {
        let node = |index: u32| {
            let mut node = Node::default();
            node.id = (index + 1).into();
            node.position = (index < configured).then_some(index);
            node
        };
        let mut list = NodeList::default();
        list.nodes = (0..configured + former).map(node).collect();
        list.is_estimate = is_estimate;
        list
    }

    #[test]
    fn a_new_supervisor_counts_as_its_predecessor_after_a_refused_reload() {
        let directory = tempfile::tempdir().unwrap();
        let count = |list: NodeList, votes| {
            let mut reader = TopologyReader::new(directory.path());
            (reader.count(&list, Some(votes)).unwrap(), reader.has_estimated)
        };
        assert_eq!(count(list(2, 3, true), 3), (5, true), "there is no census");
        assert_eq!(count(list(3, 0, false), 3), (3, false));
        assert_eq!(count(list(2, 0, true), 2), (3, false), "the deleted node was never seen");
        assert_eq!(count(list(3, 4, true), 3), (3, false), "four nodes were removed properly");
        assert_eq!(count(list(4, 0, true), 3), (4, false), "a node without votes was added");
        assert_eq!(count(list(3, 1, true), 4), (4, true), "a node was added, and then deleted");
    }

    #[test]
    fn a_released_census_still_counts() {
        let directory = tempfile::tempdir().unwrap();
        let census = crate::released::released("1e0ff8ab", "run/nodes");
        std::fs::write(directory.path().join("nodes"), census).unwrap();
        let mut reader = TopologyReader::new(directory.path());
        assert_eq!(reader.count(&list(2, 0, true), Some(3)).unwrap(), 3);
        assert!(!reader.has_estimated);
    }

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
