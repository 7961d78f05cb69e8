//! How the nodes agree on the ledger.
//!
//! A successful write to the CIB proves nothing, since a minority can write too. A ledger counts
//! once it [is stored](is_replicated) on enough nodes, and a node [trusts](is_latest) its own copy
//! once it has heard from enough nodes to overlap with those. Only a replicated ledger is changed,
//! one step at a time, so a change that was cut off never overtakes one that took effect.

use std::fmt;

use crate::daemon::Mark;
use crate::ledger::Ledger;
use crate::report::Report;
use crate::supervisor::view::View;

/// Whether enough nodes have stored the ledger that no later promotion can miss it.
pub(in crate::supervisor) fn is_replicated(view: &View) -> bool {
    is_stored_by_majority(view) || is_stored_wherever_running(view)
}

/// Whether the primary may act on the ledger. Without a majority, the CIB has to hold it too, for
/// the nodes on which the resource is stopped or paused.
pub(in crate::supervisor) fn is_committed(view: &View) -> bool {
    is_stored_by_majority(view) || (is_stored_wherever_running(view) && is_in_cib(view))
}

pub(in crate::supervisor) fn is_in_cib(view: &View) -> bool {
    view.cluster.cib == view.state.ledger
}

/// Whether every configured node has the ledger, and an agent that keeps its extensions.
pub(in crate::supervisor) fn is_unanimous(view: &View) -> bool {
    let agrees = |peer: &&Report| peer.details.is_some() && peer.ledger == view.state.ledger;
    1 + view.cluster.peers().filter(agrees).count() >= view.cluster.size()
}

fn is_stored_by_majority(view: &View) -> bool {
    let copies = view.cluster.peers().filter(|peer| peer.ledger == view.state.ledger).count();
    view.acknowledged == view.state.ledger
        && (view.state.sole || view.cluster.is_majority(1 + copies))
}

fn is_stored_wherever_running(view: &View) -> bool {
    view.acknowledged == view.state.ledger
        && !needs_majority(view)
        && view.cluster.has_heard_all()
        && view.misses_supervisor() == Some(false)
        && view.cluster.peers().all(|peer| peer.ledger == view.state.ledger)
}

/// Strict durability never relies on the CIB. Two nodes rely on fencing instead of a majority.
fn needs_majority(view: &View) -> bool {
    view.rules.strict && view.cluster.size() > 2
}

/// On how many nodes the resource runs, where that has to be a majority.
#[derive(Clone, Copy, Debug)]
pub(in crate::supervisor) struct Headcount {
    running: usize,
    nodes: usize,
}

impl Headcount {
    fn needed(self) -> usize {
        self.nodes / 2 + 1
    }

    pub(super) fn is_enough(self) -> bool {
        self.running >= self.needed()
    }

    pub(in crate::supervisor) fn has_spare(self) -> bool {
        self.running > self.needed()
    }
}

impl fmt::Display for Headcount {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (needed, nodes) = (self.needed(), self.nodes);
        write!(f, "durability=strict needs the resource on {needed} of {nodes} nodes, and ")?;
        match self.is_enough() {
            true => f.write_str("has none to spare")?,
            false => write!(f, "it runs on {}", self.running)?,
        }
        f.write_str(": start it on another node, or end a pause")
    }
}

pub(in crate::supervisor) fn headcount(view: &View) -> Option<Headcount> {
    let cluster = &view.cluster;
    (needs_majority(view) && cluster.has_heard_all())
        .then(|| Headcount { running: 1 + cluster.peers().count(), nodes: cluster.size() })
}

/// Whether no absent node can hold a newer ledger that has taken effect.
///
/// A node that was restarted or paused may have missed a change. Unless it was the only node in sync,
/// it has to hear from a majority, from a node that kept running without a pause, or from all
/// in-sync nodes. With strict durability and three or more nodes, only a majority will do.
pub(in crate::supervisor) fn is_latest(view: &View, ledger: &Ledger) -> bool {
    let cluster = &view.cluster;
    let is_foreign = |other: &Option<Ledger>| other.as_ref().is_some_and(|l| l.is_foreign(ledger));
    let is_witness = |report: &&Report| {
        report.ledger.is_some() && !is_foreign(&report.ledger) && !report.says(|it| it.learner)
    };
    let witnesses = || view.reports().filter(is_witness);
    let count = witnesses().count() + usize::from(!view.state.learner);
    if is_foreign(&cluster.cib) || view.reports().any(|report| is_foreign(&report.ledger)) {
        return cluster.is_majority(count) || ledger.primary.is_none();
    }
    let has_overlap = cluster.is_majority(count) || 1 + view.reports().count() >= cluster.size();
    if needs_majority(view) {
        return view.state.sole
            || (has_overlap && cluster.is_majority(1 + cluster.peers().count()));
    }
    let kept_running = has_kept_up(view, witnesses());
    // Only an in-sync node can have written a successor.
    let is_heard = |node: &String| *node == view.me || witnesses().any(|peer| peer.node == *node);
    let has_all_authors = count > 1 && ledger.in_sync.iter().all(is_heard);
    view.state.sole || has_overlap || kept_running || has_all_authors
}

/// Whether this node or one of `others` has kept running without a pause. A minority commits no
/// ledger without such a node.
fn has_kept_up<'a>(view: &View, mut others: impl Iterator<Item = &'a Report>) -> bool {
    (view.has(Mark::Current) && !view.has(Mark::Paused))
        || others.any(|peer| peer.says(|details| details.current && !details.paused))
}

/// Whether the CIB cannot have been the only one to tell this node of a newer ledger.
pub(super) fn can_do_without_cib(view: &View) -> bool {
    let has_heard_every_node = 1 + view.reports().count() >= view.cluster.size();
    let kept_running = has_kept_up(view, view.cluster.peers());
    let is_certain = view.state.sole || needs_majority(view) || kept_running;
    has_heard_every_node || (view.ledger().is_some() && is_certain)
}

/// The ledger that should replace this node's own, if there is one.
///
/// That is the newest one, except that a working primary pins its lineage: neither another
/// cluster's ledger nor a forced one that has been out of reach deposes it.
pub(in crate::supervisor) fn replacement(view: &View) -> Option<&Ledger> {
    let own = view.ledger();
    let leading = own.filter(|_| view.is_leader());
    let others = view.cluster.peers().filter_map(Report::leads);
    let others = others.filter(|other| !leading.is_some_and(|own| own.is_foreign(other)));
    let pinned = others.chain(leading).max();
    let fits = |ledger: &&Ledger| match pinned {
        Some(pinned) => ledger.has_lineage_of(pinned),
        None => !own.is_some_and(|own| own.is_foreign(ledger)),
    };
    let cib = view.cluster.cib.as_ref().filter(|_| view.cluster.has_heard_all());
    let known = view.reports().filter_map(|report| report.ledger.as_ref()).chain(cib);
    let newest = known.filter(fits).max()?;
    own.filter(fits).is_none_or(|own| newest > own).then_some(newest)
}
