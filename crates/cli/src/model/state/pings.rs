//! The ping timeouts of knet's links, compared with the token timeout.
//!
//! knet leaves a failed link only after that link's ping timeout. If the token timeout ends first, the
//! ring breaks although another link works.

use std::collections::BTreeSet;
use std::fmt;

use super::{Config, Map};
use crate::util::output::join;

/// The links whose ping timeout outlasts the token timeout.
pub(crate) struct SlowPings {
    /// Each link's number, and its ping timeout in milliseconds.
    links: Vec<(u8, u64)>,
    token: u64,
}

impl SlowPings {
    /// The prefixes of the keys that its methods read.
    pub(crate) const KEYS: [&str; 2] = ["runtime.config.totem.", "totem.interface."];

    /// Selects them from `timeouts`. Returns `None` if there are none.
    pub(crate) fn among(timeouts: impl IntoIterator<Item = (u8, u64)>, token: u64) -> Option<Self> {
        let links: Vec<_> = timeouts.into_iter().filter(|(_, timeout)| *timeout > token).collect();
        (!links.is_empty()).then_some(Self { links, token })
    }

    /// Finds them among the timeouts that a daemon uses.
    pub(crate) fn in_use(map: &Map, config: &Config) -> Option<Self> {
        let timeout = |link| {
            Some((
                link,
                map.get(&format!("runtime.config.totem.interface.{link}.knet_ping_timeout"))?,
            ))
        };
        // cmap keeps the timeouts of a link that was removed.
        Self::among(knet_links(config).into_iter().filter_map(timeout), map.get(Config::TOKEN)?)
    }

    /// Whether the configuration sets such a timeout. Otherwise corosync has derived them from an earlier
    /// token timeout, and the next reload corrects them.
    pub(crate) fn are_configured(&self, map: &Map) -> bool {
        self.links.iter().any(|(link, _)| {
            let setting = map.get(&format!("totem.interface.{link}.knet_ping_timeout"));
            setting.is_some_and(|timeout: u64| timeout > self.token)
        })
    }
}

impl fmt::Display for SlowPings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let links = self.links.iter().map(|(link, timeout)| format!("{timeout} ms on link {link}"));
        let links = join(links, ", ");
        write!(f, "knet_ping_timeout ({links}) outlasts the token timeout ({} ms)", self.token)
    }
}

/// The numbers of the configured links; none unless the transport is knet.
pub(crate) fn knet_links(config: &Config) -> BTreeSet<u8> {
    let nodes = config.nodes.iter().filter(|_| config.transport.as_deref() == Some("knet"));
    nodes.flat_map(|node| node.addresses.keys().copied()).collect()
}
