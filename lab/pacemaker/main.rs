//! A real Pacemaker cluster on one machine: what its clients see of a fault, and for how long.
//!
//! ```text
//!  client       client       client      writers.rs   one on each node, writing all the time
//!    |            |            |         history.rs   the rules that what they saw must obey
//! +--n1--+     +--n2--+     +--n3--+
//! | app  |     | app  |     | app  |     lab/*.xml    one is promoted
//! | pcmk |     | pcmk |     | pcmk |     rig/boot     Pacemaker and corosync, as installed here
//! +--++--+     +--++--+     +--++--+     rig/node     power, cable, freezing
//!    |+-- switch -+|-----------+|
//!    +---- management boards ---+        rig/bmc      fencing
//! ```
//!
//! `rig/enter` gives you a shell in such a lab. `run` does all of this at length, and prints a table.

mod application;
mod by_hand;
mod cib;
mod cluster;
mod conditions;
mod conventions;
mod default_port;
mod default_socket;
mod endpoints;
mod faults;
mod history;
mod lab;
mod ledger;
mod listeners;
mod node;
mod nso_node;
mod plan;
mod results;
mod stop;
mod trial;
mod user_directory;
mod writers;

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::{Duration, Instant};

use quorate_fixtures::live::available;

use crate::application::Application;
use crate::cluster::Cluster;
use crate::faults::Fault;
use crate::history::History;
use crate::plan::Plan;
use crate::results::Results;
use crate::trial::Trial;

/// A longer outage fails nothing, since the machine may be busy, but its logs are kept.
const SUSPICIOUS: Duration = Duration::from_secs(45);

#[test]
fn faults() {
    let plan = Plan::from_environment();
    plan.validate().unwrap();
    let needed = ["corosync", "pacemakerd", "nft", "/usr/lib/ocf/resource.d/pacemaker/Stateful"];
    if available(&needed) {
        let upgrades = plan.clusters().any(|kind| {
            matches!(kind.application, Application::Released | Application::ReleasedService)
                && !plan.faults(kind).is_empty()
        });
        lab::run_inside("faults", upgrades, || try_all(&plan));
    }
}

fn try_all(plan: &Plan) {
    let setting = plan.setting();
    let mut results = Results::default();
    let mut failures = Vec::new();
    for kind in plan.clusters() {
        let faults = plan.faults(kind);
        if faults.is_empty() {
            continue;
        }
        let mut reusable = None;
        for fault in faults {
            let name = format!("{kind}: {}", fault.name);
            println!("{name}");
            let begun = Instant::now();
            let cluster = reusable.take().unwrap_or_else(|| Cluster::start(kind));
            match attempt(&cluster, fault, &name) {
                Ok(history) => {
                    let (outage, open) = (history.outage(), history.open_without_role());
                    let (lost, all) = (history.lost().len(), history.acknowledged().count());
                    println!(
                        "  ok in {:.0?}: {outage:.2?} without a primary, {open:.0?} open without a role, {lost} of {all} writes lost",
                        begun.elapsed()
                    );
                    if outage > SUSPICIOUS {
                        let logs = cluster.keep_logs(&format!("{name}, {outage:.2?}"));
                        println!("  logs: {}", logs.display());
                    }
                    results.succeeded(kind, fault.name, &history);
                    reusable = (!fault.spoils_cluster).then_some(cluster);
                }
                Err(failure) => {
                    println!("{failure}");
                    failures.push(format!("{name}: {failure}"));
                    results.failed(kind, fault.name);
                }
            }
        }
    }
    let report = format!("{setting}\n\n{}", results.table());
    println!("\n{report}");
    assert!(failures.is_empty(), "the table lacks these:\n{}", failures.join("\n"));
    if let Some(file) = &plan.update {
        results::update(file, &report);
    }
}

/// Returns what clients saw, or what went wrong.
fn attempt(cluster: &Cluster, fault: Fault, name: &str) -> Result<History, String> {
    let violations = match catch_unwind(AssertUnwindSafe(|| Trial::run(cluster, fault))) {
        Ok(history) => match history.violations() {
            violations if violations.is_empty() => return Ok(history),
            violations => violations[..violations.len().min(10)].join("\n  "),
        },
        Err(_) => "panicked; see above".to_owned(),
    };
    let logs = cluster.keep_logs(name);
    Err(format!("{violations}\n  logs: {}", logs.display()))
}
