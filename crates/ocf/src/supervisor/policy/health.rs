//! What monitors and operators are told.

use std::time::Duration;

use super::northbound::{self, Access};
use super::{primary, promotion, secondary};
use crate::daemon::{DaemonState, Mark};
use crate::outcome::{Code, Outcome};
use crate::parameters::Gate;
use crate::report::Report;
use crate::supervisor::protocol::Lane;
use crate::supervisor::timers::Timer;
use crate::supervisor::view::{Link, View};

/// An allowance for closing northbound access.
const TIME_TO_CLOSE: Duration = Duration::from_millis(500);

/// The result of a monitor.
pub(in crate::supervisor) fn monitor(view: &View) -> Outcome {
    if let Some(failure) = failure(view) {
        return failure;
    }
    let error = view.errors.values().next().cloned();
    let is_mute = view.daemon.is_running() && view.timers.has_expired(Timer::Heartbeat);
    let local = error.or_else(|| is_mute.then(|| "the daemon sends no events".to_owned()));
    match &view.daemon {
        _ if view.has(Mark::Starting) || view.is_restarting() => Code::Success.into(),
        DaemonState::Primary(_) if view.is_stray() => Code::FailedPromoted.because(format_args!(
            "the daemon is primary, but {}. To keep its data, run quorate-confd-ocf force-primary",
            promotion::may_lead(view).map_or_else(|why| why.to_string(), |()| "unconfirmed".into()),
        )),
        DaemonState::Primary(_) => {
            Outcome::from(Code::Promoted).with_remark(local.or_else(|| of_leader(view)))
        }
        DaemonState::NoRole | DaemonState::Secondary(_) => {
            Outcome::from(Code::Success).with_remark(local.or_else(|| of_follower(view)))
        }
        daemon => failed(view).because(format_args!("the daemon {daemon}")),
    }
}

/// A failure that only Pacemaker can recover from.
pub(in crate::supervisor) fn failure(view: &View) -> Option<Outcome> {
    // A node that cannot store the ledger would block every change of it.
    let is_disk_needed = view.rules.strict || (view.has(Mark::Starting) && !view.is_checked());
    if let Some(error) = view.errors.get(&Lane::Disk).filter(|_| is_disk_needed) {
        return Some(failed(view).because(error));
    }
    if !view.daemon.has_failed() || view.has(Mark::Starting) || view.is_restarting() {
        return None;
    }
    Some(match (&view.daemon, view.errors.get(&Lane::Process)) {
        (DaemonState::Gone, Some(error)) => Code::Failed.because(error),
        (DaemonState::Gone, None) => Code::NotRunning.into(),
        (daemon, _) => failed(view).because(format_args!("the daemon {daemon}")),
    })
}

fn failed(view: &View) -> Code {
    if view.is_named() { Code::FailedPromoted } else { Code::Failed }
}

/// Whether this node is not part of a working, redundant set.
pub(in crate::supervisor) fn lacks_redundancy(view: &View) -> bool {
    match view.daemon {
        DaemonState::Primary(_) => {
            let is_alone = view.cluster.size() > 1 && primary::secondaries_in_sync(view) == 0;
            is_alone || view.primary.committed != view.state.ledger || !view.cluster.is_quorate()
        }
        DaemonState::Secondary(_) => !view.is_listed() || view.leader().is_none(),
        DaemonState::NoRole => true,
        _ => false,
    }
}

fn of_leader(view: &View) -> Option<String> {
    let (has, wants) = (primary::secondaries_in_sync(view), view.rules.min_in_sync);
    let lasts = view.timers.has_expired(Timer::Redundancy);
    if lasts && !view.cluster.is_quorate() {
        Some("writes are blocked: quorum is lost or unknown".to_owned())
    } else if lasts && view.primary.committed != view.state.ledger {
        Some("writes may be blocked: too few nodes have stored the in-sync set".to_owned())
    } else if has < wants {
        Some(format!("{has} of {wants} secondaries are in sync: {}", missing(view)))
    } else if lasts {
        Some(format!("no secondary is in sync: {}", missing(view)))
    } else {
        unsafe_tick(view)
    }
}

fn missing(view: &View) -> String {
    let is_missing = |peer: &&Report| !primary::successors(view).any(|node| *node == peer.node);
    let causes = view.cluster.peers().filter(is_missing).map(|peer| match &peer.node {
        node if peer.says(|it| !it.ready) => format!("the daemon of {node} is not running"),
        node if view.daemon.has_secondary(node) => format!("{node} is copying the database"),
        node => format!("{node} is not connected to port {}", view.rules.ha_port),
    });
    let causes = causes.collect::<Vec<_>>().join(", ");
    if causes.is_empty() { "the resource runs on no other node".to_owned() } else { causes }
}

/// A primary drops a secondary after three silent ticks, of which an idle link may have used one.
fn unsafe_tick(view: &View) -> Option<String> {
    let tick = view.rules.tick.filter(|tick| !tick.is_zero() && view.cluster.size() > 1)?;
    let detection = view.cluster.topology.as_ref()?.detection;
    let least = (detection + TIME_TO_CLOSE) / 2;
    (tick <= least).then(|| {
        format!(
            "a tick timeout of {tick:?} can lose writes, since corosync's token and consensus \
             timeouts add up to {detection:?}: use at least PT{}S",
            least.as_secs() + 1
        )
    })
}

fn of_follower(view: &View) -> Option<String> {
    if view.state.diverged {
        let remedy = "save it, then run quorate-confd-ocf discard";
        return Some(format!("the database has another history than the primary's: {remedy}"));
    }
    let Some(leader) = view.leader() else {
        return promotion::impasse(view).map(|refusal| format!("cannot promote: {refusal}"));
    };
    let Report { node, address, .. } = leader;
    let failure = view.secondary.failure;
    let remedy = failure.and_then(secondary::remedy);
    if remedy.is_none() && !view.timers.has_expired(Timer::Redundancy) {
        return None;
    }
    let remedy = remedy.unwrap_or("check the firewall, ha_address and the HA settings");
    let target = format!("{node} at {address} port {}", view.rules.ha_port);
    Some(match failure {
        _ if is_copying(view, leader) => {
            format!("not in sync: the database of {node} is being copied")
        }
        Some(code) => format!("not in sync: cannot follow {target}: {code}: {remedy}"),
        None => format!("not in sync: no connection to {target}: {remedy}"),
    })
}

fn is_copying(view: &View, leader: &Report) -> bool {
    matches!(view.secondary.link, Link::Ordered { .. })
        && !leader.says(|it| !it.connected.contains(&view.me))
}

/// Whether the node has its role, or only others can give it one.
pub(in crate::supervisor) fn is_settled(view: &View) -> bool {
    let is_stuck = view.timers.has_expired(Timer::Redundancy);
    let has_role = match (&view.daemon, view.leader()) {
        (DaemonState::Primary(_), _) => primary::is_up_to_date(view) || is_stuck,
        (daemon, _) if !daemon.is_running() => false,
        (_, None) => view.cluster.has_heard_all() && view.cluster.cib_is_fresh,
        (DaemonState::Secondary(primary), Some(leader)) if *primary == leader.node => {
            view.is_listed() || is_stuck
        }
        (_, Some(leader)) => {
            let is_refused = view.secondary.failure.is_some() || view.state.diverged;
            !is_copying(view, leader) && (is_stuck || is_refused)
        }
    };
    let is_opening = northbound::access(view) == Access::Open && !view.is_open();
    // What has failed is retried, and the monitor reports it.
    has_role
        && view.is_checked()
        && ((!is_opening && is_score_set(view)) || !view.errors.is_empty())
}

pub(in crate::supervisor) fn is_score_set(view: &View) -> bool {
    promotion::score(view).is_none_or(|score| view.score == Some(score))
}

/// The output of `status`, with semicolons between its lines.
pub(in crate::supervisor) fn show(view: &View) -> String {
    let northbound = match view.is_reachable() {
        false => "closed",
        true if view.is_open() || view.rules.gate == Gate::None => "open",
        true => "changing",
    };
    let yes_or_no = |value: bool| if value { "yes" } else { "no" };
    let quorum = view.cluster.quorum.map_or("unknown", |quorum| yes_or_no(quorum.quorate));
    let none = || "none".to_owned();
    let mut lines = vec![
        format!("node: {}", view.me),
        format!("daemon: {}", view.daemon),
        format!("northbound: {northbound}"),
        format!("data: {}", if view.state.outdated { "outdated" } else { "complete" }),
        format!("ledger: {}", view.ledger().map_or_else(none, ToString::to_string)),
        format!("quorum: {quorum}"),
        format!("promotion score: {}", view.score.map_or_else(none, |score| score.to_string())),
        format!("settled: {}", yes_or_no(is_settled(view))),
        format!("monitor: {}", monitor(view)),
    ];
    lines.extend(view.reports().map(|peer| {
        let away = if view.cluster.peer(&peer.node).is_some() { "" } else { " (away)" };
        format!("{}{away}: {}", peer.node, Report { details: None, ..peer.clone() })
    }));
    lines.join("; ")
}
