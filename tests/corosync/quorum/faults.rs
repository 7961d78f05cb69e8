//! Faults that are hard to cause in a real cluster, on the fake.

use std::time::Duration;

use quorate::quorum::{QuorumState, TrackFlags};
use quorate_fixtures::corosync::Fault;
use quorate_fixtures::corosync::engine::Config;
use tokio::task::yield_now;

use crate::quorum::versions::connect;
use quorate_tests::fake::on_fakes;

#[tokio::test]
async fn a_paused_node_counts_a_rejoin_although_it_stayed_quorate() {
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

/// corosync sends a client that connects during a membership change the new members with the old quorum.
#[tokio::test(start_paused = true)]
async fn a_late_watch_does_not_pair_the_old_quorum_with_the_new_members() {
    let config = Config::new([1, 2, 3]).realistic_timing().bus_delay(Duration::from_millis(200));
    on_fakes(config, async |fake| {
        let mut watch = connect(fake).await.watch().await.unwrap();
        let whole = |state: &QuorumState| state.known().is_some_and(|view| view.members.len() == 3);
        watch.wait_for(whole).await.unwrap();
        fake.partition(&[vec![1], vec![2, 3]]).unwrap();
        let forms = |state: &QuorumState| state.known().is_some_and(|view| view.forming.is_some());
        let before = watch.wait_for(forms).await.unwrap();
        let known = before.known().unwrap();
        // It waits for the decision, which takes less than a second.
        let after = connect(fake).await.watch().await.unwrap().now();
        let after = after.known().unwrap();
        assert_eq!((after.quorate, after.members.len()), (false, 1));
        assert_eq!((after.ring_id, after.forming), (known.forming, None));
    })
    .await;
}

#[tokio::test]
async fn calls_wait_under_flow_control() {
    on_fakes(Config::new([1, 2]), async |fake| {
        let client = connect(fake).await;
        client.quorate().await.unwrap();
        fake.inject(Fault::Congest);
        let call = client.clone();
        let call = tokio::spawn(async move { call.quorate().await });
        for _ in 0..100 {
            yield_now().await;
        }
        // Flow control holds the request back.
        assert!(!call.is_finished());
        fake.inject(Fault::Relieve);
        assert!(call.await.unwrap().unwrap());
    })
    .await;
}

/// An event that is too long for the connection blocks all later events, but no reply.
#[tokio::test(start_paused = true)]
async fn calls_succeed_while_events_are_blocked() {
    on_fakes(Config::new([1, 2, 3]), async |fake| {
        let client = connect(fake).await;
        let mut track = client.track(TrackFlags::CHANGES_ONLY).await.unwrap();
        fake.inject(Fault::OversizeEvent);
        client.quorate().await.unwrap();
        fake.partition(&[vec![1], vec![2, 3]]).unwrap();
        assert!(!client.quorate().await.unwrap());
        assert_eq!(track.try_next().unwrap(), None);
        // A new connection gets events.
        let other = connect(fake).await;
        let mut heard = other.track(TrackFlags::CHANGES_ONLY).await.unwrap();
        fake.merge();
        heard.next().await.unwrap().unwrap();
        assert_eq!(track.try_next().unwrap(), None);
    })
    .await;
}
