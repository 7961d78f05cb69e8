//! A node among the arguments.

use std::net::IpAddr;

use corosync_cmap::{Node, NodeId};
use quorate_codec::cmap::conf::parse_ip;
use quorate_codec::qb::CsError;

use crate::model::state::{Config, Links};
use crate::util::bytes::unescaped;
use crate::util::cluster::Cluster;
use crate::util::failure::{Exit, Failure};
use crate::util::output::join;

/// A node by its id (decimal, or hexadecimal with `0x`), its name, or one of its addresses.
#[derive(Clone, Debug)]
pub(crate) struct NodeArg(String);

impl From<String> for NodeArg {
    fn from(text: String) -> Self {
        Self(text)
    }
}

impl NodeArg {
    /// Resolves the node. An id works without cmap, and wins over a name made of the same digits.
    pub(crate) async fn id(&self, cluster: &Cluster) -> Result<NodeId, Failure> {
        let text = &*self.0;
        let decimal = text.parse().ok().map(NodeId::new);
        if let Some(zero) = decimal.filter(|id| id.get() == 0) {
            return Ok(zero);
        }
        let hex = text.strip_prefix("0x").and_then(|digits| u32::from_str_radix(digits, 16).ok());
        let number = decimal.or_else(|| hex.map(NodeId::new));
        let config = match Config::fetch(cluster).await {
            Ok(config) => config,
            Err(error) if error.is_timeout() => return Err(error.into()),
            Err(error) => return number.ok_or_else(|| Failure::or_embedded(error)),
        };
        if let Some(id) = decimal.filter(|id| !config.omits(*id)) {
            return Ok(id);
        }
        let mut found = named(text, &config);
        if let (true, Ok(address)) = (found.is_empty(), text.parse::<IpAddr>()) {
            found = at(address, &Links::fetch(cluster, &config).await.unwrap_or_default());
        }
        match (&found[..], number) {
            (&[id], _) | (&[], Some(id)) => Ok(id),
            ([], None) => {
                let names = join(config.nodes.iter().map(|node| config.name(node.id)), ", ");
                let names = if names.is_empty() { "no nodes" } else { &names };
                let text = format!("no node is named {text:?}: corosync's nodelist has {names}");
                Err(Failure::new(Exit::Failed, CsError::NotExist, text))
            }
            (ids, _) => Err(Failure::usage(format!(
                "{text:?} matches nodes {}; use an id",
                join(ids, ", ")
            ))),
        }
    }
}

/// The nodes printed under this name; failing that, those with such a name or address in any case.
fn named(text: &str, config: &Config) -> Vec<NodeId> {
    let matching = |matches: &dyn Fn(&Node) -> bool| -> Vec<_> {
        config.nodes.iter().filter(|node| matches(node)).map(|node| node.id).collect()
    };
    let exact = matching(&|node| config.name(node.id) == text);
    if !exact.is_empty() {
        return exact;
    }
    let text = String::from_utf8_lossy(&unescaped(text.as_bytes())).to_lowercase();
    matching(&|node| {
        node.name.iter().chain(node.addresses.values()).any(|name| name.to_lowercase() == text)
    })
}

/// The nodes that corosync has resolved to this address.
fn at(address: IpAddr, links: &Links) -> Vec<NodeId> {
    let ends = links.all.iter().flat_map(|((node, _), link)| {
        [(*node, Some(&link.address)), (links.local, link.local_address.as_ref())]
    });
    let ends = ends.filter(|(_, end)| end.is_some_and(|end| parse_ip(end) == Some(address)));
    let mut ids: Vec<_> = ends.map(|(node, _)| node).collect();
    ids.dedup();
    ids
}
