//! Tracking on a single node.

use std::time::Duration;

use quorate_fixtures::corosync::{FakeCorosync, Fault};
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::process::Signal;
use tokio::time::timeout;
use votequorum::{
    Client, Event, EventFd, LossReason, NodeId, NodeState, Reconnect, Track, TrackFlags,
};

use crate::votequorum::support::{TIMEOUT, connect, on_every_daemon};

/// How long a test waits to see that no event arrives.
const MOMENT: Duration = Duration::from_millis(100);

async fn next(track: &mut Track) -> Event {
    let next = timeout(TIMEOUT, track.next()).await;
    next.expect("an event in time").expect("an event").expect("no error")
}

/// Reads the two events of the current state, on a single node.
async fn expect_current(track: &mut Track, context: u64) {
    let Event::Nodelist(nodelist) = next(track).await else { panic!("no nodelist") };
    assert_eq!(nodelist.context, context);
    assert_eq!(nodelist.ring_id.node, NodeId::new(1));
    assert_eq!(*nodelist.nodes, [NodeId::new(1)]);
    let Event::Quorum(quorum) = next(track).await else { panic!("no quorum") };
    assert_eq!((quorum.context, quorum.quorate), (context, true));
    assert_eq!(quorum.node_list.len(), 1);
    assert_eq!(quorum.node_list[0].id, NodeId::new(1));
    assert_eq!(quorum.node_list[0].state, NodeState::Member);
}

/// Causes one notification, and takes it.
async fn expect_change(client: &Client, track: &mut Track) {
    client.set_expected(1).await.unwrap();
    let Event::ExpectedVotes(expected) = next(track).await else { panic!("no votes") };
    assert_eq!((expected.context, expected.expected_votes), (track.context(), 1));
}

async fn expect_silence(track: &mut Track) {
    let event = timeout(MOMENT, track.next()).await;
    assert!(event.is_err(), "{event:?}");
}

#[test]
fn track_flags_select_the_events() {
    on_every_daemon(async |bed| {
        let client = connect(bed.votequorum(1)).await;

        let mut track = client.track(TrackFlags::CURRENT, 1).await.unwrap();
        expect_current(&mut track, 1).await;
        assert!(track.next().await.is_none(), "that was all");
        track.stop().await.unwrap();

        let mut track = client.track(TrackFlags::empty(), 2).await.unwrap();
        assert!(track.next().await.is_none(), "nothing was asked for");

        for flags in [TrackFlags::CHANGES, TrackFlags::CHANGES | TrackFlags::CURRENT] {
            let mut track = client.track(flags, 3).await.unwrap();
            expect_current(&mut track, 3).await;
            expect_change(&client, &mut track).await;
            expect_silence(&mut track).await;
            track.stop().await.unwrap();
        }

        let mut track = client.track(TrackFlags::CHANGES_ONLY, 4).await.unwrap();
        expect_silence(&mut track).await;
        expect_change(&client, &mut track).await;
        track.stop().await.unwrap();

        let both = TrackFlags::CHANGES_ONLY | TrackFlags::CURRENT;
        let mut track = client.track(both, 5).await.unwrap();
        expect_current(&mut track, 5).await;
        expect_change(&client, &mut track).await;
    });
}

/// Each track gets the current state if it asked for it, and then all changes, with its own context.
#[test]
fn several_tracks_share_a_client() {
    on_every_daemon(async |bed| {
        let client = connect(bed.votequorum(1)).await;
        let mut first = client.track(TrackFlags::CHANGES, 1).await.unwrap();
        expect_current(&mut first, 1).await;
        let mut second = client.track(TrackFlags::CHANGES, 2).await.unwrap();
        expect_current(&mut second, 2).await;
        let mut third = client.track(TrackFlags::CHANGES_ONLY, 3).await.unwrap();
        let mut now = client.track(TrackFlags::CURRENT, 4).await.unwrap();
        expect_current(&mut now, 4).await;
        assert!(now.next().await.is_none(), "that was all");

        client.set_expected(1).await.unwrap();
        for track in [&mut first, &mut second, &mut third] {
            let Event::ExpectedVotes(expected) = next(track).await else { panic!("no votes") };
            assert_eq!(expected.context, track.context());
        }
        // Ending one track does not affect the others.
        first.stop().await.unwrap();
        drop(now);
        expect_change(&client, &mut second).await;
        let Event::ExpectedVotes(_) = next(&mut third).await else { panic!("no votes") };
        drop(second);
        expect_change(&client, &mut third).await;
        expect_silence(&mut third).await;
    });
}

#[test]
fn events_carry_the_tracks_context() {
    on_every_daemon(async |bed| {
        let client = connect(bed.votequorum(1)).await;
        for context in [0, 1, u64::from(u32::MAX) + 1, u64::MAX] {
            let mut track = client.track(TrackFlags::CHANGES, context).await.unwrap();
            assert_eq!(track.context(), context);
            expect_current(&mut track, context).await;
            expect_change(&client, &mut track).await;
            track.stop().await.unwrap();
        }
    });
}

#[test]
fn every_client_is_notified_of_new_expected_votes() {
    on_every_daemon(async |bed| {
        let one = connect(bed.votequorum(1)).await;
        let other = connect(bed.votequorum(1)).await;
        let mut track = one.track(TrackFlags::CHANGES_ONLY, 1).await.unwrap();
        let mut other_track = other.track(TrackFlags::CHANGES_ONLY, 2).await.unwrap();
        one.set_votes(1, 3).await.unwrap();
        for track in [&mut track, &mut other_track] {
            let Event::ExpectedVotes(expected) = next(track).await else { panic!("no votes") };
            assert_eq!((expected.context, expected.expected_votes), (track.context(), 3));
        }
    });
}

/// The tracks have the same context, so that cannot tell them apart.
#[test]
fn a_new_track_gets_no_events_of_the_previous_one() {
    on_every_daemon(async |bed| {
        let client = connect(bed.votequorum(1)).await;
        let actor = connect(bed.votequorum(1)).await;
        for _ in 0..50 {
            let mut track = client.track(TrackFlags::CHANGES, 7).await.unwrap();
            for _ in 0..3 {
                actor.set_expected(1).await.unwrap();
            }
            let Event::Nodelist(_) = next(&mut track).await else { panic!("not the first") };
            let Event::Quorum(_) = next(&mut track).await else { panic!("not the second") };
            drop(track);
        }
    });
}

#[test]
fn dropping_a_track_stops_it() {
    on_every_daemon(async |bed| {
        let client = connect(bed.votequorum(1)).await;
        drop(client.track(TrackFlags::CHANGES, 1).await.unwrap());
        // This TRACKSTART is queued behind the TRACKSTOP.
        let mut track = client.track(TrackFlags::CHANGES, 2).await.unwrap();
        expect_current(&mut track, 2).await;

        // These are cancelled before the daemon replies.
        drop(track);
        for _ in 0..20 {
            let _ = timeout(Duration::ZERO, client.track(TrackFlags::CHANGES, 3)).await;
        }
        let mut track = client.track(TrackFlags::CHANGES, 4).await.unwrap();
        expect_current(&mut track, 4).await;
    });
}

#[test]
fn try_next_receives_while_the_runtime_is_blocked() {
    on_every_daemon(async |bed| {
        let client = connect(bed.votequorum(1)).await;
        let mut track = client.track(TrackFlags::CHANGES_ONLY, 1).await.unwrap();
        assert_eq!(track.try_next().unwrap(), None);
        assert_eq!(track.try_take_all().unwrap(), []);
        for _ in 0..5 {
            client.set_expected(1).await.unwrap();
        }
        // From here on nothing awaits, so the runtime does not run.
        let deadline = std::time::Instant::now() + TIMEOUT;
        let mut taken = Vec::new();
        while taken.is_empty() {
            assert!(std::time::Instant::now() < deadline);
            taken.extend(track.try_next().unwrap());
        }
        while taken.len() < 5 {
            assert!(std::time::Instant::now() < deadline);
            taken.extend(track.try_take_all().unwrap());
        }
        assert!(taken.iter().all(|event| matches!(event, Event::ExpectedVotes(_))));
        assert_eq!(track.try_next().unwrap(), None);

        client.close().await.unwrap();
        assert!(track.try_next().unwrap_err().is_closed());
        assert_eq!(track.try_next().unwrap(), None);
        assert!(track.next().await.is_none());
    });
}

/// Waits with poll(2), so that the runtime does not run.
#[test]
fn the_event_fd_wakes_a_foreign_event_loop() {
    fn is_readable(fd: &EventFd, within: Duration) -> bool {
        let mut fds = [PollFd::new(fd, PollFlags::IN)];
        let within = Timespec::try_from(within).unwrap();
        poll(&mut fds, Some(&within)).unwrap() == 1
    }

    on_every_daemon(async |bed| {
        let client = connect(bed.votequorum(1)).await;
        let actor = connect(bed.votequorum(1)).await;
        let fd = client.event_fd().unwrap();
        let mut track = client.track(TrackFlags::CHANGES, 1).await.unwrap();
        for round in 0..20 {
            actor.set_expected(1).await.unwrap();
            let mut taken = Vec::new();
            let expected = if round == 0 { 3 } else { 1 };
            while taken.len() < expected {
                assert!(is_readable(&fd, TIMEOUT), "{taken:?}");
                let one = track.try_next().unwrap();
                if one.is_some() {
                    // Any remaining event keeps the descriptor readable.
                    taken.extend(one);
                    taken.extend(track.try_next().unwrap());
                }
            }
            assert_eq!(track.try_next().unwrap(), None);
            // It may be readable without an event, but not forever.
            let spurious = (0..100).take_while(|_| {
                let readable = is_readable(&fd, Duration::ZERO);
                assert_eq!(track.try_next().unwrap(), None);
                readable
            });
            assert!(spurious.count() < 100, "nothing waits");
        }
        if bed.is_live() {
            // Only this thread could notice.
            bed.signal(1, Signal::KILL);
            assert!(is_readable(&fd, TIMEOUT));
            assert!(track.try_next().unwrap_err().is_closed());
        }
    });
}

async fn reconnecting() -> (FakeCorosync, Client) {
    let fake = FakeCorosync::start([1]).unwrap();
    let builder = Client::builder().connect_options(fake.node(1).connect_options());
    let client = connect(builder.reconnect(Reconnect::new())).await;
    (fake, client)
}

#[tokio::test(start_paused = true)]
async fn track_keeps_its_flags_and_context_across_a_reconnection() {
    let (fake, client) = reconnecting().await;
    let mut track = client.track(TrackFlags::CHANGES_ONLY, 7).await.unwrap();
    fake.inject(Fault::Die);
    assert_eq!(next(&mut track).await, Event::Lost { reason: LossReason::Disconnected });
    expect_current(&mut track, 7).await;
    assert_eq!(next(&mut track).await, Event::Restored);
    assert_eq!((track.flags(), track.context()), (TrackFlags::CHANGES_ONLY, 7));
}

#[tokio::test(start_paused = true)]
async fn stop_waits_for_the_daemon() {
    let (fake, client) = reconnecting().await;
    let track = client.track(TrackFlags::CHANGES, 0).await.unwrap();
    fake.inject(Fault::StopReading);
    assert!(track.stop().await.unwrap_err().is_timeout());
}
