//! When a `Monitor`'s verdict expires, by default and with each option of its builder.

use std::time::Duration;

use quorate_codec::qb::auth::ConnectionType;
use quorate_fixtures::corosync::Fault;
use quorate_fixtures::corosync::engine::{Config, Direction};
use tokio::time::{Instant, advance, sleep};
use votequorum::{CsError, Monitor, Reason, Verdict, Vote};

use super::monitor::{
    DETECTION, MEMBER_STATUS, MINUTE, SECOND, TICK, TOKEN, builder, cmap, holds, loss, quorate,
    three, vote, with_device,
};
use super::support::announce_ring;

const SYNC_TIMEOUT: &str = "quorum.device.sync_timeout";
const TOKEN_OF_TWO: Duration = Duration::from_secs(3);

/// The evidence may already be one poll old, so the verdict may expire that much earlier.
async fn assert_expires(monitor: &mut Monitor, reason: Reason, limit: Duration) {
    let (verdict, after) = loss(monitor).await;
    assert_eq!(verdict, Verdict::Unknown(reason));
    assert!((limit - SECOND / 2 - TICK..=limit + TICK).contains(&after), "{after:?} of {limit:?}");
}

#[tokio::test(start_paused = true)]
async fn max_age_follows_the_cluster_unless_it_is_set() {
    let fake = three();
    assert_eq!(builder(&fake).start().await.max_age(), DETECTION + 3 * SECOND / 2);
    assert_eq!(builder(&fake).max_age(MINUTE).start().await.max_age(), MINUTE);
}

#[tokio::test(start_paused = true)]
async fn long_max_age_does_not_prolong_silence() {
    let fake = three();
    let mut monitor = quorate(builder(&fake).max_age(30 * SECOND)).await;
    fake.pause(1).unwrap();
    assert_expires(&mut monitor, Reason::Silent, TOKEN).await;
}

#[tokio::test(start_paused = true)]
async fn short_max_age_shortens_silence() {
    let fake = three();
    let monitor = quorate(builder(&fake).max_age(2 * SECOND)).await;
    fake.pause(1).unwrap();
    sleep(2 * SECOND + TICK).await;
    assert_eq!(monitor.now(), Verdict::Unknown(Reason::Silent));
}

#[tokio::test(start_paused = true)]
async fn long_max_age_outlasts_a_ring_that_fails_to_form() {
    let fake = three();
    let mut monitor = quorate(builder(&fake).max_age(14 * SECOND)).await;
    fake.firewall(1, Direction::Incoming).unwrap();
    assert_eq!(loss(&mut monitor).await.0, Verdict::Unknown(Reason::NoToken));
    assert_eq!(monitor.token_age().unwrap().as_secs(), 14);
}

#[tokio::test(start_paused = true)]
async fn long_max_silence_does_not_excuse_a_missing_token() {
    let fake = three();
    let mut monitor = quorate(builder(&fake)).await;
    let patient = quorate(builder(&fake).max_silence(MINUTE)).await;
    fake.firewall(1, Direction::Incoming).unwrap();
    loss(&mut monitor).await;
    sleep(SECOND / 10).await;
    assert_eq!(patient.now(), Verdict::Unknown(Reason::NoToken));
}

#[tokio::test(start_paused = true)]
async fn long_max_silence_outlasts_the_call_timeout() {
    let fake = three();
    let mut monitor = quorate(builder(&fake).max_silence(50 * SECOND)).await;
    fake.pause(1).unwrap();
    assert_expires(&mut monitor, Reason::Silent, 50 * SECOND).await;
}

#[tokio::test(start_paused = true)]
async fn short_max_silence_does_not_interrupt_a_healthy_node() {
    let fake = three();
    let mut monitor = quorate(builder(&fake).max_silence(SECOND / 3)).await;
    holds(&mut monitor, SECOND, Verdict::is_quorate).await;
}

#[tokio::test(start_paused = true)]
async fn silence_may_last_a_second_however_short_the_token_timeout() {
    let config = Config::new([1]).token_timeout(SECOND / 4);
    let fake = quorate_tests::fake::start(config, ConnectionType::Shm);
    let mut monitor = quorate(builder(&fake)).await;
    fake.pause(1).unwrap();
    assert_expires(&mut monitor, Reason::Silent, SECOND).await;
}

#[tokio::test(start_paused = true)]
async fn call_timeout_limits_the_first_attempt() {
    let fake = three();
    fake.inject(Fault::StopReading);
    let start = Instant::now();
    let monitor = builder(&fake).call_timeout(2 * SECOND).start().await;
    assert!(monitor.last_error().unwrap().is_timeout());
    assert_eq!(start.elapsed().as_secs(), 2);
}

#[tokio::test(start_paused = true)]
async fn undecided_verdict_expires_at_its_limit_despite_further_rings() {
    for (age, undecided, limit) in [
        (None, None, TOKEN),
        (Some(MINUTE), None, TOKEN),
        (Some(3 * SECOND), None, 3 * SECOND),
        (Some(3 * SECOND), Some(5 * SECOND), 5 * SECOND),
    ] {
        let fake = three();
        let mut monitor = quorate(builder(&fake).max_age(age).max_undecided(undecided)).await;
        announce_ring(&fake, 1);
        sleep(SECOND).await;
        announce_ring(&fake, 2);
        assert_expires(&mut monitor, Reason::Undecided, limit - SECOND).await;
    }
}

#[tokio::test(start_paused = true)]
async fn undecided_verdict_waits_for_the_default_sync_timeout() {
    let (fake, _client) = with_device(2).await;
    cmap(&fake).await.delete(SYNC_TIMEOUT).await.unwrap();
    let mut monitor = quorate(builder(&fake)).await;
    announce_ring(&fake, 1);
    assert_expires(&mut monitor, Reason::Undecided, TOKEN_OF_TWO + 30 * SECOND).await;
}

/// The waiter first sleeps for the old limit, and no poll coincides with the new one.
#[tokio::test(start_paused = true)]
async fn undecided_verdict_follows_a_reloaded_sync_timeout() {
    let (fake, _client) = with_device(2).await;
    let mut monitor = quorate(builder(&fake).max_silence(MINUTE)).await;
    sleep(SECOND / 4).await;
    cmap(&fake).await.set(SYNC_TIMEOUT, 250_u32).await.unwrap();
    sleep(SECOND / 10).await;
    announce_ring(&fake, 1);
    assert_expires(&mut monitor, Reason::Undecided, TOKEN_OF_TWO + SECOND / 4).await;
}

#[tokio::test(start_paused = true)]
async fn deleted_sync_timeout_counts_until_a_reload_succeeds() {
    for (last_status, sync_timeout) in [(7_i32, 5 * SECOND), (1, 30 * SECOND)] {
        let (fake, _client) = with_device(2).await;
        let cmap = cmap(&fake).await;
        cmap.set(SYNC_TIMEOUT, 5000_u32).await.unwrap();
        let mut monitor = quorate(builder(&fake)).await;
        cmap.set("config.reload_status", 7_i32).await.unwrap();
        cmap.delete(SYNC_TIMEOUT).await.unwrap();
        sleep(5 * SECOND).await;
        cmap.set("config.reload_status", last_status).await.unwrap();
        announce_ring(&fake, 1);
        assert_expires(&mut monitor, Reason::Undecided, TOKEN_OF_TWO + sync_timeout).await;
    }
}

/// A new membership suspends the connection to cmap, so the monitor makes another.
#[tokio::test(start_paused = true)]
async fn deleted_sync_timeout_outlasts_the_connection_that_has_read_it() {
    let (fake, client) = with_device(3).await;
    let cmap = cmap(&fake).await;
    cmap.set(SYNC_TIMEOUT, 5000_u32).await.unwrap();
    fake.leave(3).unwrap();
    vote(&fake, &client, Vote::Yes).await;
    let mut monitor = quorate(builder(&fake)).await;
    cmap.set("config.reload_status", 7_i32).await.unwrap();
    cmap.delete(SYNC_TIMEOUT).await.unwrap();
    // With it, the nodes have enough votes without the device.
    fake.join(3).unwrap();
    monitor.wait_for(|now| now.known().is_some_and(|view| view.forming.is_some())).await.unwrap();
    assert_expires(&mut monitor, Reason::Undecided, TOKEN + 5 * SECOND).await;
}

/// The poll that renews the verdict follows the announcement, and does not wait for its interval.
#[tokio::test(start_paused = true)]
async fn announcement_renews_the_verdict() {
    let fake = three();
    let mut monitor = builder(&fake).connect().await.unwrap();
    sleep(SECOND / 4).await;
    fake.inject(Fault::Flood(1));
    sleep(SECOND / 10).await;
    fake.pause(1).unwrap();
    holds(&mut monitor, TOKEN - SECOND / 5, Verdict::is_quorate).await;
}

/// The announcement is dated at most a second after the last answer.
#[tokio::test(start_paused = true)]
async fn stall_counts_towards_the_undecided_time() {
    let fake = three();
    let mut monitor = builder(&fake).max_undecided(4 * SECOND).connect().await.unwrap();
    announce_ring(&fake, 1);
    advance(3 * SECOND).await;
    assert_expires(&mut monitor, Reason::Undecided, 2 * SECOND).await;
}

/// The verdict shows when `MEMBER_STATUS` is read.
#[tokio::test(start_paused = true)]
async fn configuration_is_read_every_two_seconds_instead_of_at_each_poll() {
    let fake = three();
    let cmap = cmap(&fake).await;
    cmap.delete(MEMBER_STATUS).await.unwrap();
    let mut monitor = builder(&fake).start().await;
    cmap.set(MEMBER_STATUS, "joined").await.unwrap();
    holds(&mut monitor, 7 * SECOND / 4, |now| !now.is_quorate()).await;
    sleep(SECOND / 2).await;
    assert!(monitor.now().is_quorate());
}

/// cmap refuses to return a value that is longer than the monitor expects.
#[tokio::test(start_paused = true)]
async fn setting_that_cannot_be_read_does_not_count_as_absent() {
    let (fake, _client) = with_device(2).await;
    cmap(&fake).await.set(SYNC_TIMEOUT, "0".repeat(10_000).as_str()).await.unwrap();
    let monitor = builder(&fake).start().await;
    assert_eq!(monitor.now(), Verdict::Unknown(Reason::TokenUnreadable));
    assert_eq!(monitor.last_error().unwrap().status(), Some(CsError::InvalidParam));
}
