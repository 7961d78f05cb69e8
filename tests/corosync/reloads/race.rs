//! Three real daemons reload at once, beside programs that follow the node list.
//!
//! Each test first lets 0.1.7 crash a daemon, which shows that the rounds reach the race.

use std::os::unix::process::ExitStatusExt;
use std::process::Stdio;
use std::thread;
use std::time::Duration;

use corosync_cmap::Client;
use corosync_cpg::view::Replica;
use quorate_fixtures::live::{QbIpcType, Signal, skip};
use quorate_tests::host::has_commit;
use quorate_tests::live::{Cluster, Node, has_corosync, skip_unless};
use quorate_tests::process::Running;
use quorate_tests::reload::{accept, entry};
use quorate_tests::runtime;
use quorate_tests::testbed::Testbed;
use tokio::time::timeout;

use super::{SECOND, Stateless, count};
use crate::cpg::released::build;

const RELEASE: &str = "cbe8efd8";

const ROUNDS: u32 = 600;

/// Every reload deletes this key.
const DELETED_KEY: &str = "nodelist.local_node_pos";

/// A listing rests on this key first, counting from 1.
const RESTING_PLACE: usize = 32;

/// Starts daemons on which a listing rests on the deleted key.
fn start() -> Testbed {
    let cluster = Cluster::start(3, QbIpcType::Shm);
    cluster.wait_for_cpg();
    // The first reload adds keys.
    accept(&cluster.nodes, &[]);
    for node in &cluster.nodes {
        for index in place_of_deleted_key(node)..RESTING_PLACE {
            node.tool("corosync-cmapctl", &["-s", &format!("app.key{index}"), "u8", "1"]);
        }
        assert_eq!(place_of_deleted_key(node), RESTING_PLACE);
    }
    cluster.into()
}

fn place_of_deleted_key(node: &Node) -> usize {
    let keys = node.tool("corosync-cmapctl", &[]);
    keys.lines().position(|line| line.starts_with(DELETED_KEY)).unwrap() + 1
}

/// Reloads on all nodes at once. Returns the first round in which a daemon crashes.
fn first_crash(bed: &Testbed, rounds: u32, pause: Duration) -> Option<u32> {
    let nodes = &bed.cluster().nodes;
    let is_down = |node: &&Node| node.tool("corosync-cmapctl", &["-g", "totem.version"]).is_empty();
    // The programs start first. A new watch lists at once, in every release.
    thread::sleep(SECOND);
    for round in 1..=rounds {
        thread::scope(|scope| {
            for node in nodes {
                scope.spawn(|| node.tool("corosync-cfgtool", &["-R"]));
            }
        });
        thread::sleep(pause);
        if let Some(node) = nodes.iter().find(is_down) {
            let status = node.wait();
            let crashes = [Signal::SEGV, Signal::ABORT].map(|signal| Some(signal.as_raw()));
            assert!(crashes.contains(&status.signal()), "{status}");
            println!("corosync ended in round {round}, with {status}");
            return Some(round);
        }
    }
    None
}

fn release_crashes(program: &str, arguments: &[&str], pause: Duration) -> bool {
    let path = build(RELEASE, program);
    let bed = start();
    let _programs = [1, 2, 3]
        .map(|node| Running::start(bed.command(node, &path).args(arguments).stdin(Stdio::piped())));
    let has_crashed = first_crash(&bed, 3 * ROUNDS, pause).is_some();
    if !has_crashed {
        skip("0.1.7 does not crash this corosync, so the rounds would show nothing");
    }
    has_crashed
}

#[test]
#[ignore = "nightly"]
fn nightly_simultaneous_reloads_beside_replicas_crash_no_daemon() {
    const PAUSE: Duration = Duration::from_millis(50);
    skip_unless!(has_corosync() && has_commit(RELEASE));
    skip_unless!(release_crashes("replica", &["cpg", "0"], PAUSE));

    let bed = start();
    let replicas = [1, 2, 3].map(|node| {
        runtime::block_on(bed.spawn(node, Replica::join("g", Stateless))).unwrap().unwrap()
    });
    assert_eq!(first_crash(&bed, ROUNDS, PAUSE), None);
    runtime::block_on(async {
        for replica in replicas {
            let mut watch = replica.watch_state();
            let serving = watch.wait_for(|state| state.status.is_serving());
            timeout(60 * SECOND, serving).await.unwrap().unwrap();
        }
    });
}

#[test]
#[ignore = "nightly"]
fn nightly_simultaneous_reloads_beside_watches_crash_no_daemon() {
    /// Long enough for the watches to list the keys in every round.
    const PAUSE: Duration = Duration::from_millis(400);
    skip_unless!(has_corosync() && has_commit(RELEASE));
    skip_unless!(release_crashes("nodes", &["cmap"], PAUSE));

    let bed = start();
    let until_four_nodes = async || {
        let mut watch = Client::connect().await?.watch_nodes().await?;
        watch.wait_for(|state| count(state) == Some(4)).await.map(drop)
    };
    let watches = [1, 2, 3].map(|node| bed.spawn(node, until_four_nodes()));
    assert_eq!(first_crash(&bed, ROUNDS, PAUSE), None);
    accept(&bed.cluster().nodes, &[(&entry(3), &(entry(3) + &entry(4)))]);
    for watch in watches {
        runtime::block_on(async { timeout(60 * SECOND, watch).await }).unwrap().unwrap().unwrap();
    }
}
