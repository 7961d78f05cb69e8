//! What the guide promises while nodes fail and return.

use std::time::Duration;

use corosync_cpg::view::{Replica, ReplicaState, Status};
use corosync_cpg::{Address, NodeId};
use qbipc::server::ListenOptions;
use quorate_codec::qb::auth::ConnectionType;
use quorate_fixtures::corosync::engine::{Config, ServiceName};
use quorate_fixtures::live::Signal;
use quorate_tests::fake::{self, Fake};
use quorate_tests::testbed::{Setup, THREE, Testbed, simulate};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use super::watch::serving;
use super::watchdog::watchdog;
use super::{Text, start, text, three, until};
use crate::cpg::voter::Voter;

const FIVE: Setup = Setup { nodes: 5, ..THREE };

/// Starts a replica on each of the first nodes, and waits until all serve.
pub(super) async fn start_all(bed: &Testbed, nodes: u32) -> Vec<Replica<Text>> {
    let mut all = Vec::new();
    for node in 1..=nodes {
        all.push(start(bed, node, Text::default(), |builder| builder).await);
    }
    for replica in &all {
        serving(replica, all.len()).await;
    }
    all
}

#[test]
fn the_guide_prints_the_tested_watchdog() {
    let guide = include_str!("../../../../docs/library/replicated-state.md");
    let (_, code) = include_str!("watchdog.rs").split_once("\n\n").unwrap();
    assert!(guide.contains(&code.replace("pub(super) ", "")));
}

#[test]
fn the_watchdog_spares_the_survivors_of_a_failed_node_and_kills_a_silent_member() {
    const LIMIT: Duration = Duration::from_secs(2);
    Setup { token: 3 * LIMIT, ..THREE }.on_both(async |bed| {
        let all = three(bed, |builder| builder).await;
        all[0].submit("a").await.unwrap();
        let (killer, mut killed) = mpsc::unbounded_channel::<Address>();
        let mut tasks = JoinSet::new();
        for replica in &all[1..] {
            let killer = killer.clone();
            let kill = move |member| killer.send(member).unwrap();
            let watch = replica.watch_state();
            tasks.spawn(async move { drop(watchdog(watch, LIMIT, kill).await) });
            let replica = replica.clone();
            tasks.spawn(async move {
                loop {
                    drop(replica.submit("").await);
                    sleep(Duration::from_millis(100)).await;
                }
            });
        }

        bed.signal(1, Signal::KILL);
        until(&all[1], |status| *status == Status::RingBroken).await;
        serving(&all[1], 2).await;
        assert_eq!(text(&all[2]).await, b"a");
        assert_eq!(killed.try_recv().ok(), None);

        let (silent, _events) = bed.join(2, "g", |builder| builder.pid(1)).await.unwrap();
        assert_eq!(killed.recv().await, Some(silent.address()));
    });
}

/// A pause of a daemon stops the token, as a lost packet does.
#[test]
fn the_watchdog_kills_a_silent_member_although_the_ring_keeps_breaking() {
    const LIMIT: Duration = Duration::from_secs(5);
    Setup { token: 4 * LIMIT, ..THREE }.on_both(async |bed| {
        let all = three(bed, |builder| builder).await;
        let (killer, mut killed) = mpsc::unbounded_channel::<Address>();
        let kill = move |member| killer.send(member).unwrap();
        let (silent, _events) = bed.join(2, "g", |builder| builder.pid(1)).await.unwrap();
        let break_the_ring = async {
            for _ in 0..20 {
                until(&all[0], |status| matches!(status, Status::Stalled(_))).await;
                bed.signal(3, Signal::STOP);
                until(&all[0], |status| *status == Status::RingBroken).await;
                bed.signal(3, Signal::CONT);
            }
        };
        tokio::select! {
            member = killed.recv() => assert_eq!(member, Some(silent.address())),
            result = watchdog(all[0].watch_state(), LIMIT, kill) => panic!("it ended: {result:?}"),
            () = break_the_ring => panic!("the watchdog has not fired"),
        }
    });
}

/// A member that outlasts `kill` stands for a dead process whose leave corosync has lost.
#[test]
fn the_watchdog_kills_a_member_once_although_it_stays_listed() {
    const LIMIT: Duration = Duration::from_secs(5);
    THREE.on_fake(async |bed| {
        let all = three(bed, |builder| builder).await;
        let (silent, _events) = bed.join(2, "g", |builder| builder.pid(1)).await.unwrap();
        let mut killed = Vec::new();
        let watching = watchdog(all[0].watch_state(), LIMIT, |member| killed.push(member));
        timeout(10 * LIMIT, watching).await.unwrap_err();
        assert_eq!(killed, [silent.address()]);
    });
}

#[test]
fn the_watchdog_does_not_add_up_separate_stalls_and_ends_with_its_replica() {
    const LIMIT: Duration = Duration::from_secs(5);
    THREE.on_fake(async |bed| {
        let all = three(bed, |builder| builder).await;
        let stall_briefly = async {
            for _ in 0..3 {
                let silent = bed.join(2, "g", |builder| builder.pid(1)).await.unwrap();
                until(&all[0], |status| matches!(status, Status::Stalled(_))).await;
                sleep(LIMIT / 2).await;
                drop(silent);
                serving(&all[0], 3).await;
            }
            all[0].clone().leave().await;
        };
        let kill = |member| panic!("{member} is killed");
        let (result, ()) = tokio::join!(watchdog(all[0].watch_state(), LIMIT, kill), stall_briefly);
        result.unwrap_err();
    });
}

#[test]
fn votes_that_are_lowered_while_the_group_serves_count_at_the_next_failure() {
    FIVE.on_both(async |bed| {
        let all = start_all(bed, 5).await;
        all[0].submit("a").await.unwrap();
        let two = Voter::connect(bed, 2).await;
        bed.signal(4, Signal::TERM);
        bed.signal(5, Signal::TERM);
        two.ring(3).await;
        serving(&all[1], 3).await;
        text(&all[1]).await;

        let mut watch = all[1].watch_state();
        two.0.set_expected(3).await.unwrap();
        watch.changed().await.unwrap();
        text(&all[1]).await;
        bed.signal(1, Signal::KILL);
        assert_eq!(serving(&all[1], 2).await.resets, 1, "only the first start is a reset");
        assert_eq!(text(&all[1]).await, b"a");
    });
}

#[test]
fn a_call_outlasts_the_wait_for_a_node_while_another_replica_keeps_restarting() {
    FIVE.on_both(async |bed| {
        let mut all = start_all(bed, 5).await;
        all[0].submit("a").await.unwrap();
        all.pop().unwrap().leave().await;
        let mut restarting = all.pop().unwrap();
        (1..=5).for_each(|node| bed.signal(node, Signal::KILL));
        // A majority that formed a ring without node 5 would have nobody to wait for.
        [5, 4, 3].into_iter().for_each(|node| bed.start(node));
        Voter::connect(bed, 3).await.ring(3).await;
        [2, 1].into_iter().for_each(|node| bed.start(node));
        let waiting = Status::WaitingForRejoin(vec![NodeId::new(5)]);
        // The three that stay are a bare majority, and node 2 can enter the ring after node 1.
        let is_ready = |state: &ReplicaState| state.status == waiting && state.members.len() == 4;
        all[0].watch_state().wait_for(is_ready).await.unwrap();

        let restart_forever = async {
            loop {
                restarting.clone().leave().await;
                restarting = start(bed, 4, Text::default(), |builder| builder).await;
                sleep(Duration::from_secs(3)).await;
            }
        };
        tokio::select! {
            read = all[0].read(|machine| machine.text.clone()) => assert_eq!(read.unwrap(), b"a"),
            () = restart_forever => {}
        }
        assert_eq!(all[0].watch_state().now().resets, 1, "only the first start is a reset");
    });
}

/// A snapshot can take long, so the donor may well fail during one.
#[test]
fn a_second_copy_takes_over_from_a_donor_that_fails_in_its_snapshot() {
    FIVE.on_both(async |bed| {
        let mut all = Vec::new();
        for node in 1..=5 {
            let text = Text { is_bad_donor: node == 1, ..Text::default() };
            all.push(start(bed, node, text, |builder| builder).await);
        }
        serving(&all[0], 5).await;
        all[0].submit("a").await.unwrap();
        for replica in all.drain(2..) {
            replica.leave().await;
        }
        for node in 3..=5 {
            all.push(start(bed, node, Text::default(), |builder| builder).await);
        }
        until(&all[0], |status| matches!(status, Status::Stopped(_))).await;
        serving(&all[4], 4).await;
        assert_eq!(text(&all[4]).await, b"a");
    });
}

/// The paused replicas were never told that they stopped serving.
#[test]
fn a_paused_majority_does_not_replace_the_node_that_went_on_without_it() {
    THREE.on_fake(async |bed| {
        let all = three(bed, |builder| builder).await;
        all[2].submit("a").await.unwrap();
        bed.signal(1, Signal::STOP);
        bed.signal(2, Signal::STOP);
        let last = Voter::connect(bed, 3).await;
        last.ring(1).await;
        last.0.set_expected(1).await.unwrap();
        serving(&all[2], 1).await;
        all[2].submit("b").await.unwrap();

        bed.signal(1, Signal::CONT);
        bed.signal(2, Signal::CONT);
        serving(&all[2], 3).await;
        assert_eq!(text(&all[0]).await, b"ab");
    });
}

#[test]
fn a_lost_majority_names_the_absent_node_and_not_the_restarted_ones() {
    simulate(Config::new([1, 2, 3, 4]).node_votes(4, 0), ConnectionType::Shm, async |bed| {
        let mut all = start_all(bed, 3).await;
        bed.signal(4, Signal::TERM);
        for replica in all.drain(..2) {
            replica.leave().await;
        }
        for node in [1, 2] {
            all.push(start(bed, node, Text::default(), |builder| builder).await);
        }
        sleep(Duration::from_secs(30)).await;
        let status = all[0].watch_state().now().status;
        assert_eq!(status.to_string(), "too few replicas are in sync; missing nodes: 4");
        bed.start(4);
        serving(&all[0], 3).await;
    });
}

/// Node 2 has no votes, so only the node list shows that it is missing.
#[tokio::test(start_paused = true)]
async fn only_a_cmap_that_is_not_offered_is_replaced_by_the_votes() {
    let services = [ServiceName::Votequorum, ServiceName::Cpg, ServiceName::Quorum];
    let config = Config::new([1, 2]).node_votes(2, 0);
    let bed = Testbed::from(Fake::from(fake::builder(config).services(services).start().unwrap()));
    bed.signal(2, Signal::TERM);
    // This server closes every connection during the handshake.
    let name = bed.fake().node(1).name_of(ServiceName::Cmap);
    let mut listener = ListenOptions::new(name).listen().unwrap();
    let hang_up = async {
        loop {
            drop(listener.accept().await);
        }
    };
    let one = start(&bed, 1, Text::default(), |builder| builder).await;
    tokio::select! {
        () = hang_up => {}
        () = sleep(Duration::from_secs(30)) => {}
    }
    assert_eq!(one.watch_state().now().status, Status::UnknownNodes);
    drop(listener);
    serving(&one, 1).await;
}
