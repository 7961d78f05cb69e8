//! The current state of the quorum, and what of it the daemon does not announce.

use std::time::Duration;

use quorate_fixtures::corosync::{Fault, engine};
use quorate_fixtures::live::wait_until;
use tokio::runtime::Runtime;
use tokio::time::{sleep, timeout};
use votequorum::{Builder, Client, MasterWins, QuorumState, RingId, TrackFlags, Vote, Watch};

use crate::votequorum::support::{
    Config, Daemon, Fake, Node, QbIpcType, available, connect, on_every_daemon, on_live_daemons,
    on_runtime, over_both_transports,
};

on_every_daemon!(
    the_first_state_is_there_at_once,
    a_refresh_tells_what_is_not_announced,
    readers_of_every_kind_share_a_client,
    a_watch_is_a_stream,
);

on_live_daemons!(a_stopped_daemon_is_unknown_with_keep_alive, a_dead_daemon_is_unknown_at_once);

/// A node that was out of the cluster is told of the membership it came back to, and of nothing
/// before.
#[test]
fn memberships_without_this_node_are_counted() {
    let fake = Fake::with(QbIpcType::Shm, engine::Config::new([1, 2, 3]));
    on_runtime(async {
        let mut watch = connect(fake.options()).await.watch().await.unwrap();
        let whole = |state: &QuorumState| state.known().is_some_and(|view| view.members.len() == 3);
        watch.wait_for(whole).await.unwrap();
        let before = watch.now().known().unwrap().missed_rings;
        fake.partition(&[vec![1], vec![2, 3]]);
        watch.wait_for(|state| !whole(state)).await.unwrap();
        assert_eq!(watch.now().known().unwrap().missed_rings, before);
        // The others go on forming rings.
        fake.partition(&[vec![2], vec![3]]);
        fake.partition(&[vec![2, 3]]);
        fake.merge();
        watch.wait_for(whole).await.unwrap();
        assert_eq!(watch.now().known().unwrap().missed_rings, before + 2);
    });
}

/// Longer than anything takes on the slowest machine.
const LONG: Duration = Duration::from_secs(60);

/// Returns a watch, and its runtime, which runs no more.
fn watch_in_a_blocked_runtime(options: Builder) -> (Runtime, Watch) {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let watch = runtime.block_on(async { connect(options).await.watch().await.unwrap() });
    (runtime, watch)
}

#[test]
fn the_state_is_current_while_the_runtime_is_blocked() {
    over_both_transports(|qb_ipc_type| {
        let fake = Fake::with(qb_ipc_type, engine::Config::new([1, 2, 3]));
        let (_runtime, watch) = watch_in_a_blocked_runtime(fake.options());
        assert!(watch.now().is_quorate());
        fake.partition(&[vec![1], vec![2, 3]]);
        wait_until("quorum is lost", || !watch.now().is_quorate());
        assert!(watch.now().known().is_some());
    });
}

#[test]
fn silence_is_noticed_while_the_runtime_is_blocked() {
    let fake = Fake::start(QbIpcType::Shm);
    let options = fake.options().keep_alive(Duration::from_millis(10));
    let (_runtime, watch) = watch_in_a_blocked_runtime(options);
    fake.inject(Fault::StopReading);
    wait_until("the state is unknown", || watch.now() == QuorumState::Unknown);
    fake.inject(Fault::ResumeReading);
    wait_until("it is known again", || watch.now().is_quorate());
}

#[test]
fn a_loss_of_quorum_does_not_wait_for_an_answer() {
    let fake = Fake::with(QbIpcType::Shm, engine::Config::new([1, 2, 3]));
    on_runtime(async {
        let mut watch = connect(fake.options().call_timeout(None)).await.watch().await.unwrap();
        fake.inject(Fault::DropReplies(u32::MAX));
        fake.partition(&[vec![1], vec![2, 3]]);
        let state = timeout(LONG, watch.changed()).await.expect("it is reported").unwrap();
        assert!(state.known().is_some() && !state.is_quorate(), "{state:?}");
    });
}

#[test]
fn a_state_that_wait_for_returned_is_no_change() {
    let fake = Fake::start(QbIpcType::Shm);
    on_runtime(async {
        let client = connect(fake.options()).await;
        let mut watch = client.watch().await.unwrap();
        let first = watch.now();
        client.set_qdevice_votes(1).await.unwrap();
        assert_ne!(watch.refresh().await.unwrap(), first);
        let seen = watch.wait_for(|_| true).await.unwrap();
        if let Ok(next) = timeout(Duration::ZERO, watch.changed()).await {
            assert_ne!(next.unwrap(), seen);
        }
    });
}

/// So long that a quorum device never dies.
const LIVES_ON: u32 = 300_000;

#[test]
fn what_is_announced_fake() {
    over_both_transports(|qb_ipc_type| {
        what_is_announced(&Daemon::Fake(Fake::with_qdevice(qb_ipc_type, LIVES_ON)));
    });
}

#[test]
fn what_is_announced_live() {
    if !available() {
        return;
    }
    over_both_transports(|qb_ipc_type| {
        let config = Config::single(qb_ipc_type).qdevice(LIVES_ON, LIVES_ON);
        what_is_announced(&Daemon::Live(Node::start(&config)));
    });
}

/// A change of what a daemon knows of its own node.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Change {
    Votes(u32),
    ExpectedVotes(u32),
    Register,
    Poll,
    MasterWins,
    Rename,
    Unregister,
}

impl Change {
    async fn make(self, client: &Client, ring: RingId) {
        let made = match self {
            Self::Votes(votes) => client.set_votes(1, votes).await,
            Self::ExpectedVotes(votes) => client.set_expected(votes).await,
            Self::Register => client.qdevice_register("Q").await,
            Self::Poll => client.qdevice_poll("Q", Vote::Yes, ring).await,
            Self::MasterWins => client.qdevice_master_wins("Q", MasterWins::Allow).await,
            Self::Rename => client.qdevice_update("Q", "R").await,
            Self::Unregister => client.qdevice_unregister("R").await,
        };
        made.unwrap_or_else(|error| panic!("{self:?}: {error}"));
    }
}

/// A watch forgets what it knew of the node when anything is announced, and is current after a
/// refresh in any case.
fn what_is_announced(daemon: &Daemon) {
    daemon.run(async |options| {
        let (client, actor) = (connect(options.clone()).await, connect(options).await);
        let mut watch = client.watch().await.unwrap();
        let mut track = client.track(TrackFlags::CHANGES_ONLY, 0).await.unwrap();
        let ring = watch.now().known().unwrap().ring_id;
        let changes = [
            (Change::Register, false),
            // Only that the partition is quorate with its vote.
            (Change::Poll, true),
            // Only the expected votes, which grow with it, are announced.
            (Change::Votes(3), true),
            (Change::Votes(2), false),
            (Change::ExpectedVotes(3), true),
            (Change::MasterWins, false),
            (Change::Rename, false),
            (Change::Unregister, false),
        ];
        for (change, is_announced) in changes {
            let before = actor.local_info().await.unwrap();
            change.make(&actor, ring).await;
            let gone_round = async {
                while actor.local_info().await.unwrap() == before {
                    sleep(Duration::from_millis(2)).await;
                }
            };
            timeout(LONG, gone_round).await.expect("it changes something");
            if is_announced {
                // A vote shows in the flags at once, but gives quorum only after it has gone round.
                timeout(LONG, track.next()).await.expect("it is announced").unwrap().unwrap();
            }
            // What the daemon has sent by now comes before this answer.
            let info = client.local_info().await.unwrap();
            let more = track.try_take_all().unwrap();
            assert!(is_announced || more.is_empty(), "{change:?}: {more:?}");
            let told = watch.now().known().unwrap().info.clone();
            assert_eq!(told, (!is_announced).then_some(before), "{change:?}");
            let refreshed = watch.refresh().await.unwrap();
            assert_eq!(refreshed.known().unwrap().info, Some(info), "{change:?}");
        }
    });
}

mod cases {
    use std::pin::Pin;
    use std::time::Duration;

    use futures_core::Stream;
    use rustix::process::Signal;
    use tokio::time::timeout;
    use votequorum::{Client, Event, NodeId, QuorumState, TrackFlags, Watch};

    use super::{LONG, watch_in_a_blocked_runtime};
    use crate::votequorum::support::{Clients, Daemon, Node, connect};

    fn votes(state: &QuorumState) -> Option<u32> {
        state.known()?.info.as_ref().map(|info| info.votes)
    }

    async fn wait_for_votes(watch: &mut Watch, wanted: u32) {
        let wait = watch.wait_for(|state| votes(state) == Some(wanted));
        timeout(LONG, wait).await.expect("the votes are seen").unwrap();
    }

    pub(super) fn the_first_state_is_there_at_once(daemon: &Daemon) {
        daemon.run(async |options| {
            let watch = connect(options).await.watch().await.unwrap();
            let state = watch.now();
            let view = state.known().expect("the state is known");
            assert!(view.quorate);
            assert_eq!(*view.members, [NodeId::new(1)]);
            assert_eq!((view.device, view.missed_rings), (None, 0));
            assert_eq!(votes(&state), Some(1));
        });
    }

    /// corosync announces that expected votes have changed, but not the votes of the device.
    pub(super) fn a_refresh_tells_what_is_not_announced(daemon: &Daemon) {
        fn device_votes(state: &QuorumState) -> Option<u32> {
            state.known()?.info.as_ref().map(|info| info.qdevice_votes)
        }

        async fn raise(actor: &Client, votes: u32) {
            actor.set_qdevice_votes(votes).await.unwrap();
            // It has gone round the cluster when the daemon itself knows of it.
            while actor.local_info().await.unwrap().qdevice_votes != votes {
                tokio::task::yield_now().await;
            }
        }

        daemon.run(async |options| {
            let (client, actor) = (connect(options.clone()).await, connect(options).await);
            // More than the device's, so that those do not decide on the quorum.
            actor.set_votes(1, 3).await.unwrap();
            let mut watch = client.watch().await.unwrap();
            wait_for_votes(&mut watch, 3).await;
            raise(&actor, 1).await;
            assert_eq!(device_votes(&watch.refresh().await.unwrap()), Some(1));

            watch.set_refresh_interval(Duration::from_millis(1));
            raise(&actor, 2).await;
            let seen = watch.wait_for(|state| device_votes(state) == Some(2));
            timeout(LONG, seen).await.expect("it is asked for again and again").unwrap();
        });
    }

    pub(super) fn readers_of_every_kind_share_a_client(daemon: &Daemon) {
        daemon.run(async |options| {
            let client = connect(options).await;
            let mut watch = client.watch().await.unwrap();
            let other = client.watch().await.unwrap();
            let mut track = client.track(TrackFlags::CHANGES_ONLY, 7).await.unwrap();
            client.set_votes(1, 2).await.unwrap();
            let event = timeout(LONG, track.next()).await.unwrap().unwrap().unwrap();
            assert!(matches!(event, Event::ExpectedVotes(event) if event.context == 7));
            wait_for_votes(&mut watch, 2).await;
            // A track that is made in place of a watch is made at once.
            drop((watch, track));
            let again = client.track(TrackFlags::CHANGES, 8).await.unwrap();
            drop(other);
            drop(again);
            assert!(client.watch().await.unwrap().now().is_quorate());
        });
    }

    pub(super) fn a_watch_is_a_stream(daemon: &Daemon) {
        daemon.run(async |options| {
            let client = connect(options).await;
            let mut watch = client.watch().await.unwrap();
            let mut next =
                async || std::future::poll_fn(|cx| Pin::new(&mut watch).poll_next(cx)).await;
            client.set_votes(1, 3).await.unwrap();
            while votes(&timeout(LONG, next()).await.unwrap().unwrap().unwrap()) != Some(3) {}
            client.close().await.unwrap();
            assert!(next().await.unwrap().unwrap_err().is_closed());
            assert!(next().await.is_none());
        });
    }

    /// The end of the connection comes behind an announcement that was not read.
    pub(super) fn a_dead_daemon_is_unknown_at_once(node: &Node) {
        let (_runtime, watch) = node.in_namespace(watch_in_a_blocked_runtime);
        node.with_options(async |options| {
            let actor = connect(options).await;
            let mut track = actor.track(TrackFlags::CHANGES_ONLY, 0).await.unwrap();
            actor.set_votes(1, 2).await.unwrap();
            timeout(LONG, track.next()).await.unwrap().unwrap().unwrap();
            // When it answers, it has told all its clients.
            actor.local_info().await.unwrap();
        });
        node.end(Signal::KILL);
        assert_eq!(watch.now(), QuorumState::Unknown);
    }

    pub(super) fn a_stopped_daemon_is_unknown_with_keep_alive(node: &Node) {
        node.with_options(async |options| {
            let options = options.keep_alive(Duration::from_millis(100));
            let mut watch = connect(options).await.watch().await.unwrap();
            assert!(watch.now().is_quorate());
            node.signal(Signal::STOP);
            let unknown = watch.wait_for(|state| *state == QuorumState::Unknown);
            timeout(LONG, unknown).await.expect("silence is noticed").unwrap();
            node.signal(Signal::CONT);
            let known = watch.wait_for(QuorumState::is_quorate);
            timeout(LONG, known).await.expect("it is known again").unwrap();
        });
    }
}
