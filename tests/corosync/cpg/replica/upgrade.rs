//! Replicas of each release in one group with today's.

use std::time::Duration;

use corosync_cpg::view::Reset;
use quorate_fixtures::corosync::engine::{Config, Device};
use quorate_fixtures::live::Signal;
use quorate_tests::fake::{self, Fake};
use quorate_tests::host::has_commit;
use quorate_tests::live::skip_unless;
use quorate_tests::runtime;
use quorate_tests::testbed::Testbed;
use tokio::time::timeout;

use super::program::{Program, write_on};
use crate::cpg::released::{build, selected};
use crate::cpg::voter::Voter;

/// The releases that have `Replica`: the last 0.1.0, and 0.1.1 to 0.1.14.
const RELEASES: [&str; 15] = [
    "ee8ed0c9", "030d3ec5", "674811b3", "13b850b4", "79e64332", "2d6c2629", "fb165888", "cbe8efd8",
    "6dfc9a0e", "8706abbb", "1a910f1a", "2d4b888f", "105efbb9", "69676503", "4e6b4275",
];

const PATIENCE: Duration = Duration::from_secs(120);

/// Runs a scenario with the program of each [`selected`] release, at the same time.
fn with_each_release(scenario: impl AsyncFn(&str, &str) + Sync) {
    let releases = selected(&RELEASES);
    skip_unless!(releases.iter().all(|commit| has_commit(commit)));
    let paths: Vec<_> = releases.iter().map(|commit| build(commit, "replica")).collect();
    std::thread::scope(|scope| {
        for (commit, path) in releases.iter().copied().zip(&paths) {
            let scenario = &scenario;
            let run = move || {
                let scenario = async { timeout(PATIENCE, Box::pin(scenario(commit, path))).await };
                runtime::multi_thread(1).block_on(scenario).unwrap();
            };
            std::thread::Builder::new().name(commit.into()).spawn_scoped(scope, run).unwrap();
        }
    });
}

/// Node 1 sends the snapshots, so the two orders send them from each version to the other.
#[test]
#[ignore = "slow"]
fn an_upgrade_node_by_node_keeps_the_state() {
    with_each_release(async |commit, path| {
        for order in [[1, 2, 3], [3, 2, 1]] {
            let bed = Testbed::from(Fake::start(fake::builder(Config::new([1, 2, 3]))));
            let mut all = [1, 2, 3].map(|node| Program::old(path, &bed, node));
            let mut expected = String::new();
            write_on(&mut all, &mut expected).await;
            for node in order {
                all[node as usize - 1].stop().await;
                all[node as usize - 1] = Program::new(&bed, node).await;
                write_on(&mut all, &mut expected).await;

                bed.isolate(3);
                all[2].until_refused("no quorum").await;
                write_on(&mut all[..2], &mut expected).await;
                bed.merge();
                write_on(&mut all, &mut expected).await;
            }
            for program in &all {
                let Program::New(replica) = program else { unreachable!() };
                let state = replica.watch_state().now();
                // A replica of ee8ed0c9 sends no checkpoints, so one that gets its snapshot cannot tell.
                let has_old_donor = commit == "ee8ed0c9"
                    && order[0] != 1
                    && state.last_reset == Some(Reset::Replaced);
                assert!(state.resets == 0 || has_old_donor, "{state:?}");
            }
        }
    });
}

/// The lower node goes last, since only it can serve alone.
#[test]
#[ignore = "slow"]
fn an_upgrade_of_two_nodes_keeps_the_state_without_a_reset() {
    with_each_release(async |_, path| {
        let bed = Testbed::from(Fake::start(fake::builder(Config::new([1, 2]))));
        let mut all = [1, 2].map(|node| Program::old(path, &bed, node));
        let mut expected = String::new();
        write_on(&mut all, &mut expected).await;
        for node in [2, 1] {
            all[node as usize - 1].stop().await;
            all[node as usize - 1] = Program::new(&bed, node).await;
            write_on(&mut all, &mut expected).await;
        }
        for program in &all {
            let Program::New(replica) = program else { unreachable!() };
            assert_eq!(replica.watch_state().now().last_reset, None);
        }
    });
}

/// A replica of 0.1.2 vouches for one that has left in order, even after the ring has changed.
#[test]
#[ignore = "slow"]
fn a_new_replica_reports_a_loss_that_an_old_one_overlooks() {
    with_each_release(async |_, path| {
        let bed = Testbed::from(Fake::start(fake::builder(Config::new([1, 2]))));
        let mut all = [Program::new(&bed, 1).await, Program::old(path, &bed, 2)];
        let mut expected = String::new();
        write_on(&mut all, &mut expected).await;
        all[0].stop().await;
        all[1].until_refused("too few replicas").await;

        bed.isolate(1);
        let one = Voter::connect(&bed, 1).await;
        one.ring(1).await;
        one.0.set_expected(1).await.unwrap();
        all[0] = Program::new(&bed, 1).await;
        write_on(&mut all[..1], &mut String::new()).await;
        all[0].stop().await;

        bed.merge();
        one.ring(2).await;
        all[0] = Program::new(&bed, 1).await;
        write_on(&mut all, &mut expected).await;
        let Program::New(replica) = &all[0] else { unreachable!() };
        assert_eq!(replica.watch_state().now().last_reset, Some(Reset::Recovered));
    });
}

/// By their votes, three of these four nodes look like all to a replica of ee8ed0c9.
#[test]
#[ignore = "slow"]
fn one_new_replica_makes_old_ones_wait_for_all_nodes() {
    with_each_release(async |_, path| {
        let config = Config::new([1, 2, 3, 4]).device(Device::new().votes(1));
        let bed = Testbed::from(Fake::start(fake::builder(config)));
        let mut all = vec![Program::new(&bed, 1).await];
        all[0].until_refused("1 of 4 are present").await;
        all.extend([2, 3].map(|node| Program::old(path, &bed, node)));
        all[0].until_refused("3 of 4 are present").await;
        for program in &mut all {
            program.until_refused("waiting for a replica on every node").await;
        }
        all.push(Program::old(path, &bed, 4));
        write_on(&mut all, &mut String::new()).await;
    });
}

/// A replica of ee8ed0c9 obeys the new one's wait for node 3, while the new one would serve because the old one
/// never lost sight of that node. They agree again when the wait has expired.
#[test]
#[ignore = "slow"]
fn a_mixed_group_serves_after_waiting_for_a_replica_that_does_not_rejoin() {
    with_each_release(async |_, path| {
        let bed = Testbed::from(Fake::start(fake::builder(Config::new([1, 2, 3]))));
        let mut all =
            [Program::new(&bed, 1).await, Program::old(path, &bed, 2), Program::new(&bed, 3).await];
        let mut expected = String::new();
        write_on(&mut all, &mut expected).await;
        all[2].stop().await;
        write_on(&mut all[..2], &mut expected).await;

        // Only node 1 applies this command, so its report is the one that counts.
        let Program::New(one) = &all[0] else { unreachable!() };
        bed.fake().lose_cpg(1, 2, u32::MAX).unwrap();
        one.with_timeout(Duration::from_secs(1)).submit("!").await.unwrap_err();
        expected.push('!');
        bed.signal(1, Signal::KILL);
        bed.fake().lose_cpg(1, 2, 0).unwrap();
        bed.start(1);
        write_on(&mut all[..2], &mut expected).await;
    });
}
