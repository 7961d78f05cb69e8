//! When a `Watch` asks the daemon, and what it reports meanwhile. The clock is paused.

use std::panic::{RefUnwindSafe, UnwindSafe};
use std::time::Duration;

use quorate_codec::qb::auth::ConnectionType;
use quorate_fixtures::corosync::engine::Config;
use quorate_fixtures::corosync::{FakeCorosync, Fault};
use tokio::time::{sleep, timeout};
use votequorum::{Client, QuorumState, Reconnect, Watch};

use super::support::connect;

const SECOND: Duration = Duration::from_secs(1);

async fn start() -> (FakeCorosync, Client, Watch) {
    start_with(Config::new([1, 2, 3])).await
}

/// The token timeout is so long that slow replies do not count as a hang.
async fn start_patient() -> (FakeCorosync, Client, Watch) {
    start_with(Config::new([1, 2, 3]).token_timeout(60 * SECOND)).await
}

async fn start_with(config: Config) -> (FakeCorosync, Client, Watch) {
    let fake = quorate_tests::fake::start(config, ConnectionType::Shm);
    let builder = Client::builder().service(fake.service()).server_uids([fake.uid()]);
    let client = connect(builder.reconnect(Reconnect::new())).await;
    let watch = client.watch().await.unwrap();
    (fake, client, watch)
}

fn total_votes(state: &QuorumState) -> Option<u32> {
    Some(state.known()?.info.as_ref()?.total_votes)
}

#[tokio::test(start_paused = true)]
async fn changed_waits_for_the_node_info_unless_quorum_was_lost() {
    let (fake, _client, mut watch) = start_patient().await;
    fake.inject(Fault::DelayReplies(SECOND));
    for (node, votes) in [(3, Some(2)), (2, None)] {
        fake.leave(node).unwrap();
        assert_eq!(total_votes(&watch.changed().await.unwrap()), votes);
    }
    assert_eq!(total_votes(&watch.changed().await.unwrap()), Some(1));
}

#[tokio::test(start_paused = true)]
async fn wait_for_starts_without_the_node_info() {
    let (fake, _client, mut watch) = start_patient().await;
    fake.inject(Fault::DelayReplies(2 * SECOND));
    fake.leave(3).unwrap();
    sleep(SECOND).await;
    let state = timeout(SECOND, watch.wait_for(|_| true)).await.unwrap().unwrap();
    assert_eq!(state.known().unwrap().members.len(), 2);
}

#[tokio::test(start_paused = true)]
async fn refresh_repeats_a_request_that_a_notification_has_overtaken() {
    let (fake, _client, mut watch) = start_patient().await;
    fake.inject(Fault::DelayReplies(2 * SECOND));
    let leave = async {
        sleep(SECOND).await;
        fake.leave(3).unwrap();
    };
    let (state, ()) = tokio::join!(watch.refresh(), leave);
    assert_eq!(total_votes(&state.unwrap()), Some(2));
}

#[tokio::test(start_paused = true)]
async fn unanswered_refresh_makes_the_state_unknown() {
    let (fake, _client, mut watch) = start_patient().await;
    watch.set_refresh_interval(SECOND);
    fake.inject(Fault::StopReading);
    assert_eq!(timeout(7 * SECOND, watch.changed()).await.unwrap().unwrap(), QuorumState::Unknown);
    fake.inject(Fault::ResumeReading);
    sleep(SECOND).await;
    assert_eq!(watch.now().known().unwrap().info, None);
}

#[tokio::test(start_paused = true)]
async fn every_waiting_clone_is_woken() {
    let (fake, _client, watch) = start().await;
    let tasks =
        [watch.clone(), watch].map(|mut watch| tokio::spawn(async move { watch.changed().await }));
    sleep(SECOND).await;
    fake.leave(3).unwrap();
    for task in tasks {
        assert_eq!(total_votes(&timeout(SECOND, task).await.unwrap().unwrap().unwrap()), Some(2));
    }
}

#[tokio::test(start_paused = true)]
async fn every_clone_of_a_watch_sees_a_change_and_the_end() {
    fn clone<T: Clone + UnwindSafe + RefUnwindSafe>(watch: &T) -> T {
        watch.clone()
    }
    let (fake, client, mut watch) = start().await;
    assert!(watch.now().is_quorate());
    let tasks = [clone(&watch), clone(&watch)].map(|mut watch| {
        tokio::spawn(async move {
            let state = watch.wait_for(|state| !state.is_quorate()).await.unwrap();
            assert!(!state.known().unwrap().quorate);
            watch.wait_for(|_| false).await.unwrap_err()
        })
    });
    sleep(SECOND).await;
    // The clone that polled last goes away.
    assert!(timeout(SECOND, watch.changed()).await.is_err());
    drop(watch);
    fake.partition(&[vec![1], vec![2, 3]]).unwrap();
    sleep(SECOND).await;
    client.close().await.unwrap();
    for task in tasks {
        assert!(timeout(SECOND, task).await.unwrap().unwrap().is_closed());
    }
}

#[tokio::test(start_paused = true)]
async fn watch_prints_its_last_state() {
    let (_fake, _client, watch) = start().await;
    assert!(format!("{watch:?}").starts_with("Watch { last: Known("));
}

#[tokio::test(start_paused = true)]
async fn wait_for_is_not_quorate_just_after_the_connection_closes() {
    let (fake, _client, mut watch) = start().await;
    fake.crash(1).unwrap();
    tokio::task::yield_now().await;
    assert_eq!(watch.wait_for(|_| true).await.unwrap(), QuorumState::Unknown);
}

#[tokio::test(start_paused = true)]
async fn refresh_is_unknown_while_the_daemon_replies_but_sends_no_state() {
    let (fake, _client, mut watch) = start().await;
    fake.inject(Fault::Die);
    fake.inject(Fault::StopReading);
    sleep(3 * SECOND).await;
    fake.inject(Fault::OversizeEvent);
    fake.inject(Fault::DelayReplies(SECOND / 10));
    fake.inject(Fault::ResumeReading);
    assert_eq!(timeout(SECOND, watch.refresh()).await.unwrap().unwrap(), QuorumState::Unknown);
}
