//! The output of `status`.

use serde_json::{Value, json};

use super::health;
use crate::daemon::DaemonState;
use crate::ledger::Ledger;
use crate::parameters::Gate;
use crate::report::{Report, Role};
use crate::supervisor::view::{Readback, View};

/// With semicolons between its lines.
pub(in crate::supervisor) fn text(view: &View) -> String {
    let yes_or_no = |value: bool| if value { "yes" } else { "no" };
    let quorum = view.cluster.quorum.map_or("unknown", |quorum| yes_or_no(quorum.quorate));
    let mut lines = vec![
        format!("node: {}", view.me),
        format!("daemon: {}", view.daemon),
        format!("northbound: {}", northbound(view)),
        format!("data: {}", if view.state.outdated { "outdated" } else { "complete" }),
        format!("ledger: {}", view.ledger().map_or_else(|| "none".into(), ToString::to_string)),
        format!("quorum: {quorum}"),
        format!("promotion score: {}", score(view)),
        format!("settled: {}", yes_or_no(health::is_settled(view))),
        format!("monitor: {}", health::monitor(view)),
    ];
    lines.extend(view.reports().map(|peer| {
        let away = if view.cluster.peer(&peer.node).is_some() { "" } else { " (away)" };
        format!("{}{away}: {}", peer.node, Report { details: None, ..peer.clone() })
    }));
    lines.join("; ")
}

pub(in crate::supervisor) fn json(view: &View) -> Value {
    let ledger =
        |it: &Ledger| json!({"epoch": it.epoch, "primary": it.primary, "in_sync": it.in_sync});
    let peer = |peer: &Report| {
        let role = match peer.role {
            Role::None => "none",
            Role::Primary => "primary",
            Role::Secondary(_) => "secondary",
        };
        let away = view.cluster.peer(&peer.node).is_none();
        json!({"node": peer.node, "role": role, "away": away, "ledger": peer.ledger.as_ref().map(ledger)})
    };
    let role = match view.daemon {
        DaemonState::NoRole => "none",
        DaemonState::Primary(_) => "primary",
        DaemonState::Secondary(_) => "secondary",
        _ => "unknown",
    };
    let monitor = health::monitor(view);
    json!({
        "node": view.me,
        "role": role,
        "daemon": view.daemon.to_string(),
        "northbound": northbound(view),
        "outdated": view.state.outdated,
        "ledger": view.ledger().map(ledger),
        "quorate": view.cluster.quorum.map(|quorum| quorum.quorate),
        "promotion_score": score(view),
        "settled": health::is_settled(view),
        "monitor": {"code": monitor.code as u8, "reason": monitor.reason},
        "peers": view.reports().map(peer).collect::<Value>(),
    })
}

fn northbound(view: &View) -> &'static str {
    match view.is_reachable() {
        false => "closed",
        true if view.is_open() || view.rules.gate == Gate::None => "open",
        true => "changing",
    }
}

/// As the CIB has it.
fn score(view: &View) -> String {
    match view.readback {
        Readback::Found(Some(score)) => score.to_string(),
        Readback::Found(None) => "none".to_owned(),
        Readback::Due | Readback::Failed => "unknown".to_owned(),
    }
}
