//! The rules for nodes, their addresses, and the `interface` sections of their links.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use super::keys::c_literal;
use super::{Conf, Error, MAX_LINKS, Node, node_key, quoted};

/// `PROCESSOR_COUNT_MAX`.
const MAX_NODES: usize = 384;

impl Conf {
    /// Checks the rules that also apply to a reload.
    pub(super) fn check_links(&self) -> Result<(), Error> {
        for (key, _) in self.settings() {
            let link = node_key(key.as_str()).and_then(|(_, name)| {
                name.strip_prefix("ring")?.strip_suffix("_addr")?.parse::<u32>().ok()
            });
            if link.is_some_and(|link| link >= MAX_LINKS.into()) {
                return self.refuse(key.as_str(), "is beyond the last link, which is 7");
            }
        }
        let nodes = self.nodes();
        let Some(links) = links(&nodes) else { return Ok(()) };
        // corosync counts the addresses on each link, and so tolerates a node that has none.
        for node in nodes.iter().filter(|node| !node.links().is_empty()) {
            self.check_node(node, &links)?;
        }
        self.check_interface_numbers(&links)?;
        for link in links {
            self.check_addresses(&nodes, link)?;
            self.check_one_of(&format!("totem.interface.{link}.knet_transport"), &["udp", "sctp"])?;
        }
        Ok(())
    }

    /// Checks the rules that a reload skips.
    pub(super) fn check_links_at_start(&self) -> Result<(), Error> {
        let nodes = self.nodes();
        let first = nodes.first().ok_or_else(|| Error::new(None, "nodelist has no node"))?;
        if let Some(extra) = nodes.get(MAX_NODES) {
            return Err(Error::new(extra.line, format!("there are more than {MAX_NODES} nodes")));
        }
        let links = links(&nodes);
        let links = links.ok_or_else(|| Error::new(first.line, "the node has no ring0_addr"))?;
        // A daemon finds its own node by one of these two.
        if nodes.iter().all(|node| node.name().is_none() && node.address(0).is_none()) {
            return Err(Error::new(first.line, "the node needs a name or a ring0_addr"));
        }
        if links.len() > 1 && self.transport() != "knet" {
            return self.refuse("totem.transport", "must be knet with several links");
        }
        check_unique_ids(&nodes)?;
        for link in links {
            self.check_interface(link)?;
            self.check_multicast(link, nodes.iter().find_map(|node| literal(node.address(link)?)))?;
        }
        Ok(())
    }

    fn check_node(&self, node: &Node<'_>, links: &[u8]) -> Result<(), Error> {
        let refuse = |reason: &str| Err(Error::new(node.line, reason));
        if self.transport() == "knet" && node.id().is_none_or(|id| id > u16::MAX.into()) {
            return refuse("with knet, the node needs a nodeid from 1 to 65535");
        }
        let is_ipv6 = node.address(0).and_then(literal).is_some_and(is_only_ipv6);
        if is_ipv6 && node.id().is_none() {
            return refuse("with IPv6, the node needs a nodeid");
        }
        let own = node.links();
        if own != links {
            return refuse(&format!("the node has the links {own:?}, but others {links:?}"));
        }
        if links.len() > 1 && self.get(&node.key("name")).is_none() {
            return refuse("with several links, the node needs a name");
        }
        Ok(())
    }

    fn check_addresses(&self, nodes: &[Node<'_>], link: u8) -> Result<(), Error> {
        let mut first = None;
        for node in nodes {
            let key = node.key(&format!("ring{link}_addr"));
            let Some(address) = self.address(&key)? else { continue };
            let other = *first.get_or_insert(address);
            if other.is_ipv4() != address.is_ipv4() {
                let rule = format!("mixes IPv4 and IPv6 on one link: {address} and {other}");
                return self.refuse(&key, &rule);
            }
        }
        Ok(())
    }

    /// Returns the address that `key` sets, or `None` if it is absent or a host name.
    fn address(&self, key: &str) -> Result<Option<IpAddr>, Error> {
        let Some(text) = self.text(key) else { return Ok(None) };
        let Some(address) = literal(text) else {
            if is_host_name(text) {
                return Ok(None);
            }
            let text = quoted(text.as_bytes());
            return self.refuse(key, &format!("is no address or host name: {text}"));
        };
        let default = if self.transport() == "udp" { "ipv4" } else { "ipv6-4" };
        match self.text("totem.ip_version").unwrap_or(default) {
            "ipv4" if is_only_ipv6(address) => {
                self.refuse(key, "is an IPv6 address, but totem.ip_version is ipv4")
            }
            "ipv4" => Ok(Some(address.to_canonical())),
            "ipv6" if address.is_ipv4() => {
                self.refuse(key, "is an IPv4 address, but totem.ip_version is ipv6")
            }
            _ => Ok(Some(address)),
        }
    }

    /// Any setting in an `interface` creates its link, which then needs the nodes' addresses.
    fn check_interface_numbers(&self, links: &[u8]) -> Result<(), Error> {
        for (key, setting) in self.settings() {
            let Some((link, name)) = interface_key(key.as_str()) else { continue };
            // With udp, only this setting does.
            if self.transport() == "udp" && name != "bindnetaddr" {
                continue;
            }
            let reason = if link >= MAX_LINKS {
                format!("linknumber {link} is beyond the last link, which is 7")
            } else if !links.contains(&link) {
                format!("the interface is for link {link}, but no node has a ring{link}_addr")
            } else {
                continue;
            };
            return Err(Error::new(setting.line, reason));
        }
        Ok(())
    }

    fn check_interface(&self, link: u8) -> Result<(), Error> {
        let key = |name: &str| format!("totem.interface.{link}.{name}");
        if self.transport() != "udp" && self.number(&key("ttl")).is_some_and(|ttl| ttl != 1) {
            return self.refuse(&key("ttl"), "must be 1 unless totem.transport is udp");
        }
        let priority = key("knet_link_priority");
        if self.transport() != "knet" && self.number(&priority).is_some_and(|value| value > 1) {
            return self.refuse(&priority, "must be 1 unless totem.transport is knet");
        }
        Ok(())
    }

    /// `node` is the address of some node on `link`.
    fn check_multicast(&self, link: u8, node: Option<IpAddr>) -> Result<(), Error> {
        let key = format!("totem.interface.{link}.mcastaddr");
        // Every transport resolves the address, but only udp uses it.
        let group = self.address(&key)?;
        let broadcasts = self.text(&format!("totem.interface.{link}.broadcast")) == Some("yes");
        if self.transport() != "udp" || broadcasts {
            return Ok(());
        }
        if self.get(&key).is_none() && self.get("totem.cluster_name").is_none() {
            return self.refuse("totem.transport", "udp needs a cluster_name or an mcastaddr");
        }
        match (group, node) {
            (Some(group), _) if !group.is_multicast() => {
                self.refuse(&key, "is not a multicast address")
            }
            (Some(group), Some(node)) if group.is_ipv4() != node.to_canonical().is_ipv4() => {
                self.refuse(&key, &format!("mixes IPv4 and IPv6 on one link: {group} and {node}"))
            }
            _ => Ok(()),
        }
    }
}

/// Returns the links of the first node that has any.
fn links(nodes: &[Node<'_>]) -> Option<Vec<u8>> {
    nodes.iter().map(Node::links).find(|links| !links.is_empty())
}

fn check_unique_ids(nodes: &[Node<'_>]) -> Result<(), Error> {
    let mut lines = BTreeMap::new();
    for node in nodes {
        let Some(id) = node.id() else { continue };
        let line = node.conf.line(&node.key("nodeid")).unwrap_or(node.line);
        if let Some(other) = lines.insert(id, line) {
            let reason = format!("Nodeid {id} appears twice, also in line {other}");
            return Err(Error::new(line, reason));
        }
    }
    Ok(())
}

/// Splits `totem.interface.N.NAME` into `N` and `NAME`.
fn interface_key(key: &str) -> Option<(u8, &str)> {
    let (link, name) = key.strip_prefix("totem.interface.")?.split_once('.')?;
    Some((link.parse().ok()?, name))
}

/// Parses an address as `getaddrinfo` does without a lookup. The scope of IPv6 is dropped.
fn literal(text: &str) -> Option<IpAddr> {
    let unscoped = text.split_once('%').map_or(text, |(address, _)| address);
    match unscoped.parse::<Ipv6Addr>() {
        Ok(address) => Some(address.into()),
        Err(_) => numbers_and_dots(text).map(IpAddr::V4),
    }
}

/// Parses the forms of inet_aton(3): a part may be octal or hexadecimal, and the last one fills all
/// remaining bytes.
fn numbers_and_dots(text: &str) -> Option<Ipv4Addr> {
    let parts: Vec<u32> = text.split('.').map(c_literal).collect::<Option<_>>()?;
    let (last, leading) = parts.split_last()?;
    let mut octets = last.to_be_bytes();
    for (octet, part) in octets.iter_mut().zip(leading) {
        if *octet != 0 {
            return None;
        }
        *octet = u8::try_from(*part).ok()?;
    }
    (leading.len() < octets.len()).then(|| octets.into())
}

/// Returns `false` for a mistyped address, and for one with a port, a prefix length or a comment.
fn is_host_name(text: &str) -> bool {
    let is_numeric = text.chars().all(|character| character.is_ascii_digit() || character == '.');
    let is_allowed = |character: char| character.is_alphanumeric() || "-._".contains(character);
    !is_numeric && text.chars().all(is_allowed)
}

/// An IPv4-mapped address resolves in both families.
fn is_only_ipv6(address: IpAddr) -> bool {
    address.to_canonical().is_ipv6()
}
