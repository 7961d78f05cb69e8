//! Watches that start, or reconnect, while corosync waits for its quorum device.

use std::pin::pin;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use quorate_fixtures::corosync::engine::{Config, Device, ServiceName};
use quorate_fixtures::corosync::{FakeCorosync, Fault};
use quorate_tests::testbed::{Setup, THREE};
use tokio::time::{sleep, timeout};
use votequorum::{Client, QuorumState, QuorumView, Reconnect, Vote, Watch};

use super::watch_evidence::Watches;

async fn until(watch: &mut Watch, wanted: impl Fn(&QuorumView) -> bool) -> QuorumView {
    let state = watch.wait_for(|state| state.known().is_some_and(&wanted));
    timeout(Duration::from_secs(60), state).await.unwrap().unwrap().known().unwrap().clone()
}

/// Three of four nodes are quorate without the device, so an early watch keeps its state.
#[test]
#[ignore = "slow"]
fn late_watches_are_unknown_until_the_decision() {
    // A long token timeout, so that load causes no membership change of its own.
    let setup = Setup { nodes: 4, device: true, token: Duration::from_secs(2), ..THREE };
    setup.on_both(async |bed| {
        let client = bed.spawn(1, super::support::connect(bed.votequorum(1))).await.unwrap();
        client.qdevice_register("Q").await.unwrap();
        let mut early = client.watch().await.unwrap();
        let whole = until(&mut early, |view| view.members.len() == 4 && view.forming.is_none());
        client.qdevice_poll("Q", Vote::Yes, whole.await.ring_id).await.unwrap();
        bed.isolate(4);
        let undecided = until(&mut early, |view| view.forming.is_some()).await;
        assert_eq!((undecided.members.len(), undecided.quorate), (4, true));

        let options = bed.options(1, ServiceName::Votequorum);
        let mut late = bed.spawn(1, Watches::connect(options)).await.unwrap();
        assert_eq!(late.now(), [None; 2]);
        client.qdevice_poll("Q", Vote::No, undecided.forming.unwrap()).await.unwrap();
        late.until(Some(true)).await;
    });
}

/// The device of node 1 has voted, and takes ten minutes to vote again.
async fn fake_with_device() -> (FakeCorosync, Client) {
    let long = Duration::from_secs(600);
    let config = Config::new(1..=4).device(Device::new().votes(1).timeout(long).sync_timeout(long));
    let fake = quorate_tests::fake::builder(config).start().unwrap();
    let builder = Client::builder().service(fake.service()).server_uids([fake.uid()]);
    let client = builder.reconnect(Reconnect::new()).connect().await.unwrap();
    client.qdevice_register("Q").await.unwrap();
    client.qdevice_poll("Q", Vote::Yes, fake.membership().unwrap().0).await.unwrap();
    (fake, client)
}

/// The first state of the new connection has the new members and the old quorum.
#[tokio::test(start_paused = true)]
async fn watch_that_reconnects_never_reports_the_undecided_ring() {
    let (fake, client) = fake_with_device().await;
    let mut watch = client.watch().await.unwrap();
    fake.leave(4).unwrap();
    sleep(Duration::from_secs(1)).await;
    assert!(watch.now().known().is_some_and(|view| view.forming.is_some()));
    fake.inject(Fault::Die);
    for _ in 0..500 {
        sleep(Duration::from_millis(10)).await;
        assert_eq!(watch.now(), QuorumState::Unknown);
    }
    client.qdevice_poll("Q", Vote::Yes, fake.membership().unwrap().0).await.unwrap();
    assert_eq!(until(&mut watch, |_| true).await.members.len(), 3);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn watch_can_be_made_on_another_executor() {
    for is_undecided in [false, true] {
        let (fake, client) = fake_with_device().await;
        if is_undecided {
            fake.leave(4).unwrap();
        }
        let thread = std::thread::spawn(move || {
            let mut watch = pin!(client.watch());
            let cx = &mut Context::from_waker(Waker::noop());
            loop {
                if let Poll::Ready(watch) = watch.as_mut().poll(cx) {
                    return watch.unwrap().now();
                }
                std::thread::sleep(Duration::from_millis(1));
            }
        });
        assert_eq!(thread.join().unwrap().known().is_none(), is_undecided);
    }
}
