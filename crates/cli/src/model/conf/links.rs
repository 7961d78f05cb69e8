//! What one node cannot tell about a change of the links.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use quorate_codec::cmap::conf::Conf;

use crate::model::state::Running;
use crate::util::output::join;

/// Says what to check before a link is removed, takes traffic at once, or has to carry packets of a
/// fixed size.
pub(super) fn doubts(conf: &Conf, running: Running<'_>) -> Vec<String> {
    let old = running.config.nodes.iter().flat_map(|node| node.addresses.keys().copied());
    let old: BTreeSet<_> = old.collect();
    let new: BTreeSet<_> = conf.nodes().iter().flat_map(|node| node.links()).collect();
    let mut doubts = Vec::new();
    if !old.is_subset(&new) {
        doubts.push(format!(
            "whether all nodes reach each other without link {}: this node sees only its own links, \
             so check `quorate nodes` on every other node first",
            join(old.difference(&new), " and ")
        ));
    }
    let is_standby =
        |link: u8| old.intersection(&new).any(|other| is_preferred(conf, running, *other, link));
    let used = Vec::from_iter(new.difference(&old).filter(|link| !is_standby(**link)));
    if !used.is_empty() {
        doubts.push(format!(
            "whether link {} carries packets of full size: it can take traffic at once, so check \
             the path MTU between all nodes first",
            join(used, " and ")
        ));
    }
    let mtu = conf.number("totem.knet_mtu").filter(|mtu| *mtu != 0);
    let is_changed = mtu != running.map.get("totem.knet_mtu") || !new.is_subset(&old);
    if let Some(mtu) = mtu.filter(|_| is_changed) {
        doubts.push(format!(
            "whether every link carries a knet_mtu of {mtu}: delivery can stall on one that does \
             not, so check the path MTU between all nodes first"
        ));
    }
    doubts
}

/// Returns `true` if `link` works, and knet would keep using it instead of `added`.
///
/// In passive mode, knet uses only the working link of the highest priority, and among those the lowest.
fn is_preferred(conf: &Conf, running: Running<'_>, link: u8, added: u8) -> bool {
    let is_passive = running.map.text("totem.link_mode").is_none_or(|mode| mode == "passive");
    let rank = |link: u8| {
        let priority = conf.number(&format!("totem.interface.{link}.knet_link_priority"));
        (priority.unwrap_or(1), Reverse(link))
    };
    let works = running.links.is_some_and(|links| {
        let mut down =
            links.remote().filter(|(_, number, state)| *number == link && !state.is_connected);
        !down.any(|(node, ..)| links.reaches(node))
    });
    is_passive && works && rank(link) > rank(added)
}
