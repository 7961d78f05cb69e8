//! `Replica::watch_state`: the contract of all watches, and what it shows.

use std::time::Duration;

use corosync_cpg::view::{Cause, Replica, ReplicaState, Reset, StateMachine, Status};
use futures::StreamExt;
use quorate_fixtures::live::Signal;
use quorate_tests::testbed::THREE;
use tokio::sync::mpsc;
use tokio::time::{sleep, timeout};

use super::{Text, start, text, three, until};

#[path = "../../../../crates/cpg/examples/counter/main.rs"]
#[expect(dead_code, reason = "its main function is not called")]
mod counter;

const IDLE: Duration = Duration::from_secs(2);

/// Waits until a replica serves with this many members.
pub(super) async fn serving<M: StateMachine>(replica: &Replica<M>, members: usize) -> ReplicaState {
    let mut watch = replica.watch_state();
    let wanted = |state: &ReplicaState| state.status.is_serving() && state.members.len() == members;
    watch.wait_for(wanted).await.unwrap()
}

fn resets<M: StateMachine>(replica: &Replica<M>) -> (u64, Option<Reset>) {
    let state = replica.watch_state().now();
    (state.resets, state.last_reset)
}

#[test]
fn the_watch_skips_to_the_latest_state_and_ends_with_one_error() {
    THREE.on_fake(async |bed| {
        let mut all = three(bed, |builder| builder).await;
        let mut watch = all[2].watch_state();
        assert!(timeout(IDLE, watch.changed()).await.is_err(), "the first state is no change");

        all[0].submit("a").await.unwrap();
        all[1].submit("b").await.unwrap();
        text(&all[0]).await;
        sleep(IDLE).await;
        assert_eq!(watch.now().confirmed, 2, "reads do not count");
        assert_eq!(watch.changed().await.unwrap().confirmed, 2);

        all[0].submit("c").await.unwrap();
        sleep(IDLE).await;
        assert_eq!(watch.wait_for(|_| true).await.unwrap().confirmed, 3);
        assert!(timeout(IDLE, watch.changed()).await.is_err(), "`wait_for` marks it as seen");

        // The watch does not keep the replica running.
        drop(all.remove(2));
        let last = watch.next().await.unwrap().unwrap();
        assert!(matches!(last.status, Status::Stopped(_)) && last.members.is_empty());
        let end = Cause::NotServing(last.status);
        assert_eq!(watch.next().await, Some(Err(end.clone())));
        assert_eq!(watch.next().await, None);
        assert_eq!(watch.wait_for(|_| false).await, Err(end));
        let members = serving(&all[0], 2).await.members;
        assert_eq!(Vec::from_iter(members.iter().map(|member| member.node.get())), [1, 2]);
    });
}

#[test]
fn an_unconfirmed_command_does_not_count() {
    THREE.on_fake(async |bed| {
        let all = three(bed, |builder| builder).await;
        sleep(IDLE).await;
        bed.fake().lose_cpg(1, 3, u32::MAX).unwrap();
        bed.fake().lose_cpg(2, 3, u32::MAX).unwrap();
        let error = all[0].with_timeout(Duration::from_secs(1)).submit("a").await.unwrap_err();
        assert_eq!(*error.cause(), Cause::Timeout(Status::Serving));
        assert_eq!(all[1].read_local(|local| local.text.clone()).await.unwrap(), b"a");
        assert_eq!(all[1].watch_state().now().confirmed, 0);

        bed.signal(2, Signal::KILL);
        until(&all[1], |status| matches!(status, Status::Disconnected(_))).await;
        let watch = all[1].watch_state();
        assert!(watch.now().members.is_empty());
        assert!(watch.last_error().is_some());
    });
}

#[test]
fn catching_up_is_not_a_reset_but_losing_the_majority_is() {
    THREE.on_fake(async |bed| {
        let mut all = three(bed, |builder| builder).await;
        assert!(all.iter().all(|replica| resets(replica) == (1, Some(Reset::Initial))));
        all[2].submit("a").await.unwrap();

        bed.isolate(3);
        serving(&all[0], 2).await;
        all[0].submit("b").await.unwrap();
        bed.merge();
        assert_eq!(text(&all[2]).await, b"ab");
        assert_eq!(resets(&all[2]), (1, Some(Reset::Initial)));

        // Both holders of the next command restart.
        bed.isolate(3);
        serving(&all[0], 2).await;
        all[0].submit("c").await.unwrap();
        for (index, node) in [(0, 1), (1, 2)] {
            all[index].clone().leave().await;
            all[index] = start(bed, node, Text::default(), |builder| builder).await;
        }
        bed.merge();
        for (replica, count) in all.iter().zip([1, 1, 2]) {
            assert_eq!(text(replica).await, b"ab");
            assert_eq!(resets(replica), (count, Some(Reset::Recovered)));
        }
    });
}

#[test]
fn the_counter_example_prints_what_other_nodes_add() {
    THREE.on_both(async |bed| {
        let mut all = Vec::new();
        for node in 1..=3 {
            all.push(start(bed, node, counter::Counter(0), |builder| builder).await);
        }
        let (printer, mut lines) = mpsc::unbounded_channel();
        tokio::spawn(counter::follow(all[2].clone(), move |line| printer.send(line).unwrap()));
        assert!(lines.recv().await.unwrap().ends_with("may be lost: Initial"));
        assert_eq!(lines.recv().await.unwrap(), "the sum is 0 on 3 replicas");
        serving(&all[0], 3).await;
        all[0].submit("add").await.unwrap();
        assert_eq!(lines.recv().await.unwrap(), "the sum is 1 on 3 replicas");
    });
}
