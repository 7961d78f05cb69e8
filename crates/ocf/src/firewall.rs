//! The agent's nftables rules.

use std::cell::Cell;
use std::fmt;
use std::net::{IpAddr, SocketAddr};
use std::ops::RangeInclusive;
use std::process::Stdio;
use std::str::FromStr;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::io::AsyncWriteExt;
use tokio::process::Child;

use crate::command;
use crate::error::Error;

const LIMIT: Duration = Duration::from_secs(10);

const LIST_LIMIT: Duration = Duration::from_secs(1);

/// The ports of the northbound interfaces.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub(crate) struct Ports(Vec<PortRange>);

#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
struct PortRange {
    protocol: Protocol,
    numbers: RangeInclusive<u16>,
    /// `None` stands for all addresses of the node.
    address: Option<IpAddr>,
}

#[derive(Clone, Copy, Debug, Deserialize, Eq, Ord, PartialEq, PartialOrd, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Protocol {
    Tcp,
    Udp,
}

#[derive(Debug, thiserror::Error)]
#[error("{0:?} is not a port such as 2022, 8080-8089 or 161/udp")]
pub(crate) struct InvalidPort(String);

impl FromStr for Ports {
    type Err = InvalidPort;

    fn from_str(text: &str) -> Result<Self, InvalidPort> {
        let port = |word: &str| {
            let (range, protocol) = word.split_once('/').unwrap_or((word, "tcp"));
            let is_named = |known: &Protocol| known.name().eq_ignore_ascii_case(protocol);
            let protocol = [Protocol::Tcp, Protocol::Udp].into_iter().find(is_named)?;
            let (first, last) = range.split_once('-').unwrap_or((range, range));
            let (first, last) = (first.parse().ok()?, last.parse().ok()?);
            (0 < first && first <= last).then_some(PortRange {
                protocol,
                numbers: first..=last,
                address: None,
            })
        };
        let words = text.split(',').flat_map(str::split_whitespace);
        let ports = words.map(|word| port(word).ok_or_else(|| InvalidPort(word.to_owned())));
        let ports: Vec<_> = ports.collect::<Result<_, _>>()?;
        if ports.is_empty() { Err(InvalidPort(text.to_owned())) } else { Ok(Self(ports)) }
    }
}

impl Ports {
    pub(crate) fn has(&self, protocol: Protocol, port: u16) -> bool {
        self.0.iter().any(|range| range.protocol == protocol && range.numbers.contains(&port))
    }

    pub(crate) fn union(&self, other: &Self) -> Self {
        Self([&*self.0, &*other.0].concat())
    }

    /// The ranges that `other` does not cover, at whichever address.
    pub(crate) fn without(mut self, other: &Self) -> Self {
        self.0.retain(|range| !range.numbers.clone().all(|port| other.has(range.protocol, port)));
        self
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

/// Exactly these listeners. Another program may have the same port at another address.
impl FromIterator<(Protocol, SocketAddr)> for Ports {
    fn from_iter<I: IntoIterator<Item = (Protocol, SocketAddr)>>(listeners: I) -> Self {
        let ranges = listeners.into_iter().map(|(protocol, socket)| PortRange {
            protocol,
            numbers: socket.port()..=socket.port(),
            address: Some(socket.ip().to_canonical()).filter(|address| !address.is_unspecified()),
        });
        Self(ranges.collect())
    }
}

impl fmt::Display for Ports {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let words =
            self.0.iter().map(|range| format!("{}/{}", range.span(), range.protocol.name()));
        f.write_str(&Vec::from_iter(words).join(" "))
    }
}

impl PortRange {
    /// The numbers, as both the parameter and nftables write them.
    fn span(&self) -> String {
        match self.numbers.clone().into_inner() {
            (first, last) if first == last => first.to_string(),
            (first, last) => format!("{first}-{last}"),
        }
    }

    /// The rule that blocks packets which have this range as their destination (`d`) or source (`s`).
    fn rule(&self, side: char) -> String {
        let address = match self.address {
            Some(IpAddr::V4(address)) => format!("ip {side}addr {address} "),
            Some(IpAddr::V6(address)) => format!("ip6 {side}addr {address} "),
            None => String::new(),
        };
        let verdict = match self.protocol {
            Protocol::Tcp => "tcp flags & rst == 0 reject with tcp reset",
            Protocol::Udp => "drop",
        };
        format!("{address}{} {side}port {} {verdict}; ", self.protocol.name(), self.span())
    }
}

impl Protocol {
    fn name(self) -> &'static str {
        match self {
            Self::Tcp => "tcp",
            Self::Udp => "udp",
        }
    }
}

/// Replaces the resource's table in one transaction, or removes it if there are no rules.
///
/// Connections to `held_port` cannot be ended by their peer, so that a primary goes on waiting for
/// a secondary that has died.
pub(crate) async fn apply(
    resource: &str,
    closed: Option<&Ports>,
    held_port: Option<u16>,
) -> Result<(), Error> {
    let (table, chains) = (table(resource), chains(closed, held_port));
    let mut script = format!("add {table}; delete {table}");
    if !chains.is_empty() {
        script += &format!("; add {table} {{ {chains}}}");
    }
    command::run(command::new(&["nft", &script]), LIMIT).await.map(drop)
}

/// A copy of the rules that `nft flush ruleset` does not remove.
///
/// The kernel protects a table for as long as the process that owns it lives. That is an `nft`
/// whose input the supervisor holds open. The table of [`apply`] covers the supervisor's death.
#[derive(Default)]
pub(crate) struct OwnedTable(Cell<Option<(String, Child)>>);

impl OwnedTable {
    /// Takes the arguments of [`apply`]. The previous copy is gone when this returns.
    pub(crate) async fn replace(
        &self,
        resource: &str,
        closed: Option<&Ports>,
        held_port: Option<u16>,
    ) {
        let chains = chains(closed, held_port);
        let mut previous = self.0.take();
        let is_current = |(rules, owner): &mut (String, Child)| {
            *rules == chains && matches!(owner.try_wait(), Ok(None))
        };
        if previous.as_mut().is_some_and(is_current) {
            return self.0.set(previous);
        }
        let name = format!("{}_{:08x}", table(resource), fastrand::u32(..));
        let line = format!("add {name} {{ flags owner; {chains}}}\n");
        let mut nft = command::new(&["nft", "--interactive"]);
        nft.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null());
        // It would keep a history file in its home directory.
        if let Ok(mut owner) = nft.env("HOME", "/dev/null").kill_on_drop(true).spawn() {
            if let Some(input) = &mut owner.stdin {
                let _ended = input.write_all(line.as_bytes()).await;
            }
            self.0.set(Some((chains, owner)));
        }
        if let Some((_, mut owner)) = previous {
            let _ended = owner.kill().await;
        }
    }
}

/// Fails unless `nft` and the kernel accept an [`OwnedTable`]. It changes nothing.
pub(crate) async fn check_owned_tables() -> Result<(), Error> {
    let script = format!("add table inet quorate_{:08x} {{ flags owner; }}", fastrand::u32(..));
    command::run(command::new(&["nft", "--check", &script]), LIMIT).await.map(drop)
}

/// Whether the kernel has the table of [`apply`].
pub(crate) async fn has_table(resource: &str) -> bool {
    command::run(command::new(&["nft", "list", &table(resource)]), LIMIT).await.is_ok()
}

/// Whether the kernel has the resource's [`OwnedTable`]. An older `nft` refuses it in silence.
pub(crate) async fn has_owned_table(resource: &str) -> Result<bool, Error> {
    let tables = command::run(command::new(&["nft", "list tables"]), LIST_LIMIT).await?;
    let prefix = format!("{}_", table(resource));
    let is_suffix = |it: &str| it.len() == 8 && u32::from_str_radix(it, 16).is_ok();
    Ok(tables.lines().any(|line| line.trim().strip_prefix(&prefix).is_some_and(is_suffix)))
}

fn table(resource: &str) -> String {
    let name = resource.replace(|it: char| !it.is_ascii_alphanumeric() && !"-.".contains(it), "_");
    format!("table inet quorate_{name}")
}

fn chains(closed: Option<&Ports>, held_port: Option<u16>) -> String {
    let (mut input, mut output) = (String::new(), String::new());
    for range in closed.iter().flat_map(|ports| &ports.0) {
        input += &range.rule('d');
        // A commit that was waiting must not be acknowledged later.
        output += &range.rule('s');
    }
    if let Some(port) = held_port {
        input += &format!("tcp dport {port} tcp flags & (fin | rst) != 0 drop; ");
    }
    let mut chains = String::new();
    for (hook, rules) in [("input", input), ("output", output)] {
        if !rules.is_empty() {
            chains += &format!("chain {hook} {{ type filter hook {hook} priority -10; {rules}}}; ");
        }
    }
    chains
}
