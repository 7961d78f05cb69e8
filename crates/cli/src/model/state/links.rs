//! The links of the local node.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::net::IpAddr;
use std::time::Duration;

use corosync_cfg::{Client, CsError};
use corosync_cmap::{Error, NodeId, Stats};
use quorate_codec::cmap::conf::parse_ip;

use super::{Config, on_new_connection, pipelined};
use crate::util::bytes::printable;
use crate::util::cluster::Cluster;

/// By how many pings two links of the same age can differ.
const PING_SKEW: u64 = 2;

/// The enabled links, by peer and link number. They include the local node's link to itself.
#[derive(Debug, Default)]
pub(crate) struct Links {
    pub(crate) local: NodeId,
    pub(crate) all: BTreeMap<(NodeId, u8), Link>,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Link {
    /// `None` if the transport does not report it.
    pub(crate) local_address: Option<String>,
    /// The peer's resolved address.
    pub(crate) address: String,
    pub(crate) is_connected: bool,
    /// The largest payload in bytes; `None` while the link is down.
    pub(crate) mtu: Option<u32>,
    /// `None` unless the transport is knet.
    pub(crate) statistics: Option<Statistics>,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Statistics {
    latency_us: u32,
    pub(crate) send_errors: u64,
    pub(crate) downs: u64,
}

/// Why a link can reach no peer.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum LocalFault {
    /// Configured but not enabled: with udp and udpu, its interface is down.
    Disabled,
    /// Bound to a loopback address, although the peers are on other hosts.
    Loopback,
}

impl Links {
    /// Connects and reads.
    pub(crate) async fn fetch(cluster: &Cluster, config: &Config) -> Result<Self, Error> {
        check_version(config)?;
        let fetch = || async {
            let (cfg, stats) = (cluster.cfg(), cluster.stats());
            let (cfg, stats) = tokio::try_join!(cfg.connect(), stats.connect())?;
            Self::read(&cfg, &stats, config).await
        };
        on_new_connection(Duration::from_secs(1), fetch).await
    }

    pub(crate) async fn read(cfg: &Client, stats: &Stats, config: &Config) -> Result<Self, Error> {
        check_version(config)?;
        let local = cfg.local_node().await?;
        let nodes = config.nodes.iter().map(|node| node.id).collect();
        let cleared = was_cleared(local, stats).await?;
        let links = pipelined(nodes, |node| links_to(node, local, cleared, cfg, stats)).await?;
        Ok(Self { local, all: links.into_iter().flatten().collect() })
    }

    /// The links to other nodes.
    pub(crate) fn remote(&self) -> impl Iterator<Item = (NodeId, u8, &Link)> + Clone {
        let all = self.all.iter().map(|((node, number), link)| (*node, *number, link));
        all.filter(|(node, ..)| *node != self.local)
    }

    pub(crate) fn to(&self, node: NodeId) -> impl Iterator<Item = &Link> {
        self.all.range((node, 0)..=(node, u8::MAX)).map(|(_, link)| link)
    }

    pub(crate) fn reaches(&self, node: NodeId) -> bool {
        self.to(node).any(|link| link.is_connected)
    }

    /// The address that a link is bound to on this node.
    pub(crate) fn local_address(&self, number: u8) -> Option<&str> {
        let mut links = self.all.iter().filter(|((_, other), _)| *other == number);
        links.find_map(|(_, link)| link.local_address.as_deref())
    }

    /// The IP address that corosync uses for a node on a link.
    pub(crate) fn address(&self, node: NodeId, number: u8) -> Option<&str> {
        if node == self.local {
            return self.local_address(number);
        }
        self.all.get(&(node, number)).map(|link| &*link.address)
    }

    /// Each configured link of the local node, with its fault.
    pub(crate) fn local_faults(&self, config: &Config) -> Vec<(u8, Option<LocalFault>)> {
        let mut peers = config.nodes.iter().filter(|node| node.id != self.local);
        let has_peers = peers.any(|node| !node.addresses.is_empty());
        let fault = |number| {
            let mut remote = self.remote().filter(|(_, other, _)| *other == number).peekable();
            match self.local_address(number) {
                None if has_peers && remote.peek().is_none() => Some(LocalFault::Disabled),
                Some(own)
                    if is_loopback(own) && remote.any(|(.., link)| !is_loopback(&link.address)) =>
                {
                    Some(LocalFault::Loopback)
                }
                _ => None,
            }
        };
        let configured =
            config.nodes.get(self.local).into_iter().flat_map(|node| node.addresses.keys());
        let numbers: BTreeSet<_> =
            configured.chain(self.all.keys().map(|(_, number)| number)).collect();
        numbers.into_iter().map(|number| (*number, fault(*number))).collect()
    }
}

impl Link {
    /// The average ping time. knet's last value for a link that is down is not reported.
    pub(crate) fn latency_us(&self) -> Option<u32> {
        self.statistics.filter(|_| self.is_connected).map(|statistics| statistics.latency_us)
    }
}

pub(crate) fn is_loopback(address: &str) -> bool {
    parse_ip(address).is_some_and(|address| address.is_loopback())
}

/// knet appends a scope to every IPv6 address, as in `fd00::1%2`. Only a link-local one needs it.
fn without_scope(address: impl Display) -> String {
    let address = printable(address);
    match parse_ip(&address) {
        Some(IpAddr::V6(ip)) if !ip.is_unicast_link_local() => ip.to_string(),
        _ => address,
    }
}

/// corosync 2 aborts on requests for links and statistics.
fn check_version(config: &Config) -> Result<(), Error> {
    if config.nodes.may_be_corosync_2() {
        return Err(Error::not_supported("NODESTATUSGET", "requires corosync 3.1.1 or later"));
    }
    Ok(())
}

/// Whether knet's statistics were cleared. That drops the only time that the local node's link to
/// itself came up.
async fn was_cleared(local: NodeId, stats: &Stats) -> Result<bool, Error> {
    Ok(counter(stats, local, 0, "up_count").await? == Some(0))
}

async fn links_to(
    node: NodeId,
    local: NodeId,
    was_cleared: bool,
    cfg: &Client,
    stats: &Stats,
) -> Result<Vec<((NodeId, u8), Link)>, Error> {
    let status = match cfg.node_status(node).await {
        Ok(status) => status,
        // The transport does not know a node that has no address.
        Err(error) if error.status() == Some(CsError::FailedOperation) => return Ok(Vec::new()),
        Err(error) => return Err(error),
    };
    let enabled: Vec<_> =
        (0..).zip(status.links.iter()).filter(|(_, status)| status.enabled).collect();
    let numbers: Vec<u8> = enabled.iter().map(|(number, _)| *number).collect();
    let mut links = Vec::new();
    for (number, status) in enabled {
        let mut statistics = statistics(node, number, stats).await?;
        // knet counts enabling a link as a down.
        if let Some(statistics) = statistics.as_mut().filter(|statistics| statistics.downs > 0) {
            let counts_enabling =
                !was_cleared || is_newer_than_clearing(node, number, &numbers, stats).await?;
            statistics.downs -= u64::from(counts_enabling);
        }
        let local_address = if node == local { Some(status.peer()) } else { status.local() };
        let link = Link {
            local_address: local_address.map(without_scope),
            address: without_scope(status.peer()),
            is_connected: status.connected,
            mtu: status.connected.then_some(status.mtu),
            statistics,
        };
        links.push(((node, number), link));
    }
    Ok(links)
}

/// Whether a link, one of `all` to its node, was added after the statistics were cleared.
async fn is_newer_than_clearing(
    node: NodeId,
    link: u8,
    all: &[u8],
    stats: &Stats,
) -> Result<bool, Error> {
    // Clearing leaves the minimum at 0 for good, on all links of the nodes that knet has then.
    if counter(stats, node, link, "latency_min").await?.is_some_and(|latency| latency > 0) {
        return Ok(true);
    }
    let pings = |link| counter(stats, node, link, "tx_ping_packets");
    let own = pings(link).await?.unwrap_or(0);
    let pongs = counter(stats, node, link, "rx_pong_packets").await?.unwrap_or(0);
    // To go down, a link must have been up, and then lose pings. One ping may be in flight.
    let has_not_failed = own > 0 && (pongs == 0 || own <= pongs.saturating_add(1));
    for other in all.iter().filter(|other| **other != link) {
        // Links are pinged even while they are down, so a newer one has sent fewer pings.
        let is_older = pings(*other).await? > Some(own.saturating_add(PING_SKEW));
        // A peer that was paused answers its pings late, but all its links go down.
        let has_stayed_up = counter(stats, node, *other, "down_count").await? == Some(0);
        if is_older || (has_not_failed && has_stayed_up) {
            return Ok(true);
        }
    }
    Ok(false)
}

async fn statistics(node: NodeId, link: u8, stats: &Stats) -> Result<Option<Statistics>, Error> {
    let key = |name| format!("stats.knet.node{node}.link{link}.{name}");
    let values = tokio::try_join!(
        stats.get(key("latency_ave")),
        stats.get(key("tx_total_errors")),
        stats.get(key("down_count")),
    );
    match values {
        Ok((latency_us, send_errors, downs)) => {
            Ok(Some(Statistics { latency_us, send_errors, downs }))
        }
        Err(error) if error.status().is_some() => Ok(None),
        Err(error) => Err(error),
    }
}

/// One of knet's values for a link; `None` with other transports.
async fn counter(stats: &Stats, node: NodeId, link: u8, name: &str) -> Result<Option<u64>, Error> {
    match stats.get(format!("stats.knet.node{node}.link{link}.{name}")).await {
        Ok(value) => Ok(Some(value)),
        Err(error) if error.status().is_some() => Ok(None),
        Err(error) => Err(error),
    }
}
