//! Mistakes that corosync accepts, but that break a node, the quorum device or the tie breaker.

use std::collections::BTreeMap;

use quorate_codec::cmap::Value;
use quorate_codec::cmap::conf::{Conf, Node, parse_ip};
use votequorum::NodeId;

use super::host::{Address, Host, addresses};
use super::{device, secret};
use crate::model::state::{Running, TieBreaker};
use crate::util::bytes::printable;

/// Describes each mistake, with its fix. Those in this node's own entry need the `running` state.
pub(super) fn find(conf: &Conf, host: &Host, running: Option<Running<'_>>) -> Vec<String> {
    let mistakes = [
        section_in_node(conf),
        shared_address(conf, host),
        loopback_name(conf, host),
        running.and_then(|running| missing_address(conf, host, running)),
        running.and_then(|running| other_entry(conf, host, running)),
        device::mistake(conf),
        invalid_tie_breaker(conf),
    ];
    mistakes.into_iter().flatten().map(printable).collect()
}

/// Describes a name that the file moves from one node to another.
///
/// That is a mistake unless it corrects one, and only the host with that name can tell.
pub(super) fn moved_name(conf: &Conf, running: Running<'_>) -> Option<String> {
    let nodes = conf.nodes();
    nodes.iter().find_map(|node| {
        let name = node.name()?;
        let id = NodeId::new(node.id()?);
        let has_it =
            running.config.nodes.get(id).is_some_and(|own| own.name.as_deref() == Some(name));
        let owner = running.config.nodes.by_name(name).filter(|_| !has_it)?.id;
        nodes.iter().any(|other| other.id() == Some(owner.get())).then(|| {
            printable(format_args!(
                "node {id} gets the name {name} of node {owner}: at its next start, a host of that \
                 name may take the wrong entry, and then cannot join"
            ))
        })
    })
}

pub(super) fn section_in_node(conf: &Conf) -> Option<String> {
    let line = conf.section_in_node()?;
    Some(format!(
        "the section in line {line} is inside `node`, so corosync before 3.1.10 can misnumber the \
         node list: remove every such section, and give addresses as `ring0_addr`, `ring1_addr` and so on"
    ))
}

fn invalid_tie_breaker(conf: &Conf) -> Option<String> {
    let setting = conf.get("quorum.auto_tie_breaker_node")?;
    let Value::String(bytes) = &setting.value else { return None };
    let text = String::from_utf8_lossy(bytes);
    (conf.is_on("quorum.auto_tie_breaker") && TieBreaker::is_turned_off_by(&text)).then(|| {
        format!(
            "`auto_tie_breaker_node` in line {} is `{}`, with which corosync turns the tie \
             breaker off. If the cluster needs none, as with `two_node` or an odd sum of votes without \
             `last_man_standing`, remove that line and `auto_tie_breaker`. Otherwise write only \
             `lowest`, `highest` or node ids",
            setting.line,
            secret::shown(&text)
        )
    })
}

fn shared_address(conf: &Conf, host: &Host) -> Option<String> {
    let mut owners = BTreeMap::new();
    addresses(conf).find_map(|(node, link, text)| {
        let Address::Known(address) = host.resolve(text, conf.ip_version()) else { return None };
        let other = owners.insert((link, address), node)?;
        Some(format!(
            "{} and {} both have the address {address} on link {link}: correct one",
            label(&other),
            label(&node)
        ))
    })
}

fn loopback_name(conf: &Conf, host: &Host) -> Option<String> {
    let known = || {
        addresses(conf).filter_map(|(_, link, text)| match host.resolve(text, conf.ip_version()) {
            Address::Known(address) => Some((link, text, address)),
            _ => None,
        })
    };
    let (link, name, address) =
        known().find(|(_, text, address)| address.is_loopback() && parse_ip(text).is_none())?;
    known().any(|(other, _, address)| other == link && !address.is_loopback()).then(|| {
        format!(
            "{name} resolves to the loopback address {address} here, but link {link} also has other \
             addresses: fix /etc/hosts, or write the IP address"
        )
    })
}

/// An address of this node that is new, and that no interface has. knet binds to it all the same.
fn missing_address(conf: &Conf, host: &Host, running: Running<'_>) -> Option<String> {
    let local = running.local()?;
    let listed = || conf.nodes().into_iter().find(|node| node.id() == Some(local.get()));
    // A daemon that runs alone with a placeholder file gets its id only from this one.
    let own = if running.config.nodes.len() > 1 { listed() } else { host.named_entry(conf) }?;
    own.links().into_iter().find_map(|link| {
        let Address::Known(address) = host.resolve(own.address(link)?, conf.ip_version()) else {
            return None;
        };
        let in_use = running.links.and_then(|links| parse_ip(links.local_address(link)?));
        (host.foreign.contains(&address) && in_use != Some(address)).then(|| {
            format!(
                "{address}, this node's `ring{link}_addr`, is not an address of this host: give an \
                 interface that address, or correct the file"
            )
        })
    })
}

/// corosync finds its entry by the host's name before it tries addresses.
fn other_entry(conf: &Conf, host: &Host, running: Running<'_>) -> Option<String> {
    let local = running.local().filter(|_| running.config.nodes.len() > 1)?;
    let entry = host.named_entry(conf)?;
    let is_listed = conf.nodes().iter().any(|node| node.id() == Some(local.get()));
    (is_listed && entry.id()? != local.get()).then(|| {
        format!(
            "this is node {local}, but {} has this host's name: at its next start, corosync can take \
             that entry instead. Correct the names",
            label(&entry)
        )
    })
}

fn label(node: &Node<'_>) -> String {
    node.id().map_or_else(|| format!("the node in line {}", node.line), |id| format!("node {id}"))
}
