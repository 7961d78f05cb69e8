//! What happens to a single ConfD.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::time::Instant;

use super::{machines, operator};
use crate::application::Application;
use crate::cluster::wait_until;
use crate::history::Hit;
use crate::node::Node;
use crate::trial::Trial;

/// The whole path: the agent is called confd as well.
pub(super) const CONFD: &str = "/opt/confd/bin/confd";

pub(super) fn crash(trial: &Trial<'_>) -> Vec<Hit> {
    let primary = trial.primary();
    primary.kill(CONFD);
    recovered(trial, primary)
}

pub(super) fn hang(trial: &Trial<'_>) -> Vec<Hit> {
    let primary = trial.primary();
    tell(primary, &["hang"]);
    match trial.cluster.application {
        // The agent cannot kill it, and it may still be the primary.
        Application::Service => machines::fenced(trial, primary),
        _ => recovered(trial, primary),
    }
}

pub(super) fn secondary_crash(trial: &Trial<'_>) -> Vec<Hit> {
    let secondary = trial.secondary();
    secondary.kill(CONFD);
    recovered(trial, secondary)
}

pub(super) fn secondary_hang(trial: &Trial<'_>) -> Vec<Hit> {
    let secondary = trial.secondary();
    tell(secondary, &["hang"]);
    recovered(trial, secondary)
}

/// ConfD as before, with a copy that takes longer than the action `start` may.
const SLOW: &str = r#"#!/bin/sh
/opt/confd/quick/confd "$@" || exit
[ "$1" != --start-phase0 ] || fake-confd tell /var/lib/confd sync-delay 60000
"#;

/// The action ends, and the agent waits for the copy without it.
pub(super) fn slow_copy(trial: &Trial<'_>) -> Vec<Hit> {
    let (primary, secondary) = (trial.primary(), trial.secondary());
    let [confd, quick] = ["bin", "quick"]
        .map(|place| secondary.dir().join("disk/opt/confd").join(place).join("confd"));
    fs::create_dir_all(quick.with_file_name("")).expect("the disk is writable");
    fs::rename(&confd, &quick).expect("ConfD is installed");
    fs::write(&confd, SLOW).expect("the disk is writable");
    fs::set_permissions(&confd, PermissionsExt::from_mode(0o755)).expect("it is our file");
    secondary.kill("/opt/confd/quick/confd");
    wait_until("the copy goes on after the action", || {
        let status = secondary.run(&["quorate-confd-ocf", "status", "app"]).unwrap_or_default();
        status.contains("is being copied") && trial.cluster.is_whole(primary)
    });
    let hits = recovered(trial, secondary);
    fs::rename(&quick, &confd).expect("both are there");
    tell(secondary, &["sync-delay", "0"]);
    hits
}

pub(super) fn slow_start_switchover(trial: &Trial<'_>) -> Vec<Hit> {
    with_slow_start(trial, |trial| _ = operator::switchover(trial))
}

pub(super) fn slow_start_crash(trial: &Trial<'_>) -> Vec<Hit> {
    with_slow_start(trial, |trial| trial.primary().kill(CONFD))
}

/// With `mode=roles`, the resource stops while it waits for the daemon. That is no reason to fence.
pub(super) fn standby_during_a_slow_start(trial: &Trial<'_>) -> Vec<Hit> {
    with_slow_start(trial, |trial| {
        let primary = trial.primary();
        primary.kill(CONFD);
        trial.wait_for_another_primary(primary);
        primary.sh(&format!("crm_standby -N {primary} -v on"));
        wait_until("the resource has stopped", || primary.run(&["supervisor-pid"]).is_none());
        primary.sh(&format!("crm_standby -N {primary} -D"));
    })
}

/// Writes resume before a restart of ConfD can have ended.
fn with_slow_start(trial: &Trial<'_>, strike: fn(&Trial<'_>)) -> Vec<Hit> {
    const START_SECONDS: u64 = 12;
    let delay = |seconds| trial.cluster.nodes.iter().for_each(|node| node.delay_start(1, seconds));
    delay(START_SECONDS);
    let (primary, begun) = (trial.primary(), Instant::now());
    strike(trial);
    trial.wait_for_a_write();
    assert!(begun.elapsed().as_secs() < START_SECONDS, "no primary for {:?}", begun.elapsed());
    let hits = recovered(trial, primary);
    delay(0);
    hits
}

fn tell(node: Node, command: &[&str]) {
    let told = node.run(&[&["fake-confd", "tell", "/var/lib/confd"], command].concat());
    told.unwrap_or_else(|| panic!("the ConfD of {node} does not {command:?}"));
}

fn recovered(trial: &Trial<'_>, node: Node) -> Vec<Hit> {
    trial.wait_until_in_sync();
    vec![Hit::Service(node)]
}
