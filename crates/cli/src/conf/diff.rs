//! Compares corosync.conf with the running configuration.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::IpAddr;

use corosync_cmap::Value;
use quorate_codec::cmap::conf::{Conf, dscp, node_key, survives_reload};
use votequorum::{NodeId, NodeInfoFlags};

use crate::bytes::printable;
use crate::output::join;
use crate::state::Map;

/// How many differences a message lists.
const LISTED: usize = 8;

/// What applies a difference.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Takes {
    /// Nodes with the old and the new value cannot form a cluster.
    FullRestart,
    /// corosync refuses the reload, unless an earlier one has removed the link or the node.
    Relink,
    Restart,
    Reload,
}

#[derive(Debug)]
pub(crate) struct Difference {
    pub(crate) takes: Takes,
    /// For [`Takes::Relink`], the link that changes.
    pub(crate) link: Option<u8>,
    /// For [`Takes::Relink`], the node whose address changes.
    pub(crate) node: Option<NodeId>,
    /// Whether the old or the new address is a host name, and so may equal the other.
    pub(crate) involves_name: bool,
    key: String,
    text: String,
}

impl Takes {
    pub(crate) const ALL: [Self; 4] =
        [Self::FullRestart, Self::Relink, Self::Restart, Self::Reload];

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::FullRestart => "full_restart",
            Self::Relink => "relink",
            Self::Restart => "restart",
            Self::Reload => "reload",
        }
    }

    pub(crate) fn text(self) -> &'static str {
        match self {
            Self::FullRestart => "a restart of all nodes together",
            Self::Relink => {
                "one reload that removes the link or the node, and one that adds it again"
            }
            Self::Restart => "a restart of corosync, on one node after the other",
            Self::Reload => "a reload",
        }
    }
}

/// A value as text, and its line if it is from the file.
type Settings = BTreeMap<String, (String, Option<usize>)>;

/// The settings of a file or a daemon. Those of nodes are separate, since their order is irrelevant.
#[derive(Default)]
struct Side {
    settings: Settings,
    nodes: BTreeMap<u32, Settings>,
}

/// The sections in which cmap has little but what the file sets.
const SECTIONS: [&str; 6] = ["logging.", "nodelist.", "nozzle.", "quorum.", "system.", "totem."];

/// Keys that corosync writes itself, or does not use.
const IGNORED: [&str; 4] = [
    "nodelist.local_node_pos",
    "quorum.cancel_wait_for_all",
    "totem.interface.ringnumber",
    "totem.rrp_mode",
];

/// A reload copies these into cmap, but corosync reads them only when it starts.
const READ_AT_START: [&str; 9] = [
    "quorum.allow_downscale",
    "quorum.auto_tie_breaker",
    "quorum.auto_tie_breaker_node",
    "quorum.expected_votes_tracking",
    "quorum.last_man_standing",
    "quorum.last_man_standing_window",
    "quorum.wait_for_all",
    "totem.clear_node_high_bit",
    "totem.link_mode",
];

/// Returns the differences between a file and cmap.
pub(super) fn with_cmap(conf: &Conf, map: &Map) -> Vec<Difference> {
    let mut file = Side::of(conf.settings().map(|(k, at)| (k.as_str(), &at.value, Some(at.line))));
    let running = Side::of(map.below("").map(|(key, value)| (key, value, None)));
    let is_multicast = map.text("totem.transport") == Some("udp");
    let mut differences = Vec::new();
    for key in keys(&file.settings, &running.settings) {
        let (new, old) = (file.settings.get(key), running.settings.get(key));
        let takes = match link_key(key) {
            // corosync derives these.
            Some((_, "bindnetaddr")) => continue,
            Some((_, "mcastaddr" | "mcastport")) if is_multicast && new.is_none() => continue,
            Some((link, "knet_transport")) if file.has_link(link) && running.has_link(link) => {
                let difference = Difference::of(key, key, new, old, Takes::Relink);
                let link = link.try_into().ok();
                differences.extend(difference.map(|difference| Difference { link, ..difference }));
                continue;
            }
            Some((link, "broadcast" | "mcastaddr" | "mcastport"))
                if file.has_link(link) && running.has_link(link) =>
            {
                Takes::FullRestart
            }
            _ if ["totem.cluster_name", "totem.ip_version", "totem.transport"].contains(&key) => {
                Takes::FullRestart
            }
            _ if survives_reload(key) || READ_AT_START.contains(&key) => Takes::Restart,
            _ => Takes::Reload,
        };
        differences.extend(Difference::of(key, key, new, old, takes));
    }
    for node in conf.nodes() {
        if let (Some(id), Some(settings)) = (node.id(), file.nodes.get_mut(&node.position)) {
            settings.insert("nodeid".into(), (id.to_string(), Some(node.line)));
        }
    }
    let local = map.number("runtime.votequorum.this_node_id").map(|id| id.to_string());
    differences.extend(nodes(&file, &running, local.as_deref()));
    differences
}

fn nodes(file: &Side, running: &Side, local: Option<&str>) -> Vec<Difference> {
    let mut differences = Vec::new();
    let mut unmatched: Vec<_> = running.nodes.values().collect();
    for new in file.nodes.values() {
        // Without a nodeid, it is known by its address.
        let name = if new.contains_key("nodeid") { "nodeid" } else { "ring0_addr" };
        let found = unmatched.iter().position(|old| text(old, name) == text(new, name));
        let Some(old) = found.map(|index| unmatched.remove(index)) else {
            differences.push(Difference::of_node(new, "only in the file", Takes::Reload));
            continue;
        };
        for name in keys(new, old).into_iter().filter(|name| *name != "nodeid") {
            differences.extend(Difference::of_setting(name, new, old));
        }
    }
    for old in unmatched {
        let is_local = local.is_some() && text(old, "nodeid") == local;
        let takes = if is_local { Takes::Restart } else { Takes::Reload };
        differences.push(Difference::of_node(old, "missing from the file", takes));
    }
    differences
}

/// Adds the options that a reload has put into cmap, but that votequorum does not use.
pub(super) fn add_flags(differences: &mut Vec<Difference>, conf: &Conf, flags: NodeInfoFlags) {
    let votes: Vec<_> = conf.nodes().iter().map(|node| node.votes()).collect();
    let is_even = votes.iter().filter(|votes| *votes % 2 == 1).count() % 2 == 0;
    let waits = flags.contains(NodeInfoFlags::WAIT_FOR_ALL);
    // The last column is false where the flag depends on other settings.
    for (key, flag, is_comparable) in [
        ("quorum.allow_downscale", NodeInfoFlags::ALLOW_DOWNSCALE, true),
        ("quorum.auto_tie_breaker", NodeInfoFlags::AUTO_TIE_BREAKER, is_even || waits),
        (
            "quorum.last_man_standing",
            NodeInfoFlags::LAST_MAN_STANDING,
            votes.iter().all(|n| *n < 2),
        ),
        (
            "quorum.wait_for_all",
            NodeInfoFlags::WAIT_FOR_ALL,
            conf.get("quorum.wait_for_all").is_some()
                || !(conf.is_on("quorum.two_node") || flags.contains(NodeInfoFlags::TWONODE)),
        ),
    ] {
        if is_comparable && differences.iter().all(|other| other.key != key) {
            let new = (u8::from(conf.is_on(key)).to_string(), conf.line(key));
            let old = (u8::from(flags.contains(flag)).to_string(), None);
            differences.extend(Difference::of(key, key, Some(&new), Some(&old), Takes::Restart));
        }
    }
}

impl Side {
    fn of<'a>(entries: impl Iterator<Item = (&'a str, &'a Value, Option<usize>)>) -> Self {
        let mut side = Self::default();
        for (key, value, line) in entries {
            // Before 3.1.10, corosync stores the name of a class, and since then its number.
            let class = value.as_str().filter(|_| key == "totem.ip_dscp").and_then(dscp);
            let value = &class.map_or_else(|| value.clone(), Value::U8);
            let text = match value {
                // Since 3.1.8, corosync trims a final 0xa0 even from a character in UTF-8.
                Value::String(bytes) => {
                    String::from_utf8_lossy(bytes.strip_suffix(b"\xa0").unwrap_or(bytes)).into()
                }
                _ => value.as_integer().map_or_else(|| format!("{value:?}"), |n| n.to_string()),
            };
            if let Some((position, name)) = node_key(key) {
                side.nodes.entry(position).or_default().insert(name.into(), (text, line));
            } else if SECTIONS.iter().any(|prefix| key.starts_with(prefix))
                && !IGNORED.contains(&key)
            {
                side.settings.insert(key.into(), (text, line));
            }
        }
        side
    }

    fn has_link(&self, link: u32) -> bool {
        self.nodes.values().any(|node| node.contains_key(&format!("ring{link}_addr")))
    }
}

impl Difference {
    fn new(takes: Takes, key: &str, text: String) -> Self {
        Self {
            takes,
            link: None,
            node: None,
            involves_name: false,
            key: key.into(),
            text: printable(text),
        }
    }

    /// Lists the first few differences; `None` if there are none.
    pub(crate) fn list<'a>(differences: impl Iterator<Item = &'a Self>) -> Option<String> {
        let all: Vec<_> = differences.collect();
        let listed = join(all.iter().take(LISTED), ", ");
        match all.len() {
            0 => None,
            1..=LISTED => Some(listed),
            count => Some(format!("{listed}, and {} more", count - LISTED)),
        }
    }

    /// The difference when a reload has removed `transport` from cmap, but knet does not run.
    pub(super) fn of_transport() -> Self {
        let text = "totem.transport (file: knet; running: udp or udpu)".to_owned();
        Self::new(Takes::FullRestart, "totem.transport", text)
    }

    /// Returns `true` if this cannot affect the cluster.
    pub(crate) fn is_harmless(&self) -> bool {
        self.key.starts_with("logging.")
    }

    fn of(
        key: &str,
        label: &str,
        new: Option<&(String, Option<usize>)>,
        old: Option<&(String, Option<usize>)>,
        takes: Takes,
    ) -> Option<Self> {
        let line = new.and_then(|(_, line)| *line);
        let place = line.map_or_else(|| "file".into(), |line| format!("line {line}"));
        let [new, old] =
            [new, old].map(|at| at.map(|(text, _)| text.clone()).or_else(|| default(key)));
        if new == old {
            return None;
        }
        let [new, old] = [new, old].map(|text| match text {
            Some(_) if key == "totem.key" => "a secret".into(),
            Some(text) => text,
            None => "not set".into(),
        });
        let text = format!("{label} ({place}: {new}; running: {old})");
        Some(Self::new(takes, key, text))
    }

    /// The difference in one setting of a node.
    fn of_setting(name: &str, new: &Settings, old: &Settings) -> Option<Self> {
        let label = format!("{name} of {}", label(old));
        let difference = Self::of(name, &label, new.get(name), old.get(name), Takes::Reload)?;
        let link =
            name.strip_prefix("ring").and_then(|rest| rest.strip_suffix("_addr")?.parse().ok());
        let (Some(link), Some(to), Some(from)) = (link, text(new, name), text(old, name)) else {
            return Some(difference);
        };
        let addresses = to.parse::<IpAddr>().ok().zip(from.parse::<IpAddr>().ok());
        if addresses.is_some_and(|(to, from)| to == from) {
            return Some(difference);
        }
        Some(Self {
            takes: Takes::Relink,
            link: Some(link),
            node: text(old, "nodeid").and_then(|id| id.parse().ok()).map(NodeId::new),
            involves_name: addresses.is_none(),
            ..difference
        })
    }

    fn of_node(node: &Settings, state: &str, takes: Takes) -> Self {
        Self::new(takes, "nodelist", format!("{} ({state})", label(node)))
    }
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

/// Defaults that files often spell out.
fn default(key: &str) -> Option<String> {
    Some(match (key, link_key(key)) {
        ("totem.transport", _) => "knet".into(),
        ("totem.link_mode", _) => "passive".into(),
        ("quorum_votes", _) | (_, Some((_, "ttl"))) => "1".into(),
        (_, Some((link, "mcastport"))) => link.saturating_add(5405).to_string(),
        (_, Some((_, "knet_transport"))) => "udp".into(),
        (
            "quorum.allow_downscale"
            | "quorum.auto_tie_breaker"
            | "quorum.last_man_standing"
            | "quorum.two_node",
            _,
        ) => "0".into(),
        _ => return None,
    })
}

/// Splits `totem.interface.N.NAME` into `N` and `NAME`.
fn link_key(key: &str) -> Option<(u32, &str)> {
    let (link, name) = key.strip_prefix("totem.interface.")?.split_once('.')?;
    Some((link.parse().ok()?, name))
}

fn keys<'a>(one: &'a Settings, other: &'a Settings) -> BTreeSet<&'a str> {
    one.keys().chain(other.keys()).map(String::as_str).collect()
}

fn text<'a>(node: &'a Settings, name: &str) -> Option<&'a str> {
    node.get(name).map(|(text, _)| &**text)
}

fn label(node: &Settings) -> String {
    let name = ["nodeid", "name", "ring0_addr"].into_iter().find_map(|name| text(node, name));
    format!("node {}", name.unwrap_or("without an id"))
}
