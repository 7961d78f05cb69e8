//! What a daemon can do wrong, and what a cluster does that is hard to bring about with a live one.

use std::time::Duration;

use quorate::quorum::{QuorumState, TrackFlags};
use quorate_fixtures::corosync::Fault;
use quorate_fixtures::corosync::engine::Config;
use tokio::task::yield_now;

use crate::quorum::versions::connect;
use quorate_tests::fake::on_fakes;

#[tokio::test]
async fn a_node_that_was_away_says_so_though_it_stayed_quorate() {
    on_fakes(Config::new([1, 2, 3]), async |fake| {
        let mut watch = connect(fake).await.watch().await.unwrap();
        assert!(watch.now().is_quorate());
        fake.pause(1).unwrap();
        fake.resume(1).unwrap();
        let was_out = |state: &QuorumState| state.known().is_some_and(|view| view.rejoins > 0);
        let state = watch.wait_for(was_out).await.unwrap();
        let view = state.known().unwrap();
        assert!(view.quorate);
        assert_eq!((&*view.left, view.members.len()), (&*view.joined, 3));
        assert_eq!(view.left.iter().map(|node| node.get()).collect::<Vec<_>>(), [2, 3]);
    })
    .await;
}

/// A client that comes while the daemon decides on a new membership is sent the new members, and the
/// quorum of the membership before.
#[tokio::test(start_paused = true)]
async fn the_old_quorum_is_not_that_of_the_new_membership() {
    on_fakes(Config::new([1, 2, 3]).bus_delay(Duration::from_secs(1)), async |fake| {
        let mut watch = connect(fake).await.watch().await.unwrap();
        let whole = |state: &QuorumState| state.known().is_some_and(|view| view.members.len() == 3);
        watch.wait_for(whole).await.unwrap();
        fake.partition(&[vec![1], vec![2, 3]]).unwrap();
        let forms = |state: &QuorumState| state.known().is_some_and(|view| view.forming.is_some());
        let before = watch.wait_for(forms).await.unwrap();
        let mut late = connect(fake).await.watch().await.unwrap();
        let (seen, known) = (late.now(), before.known().unwrap());
        let seen = seen.known().unwrap();
        assert_eq!((seen.ring_id, &seen.members), (known.ring_id, &known.members));
        assert_eq!((seen.quorate, seen.forming), (true, known.forming));
        let after = late.changed().await.unwrap();
        let after = after.known().unwrap();
        assert_eq!((after.quorate, after.members.len()), (false, 1));
        assert_eq!((after.ring_id, after.forming), (known.forming, None));
    })
    .await;
}

#[tokio::test]
async fn calls_wait_while_the_daemon_reads_nothing() {
    on_fakes(Config::new([1, 2]), async |fake| {
        let client = connect(fake).await;
        client.quorate().await.unwrap();
        fake.inject(Fault::Congest);
        let call = client.clone();
        let call = tokio::spawn(async move { call.quorate().await });
        for _ in 0..100 {
            yield_now().await;
        }
        // What the daemon has to say comes all the same.
        assert!(!call.is_finished());
        fake.inject(Fault::Relieve);
        assert!(call.await.unwrap().unwrap());
    })
    .await;
}

/// An event that the connection cannot carry holds back all that follow it, and no reply.
#[tokio::test(start_paused = true)]
async fn a_client_that_cannot_hear_is_answered() {
    on_fakes(Config::new([1, 2, 3]), async |fake| {
        let client = connect(fake).await;
        let mut track = client.track(TrackFlags::CHANGES_ONLY).await.unwrap();
        fake.inject(Fault::OversizeEvent);
        client.quorate().await.unwrap();
        fake.partition(&[vec![1], vec![2, 3]]).unwrap();
        assert!(!client.quorate().await.unwrap());
        assert_eq!(track.try_next().unwrap(), None);
        // A new connection hears again.
        let other = connect(fake).await;
        let mut heard = other.track(TrackFlags::CHANGES_ONLY).await.unwrap();
        fake.merge();
        heard.next().await.unwrap().unwrap();
        assert_eq!(track.try_next().unwrap(), None);
    })
    .await;
}
