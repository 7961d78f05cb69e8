//! `Replica` with its task and connections, on the fake and on real clusters.

mod callers;
mod histories;
mod judge;
mod node_list;
mod outages;
mod program;
mod reloads;
mod script;
mod store;
mod upgrade;
mod watch;
mod watchdog;

use std::num::NonZeroU32;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use corosync_cpg::view::{Builder, Cause, Replica, StateMachine, Status, SubmitError};
use corosync_cpg::{NodeId, Reconnect};
use quorate_codec::qb::auth::ConnectionType;
use quorate_fixtures::corosync::engine::Config;
use quorate_fixtures::live::Signal;
use quorate_tests::testbed::{Setup, THREE, Testbed, simulate};
use tokio::task::JoinSet;
use tokio::time::sleep;

/// Appends each command, and records its snapshots and restores.
#[derive(Default)]
struct Text {
    text: Vec<u8>,
    transfers: Arc<Mutex<Vec<&'static str>>>,
    rejects: bool,
    /// Panics in a snapshot that has a command.
    is_bad_donor: bool,
}

impl StateMachine for Text {
    type Output = usize;

    fn apply(&mut self, command: &[u8]) -> usize {
        assert!(command != b"panic");
        self.text.extend(command);
        self.text.len()
    }

    fn snapshot(&self) -> Vec<u8> {
        assert!(!self.is_bad_donor || self.text.is_empty());
        self.transfers.lock().unwrap().push("snapshot");
        self.text.clone()
    }

    fn restore(&mut self, snapshot: &[u8]) -> Result<(), Box<dyn std::error::Error + Send + Sync>> {
        self.transfers.lock().unwrap().push("restore");
        self.text = snapshot.to_vec();
        if self.rejects { Err("unknown version".into()) } else { Ok(()) }
    }
}

async fn start<M: StateMachine>(
    bed: &Testbed,
    node: u32,
    machine: M,
    adapt: impl FnOnce(Builder) -> Builder,
) -> Replica<M> {
    let builder = adapt(bed.group(node).rejoin(Reconnect::new().including_first()));
    bed.spawn(node, async move { builder.replica("g", machine).await }).await.unwrap().unwrap()
}

async fn until<M: StateMachine>(
    replica: &Replica<M>,
    mut holds: impl FnMut(&Status) -> bool,
) -> Status {
    replica.watch_state().wait_for(|state| holds(&state.status)).await.unwrap().status
}

/// Starts a replica on each of three nodes, and waits until all serve.
async fn three(bed: &Testbed, adapt: impl Fn(Builder) -> Builder) -> Vec<Replica<Text>> {
    let mut all = Vec::new();
    let transfers = Arc::default();
    for node in 1..=3 {
        let text = Text { transfers: Arc::clone(&transfers), ..Text::default() };
        all.push(start(bed, node, text, &adapt).await);
    }
    for replica in &all {
        until(replica, Status::is_serving).await;
    }
    all
}

async fn text(replica: &Replica<Text>) -> Vec<u8> {
    loop {
        match replica.read(|machine| machine.text.clone()).await {
            Ok(text) => return text,
            Err(_) => sleep(Duration::from_millis(50)).await,
        }
    }
}

#[test]
fn the_handle_can_be_shared_even_if_the_state_cannot() {
    fn is_shared<T: Clone + Send + Sync>() {}
    fn is_send(_: impl Send) {}
    fn for_any<M: StateMachine>(replica: Option<Replica<M>>) {
        is_shared::<Replica<M>>();
        is_send(
            replica
                .as_ref()
                .map(|handle| (handle.submit("x"), handle.read(|_| ()), handle.clone().leave())),
        );
    }
    for_any::<Text>(None);
}

#[test]
fn the_status_names_the_reason_for_not_serving() {
    THREE.on_fake(async |bed| {
        let one = start(bed, 1, Text::default(), |builder| builder).await;
        let waiting = until(&one, |status| matches!(status, Status::WaitingForNodes { .. })).await;
        assert_eq!(
            waiting.to_string(),
            "waiting for a replica on every node: 1 of 3 are present; missing nodes: 2, 3"
        );
        assert_eq!(one.submit("x").await, Err(SubmitError::NotApplied(Cause::NotServing(waiting))));

        let mut other = bed.group(2).join("g").await.unwrap();
        let foreign = Status::Incompatible(vec![other.address()]);
        tokio::select! {
            _ = until(&one, |status| *status == foreign) => {}
            _ = async { loop { crate::cpg::views::settle(&mut other, 0).await; } } => {}
        }
        drop(other);
        bed.isolate(1);
        until(&one, |status| *status == Status::NoQuorum).await;
        bed.signal(1, Signal::KILL);
        until(&one, |status| matches!(status, Status::Disconnected(_))).await;
        assert_eq!(one.read_local(|machine| machine.text.len()).await, Ok(0));
    });
}

#[test]
fn builder_nodes_lets_a_subset_of_the_nodes_serve() {
    THREE.on_fake(async |bed| {
        let one = start(bed, 1, Text::default(), |builder| builder.nodes(NonZeroU32::MIN)).await;
        assert_eq!(one.submit(b"x").await, Ok(1));
    });
}

#[test]
fn a_node_without_votes_needs_no_replica_but_gets_time_to_start_one() {
    simulate(Config::new([1, 2]).node_votes(2, 0), ConnectionType::Shm, async |bed| {
        let one = start(bed, 1, Text::default(), |builder| builder).await;
        sleep(Duration::from_secs(9)).await;
        assert_eq!(one.watch_state().now().status, Status::WaitingForRejoin(vec![NodeId::new(2)]));
        assert_eq!(one.submit("x").await, Ok(1));
    });
}

#[test]
fn two_restarted_replicas_on_one_node_count_as_one_node() {
    THREE.on_fake(async |bed| {
        let mut all = three(bed, |builder| builder).await;
        bed.isolate(3);
        until(&all[2], |status| *status == Status::NoQuorum).await;
        text(&all[0]).await;
        all[0].submit("x").await.unwrap();
        all.remove(1).leave().await;
        bed.isolate(1);
        for pid in [1, 2] {
            all.push(
                start(bed, 2, Text::default(), |builder| builder.cpg(bed.cpg(2).pid(pid))).await,
            );
        }
        sleep(Duration::from_secs(30)).await;
        assert_eq!(all[1].watch_state().now().status, Status::NoMajority(vec![NodeId::new(1)]));
        bed.merge();
        assert_eq!(text(&all[1]).await, b"x");
    });
}

#[test]
fn different_histories_of_equal_length_converge() {
    Setup { nodes: 2, ..THREE }.on_fake(async |bed| {
        let one = start(bed, 1, Text::default(), |builder| builder).await;
        let two = start(bed, 2, Text::default(), |builder| builder).await;
        text(&two).await;
        bed.fake().lose_cpg(1, 2, u32::MAX).unwrap();
        bed.fake().lose_cpg(2, 1, u32::MAX).unwrap();
        let cut = async {
            sleep(Duration::from_millis(300)).await;
            bed.isolate(2);
        };
        let (a, b, ()) = tokio::join!(one.submit("a"), two.submit("b"), cut);
        assert!([a, b].iter().all(|result| matches!(result, Err(SubmitError::OutcomeUnknown(_)))));
        assert_eq!(two.read_local(|machine| machine.text.clone()).await.unwrap(), b"b");
        bed.fake().lose_cpg(1, 2, 0).unwrap();
        bed.fake().lose_cpg(2, 1, 0).unwrap();
        bed.merge();
        assert_eq!([text(&one).await, text(&two).await], [b"a"; 2]);
    });
}

#[test]
fn one_snapshot_is_sent_when_needed_whatever_its_size() {
    THREE.on_fake(async |bed| {
        let small = |builder: Builder| builder.max_payload(100_000).send_buffer(1);
        let mut all = three(bed, small).await;
        let transfers = all[0].read_local(|machine| Arc::clone(&machine.transfers)).await.unwrap();
        let too_long = Cause::TooLong { len: 100_000, limit: 99_999 };
        assert_eq!(all[0].submit(vec![0; 100_000]).await, Err(SubmitError::NotApplied(too_long)));
        let mut submits = JoinSet::new();
        for replica in vec![all[0].clone(); 20] {
            submits.spawn(async move { replica.submit(vec![1; 99_999]).await.unwrap() });
        }
        assert_eq!(submits.join_all().await.into_iter().max(), Some(20 * 99_999));

        transfers.lock().unwrap().clear();
        all.remove(2).leave().await;
        text(&all[0]).await;
        assert!(transfers.lock().unwrap().is_empty());
        let three =
            start(bed, 3, Text { transfers: Arc::clone(&transfers), ..Text::default() }, small)
                .await;
        assert!(text(&three).await == vec![1; 20 * 99_999]);
        assert_eq!(*transfers.lock().unwrap(), ["snapshot", "restore"]);
    });
}

#[test]
fn a_deadline_tells_whether_the_command_was_sent() {
    THREE.on_fake(async |bed| {
        let all = three(bed, |builder| builder).await;
        let hasty = all[0].with_timeout(Duration::from_secs(1));
        sleep(Duration::from_secs(1)).await;
        bed.fake().lose_cpg(2, 1, 1).unwrap();
        let unknown = SubmitError::OutcomeUnknown(Cause::Timeout(Status::Serving));
        assert_eq!(hasty.submit("a").await, Err(unknown));
        assert_eq!(text(&all[0]).await, b"a");

        let (silent, events) = bed.join(2, "g", |builder| builder.pid(1)).await.unwrap();
        let stalled = Status::Stalled(vec![silent.address()]);
        until(&hasty, |status| *status == stalled).await;
        assert_eq!(hasty.submit("b").await, Err(SubmitError::NotApplied(Cause::Timeout(stalled))));
        let (waited, ()) = tokio::join!(all[0].submit("c"), async { drop(events) });
        assert_eq!((waited, text(&all[1]).await), (Ok(2), b"ac".into()));
    });
}

#[test]
fn a_failing_state_machine_stops_its_replica_but_a_failing_read_does_not() {
    THREE.on_fake(async |bed| {
        let all = three(bed, |builder| builder).await;
        let reader = all[0].clone();
        let read = tokio::spawn(async move { reader.read(|machine| machine.text[0]).await });
        assert!(read.await.unwrap_err().is_panic());

        let rejects = Text { rejects: true, ..Text::default() };
        let picky = start(bed, 3, rejects, |builder| builder.cpg(bed.cpg(3).pid(1))).await;
        let stopped = until(&picky, |status| matches!(status, Status::Stopped(_))).await;
        assert!(stopped.to_string().ends_with("unknown version"), "{stopped}");
        assert_eq!(
            picky.submit("x").await,
            Err(SubmitError::NotApplied(Cause::NotServing(stopped)))
        );

        sleep(Duration::from_secs(1)).await;
        assert_eq!(all[0].submit("x").await, Ok(1));
        let error = all[0].submit("panic").await.unwrap_err().to_string();
        assert!(error.starts_with("outcome unknown") && error.contains("panicked"), "{error}");
    });
}
