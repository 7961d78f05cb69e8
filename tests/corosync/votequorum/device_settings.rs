//! What a `QuorumDevice` learns from the daemon: its timeout, and whether it has votes.
//!
//! A single node with a device is quorate exactly while the device's vote counts.

use std::time::Duration;

use quorate_codec::qb::auth::ConnectionType;
use quorate_fixtures::corosync::engine::{self, Device};
use quorate_fixtures::corosync::{FakeCorosync, Fault};
use quorate_fixtures::live::{Config, QbIpcType, Signal};
use quorate_tests::live::time_shared;
use quorate_tests::reload;
use quorate_tests::testbed::{Testbed, simulate};
use quorate_tests::warnings::Warnings;
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};
use tokio::time::{Instant, sleep, timeout};
use votequorum::{Builder, Client, Event, QuorumDevice, QuorumState, Reconnect, TrackFlags, Vote};

use crate::votequorum::support::{NEVER_EXPIRES, TIMEOUT, connect, live, run};

const NO_VOTES: &str = "no votes";

/// The times at which a device has been asked for its vote.
struct Votes(UnboundedReceiver<Instant>);

impl Votes {
    /// Waits for `count` more votes, and returns the time of the last.
    async fn wait_for(&mut self, count: usize) -> Instant {
        let mut last = Instant::now();
        for _ in 0..count {
            last = timeout(TIMEOUT, self.0.recv()).await.expect("the device votes").unwrap();
        }
        last
    }

    /// Returns the time between two votes. This needs a paused clock.
    async fn interval(&mut self) -> Duration {
        let first = self.wait_for(2).await;
        self.wait_for(1).await - first
    }
}

/// Runs a scenario while `device` votes yes.
async fn voting(device: QuorumDevice, corosync: Builder, scenario: impl AsyncFnOnce(&mut Votes)) {
    let client = connect(corosync.reconnect(Reconnect::new())).await;
    let (sender, receiver) = unbounded_channel();
    let mut votes = Votes(receiver);
    let decide = |_: &_| {
        sender.send(Instant::now()).unwrap();
        async { Vote::Yes }
    };
    Box::pin(device.run(&client, scenario(&mut votes), decide)).await.unwrap();
}

/// Waits for the quorum, and checks that it is never lost during the next four votes.
async fn assert_stays_quorate(observer: &Client, votes: &mut Votes) {
    let mut watch = observer.watch().await.unwrap();
    timeout(TIMEOUT, watch.wait_for(QuorumState::is_quorate)).await.unwrap().unwrap();
    let mut track = observer.track(TrackFlags::CHANGES_ONLY, 0).await.unwrap();
    votes.wait_for(4).await;
    let mut events = track.try_take_all().unwrap();
    events.retain(|event| matches!(event, Event::Quorum(quorum) if !quorum.quorate));
    assert!(events.is_empty(), "the vote has expired: {events:?}");
}

fn fake_config(timeout_ms: u32) -> engine::Config {
    let device = Device::new().votes(1).timeout(Duration::from_millis(timeout_ms.into()));
    engine::Config::new([1]).device(device)
}

fn live_config(timeout_ms: u32) -> Config {
    time_shared(Config::single(QbIpcType::Shm).qdevice(timeout_ms, NEVER_EXPIRES))
}

fn on_both(fake: engine::Config, real: &Config, case: impl AsyncFn(&Testbed) + Sync) {
    simulate(fake, ConnectionType::Shm, &case);
    live(real).inspect(|bed| run(bed, &case));
}

#[test]
fn vote_is_renewed_within_a_short_timeout_of_the_daemon() {
    on_both(fake_config(2000), &live_config(2000), async |bed| {
        let warnings = Warnings::collect();
        let observer = connect(bed.votequorum(1)).await;
        let scenario = async |votes: &mut Votes| assert_stays_quorate(&observer, votes).await;
        voting(QuorumDevice::new("D"), bed.votequorum(1), scenario).await;
        assert_eq!(warnings.containing(""), [""; 0]);
    });
}

#[test]
#[ignore = "slow"]
fn device_follows_a_timeout_that_is_lowered_at_runtime() {
    on_both(fake_config(6000), &live_config(6000), async |bed| {
        let observer = connect(bed.votequorum(1)).await;
        let cmap = bed.cmap(1).connect().await.unwrap();
        voting(QuorumDevice::new("D"), bed.votequorum(1), async |votes| {
            votes.wait_for(2).await;
            cmap.set("quorum.device.timeout", 1800_u32).await.unwrap();
            assert_stays_quorate(&observer, votes).await;
        })
        .await;
    });
}

#[test]
#[ignore = "slow"]
fn device_follows_the_timeout_of_a_restarted_daemon() {
    let Some(bed) = live(&live_config(9000)) else { return };
    run(&bed, &async |bed: &Testbed| {
        voting(QuorumDevice::new("D"), bed.votequorum(1), async |votes| {
            votes.wait_for(2).await;
            let node = bed.cluster().node(1);
            node.end(Signal::TERM);
            node.edit_config("timeout: 9000", "timeout: 2000");
            node.restart();
            assert_stays_quorate(&connect(bed.votequorum(1)).await, votes).await;
        })
        .await;
    });
}

#[test]
#[ignore = "slow"]
fn device_keeps_a_timeout_that_a_refused_reload_deleted() {
    let Some(bed) = live(&live_config(2000)) else { return };
    run(&bed, &async |bed: &Testbed| {
        let observer = connect(bed.votequorum(1)).await;
        voting(QuorumDevice::new("D"), bed.votequorum(1), async |votes| {
            votes.wait_for(2).await;
            reload::refuse(&bed.cluster().nodes, &[("timeout: 2000\n", "")]);
            assert_stays_quorate(&observer, votes).await;
        })
        .await;
    });
}

#[test]
fn device_keeps_a_deleted_timeout_until_a_reload_succeeds() {
    simulate(fake_config(3000), ConnectionType::Shm, async |bed| {
        let cmap = bed.cmap(1).connect().await.unwrap();
        let operator = connect(bed.votequorum(1)).await;
        voting(QuorumDevice::new("D"), bed.votequorum(1), async |votes| {
            votes.wait_for(2).await;
            cmap.set("config.reload_status", 7_i32).await.unwrap();
            cmap.delete("quorum.device.timeout").await.unwrap();
            assert_eq!(votes.interval().await.as_secs(), 1);

            operator.qdevice_unregister("D").await.unwrap();
            assert_eq!(votes.interval().await.as_secs(), 1, "after registering again");

            cmap.set("config.reload_status", 1_i32).await.unwrap();
            assert_eq!(votes.interval().await.as_secs(), 3);
        })
        .await;
    });
}

#[test]
fn device_without_votes_warns_once() {
    on_both(engine::Config::new([1]), &Config::single(QbIpcType::Shm), async |bed| {
        let warnings = Warnings::collect();
        let device = QuorumDevice::new("D");
        voting(device.clone(), bed.votequorum(1), async |_| warnings.wait_for(1, NO_VOTES).await)
            .await;
        voting(device.timeout(Duration::from_millis(300)), bed.votequorum(1), async |votes| {
            warnings.wait_for(2, NO_VOTES).await;
            votes.wait_for(4).await;
        })
        .await;
        assert_eq!(warnings.containing("").len(), 2, "{:?}", warnings.containing(""));
    });
}

#[test]
fn device_checks_its_votes_again_after_it_was_unregistered() {
    simulate(engine::Config::new([1]), ConnectionType::Shm, async |bed| {
        let warnings = Warnings::collect();
        let operator = connect(bed.votequorum(1)).await;
        voting(QuorumDevice::new("D"), bed.votequorum(1), async |_| {
            warnings.wait_for(1, NO_VOTES).await;
            operator.qdevice_unregister("D").await.unwrap();
            warnings.wait_for(2, NO_VOTES).await;
        })
        .await;
    });
}

#[test]
fn explicit_timeout_wins_and_is_warned_of_if_too_long() {
    for (explicit, expected_warnings) in [(3, 0), (6, 0), (7, 1), (30, 1)] {
        simulate(fake_config(6000), ConnectionType::Shm, async |bed| {
            let warnings = Warnings::collect();
            let explicit = Duration::from_secs(explicit);
            voting(QuorumDevice::new("D").timeout(explicit), bed.votequorum(1), async |votes| {
                assert_eq!(votes.interval().await.as_secs(), explicit.as_secs() / 3);
            })
            .await;
            assert_eq!(warnings.containing("").len(), expected_warnings, "{explicit:?}");
        });
    }
}

#[tokio::test(start_paused = true)]
async fn device_without_cmap_warns_once_and_assumes_the_default() {
    let warnings = Warnings::collect();
    let fake = FakeCorosync::builder(fake_config(60_000)).unique_name().start().unwrap();
    let corosync = Client::builder().service(fake.service()).server_uids([fake.uid()]);
    voting(QuorumDevice::new("D"), corosync, async |votes| {
        assert_eq!(votes.interval().await.as_secs(), 3);
    })
    .await;
    let [warning] = &warnings.containing("")[..] else { panic!("{:?}", warnings.containing("")) };
    assert!(warning.contains("quorum.device.timeout") && warning.contains("-cmap"), "{warning}");
}

#[test]
fn device_follows_the_timeout_up_to_the_default() {
    const KEY: &str = "quorum.device.timeout";
    simulate(fake_config(60_000), ConnectionType::Shm, async |bed| {
        let cmap = bed.cmap(1).connect().await.unwrap();
        voting(QuorumDevice::new("D"), bed.votequorum(1), async |votes| {
            assert_eq!(votes.interval().await.as_secs(), 3);
            for (timeout_ms, interval_ms) in [(3000_u32, 1000), (6000, 2000), (90, 50)] {
                cmap.set(KEY, timeout_ms).await.unwrap();
                assert_eq!(votes.interval().await.as_millis(), interval_ms);
            }
            cmap.delete(KEY).await.unwrap();
            assert_eq!(votes.interval().await.as_secs(), 3);
        })
        .await;
    });
}

/// corosync stops reading the old connection until every device has voted, and spins on a request.
#[test]
fn device_reads_over_a_new_connection_in_a_new_membership() {
    let config = engine::Config::new([1, 2, 3]).device(Device::new().votes(1)).realistic_timing();
    simulate(config, ConnectionType::Shm, async |bed| {
        let slow = connect(bed.votequorum(2)).await;
        slow.qdevice_register("D").await.unwrap();
        slow.qdevice_poll("D", Vote::Yes, bed.fake().membership().unwrap().0).await.unwrap();
        let cmap = bed.cmap(1).connect().await.unwrap();
        voting(QuorumDevice::new("D"), bed.votequorum(1), async |votes| {
            votes.wait_for(2).await;
            sleep(Duration::from_secs(1)).await;
            cmap.set("quorum.device.timeout", 3000_u32).await.unwrap();
            bed.fake().leave(3).unwrap();
            let first = votes.wait_for(1).await;
            assert_eq!((votes.wait_for(1).await - first).as_secs(), 1);
            assert!(cmap.get::<u32>("quorum.device.timeout").await.is_err(), "cmap is suspended");
        })
        .await;
    });
}

#[test]
fn hung_cmap_delays_no_vote_and_leaves_the_timeout_known() {
    simulate(fake_config(3000), ConnectionType::Shm, async |bed| {
        let warnings = Warnings::collect();
        voting(QuorumDevice::new("D"), bed.votequorum(1), async |votes| {
            let mut last = votes.wait_for(2).await;
            bed.fake().inject_newest(Fault::StopReading);
            for _ in 0..3 {
                let next = votes.wait_for(1).await;
                assert_eq!((next - last).as_secs(), 1);
                last = next;
            }
        })
        .await;
        assert_eq!(warnings.containing(""), [""; 0]);
    });
}

#[test]
fn device_stays_connected_to_cmap_only_to_follow_the_timeout() {
    let following = QuorumDevice::new("D");
    let explicit = following.clone().timeout(Duration::from_secs(3));
    for (device, connections) in [(following, 2), (explicit, 1)] {
        simulate(fake_config(6000), ConnectionType::Shm, async |bed| {
            voting(device, bed.votequorum(1), async |votes| {
                votes.wait_for(3).await;
                assert_eq!(bed.fake().clients(), connections);
            })
            .await;
        });
    }
}

#[tokio::test(start_paused = true)]
async fn device_without_cmap_warns_of_missing_votes_in_each_run_of_the_daemon() {
    let warnings = Warnings::collect();
    let fake = FakeCorosync::builder(engine::Config::new([1])).unique_name().start().unwrap();
    let corosync = Client::builder().service(fake.service()).server_uids([fake.uid()]);
    voting(QuorumDevice::new("D").timeout(Duration::from_secs(3)), corosync, async |_| {
        warnings.wait_for(1, NO_VOTES).await;
        fake.inject(Fault::Die);
        warnings.wait_for(2, NO_VOTES).await;
    })
    .await;
    assert_eq!(warnings.containing("").len(), 2);
}
