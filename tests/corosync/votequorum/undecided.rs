//! Watches that start while corosync waits for its quorum device.

use std::pin::pin;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use quorate_fixtures::corosync::engine::{Config, Device, ServiceName};
use quorate_fixtures::corosync::{FakeCorosync, Fault};
use quorate_tests::live::{Cluster, over_each_transport};
use tokio::time::{sleep, timeout};
use votequorum::{Builder, Client, QuorumState, QuorumView, Reconnect, Vote, Watch};

async fn until(watch: &mut Watch, wanted: impl Fn(&QuorumView) -> bool) -> QuorumView {
    let state = watch.wait_for(|state| state.known().is_some_and(&wanted));
    timeout(Duration::from_secs(60), state).await.unwrap().unwrap().known().unwrap().clone()
}

async fn late_watches_agree_with_an_early_one(
    builder: Builder,
    quorum: corosync_quorum::Builder,
    split: impl FnOnce(),
) {
    let client = builder.connect().await.unwrap();
    client.qdevice_register("Q").await.unwrap();
    let mut early = client.watch().await.unwrap();
    let whole = until(&mut early, |view| view.members.len() == 2 && view.forming.is_none()).await;
    client.qdevice_poll("Q", Vote::Yes, whole.ring_id).await.unwrap();
    split();
    let undecided = until(&mut early, |view| view.forming.is_some() && view.info.is_some()).await;
    assert_eq!((undecided.members.len(), undecided.quorate), (2, true));

    let mut late = builder.connect().await.unwrap().watch().await.unwrap();
    let membership = |view: &QuorumView| {
        (view.ring_id, view.members.clone(), view.nodes.clone(), view.quorate, view.forming)
    };
    assert_eq!(late.now().known().map(membership), Some(membership(&undecided)));
    let state = quorum.connect().await.unwrap().watch().await.unwrap().now();
    let view = state.known().unwrap();
    assert_eq!((&view.members, view.quorate), (&undecided.members, true));

    let ring = undecided.forming.unwrap();
    client.qdevice_poll("Q", Vote::No, ring).await.unwrap();
    let decided = until(&mut late, |view| view.members.len() == 1).await;
    assert_eq!((decided.ring_id, decided.quorate, decided.forming), (ring, false, None));
    let settled = builder.connect().await.unwrap().watch().await.unwrap().now();
    assert_eq!(settled.known().map(membership), Some(membership(&decided)));
}

#[tokio::test]
async fn late_watches_agree_on_the_fake() {
    let config = Config::new([1, 2]).device(Device::new().votes(1));
    let fake =
        FakeCorosync::builder(config).unique_name().services(ServiceName::ALL).start().unwrap();
    let quorum = corosync_quorum::Client::builder().service(fake.name_of(ServiceName::Quorum));
    late_watches_agree_with_an_early_one(
        Client::builder().service(fake.service()).server_uids([fake.uid()]),
        quorum.server_uids([fake.uid()]),
        || fake.partition(&[vec![1], vec![2]]).unwrap(),
    )
    .await;
}

#[test]
fn late_watches_agree_on_corosync() {
    over_each_transport(|transport| {
        // A long token timeout, so that load causes no membership change of its own.
        let cluster = Cluster::start_with(2, transport, |config| {
            config.qdevice(120_000, 120_000).token(Duration::from_secs(2))
        });
        cluster.node(1).with_options(async |builder| {
            let quorum = corosync_quorum::Client::builder();
            late_watches_agree_with_an_early_one(builder, quorum, || cluster.network().cut(2))
                .await;
        });
    });
}

/// Node 1 has lost node 2, and waits for its quorum device.
async fn undecided_fake() -> (FakeCorosync, Client) {
    let long = Duration::from_secs(600);
    let config =
        Config::new([1, 2]).device(Device::new().votes(1).timeout(long).sync_timeout(long));
    let fake =
        FakeCorosync::builder(config).unique_name().services(ServiceName::ALL).start().unwrap();
    let builder = Client::builder().service(fake.service()).server_uids([fake.uid()]);
    let client = builder.reconnect(Reconnect::new()).connect().await.unwrap();
    client.qdevice_register("Q").await.unwrap();
    client.qdevice_poll("Q", Vote::Yes, fake.membership().unwrap().0).await.unwrap();
    fake.partition(&[vec![1], vec![2]]).unwrap();
    (fake, client)
}

fn is_previous_membership(view: &QuorumView) -> bool {
    view.members.len() == 2 && view.forming.is_some()
}

#[tokio::test(start_paused = true)]
async fn now_never_returns_an_unchecked_snapshot() {
    let (fake, client) = undecided_fake().await;
    let watch = client.watch().await.unwrap();
    fake.inject(Fault::Die);
    let mut states = Vec::new();
    for _ in 0..500 {
        sleep(Duration::from_millis(10)).await;
        states.push(watch.now());
    }
    assert!(states.iter().any(|state| state.known().is_none()));
    assert!(states.iter().filter_map(QuorumState::known).all(is_previous_membership));
    assert!(watch.now().known().is_some());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_watch_made_on_another_executor_is_checked() {
    let (_fake, client) = undecided_fake().await;
    let thread = std::thread::spawn(move || {
        let mut watch = pin!(client.watch());
        loop {
            if let Poll::Ready(watch) = watch.as_mut().poll(&mut Context::from_waker(Waker::noop()))
            {
                return watch.unwrap().now();
            }
            std::thread::yield_now();
        }
    });
    assert!(thread.join().unwrap().known().is_some_and(is_previous_membership));
}

/// Loses the connection, and returns after a reconnection that cannot be checked yet.
async fn reconnect_unchecked(fake: &FakeCorosync, client: &Client) {
    fake.inject(Fault::Die);
    fake.inject(Fault::DelayReplies(Duration::from_secs(1)));
    sleep(Duration::from_millis(1)).await;
    while fake.clients() == 0 {
        tokio::time::advance(Duration::from_millis(1)).await;
    }
    fake.inject(Fault::KeepOut);
    fake.inject(Fault::DelayReplies(Duration::ZERO));
    client.local_info().await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn state_is_unknown_until_a_new_connection_is_checked() {
    let (fake, client) = undecided_fake().await;
    let idle = client.watch().await.unwrap();
    let mut waiting = idle.clone();
    reconnect_unchecked(&fake, &client).await;
    let known =
        timeout(Duration::from_secs(8), waiting.wait_for(|state| state.known().is_some())).await;
    assert!(known.is_err(), "{known:?}");
    assert_eq!(idle.now(), QuorumState::Unknown);
    fake.inject(Fault::LetIn);
    assert!(is_previous_membership(&until(&mut waiting, |_| true).await));
    sleep(Duration::from_secs(1)).await;
    assert!(idle.now().known().is_some_and(is_previous_membership));
}

#[tokio::test(start_paused = true)]
async fn idle_watch_is_checked_in_the_background_after_each_reconnection() {
    let (fake, client) = undecided_fake().await;
    let watch = client.watch().await.unwrap();
    for _ in 0..2 {
        fake.inject(Fault::Die);
        sleep(Duration::from_secs(5)).await;
        assert!(watch.now().known().is_some_and(is_previous_membership));
    }
    // The clock stands still if the background task spins.
    client.close().await.unwrap();
    sleep(Duration::from_secs(1)).await;
    assert_eq!(watch.now(), QuorumState::Unknown);
}

#[tokio::test(start_paused = true)]
async fn device_that_registers_after_the_watch_makes_it_check() {
    let config = Config::new([1, 2]).device(Device::new().votes(1));
    let fake = quorate_tests::fake::builder(config).start().unwrap();
    let builder = Client::builder().service(fake.service()).server_uids([fake.uid()]);
    let client = builder.reconnect(Reconnect::new()).connect().await.unwrap();
    let watch = client.watch().await.unwrap();
    client.qdevice_register("Q").await.unwrap();
    client.qdevice_poll("Q", Vote::Yes, fake.membership().unwrap().0).await.unwrap();
    fake.crash(2).unwrap();
    fake.inject(Fault::Die);
    sleep(Duration::from_secs(5)).await;
    assert_eq!(watch.now(), QuorumState::Unknown);
    sleep(Duration::from_secs(1)).await;
    assert!(watch.now().known().is_some_and(is_previous_membership));
}
