//! Late replies, tiny event queues, and clients that start before corosync or outlive it.

use std::sync::Arc;
use std::time::Duration;

use quorate_fixtures::corosync::{Fault, engine};
use quorate_fixtures::live::{Config, Namespace, QbIpcType, wait_until};
use quorate_tests::live::{Node, for_both_transports, over_each_transport, shm_dirs};
use quorate_tests::runtime::{block_on, current_thread};
use rustix::process::Signal;
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;
use votequorum::{ErrorKind, QuorumDevice, QuorumState, Reconnect, Vote};

use crate::votequorum::support::{NEVER_EXPIRES, TIMEOUT, connect, fake, fake_with_device};

#[test]
fn a_lagged_watch_recovers_after_its_calls_time_out() {
    for_both_transports(|transport| {
        let bed = fake(transport, engine::Config::new([1]));
        block_on(async {
            let options = bed.votequorum(1).event_capacity(8);
            // Long enough for the first answers, shorter than the delay.
            let client = connect(options.call_timeout(Duration::from_secs(1))).await;
            let mut watch = client.watch().await.unwrap();
            bed.fake().inject(Fault::DelayReplies(Duration::from_secs(2)));
            bed.fake().inject(Fault::Flood(1000));
            let unknown = watch.wait_for(|state| *state == QuorumState::Unknown);
            timeout(TIMEOUT, unknown).await.expect("nothing is known meanwhile").unwrap();
            bed.fake().inject(Fault::DelayReplies(Duration::ZERO));
            let known = watch.wait_for(QuorumState::is_quorate);
            timeout(2 * TIMEOUT, known).await.expect("it is asked again").unwrap();
        });
    });
}

#[test]
fn a_device_and_a_watch_work_with_an_event_capacity_of_one() {
    for_both_transports(|transport| {
        let bed = fake_with_device(transport, NEVER_EXPIRES);
        block_on(async {
            let client = connect(bed.votequorum(1).event_capacity(1)).await;
            assert!(client.watch().await.unwrap().now().known().is_some());
            let (votes, mut voted) = mpsc::unbounded_channel();
            let (stop, stopped) = oneshot::channel::<()>();
            let device = QuorumDevice::new("D").timeout(Duration::ZERO);
            let run = device.run(&client, async { drop(stopped.await) }, |_| {
                votes.send(tokio::time::Instant::now()).unwrap();
                async { Vote::Yes }
            });
            let watch = async {
                let mut times = Vec::new();
                while times.len() < 4 {
                    times.push(timeout(TIMEOUT, voted.recv()).await.unwrap().unwrap());
                }
                bed.fake().inject(Fault::Flood(1000));
                timeout(TIMEOUT, voted.recv()).await.expect("it goes on voting").unwrap();
                drop(stop);
                times
            };
            let (ended, times) = tokio::join!(run, watch);
            ended.unwrap();
            // The first two may be of two memberships.
            let pause = times[3] - times[2];
            assert!(pause >= Duration::from_millis(40), "votes without a pause: {pause:?}");
        });
    });
}

#[test]
fn a_device_keeps_voting_after_its_calls_time_out() {
    for_both_transports(|transport| {
        let bed = fake_with_device(transport, NEVER_EXPIRES);
        block_on(async {
            let options = bed.votequorum(1).event_capacity(8).reconnect(Reconnect::new());
            let client = connect(options.call_timeout(Duration::from_millis(100))).await;
            let (votes, mut voted) = mpsc::unbounded_channel();
            let (stop, stopped) = oneshot::channel::<()>();
            let device = QuorumDevice::new("D").timeout(Duration::from_millis(150));
            let run = device.run(&client, async { drop(stopped.await) }, |_| {
                votes.send(()).unwrap();
                async { Vote::Yes }
            });
            let disturb = async {
                timeout(TIMEOUT, voted.recv()).await.unwrap().unwrap();
                bed.fake().inject(Fault::DelayReplies(Duration::from_millis(400)));
                bed.fake().inject(Fault::Flood(1000));
                for _ in 0..2 {
                    timeout(TIMEOUT, voted.recv()).await.expect("it tries again").unwrap();
                }
                bed.fake().inject(Fault::DelayReplies(Duration::ZERO));
                for _ in 0..8 {
                    timeout(TIMEOUT, voted.recv()).await.expect("it votes again").unwrap();
                }
                drop(stop);
            };
            let (ended, ()) = tokio::join!(run, disturb);
            // Unregistering has one deadline, which a slow machine may miss.
            assert!(ended.as_ref().err().is_none_or(votequorum::Error::is_timeout), "{ended:?}");
        });
    });
}

#[test]
fn connect_waits_for_corosync_only_with_including_first() {
    over_each_transport(|transport| {
        let node = Node::new(&Config::single(transport), Arc::new(Namespace::new()));
        node.with_options(async |options| {
            let error = options.clone().reconnect(Reconnect::new()).connect().await;
            assert_eq!(error.unwrap_err().kind(), ErrorKind::Unavailable, "attempted once");
            let pauses = Reconnect::new().first_pause(Duration::from_millis(1));
            let patient = options.reconnect(pauses.including_first());
            let start = async {
                tokio::task::yield_now().await;
                node.spawn();
            };
            let (client, ()) = tokio::join!(timeout(TIMEOUT, patient.connect()), start);
            client.expect("it is found").unwrap().local_info().await.unwrap();
        });
    });
}

#[test]
fn a_killed_daemons_files_are_removed_however_the_client_ends() {
    over_each_transport(|transport| {
        for way in ["closed", "dropped", "with its runtime"] {
            let node = Node::start(&Config::single(transport));
            let pid = node.pid();
            node.namespace().run(|| {
                let runtime = current_thread();
                let client = runtime.block_on(connect(node.options()));
                assert_eq!(shm_dirs(pid).len(), 1);
                node.end(Signal::KILL);
                match way {
                    "closed" => drop(runtime.block_on(client.closed())),
                    "dropped" => runtime.block_on(async { drop(client) }),
                    _ => {}
                }
                drop(runtime);
            });
            wait_until(way, || shm_dirs(pid).is_empty());
        }
    });
}

/// Over sockets, the daemon has not yet connected back to such a client. That must not delay the others.
#[test]
fn a_client_is_closed_with_its_runtime_and_others_are_unaffected() {
    let bed = fake(QbIpcType::Socket, engine::Config::new([1]));
    block_on(async {
        let other = connect(bed.votequorum(1)).await;
        let client = std::thread::scope(|scope| {
            let thread = scope.spawn(|| block_on(async { connect(bed.votequorum(1)).await }));
            thread.join().unwrap()
        });
        assert!(client.is_closed(), "its driver is gone");
        let error = client.local_info().await.unwrap_err();
        assert!(error.is_closed() && !error.is_retryable(), "{error}");
        other.local_info().await.unwrap();
    });
}
