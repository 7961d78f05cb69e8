//! Replicas of 0.3.0 in one group with today's.

use std::time::Duration;

use corosync_cpg::view::Status;
use quorate_fixtures::corosync::engine::Config;
use quorate_tests::fake::{self, Fake};
use quorate_tests::runtime;
use quorate_tests::testbed::Testbed;
use tokio::time::timeout;

use super::node_list::on_corosync;
use super::program::{Program, write_on};

const PATIENCE: Duration = Duration::from_secs(120);

/// Runs a scenario on a fake with a real clock, which another process needs.
fn on_fake(nodes: u32, scenario: impl AsyncFnOnce(&Testbed)) {
    let scenario = async {
        let bed = Testbed::from(Fake::start(fake::builder(Config::new(1..=nodes))));
        timeout(PATIENCE, Box::pin(scenario(&bed))).await
    };
    runtime::multi_thread(1).block_on(scenario).expect("the scenario does not hang");
}

fn assert_no_reset(programs: &[Program]) {
    for program in programs {
        let Program::New { replica, .. } = program else { unreachable!() };
        assert_eq!(replica.watch_state().now().last_reset, None);
    }
}

/// Upgrades three nodes in this order, and lets node 3 miss commands after each step.
async fn upgrade_three_nodes(path: &str, bed: &Testbed, order: [u32; 3]) {
    let mut all = [1, 2, 3].map(|node| Program::old(path, bed, node));
    let mut expected = String::new();
    write_on(bed, &mut all, &mut expected).await;
    for node in order {
        all[node as usize - 1].stop().await;
        all[node as usize - 1] = Program::new(bed, node).await;
        write_on(bed, &mut all, &mut expected).await;

        bed.isolate(3);
        all[2].until_refused("no quorum").await;
        write_on(bed, &mut all[..2], &mut expected).await;
        bed.merge();
        write_on(bed, &mut all, &mut expected).await;
    }
    assert_no_reset(&all);
}

/// Node 1 sends the snapshots, so the two orders send them from each version to the other.
#[test]
#[ignore = "slow"]
fn an_upgrade_node_by_node_keeps_the_state() {
    let Some(path) = Program::build_old() else { return };
    for order in [[1, 2, 3], [3, 2, 1]] {
        on_fake(3, async |bed| upgrade_three_nodes(&path, bed, order).await);
    }
}

/// Node 2 gets a snapshot from an old replica, and node 3 later gets one from a new replica.
#[test]
#[ignore = "slow"]
fn an_upgrade_on_corosync_keeps_the_state() {
    let Some(path) = Program::build_old() else { return };
    on_corosync(3, &[], async |bed| upgrade_three_nodes(&path, bed, [2, 1, 3]).await);
}

/// The lower node goes last, since only it can serve alone.
#[test]
#[ignore = "slow"]
fn an_upgrade_of_two_nodes_keeps_the_state_without_a_reset() {
    let Some(path) = Program::build_old() else { return };
    on_fake(2, async |bed| {
        let mut all = [1, 2].map(|node| Program::old(&path, bed, node));
        let mut expected = String::new();
        write_on(bed, &mut all, &mut expected).await;
        for node in [2, 1] {
            all[node as usize - 1].stop().await;
            all[node as usize - 1] = Program::new(bed, node).await;
            write_on(bed, &mut all, &mut expected).await;
        }
        assert_no_reset(&all);
    });
}

#[test]
#[ignore = "slow"]
fn a_mixed_side_without_quorum_says_so() {
    let Some(path) = Program::build_old() else { return };
    on_fake(5, async |bed| {
        bed.fake().partition(&[vec![1, 2], vec![3, 4, 5]]).unwrap();
        let mut all = [Program::new(bed, 1).await, Program::old(&path, bed, 2)];
        let Program::New { replica: one, .. } = &all[0] else { unreachable!() };
        let mut watch = one.watch_state();
        let decided =
            watch.wait_for(|state| state.members.len() == 2 && state.status != Status::Joining);
        assert_eq!(decided.await.unwrap().status, Status::NoQuorum);
        all[1].until_refused("no quorum").await;
    });
}
