use std::collections::BTreeMap;
use std::fmt;

use quorate_codec::cmap::Value;
use quorate_codec::corosync::NodeId;

use crate::keys::Entry;

/// The cluster's nodes, ordered by id.
///
/// Includes configured nodes and nodes that the daemon has seen. Returned by
/// [`Client::nodes`](crate::Client::nodes).
///
/// # Examples
///
/// ```
/// use corosync_cmap::Client;
/// # use quorate_fixtures::corosync::engine::ServiceName;
/// # use quorate_fixtures::corosync::FakeCorosync;
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// # let fake = FakeCorosync::start([1, 2, 3])?;
/// # let builder = Client::builder().service(fake.name_of(ServiceName::Cmap)).server_uids([fake.uid()]);
/// # let client = builder.connect().await?;
/// let nodes = client.nodes().await?;
/// for node in &nodes {
///     println!("{}: {:?}, member: {}", node.id, node.addresses.get(&0), node.is_member());
/// }
/// assert_eq!(nodes.len(), 3);
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Nodes {
    by_id: BTreeMap<NodeId, Node>,
    /// The daemon has member keys, but for none of these nodes.
    has_unlisted_members: bool,
    /// The daemon may run with other nodes too.
    is_incomplete: bool,
}

/// A node's configuration and runtime state.
///
/// A field is `None` if it is not configured or the daemon does not know it.
#[derive(Clone, Debug, Default, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
#[non_exhaustive]
pub struct Node {
    /// The node id.
    pub id: NodeId,
    /// The node's index in the configuration: the `N` in `nodelist.node.N`. This is not the node
    /// id.
    pub position: Option<u32>,
    /// The configured name (`nodelist.node.N.name`).
    pub name: Option<String>,
    /// The configured host names or addresses, by link number `M` (`nodelist.node.N.ringM_addr`).
    pub addresses: BTreeMap<u8, String>,
    /// The configured votes (`nodelist.node.N.quorum_votes`). votequorum defaults to 1.
    pub votes: Option<u32>,
    /// The membership status (`runtime.members.ID.status`).
    pub status: Option<MemberStatus>,
    /// The addresses in use, formatted as by corosync's tools (`runtime.members.ID.ip`).
    pub ip: Option<String>,
    /// The number of times the node has joined since the daemon started
    /// (`runtime.members.ID.join_count`).
    pub join_count: Option<u64>,
    /// The version of the node's configuration (`runtime.members.ID.config_version`).
    pub config_version: Option<u64>,
}

/// Whether a node is a member of the local node's partition.
///
/// Use this for display only: any cmap client can overwrite it, and it changes slightly before or
/// after the other services do.
///
/// Formatted as in cmap: `joined`, `left`, or the unrecognized text.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
#[cfg_attr(feature = "serde", serde(from = "String", into = "String"))]
#[non_exhaustive]
pub enum MemberStatus {
    /// The node is a member.
    Joined,
    /// The node has left.
    Left,
    /// An unrecognized status.
    Unknown(String),
}

/// The prefix of the configured nodes' keys.
pub(crate) const CONFIGURED: &str = "nodelist.node.";

/// The prefix of the nodes' runtime keys.
pub(crate) const MEMBERS: &str = "runtime.members.";

impl Nodes {
    /// Returns the node with the given id.
    pub fn get(&self, id: impl Into<NodeId>) -> Option<&Node> {
        self.by_id.get(&id.into())
    }

    /// Returns the node with the given configured name.
    pub fn by_name(&self, name: &str) -> Option<&Node> {
        self.iter().find(|node| node.name.as_deref() == Some(name))
    }

    /// Returns an iterator over the nodes, ordered by id.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = &Node> {
        self.by_id.values()
    }

    /// Returns the number of nodes.
    pub fn len(&self) -> usize {
        self.by_id.len()
    }

    /// Returns `true` if there are no nodes.
    pub fn is_empty(&self) -> bool {
        self.by_id.is_empty()
    }

    /// Returns `true` if this has every node that the daemon is configured with.
    ///
    /// That is unknown if an entry has no id in cmap, and can be unknown
    /// [after a refused reload](crate::Client::configured_nodes).
    pub fn is_complete(&self) -> bool {
        !self.is_incomplete
    }

    /// Returns `true` if the daemon may be corosync 2.
    ///
    /// corosync 2 **aborts** on any request that it does not know, such as `node_status` in
    /// `corosync-cfg`. It is recognized by the absence of member keys, which it stores under other
    /// names. corosync 3 also has none until it has formed its first ring.
    pub fn may_be_corosync_2(&self) -> bool {
        !self.has_unlisted_members && self.iter().all(|node| node.status.is_none())
    }

    /// Removes the nodes that `is_kept` rejects.
    pub(crate) fn retain(&mut self, is_kept: impl Fn(&Node) -> bool) {
        let has_members = !self.may_be_corosync_2();
        self.by_id.retain(|_, node| is_kept(node));
        // A reload can remove every member from the node list.
        self.has_unlisted_members |= has_members && self.may_be_corosync_2();
    }

    /// Adds a node of which only the id is known, unless it is present.
    pub(crate) fn add(&mut self, id: NodeId) -> &mut Node {
        self.by_id.entry(id).or_insert_with(|| Node { id, ..Node::default() })
    }

    pub(crate) fn set_complete(&mut self, is_complete: bool) {
        self.is_incomplete = !is_complete;
    }

    pub(crate) fn of(configured: &[Entry], runtime: &[Entry]) -> Self {
        let mut nodes = Self::default();
        let mut by_position: BTreeMap<u32, Node> = BTreeMap::new();
        for Entry { key, value } in configured {
            let Some((position, field)) = split_index(key.as_str(), CONFIGURED) else {
                continue;
            };
            let node = by_position.entry(position).or_default();
            node.position = Some(position);
            node.set_configured(field, value);
        }
        // Skip entries without an id, which corosync would not start with.
        let with_id = by_position.into_values().filter(|node| node.id != NodeId::default());
        nodes.by_id.extend(with_id.map(|node| (node.id, node)));
        for Entry { key, value } in runtime {
            let Some((id, field)) = split_index(key.as_str(), MEMBERS) else { continue };
            nodes.add(NodeId::new(id)).set_runtime(field, value);
        }
        nodes
    }
}

impl Node {
    fn set_configured(&mut self, field: &str, value: &Value) {
        match field {
            "nodeid" => self.id = NodeId::new(number(value).unwrap_or_default()),
            "name" => self.name = text(value),
            "quorum_votes" => self.votes = number(value),
            field => {
                let ring = field.strip_prefix("ring").and_then(|rest| rest.strip_suffix("_addr"));
                let ring = ring.and_then(|number| number.parse().ok());
                self.addresses.extend(ring.zip(text(value)));
            }
        }
    }

    fn set_runtime(&mut self, field: &str, value: &Value) {
        match field {
            "status" => self.status = text(value).map(MemberStatus::from),
            "ip" => self.ip = text(value),
            "join_count" => self.join_count = number(value),
            "config_version" => self.config_version = number(value),
            _ => {}
        }
    }

    /// Returns `true` if the node is a member of the local node's partition.
    pub fn is_member(&self) -> bool {
        self.status == Some(MemberStatus::Joined)
    }
}

/// Splits `{prefix}N.FIELD` into `N` and `FIELD`.
pub(crate) fn split_index<'a>(key: &'a str, prefix: &str) -> Option<(u32, &'a str)> {
    let (number, field) = key.strip_prefix(prefix)?.split_once('.')?;
    Some((number.parse().ok()?, field))
}

pub(crate) fn number<T: TryFrom<i128>>(value: &Value) -> Option<T> {
    value.to_integer()?.try_into().ok()
}

/// Returns a string value, with invalid UTF-8 replaced.
fn text(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => Some(String::from_utf8_lossy(text).into_owned()),
        _ => None,
    }
}

impl FromIterator<Node> for Nodes {
    fn from_iter<I: IntoIterator<Item = Node>>(nodes: I) -> Self {
        let by_id = nodes.into_iter().map(|node| (node.id, node)).collect();
        Self { by_id, ..Self::default() }
    }
}

impl IntoIterator for Nodes {
    type Item = Node;
    type IntoIter = std::collections::btree_map::IntoValues<NodeId, Node>;

    fn into_iter(self) -> Self::IntoIter {
        self.by_id.into_values()
    }
}

impl From<String> for MemberStatus {
    fn from(status: String) -> Self {
        match status.as_str() {
            "joined" => Self::Joined,
            "left" => Self::Left,
            _ => Self::Unknown(status),
        }
    }
}

impl From<MemberStatus> for String {
    fn from(status: MemberStatus) -> Self {
        status.to_string()
    }
}

impl fmt::Display for MemberStatus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Joined => "joined",
            Self::Left => "left",
            Self::Unknown(status) => status,
        })
    }
}

impl<'a> IntoIterator for &'a Nodes {
    type Item = &'a Node;
    type IntoIter = std::collections::btree_map::Values<'a, NodeId, Node>;

    fn into_iter(self) -> Self::IntoIter {
        self.by_id.values()
    }
}

#[cfg(test)]
mod tests {
    use quorate_codec::cmap::Key;

    use super::*;

    fn entry(key: &str, value: impl Into<Value>) -> Entry {
        Entry { key: Key::new(key).unwrap(), value: value.into() }
    }

    #[test]
    fn runtime_keys_match_nodes_by_id() {
        let configured = [
            entry("nodelist.local_node_pos", 0u32),
            entry("nodelist.node.0.nodeid", 7u32),
            entry("nodelist.node.0.name", "seven"),
            entry("nodelist.node.0.ring0_addr", "10.0.0.7"),
            entry("nodelist.node.0.ring1_addr", "10.1.0.7"),
            entry("nodelist.node.1.nodeid", 1u32),
            entry("nodelist.node.1.quorum_votes", "3"),
            entry("nodelist.node.2.name", "without id"),
        ];
        let runtime = [
            entry("runtime.members.1.status", "left"),
            entry("runtime.members.7.status", "joined"),
            entry("runtime.members.7.join_count", 2u32),
            entry("runtime.members.9.status", "dreaming"),
            entry("runtime.members.x.status", "joined"),
        ];
        let nodes = Nodes::of(&configured, &runtime);
        let ids: Vec<_> = nodes.iter().map(|node| node.id.get()).collect();
        assert_eq!(ids, [1, 7, 9]);
        let seven = nodes.by_name("seven").unwrap();
        assert_eq!((seven.position, seven.join_count), (Some(0), Some(2)));
        assert!(seven.is_member());
        assert_eq!(seven.addresses[&1], "10.1.0.7");
        let one = nodes.get(1).unwrap();
        assert_eq!((one.votes, &one.status), (Some(3), &Some(MemberStatus::Left)));
        assert!(!nodes.may_be_corosync_2());
        assert!(Nodes::of(&configured, &[]).may_be_corosync_2());
        let nine = nodes.get(9).unwrap();
        assert_eq!(nine.status, Some(MemberStatus::Unknown("dreaming".into())));
        assert_eq!(nine.position, None);
    }
}
