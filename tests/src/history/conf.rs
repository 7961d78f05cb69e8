//! The corosync.conf of a history.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

use quorate_fixtures::corosync::engine::{self, Config, Device, WaitForAll};
use tempfile::TempDir;

use super::{HOSTS, number};

/// The `last_man_standing_window` of every history.
pub(super) const WINDOW: Duration = Duration::from_millis(300);

/// The settings that histories vary.
///
/// As text: `nodes 1 2=0 3=2 version=4 expected=3 two_node wait_for_all=0 last_man_standing
/// auto_tie_breaker=lowest allow_downscale tracking device=1`, where `3=2` gives node 3 two votes.
///
/// Only [`Mix::Edited`](super::Mix::Edited) varies the rest: `key=1 moved=2 by_name name=2:3 qnetd=1`.
/// No generated history has `slow`.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
#[expect(clippy::exhaustive_structs, reason = "tests build configurations")]
pub struct Conf {
    /// The votes of each node.
    pub nodes: BTreeMap<u32, u32>,
    /// `config_version`, or 0 for none.
    pub version: u64,
    pub expected_votes: Option<u32>,
    pub two_node: bool,
    pub wait_for_all: Option<bool>,
    pub last_man_standing: bool,
    pub auto_tie_breaker: Option<TieBreaker>,
    pub allow_downscale: bool,
    pub expected_votes_tracking: bool,
    pub device: Option<DeviceVotes>,
    /// Selects the content of the key file, which is written with the configuration.
    pub key: u8,
    /// The nodes that have their second address. Only the fake's hosts have one.
    pub moved: BTreeSet<u32>,
    /// Whether the nodes that have not moved have a host name, `nID.test`, instead of their address.
    pub by_name: bool,
    /// The nodes whose `name` is not `n` and their id, with the number that they have instead.
    pub names: BTreeMap<u32, u32>,
    /// Selects `quorum.device.net.host`, or 0 for none.
    pub qnetd: u8,
    /// Whether the file has so many comments that the token goes round while corosync reads it.
    pub slow: bool,
}

/// The value of `auto_tie_breaker_node`.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
#[expect(clippy::exhaustive_enums, reason = "tests match on it")]
pub enum TieBreaker {
    Lowest,
    Highest,
    Node(u32),
}

/// The votes of a quorum device.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
#[expect(clippy::exhaustive_enums, reason = "tests match on it")]
pub enum DeviceVotes {
    /// No `votes` key: one fewer than there are nodes.
    Default,
    Given(u32),
}

impl Conf {
    /// Reads a configuration as `Display` prints it.
    pub fn parse(text: &str) -> Self {
        let mut conf = Self::default();
        for word in text.split_whitespace() {
            let (name, value) = word.split_once('=').map_or((word, None), |(n, v)| (n, Some(v)));
            match (name, value) {
                ("nodes", None) => {}
                ("version", Some(version)) => conf.version = number(version),
                ("expected", Some(votes)) => conf.expected_votes = Some(number(votes)),
                ("two_node", None) => conf.two_node = true,
                ("wait_for_all", Some(value)) => conf.wait_for_all = Some(value == "1"),
                ("last_man_standing", None) => conf.last_man_standing = true,
                ("auto_tie_breaker", Some(winner)) => {
                    conf.auto_tie_breaker = Some(match winner {
                        "lowest" => TieBreaker::Lowest,
                        "highest" => TieBreaker::Highest,
                        node => TieBreaker::Node(number(node)),
                    });
                }
                ("allow_downscale", None) => conf.allow_downscale = true,
                ("tracking", None) => conf.expected_votes_tracking = true,
                ("device", None) => conf.device = Some(DeviceVotes::Default),
                ("device", Some(votes)) => conf.device = Some(DeviceVotes::Given(number(votes))),
                ("key", Some(key)) => conf.key = number(key),
                ("moved", Some(node)) => conf.moved.extend([number::<u32>(node)]),
                ("by_name", None) => conf.by_name = true,
                ("name", Some(pair)) => {
                    let (node, name) = pair.split_once(':').expect("a colon follows the node");
                    conf.names.insert(number(node), number(name));
                }
                ("qnetd", Some(host)) => conf.qnetd = number(host),
                ("slow", None) => conf.slow = true,
                (node, votes) => {
                    conf.nodes.insert(number(node), votes.map_or(1, number));
                }
            }
        }
        conf
    }

    /// Returns `true` if corosync starts with this configuration.
    pub fn is_valid(&self) -> bool {
        let mut config = Config::new(self.nodes.keys().copied());
        for (node, votes) in &self.nodes {
            config = config.node_votes(*node, *votes);
        }
        config = config.expected_votes(self.expected_votes.unwrap_or(0));
        if self.two_node {
            config = config.two_node();
        }
        if let Some(wait) = self.wait_for_all {
            config = config.wait_for_all(if wait { WaitForAll::Yes } else { WaitForAll::No });
        }
        if self.last_man_standing {
            config = config.last_man_standing(WINDOW);
        }
        if self.auto_tie_breaker.is_some() {
            config = config.auto_tie_breaker(engine::TieBreaker::Lowest);
        }
        if self.allow_downscale {
            config = config.allow_downscale();
        }
        match self.device {
            None => config,
            Some(DeviceVotes::Default) => config.device(Device::new()),
            Some(DeviceVotes::Given(votes)) => config.device(Device::new().votes(votes)),
        }
        .check()
        .is_ok()
    }

    /// Returns the IP address of a node.
    pub(super) fn address(&self, node: u32) -> String {
        address(if self.moved.contains(&node) { 100 + node } else { node })
    }

    fn nodelist_section(&self) -> String {
        let mut text = String::new();
        for (node, votes) in &self.nodes {
            let name = self.names.get(node).unwrap_or(node);
            let is_by_name = self.by_name && !self.moved.contains(node);
            let address = if is_by_name { format!("n{node}.test") } else { self.address(*node) };
            let _ = write!(text, "  node {{\n    nodeid: {node}\n    name: n{name}\n");
            let _ = writeln!(text, "    ring0_addr: {address}");
            if *votes != 1 {
                let _ = writeln!(text, "    quorum_votes: {votes}");
            }
            text.push_str("  }\n");
        }
        text
    }

    fn quorum_section(&self) -> String {
        let on = |is_set: bool| is_set.then(|| "1".to_owned());
        let window = self.last_man_standing.then(|| WINDOW.as_millis().to_string());
        let settings = [
            ("provider", Some("corosync_votequorum".to_owned())),
            ("expected_votes", self.expected_votes.map(|votes| votes.to_string())),
            ("two_node", on(self.two_node)),
            ("wait_for_all", self.wait_for_all.map(|wait| u8::from(wait).to_string())),
            ("last_man_standing", on(self.last_man_standing)),
            ("last_man_standing_window", window),
            ("auto_tie_breaker", on(self.auto_tie_breaker.is_some())),
            ("auto_tie_breaker_node", self.auto_tie_breaker.map(|winner| winner.to_string())),
            ("allow_downscale", on(self.allow_downscale)),
            ("expected_votes_tracking", on(self.expected_votes_tracking)),
        ];
        let mut text = String::new();
        for (name, value) in settings {
            if let Some(value) = value {
                let _ = writeln!(text, "  {name}: {value}");
            }
        }
        if let Some(device) = self.device {
            // The runners poll only when the ring or the vote changes, so the timeout is a day.
            text.push_str("  device {\n    model: net\n    timeout: 86400000\n");
            if let DeviceVotes::Given(votes) = device {
                let _ = writeln!(text, "    votes: {votes}");
            }
            if self.qnetd != 0 {
                let _ = writeln!(text, "    net {{\n      host: qnetd{}\n    }}", self.qnetd);
            }
            text.push_str("  }\n");
        }
        text
    }
}

/// The address of a host in a [`Network`](quorate_fixtures::live::Network).
pub(super) fn address(host: u32) -> String {
    format!("10.9.8.{host}")
}

impl fmt::Display for Conf {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "nodes")?;
        for (node, votes) in &self.nodes {
            match votes {
                1 => write!(f, " {node}")?,
                _ => write!(f, " {node}={votes}")?,
            }
        }
        let word = |is_set: bool, word: &str| is_set.then(|| word.to_owned());
        let words = [
            (self.version != 0).then(|| format!("version={}", self.version)),
            self.expected_votes.map(|votes| format!("expected={votes}")),
            word(self.two_node, "two_node"),
            self.wait_for_all.map(|wait| format!("wait_for_all={}", u8::from(wait))),
            word(self.last_man_standing, "last_man_standing"),
            self.auto_tie_breaker.map(|winner| format!("auto_tie_breaker={winner}")),
            word(self.allow_downscale, "allow_downscale"),
            word(self.expected_votes_tracking, "tracking"),
            self.device.map(|device| match device {
                DeviceVotes::Default => "device".to_owned(),
                DeviceVotes::Given(votes) => format!("device={votes}"),
            }),
            (self.key != 0).then(|| format!("key={}", self.key)),
            word(self.by_name, "by_name"),
            (self.qnetd != 0).then(|| format!("qnetd={}", self.qnetd)),
            word(self.slow, "slow"),
        ];
        words.into_iter().flatten().try_for_each(|word| write!(f, " {word}"))?;
        self.moved.iter().try_for_each(|node| write!(f, " moved={node}"))?;
        self.names.iter().try_for_each(|(node, name)| write!(f, " name={node}:{name}"))
    }
}

impl fmt::Display for TieBreaker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Lowest => write!(f, "lowest"),
            Self::Highest => write!(f, "highest"),
            Self::Node(node) => write!(f, "{node}"),
        }
    }
}

/// The file of each host, in a temporary directory.
pub(super) struct Files {
    directory: TempDir,
    token: Duration,
    is_real_time: bool,
    confs: BTreeMap<u32, Conf>,
}

impl Files {
    /// Gives every host the same file. A zero `token` selects corosync's default.
    pub(super) fn new(conf: &Conf, token: Duration) -> Self {
        let directory = tempfile::tempdir().expect("a temporary directory can be made");
        let mut files = Self { directory, token, is_real_time: true, confs: BTreeMap::new() };
        files.write(&HOSTS, conf);
        files
    }

    /// Sets `sched_rr: no` in every file, from now on.
    pub(super) fn share_time(&mut self) {
        self.is_real_time = false;
        for (host, conf) in self.confs.clone() {
            self.write(&[host], &conf);
        }
    }

    pub(super) fn path(&self, host: u32) -> PathBuf {
        self.directory.path().join(format!("n{host}.conf"))
    }

    pub(super) fn conf(&self, host: u32) -> &Conf {
        &self.confs[&host]
    }

    /// Returns the configuration of a fake whose first node has the file of host 1.
    pub(super) fn engine_config(&self) -> Config {
        let config = Config::from_file(self.path(1)).expect("the first configuration is valid");
        if self.token.is_zero() { config.token_timeout(Duration::ZERO) } else { config }
    }

    pub(super) fn write(&mut self, hosts: &[u32], conf: &Conf) {
        for host in hosts {
            let key = self.path(*host).with_extension("key");
            if self.confs.get(host).is_none_or(|old| old.key != conf.key) {
                std::fs::write(&key, [conf.key; 256]).expect("the directory is writable");
            }
            let mut text = render(conf, self.token, self.directory.path(), &key);
            if !self.is_real_time {
                text += "system {\n  sched_rr: no\n}\n";
            }
            std::fs::write(self.path(*host), &text).expect("the directory is writable");
            self.confs.insert(*host, conf.clone());
        }
    }
}

/// knet pings as often as it can, so that all links of a node come up within one consensus timeout.
/// Otherwise real nodes often merge by way of smaller rings.
fn render(conf: &Conf, token: Duration, directory: &Path, key: &Path) -> String {
    let directory = directory.display();
    let key = key.display();
    // A fake reports a zero token timeout as 600 ms, which the pings must not outlast.
    let ping_timeout = if token.is_zero() { 600 } else { token.as_millis() };
    let token = if token.is_zero() { 3000 } else { token.as_millis() };
    let version = match conf.version {
        0 => String::new(),
        version => format!("  config_version: {version}\n"),
    };
    let nodelist = conf.nodelist_section();
    let quorum = conf.quorum_section();
    let comments = "#\n".repeat(if conf.slow { 200_000 } else { 0 });
    format!(
        "{comments}totem {{
  version: 2
  cluster_name: history
{version}  keyfile: {key}
  crypto_cipher: aes256
  crypto_hash: sha256
  token: {token}
  token_coefficient: 0
  interface {{
    linknumber: 0
    knet_ping_interval: 100
    knet_ping_timeout: {ping_timeout}
    knet_pong_count: 1
  }}
}}
nodelist {{
{nodelist}}}
quorum {{
{quorum}}}
system {{
  state_dir: {directory}
}}
logging {{
  to_stderr: yes
  to_syslog: no
  timestamp: hires
}}
"
    )
}
