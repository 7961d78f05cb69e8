//! The one reader of the nodes that the daemon runs with.
//!
//! [`Client::nodes`] and its kin use it, as do the agent and the replica, which count majorities. It
//! is not part of the public API.
//!
//! A reload deletes the keys that the file lacks before corosync validates the file. If corosync then
//! refuses the file, it runs on with its old nodes and votes, but the keys stay deleted until a reload
//! succeeds. A refusal never adds or changes a key.
//!
//! The list is read just when reloads happen. Each of them deletes `nodelist.local_node_pos`, so
//! [no listing may pass that key](Client::keys).

use std::collections::{BTreeMap, BTreeSet};

use qbipc::engine::Reader;
use quorate_codec::cmap::conf::node_key;
use tracing::debug;

use crate::client::{key_of, prefix_of};
use crate::get::{Rooms, get_all};
use crate::nodes::{CONFIGURED, MEMBERS, number, split_index};
use crate::{Client, Cmap, Entry, Error, Key, Node, NodeId, Nodes, Stats, Value, Watched};

const EXPECTED_VOTES: &str = "quorum.expected_votes";
const DEVICE_MODEL: &str = "quorum.device.model";
const DEVICE_VOTES: &str = "quorum.device.votes";
const TRANSPORT: &str = "totem.transport";
const TRACKING_BARRIER: &str = "runtime.votequorum.ev_tracking_barrier";

/// The expected votes that the last accepted file or an operator has set. A refusal leaves them alone.
const BARRIER: &str = "runtime.votequorum.ev_barrier";

/// The keys that are read besides the node list.
const SETTINGS: [&str; 5] = [EXPECTED_VOTES, DEVICE_MODEL, DEVICE_VOTES, TRACKING_BARRIER, BARRIER];

/// The nodes and the vote settings that a daemon runs with.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct NodeList {
    /// Empty if there is no node list. A deleted node may have only its id and its runtime state.
    pub nodes: Nodes,
    /// How many more nodes there may be, whose ids are unknown.
    pub unidentified: usize,
    /// `quorum.expected_votes`.
    pub expected_votes: Option<u32>,
    /// Whether there is a quorum device without `quorum.device.votes`.
    pub has_default_device: bool,
    /// Whether the daemon runs with `expected_votes_tracking`.
    pub is_tracking: bool,
    /// Whether the nodes are estimated from the members and the votes, and so can change without a
    /// reload. An estimate can include nodes that were removed properly.
    pub is_estimate: bool,
    /// Set if vote settings may have been deleted before the reader saw them: the expected votes that
    /// the file or an operator had set by the first read.
    pub first_expected_votes: Option<u32>,
    /// Whether this counts nodes that a refusal has, or may have, deleted from cmap.
    has_deleted_nodes: bool,
}

impl NodeList {
    /// Returns the number of nodes, with the unidentified ones.
    pub fn count(&self) -> usize {
        self.nodes.len().saturating_add(self.unidentified)
    }

    /// Returns a line for the log, if this counts nodes that cmap does not list.
    pub fn warning(&self) -> Option<&'static str> {
        self.has_deleted_nodes.then_some(if self.is_estimate {
            "corosync refused its last reload, and nodes may be missing from cmap: every node that it \
             may run with counts, which can make this node wait. A successful reload of corosync.conf \
             repairs this"
        } else {
            "corosync refused its last reload, and nodes are missing from cmap: they still count. A \
             successful reload of corosync.conf repairs this"
        })
    }
}

/// Reads a [`NodeList`]. Keep it between reads: it remembers what a refused reload deletes.
#[derive(Debug, Default)]
pub struct NodeListReader {
    /// The keys as they were last seen, with those that a refusal has deleted since.
    keys: KeyMap,
    /// The last read without a refusal, or else the first read.
    baseline: Option<Baseline>,
}

#[derive(Clone, Copy, Debug)]
struct Baseline {
    /// Whether no key can have been deleted.
    is_intact: bool,
    barrier: Option<u32>,
}

/// Whether a list has the former members that are not known to be configured.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Former {
    Included,
    Omitted,
}

impl NodeListReader {
    /// Reads the list. After a refused reload, this briefly opens a second connection.
    ///
    /// # Errors
    ///
    /// Fails if a call times out, the client is closed, or the second connection cannot be made.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe.
    pub async fn read(&mut self, client: &Client) -> Result<NodeList, Error> {
        let (keys, runtime) = read_keys(client, &SETTINGS, read_knet_nodes).await?;
        Ok(self.evaluate(keys, runtime.as_ref()))
    }

    /// Reads the nodes with their runtime state, without the vote settings. If knet's statistics cannot
    /// be read after a refusal, the result is incomplete.
    pub(crate) async fn read_nodes(client: &Client, former: Former) -> Result<Nodes, Error> {
        let (keys, runtime) = read_keys(client, &[], try_read_knet_nodes).await?;
        let mut reader = Self::default();
        let list = reader.evaluate(keys, runtime.as_ref());
        let members = match runtime {
            Some(runtime) => runtime.members,
            None => client.entries(MEMBERS).await?,
        };
        let mut nodes = reader.keys.to_list(&members).nodes;
        for node in &list.nodes {
            nodes.add(node.id);
        }
        if former == Former::Omitted {
            nodes.retain(|node| match list.is_estimate {
                true => node.position.is_some() || node.is_member(),
                false => list.nodes.get(node.id).is_some(),
            });
        }
        nodes.set_complete(!list.is_estimate && list.unidentified == 0);
        Ok(nodes)
    }

    fn evaluate(&mut self, keys: KeyMap, runtime: Option<&Runtime>) -> NodeList {
        match runtime {
            Some(runtime) => self.restore(keys, runtime),
            None => self.accept(keys),
        }
    }

    fn accept(&mut self, keys: KeyMap) -> NodeList {
        self.baseline = Some(Baseline { is_intact: true, barrier: keys.number(BARRIER) });
        self.keys = keys;
        self.keys.to_list(&[])
    }

    /// Adds what a refused reload has deleted from `keys`.
    fn restore(&mut self, keys: KeyMap, runtime: &Runtime) -> NodeList {
        let listed = keys.to_list(&[]).nodes;
        let barrier = keys.number(BARRIER);
        let baseline = *self.baseline.get_or_insert(Baseline { is_intact: false, barrier });
        self.keys.0.extend(keys.0);

        // Higher votes mean that a reload since the baseline may have added a node.
        let remembers_all = baseline.is_intact && barrier <= baseline.barrier;
        let mut list = if !runtime.knet_nodes.is_empty() {
            self.list_of_knet(runtime, &listed)
        } else if remembers_all {
            self.keys.to_list(&[])
        } else {
            self.estimate(runtime, barrier.max(baseline.barrier).unwrap_or(0))
        };
        list.has_deleted_nodes = list.count() > listed.len();
        list.first_expected_votes = baseline.barrier.filter(|_| !baseline.is_intact);
        list
    }

    /// knet has links to the nodes of the last accepted file, unless it has rejected their settings.
    fn list_of_knet(&self, runtime: &Runtime, listed: &Nodes) -> NodeList {
        let known = self.keys.to_list(&runtime.members);
        let node =
            |id| known.nodes.get(id).cloned().unwrap_or_else(|| Node { id, ..Node::default() });
        let ids = runtime.knet_nodes.iter().copied().chain(listed.iter().map(|node| node.id));
        let nodes = ids.map(node).collect();
        NodeList { nodes, unidentified: 0, ..known }
    }

    /// Counts every node that the daemon has seen, and one more for each expected vote that these lack.
    fn estimate(&self, runtime: &Runtime, expected_votes: u32) -> NodeList {
        let known = self.keys.to_list(&runtime.members);
        let votes = known.nodes.iter().map(|node| node.votes.unwrap_or(1));
        let unexplained = votes.fold(expected_votes, u32::saturating_sub) as usize;
        NodeList { unidentified: known.unidentified.max(unexplained), is_estimate: true, ..known }
    }
}

/// The notifications for a prefix. Unlike [`Changes`](crate::Changes), this lists no keys when it lags.
pub type Notifications = Reader<Cmap>;

/// Subscribes to the keys that start with `prefix`, to learn when to read again.
///
/// # Errors
///
/// Fails if the prefix is invalid, the call times out, or the client is closed.
///
/// # Cancel safety
///
/// This function is cancel safe. Dropping the future cancels the subscription.
pub async fn subscribe(client: &Client, prefix: &str) -> Result<Notifications, Error> {
    let (_, reader) = Watched::from(prefix_of(prefix)?).subscribe(client).await?;
    Ok(reader)
}

/// The keys of the node list, and the [`SETTINGS`].
#[derive(Debug, Default)]
struct KeyMap(BTreeMap<Key, Value>);

impl KeyMap {
    /// Lists the nodes' keys, whose positions can have gaps of any length: an empty `node` section takes
    /// a position, and before corosync 3.1.10 so does each section inside `node`.
    async fn read(client: &Client, settings: &[&str]) -> Result<Self, Error> {
        let settings = settings.iter().map(|key| key_of(*key)).collect::<Result<_, _>>()?;
        let mut entries = client.entries(CONFIGURED).await?;
        entries.extend(get_all(&client.inner, None, settings, Rooms::Growing).await?);
        Ok(Self(entries.into_iter().map(|entry| (entry.key, entry.value)).collect()))
    }

    fn number(&self, key: &str) -> Option<u32> {
        self.0.get(key).and_then(number)
    }

    /// Returns what the keys say. It also has the nodes of these `members` keys.
    fn to_list(&self, members: &[Entry]) -> NodeList {
        let entries = self.0.clone().into_iter().map(|(key, value)| Entry { key, value });
        let nodes = Nodes::of(&Vec::from_iter(entries), members);
        let is_address = |key: &&Key| matches!(node_key(key.as_str()), Some((_, "ring0_addr")));
        let has = |key| self.0.contains_key(key);
        NodeList {
            unidentified: self.0.keys().filter(is_address).count().saturating_sub(nodes.len()),
            nodes,
            expected_votes: self.number(EXPECTED_VOTES),
            has_default_device: has(DEVICE_MODEL) && !has(DEVICE_VOTES),
            is_tracking: has(TRACKING_BARRIER),
            ..NodeList::default()
        }
    }
}

/// The traces of nodes that a refusal does not delete.
struct Runtime {
    /// The keys of every node that has been a member since the daemon started.
    members: Vec<Entry>,
    /// The nodes that knet has, including the local one. Empty with another transport.
    knet_nodes: BTreeSet<NodeId>,
}

/// Reads the node list and the `settings`, and after a refusal also the traces of deleted nodes.
async fn read_keys<'a, F: Future<Output = Result<BTreeSet<NodeId>, Error>>>(
    client: &'a Client,
    settings: &[&str],
    read_knet_nodes: impl Fn(&'a Client) -> F,
) -> Result<(KeyMap, Option<Runtime>), Error> {
    loop {
        let is_refused = is_reload_refused(client).await?;
        let keys = KeyMap::read(client, settings).await?;
        let runtime = if is_refused {
            let members = client.entries(MEMBERS).await?;
            let transport: Option<Value> = client.find(TRANSPORT).await?;
            let knet_nodes = match transport.as_ref().and_then(Value::as_str) {
                Some("udp" | "udpu") => BTreeSet::new(),
                _ => Box::pin(read_knet_nodes(client)).await?,
            };
            Some(Runtime { members, knet_nodes })
        } else {
            None
        };
        // A reload in between could make a shortened list look intact.
        if is_reload_refused(client).await? == is_refused {
            return Ok((keys, runtime));
        }
    }
}

/// Returns no nodes where [`read_knet_nodes`] fails, or may lack a runtime to connect in.
async fn try_read_knet_nodes(client: &Client) -> Result<BTreeSet<NodeId>, Error> {
    if !client.inner.is_in_own_runtime() {
        return Ok(BTreeSet::new());
    }
    let nodes = read_knet_nodes(client).await;
    Ok(nodes.inspect_err(|error| debug!(%error, "cannot read knet's nodes")).unwrap_or_default())
}

async fn read_knet_nodes(client: &Client) -> Result<BTreeSet<NodeId>, Error> {
    const PREFIX: &str = "stats.knet.node";
    let stats =
        Stats::builder().connect_options(client.inner.connect_options()).small().connect().await?;
    let keys = stats.keys(PREFIX).await?.collect().await?;
    let ids = keys.iter().filter_map(|key| split_index(key.as_str(), PREFIX));
    Ok(ids.map(|(id, _)| NodeId::new(id)).collect())
}

/// The status is absent before the first reload, and before corosync 3.1. 1 is `CS_OK`.
async fn is_reload_refused(client: &Client) -> Result<bool, Error> {
    Ok(client.find::<i32>("config.reload_status").await?.is_some_and(|status| status != 1))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(name: &str) -> Key {
        Key::new(name).unwrap()
    }

    fn keys(ids: &[u32], barrier: u32) -> KeyMap {
        let mut keys = BTreeMap::from([(key(BARRIER), barrier.into())]);
        for (position, id) in ids.iter().enumerate() {
            keys.insert(key(&format!("nodelist.node.{position}.nodeid")), (*id).into());
            keys.insert(key(&format!("nodelist.node.{position}.ring0_addr")), "host".into());
        }
        KeyMap(keys)
    }

    fn udpu(seen: &[u32]) -> Runtime {
        let entry = |id| Entry { key: key(&format!("{MEMBERS}{id}.status")), value: "left".into() };
        Runtime { members: seen.iter().map(entry).collect(), knet_nodes: BTreeSet::new() }
    }

    fn reader_of(ids: &[u32]) -> NodeListReader {
        let mut reader = NodeListReader::default();
        reader.accept(keys(ids, ids.len().try_into().unwrap()));
        reader
    }

    fn ids(list: &NodeList) -> Vec<u32> {
        list.nodes.iter().map(|node| node.id.get()).collect()
    }

    #[test]
    fn knet_overrules_what_was_read_and_seen_before() {
        let knet = Runtime { knet_nodes: [1, 2, 4].map(NodeId::new).into(), ..udpu(&[1, 2, 3]) };
        for mut reader in [NodeListReader::default(), reader_of(&[1, 2, 3])] {
            let list = reader.restore(keys(&[1, 2], 3), &knet);
            assert_eq!((ids(&list), list.count()), (vec![1, 2, 4], 3));
        }
    }

    /// corosync 3.1.10 accepts a node whose links knet rejects.
    #[test]
    fn a_listed_node_counts_without_statistics() {
        let knet = Runtime { knet_nodes: [1, 2, 3].map(NodeId::new).into(), ..udpu(&[1, 2, 3]) };
        for mut reader in [NodeListReader::default(), reader_of(&[1, 2, 3, 4])] {
            let list = reader.restore(keys(&[1, 2, 3, 4], 4), &knet);
            assert_eq!((ids(&list), list.warning()), (vec![1, 2, 3, 4], None));
        }
    }

    #[test]
    fn only_a_new_reader_counts_a_former_member() {
        let restore = |mut reader: NodeListReader| reader.restore(keys(&[1], 2), &udpu(&[1, 2, 3]));
        assert_eq!(ids(&restore(reader_of(&[1, 2]))), [1, 2]);
        assert_eq!(ids(&restore(NodeListReader::default())), [1, 2, 3]);
    }

    #[test]
    fn a_node_that_was_added_and_deleted_between_two_reads_counts() {
        assert_eq!(reader_of(&[1, 2]).restore(keys(&[1, 2], 3), &udpu(&[1, 2])).count(), 3);
    }

    #[test]
    fn an_estimate_shrinks_with_a_reload_and_not_with_lowered_votes() {
        let mut reader = NodeListReader::default();
        for barrier in [3, 1] {
            assert_eq!(reader.restore(keys(&[1], barrier), &udpu(&[1])).count(), 3);
        }
        let list = reader.accept(keys(&[1], 1));
        assert_eq!((list.count(), list.warning(), list.first_expected_votes), (1, None, None));
    }

    /// Every refusal deletes the ids that corosync has derived from addresses.
    #[test]
    fn an_entry_without_its_id_counts_once() {
        let mut keys = keys(&[1, 2, 3], 2);
        keys.0.retain(|key, _| !key.as_str().ends_with("nodeid"));
        let list = NodeListReader::default().restore(keys, &udpu(&[1, 2]));
        assert_eq!((ids(&list), list.unidentified), (vec![1, 2], 1));
    }

    #[test]
    fn a_running_reader_keeps_deleted_vote_settings() {
        let mut intact = keys(&[1, 2], 5);
        intact.0.insert(key(EXPECTED_VOTES), 5_u32.into());
        intact.0.insert(key("nodelist.node.1.quorum_votes"), 0_u32.into());
        let mut reader = NodeListReader::default();
        reader.accept(intact);
        let list = reader.restore(keys(&[1, 2], 5), &udpu(&[1]));
        assert_eq!((list.expected_votes, list.nodes.get(2).unwrap().votes), (Some(5), Some(0)));
        assert_eq!((list.warning(), list.first_expected_votes), (None, None));
    }
}
