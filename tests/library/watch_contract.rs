//! The contract of `quorate_support::watch`, checked through all four public watches.
//!
//! The clock is paused, so a sleep or timeout ends only once clients and fakes are idle.

use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::task::Poll;
use std::time::Duration;

use futures_core::Stream;
use quorate::{cmap, confd_ha, quorum, votequorum};
use quorate_fixtures::confd::FakeConfd;
use quorate_fixtures::corosync::FakeCorosync;
use quorate_fixtures::corosync::engine::{Config, ServiceName};
use quorate_fixtures::live::wait_until;
use quorate_tests::runtime::{current_thread, multi_thread};
use tokio::runtime::Handle;
use tokio::time::{sleep, timeout};

const IDLE: Duration = Duration::from_secs(2);

/// A daemon that starts with two peers and loses them on request.
enum Daemon {
    Corosync(FakeCorosync),
    Confd { fake: FakeConfd, client: confd_ha::Client, _dir: tempfile::TempDir },
}

impl Daemon {
    async fn remove(&self, peer: u32) {
        self.begin_to_remove(peer).await;
        sleep(IDLE).await;
    }

    async fn begin_to_remove(&self, peer: u32) {
        match self {
            Self::Corosync(fake) => fake.leave(peer).unwrap(),
            Self::Confd { client, .. } => client.secondary_dead(format!("n{peer}")).await.unwrap(),
        }
    }

    async fn stop(self) {
        if let Self::Confd { fake, .. } = self {
            fake.stop().await;
        }
    }
}

/// Like `start_confd`, expands to a function that starts the daemon on the given runtime, and its
/// watch on the current one.
macro_rules! start_corosync {
    ($client:ident, $service:ident, $watch:ident) => {
        async |daemons: Handle| {
            let builder = FakeCorosync::builder(Config::new([1, 2, 3])).unique_name();
            let start = async { builder.services(ServiceName::ALL).start().unwrap() };
            let fake = daemons.spawn(start).await.unwrap();
            let builder = $client::Client::builder().service(fake.name_of(ServiceName::$service));
            let client = builder.server_uids([fake.uid()]).connect().await.unwrap();
            (Daemon::Corosync(fake), client.$watch().await.unwrap())
        }
    };
}

async fn start_confd(daemons: Handle) -> (Daemon, confd_ha::Watch) {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("ipc");
    let start = daemons.spawn(async move {
        let fake = FakeConfd::builder().unix(&path).start().await.unwrap();
        let client = confd_ha::Client::builder().unix(&path).token("t").connect().await.unwrap();
        client.be_primary("n1").await.unwrap();
        fake.arrive(confd_ha::Node::new("n2", "127.0.0.2"));
        fake.arrive(confd_ha::Node::new("n3", "127.0.0.3"));
        (fake, client)
    });
    let (fake, client) = start.await.unwrap();
    let watch = client.watch().await.unwrap();
    (Daemon::Confd { fake, client, _dir: dir }, watch)
}

async fn next<S: Stream + Unpin>(stream: &mut S) -> Option<S::Item> {
    poll_fn(|cx| Pin::new(&mut *stream).poll_next(cx)).await
}

/// `$nodes` counts the nodes in a known state. `$at_once` is that count right after a node has
/// left: unknown if the new state takes a request.
macro_rules! contract {
    ($name:ident, $start:expr, $nodes:expr, $at_once:expr) => {
        mod $name {
            use super::*;

            #[tokio::test(start_paused = true)]
            async fn the_initial_state_is_known_and_is_not_a_change() {
                let (_daemon, mut watch) = $start(Handle::current()).await;
                assert!(timeout(IDLE, watch.changed()).await.is_err());
                assert_eq!(watch.wait_for(|_| true).await.unwrap().known().map($nodes), Some(3));
            }

            #[tokio::test(start_paused = true)]
            async fn changed_skips_to_the_latest_state() {
                let (daemon, mut watch) = $start(Handle::current()).await;
                daemon.remove(3).await;
                daemon.remove(2).await;
                assert_eq!(watch.changed().await.unwrap().known().map($nodes), Some(1));
            }

            #[tokio::test(start_paused = true)]
            async fn wait_for_starts_with_the_current_state_and_marks_it_seen() {
                let (daemon, mut watch) = $start(Handle::current()).await;
                daemon.remove(3).await;
                let seen = watch.wait_for(|_| true).await.unwrap().known().cloned();
                assert_eq!(seen.as_ref().map($nodes), Some(2));
                // votequorum still adds the node's vote counts.
                if let Ok(state) = timeout(IDLE, watch.changed()).await {
                    assert_ne!(state.unwrap().known(), seen.as_ref());
                }
            }

            #[tokio::test(start_paused = true)]
            async fn now_is_never_stale_and_does_not_consume_a_change() {
                let (daemon, mut watch) = $start(Handle::current()).await;
                assert_eq!(watch.now().known().map($nodes), Some(3));
                daemon.remove(3).await;
                assert_eq!(watch.now().known().map($nodes), $at_once);
                let changed = timeout(IDLE, watch.changed()).await.unwrap();
                assert_eq!(changed.unwrap().known().map($nodes), Some(2));
                assert_eq!(watch.now().known().map($nodes), Some(2));
                daemon.stop().await;
                sleep(IDLE).await;
                assert!(watch.now().known().is_none());
                assert!(watch.wait_for(|_| false).await.unwrap_err().is_closed());
            }

            #[test]
            fn now_sees_what_a_blocked_runtime_has_not_received() {
                let daemons = multi_thread(1);
                let blocked = current_thread();
                let (daemon, watch) = blocked.block_on($start(daemons.handle().clone()));
                assert_eq!(watch.now().known().map($nodes), Some(3));
                daemons.block_on(daemon.begin_to_remove(3));
                wait_until("it sees the change", || watch.now().known().map($nodes) == $at_once);
            }

            #[tokio::test(start_paused = true)]
            async fn a_waiting_task_is_woken() {
                let (daemon, mut watch) = $start(Handle::current()).await;
                let waiting = tokio::spawn(async move {
                    watch.wait_for(|state| state.known().map($nodes) == Some(1)).await.unwrap();
                });
                daemon.remove(3).await;
                assert!(!waiting.is_finished());
                daemon.remove(2).await;
                timeout(IDLE, waiting).await.unwrap().unwrap();
            }

            #[tokio::test(start_paused = true)]
            async fn cancelling_after_every_poll_loses_nothing() {
                let (daemon, mut watch) = $start(Handle::current()).await;
                daemon.remove(3).await;
                let changed = poll_fn(|cx| {
                    let state = std::task::ready!(pin!(watch.changed()).poll(cx));
                    Poll::Ready(state.unwrap().known().map($nodes))
                });
                assert_eq!(timeout(IDLE, changed).await.unwrap(), Some(2));
            }

            #[tokio::test(start_paused = true)]
            async fn the_end_is_one_error_and_leaves_the_state_unknown() {
                let (daemon, mut watch) = $start(Handle::current()).await;
                daemon.stop().await;
                sleep(IDLE).await;
                assert!(watch.wait_for(|_| true).await.unwrap().known().is_none());
                assert!(next(&mut watch).await.unwrap().unwrap_err().is_closed());
                assert!(next(&mut watch).await.is_none());
                assert!(watch.changed().await.unwrap_err().is_closed());
                assert!(watch.wait_for(|state| state.known().is_some()).await.is_err());
            }
        }
    };
}

contract!(
    of_votequorum,
    start_corosync!(votequorum, Votequorum, watch),
    |view| view.members.len(),
    Some(2)
);
contract!(of_quorum, start_corosync!(quorum, Quorum, watch), |view| view.members.len(), Some(2));
contract!(
    of_cmap,
    start_corosync!(cmap, Cmap, watch_nodes),
    |nodes| { nodes.iter().filter(|node| node.is_member()).count() },
    None
);
contract!(of_confd, start_confd, |view| view.secondaries.len() + 1, Some(2));
