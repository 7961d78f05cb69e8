//! How a `QuorumDevice` registers, votes and ends, on the fake with a paused clock.

use std::future::pending;
use std::time::Duration;

use quorate_codec::qb::auth::ConnectionType;
use quorate_fixtures::corosync::engine::{Config, Device};
use quorate_fixtures::corosync::{FakeCorosync, Fault};
use quorate_tests::warnings::Warnings;
use tokio::time::sleep;
use votequorum::{
    Client, CsError, Error, Membership, NodeInfoFlags, NodeState, QuorumDevice, Reconnect, Vote,
};

use super::support::{TIMEOUT, announce_ring, connect};

const SECOND: Duration = Duration::from_secs(1);

async fn start() -> (FakeCorosync, Client) {
    let config = Config::new([1, 2]).device(Device::new().votes(1));
    let fake = quorate_tests::fake::start(config, ConnectionType::Shm);
    let builder = Client::builder().service(fake.service()).server_uids([fake.uid()]);
    (fake, connect(builder.reconnect(Reconnect::new().longest_pause(SECOND / 10))).await)
}

/// Votes yes for a second, and then during `scenario`. Returns the membership of each vote.
async fn run(
    client: &Client,
    scenario: impl Future<Output = ()>,
) -> Result<Vec<Membership>, Error> {
    let mut asked = Vec::new();
    let decide = |membership: &Membership| {
        asked.push(membership.clone());
        async { Vote::Yes }
    };
    let shutdown = async {
        sleep(SECOND).await;
        scenario.await;
    };
    Box::pin(QuorumDevice::new("D").run(client, shutdown, decide)).await?;
    Ok(asked)
}

async fn has_vote(client: &Client) -> bool {
    client.local_info().await.unwrap().flags.contains(NodeInfoFlags::QDEVICE_CAST_VOTE)
}

#[tokio::test(start_paused = true)]
async fn device_votes_at_once_in_each_membership_and_unregisters() {
    let (fake, client) = start().await;
    let scenario = async {
        // The same ring again is no new membership.
        announce_ring(&fake, 0);
        sleep(SECOND).await;
        fake.crash(2).unwrap();
        sleep(SECOND / 20).await;
    };
    let [both, alone] = &run(&client, scenario).await.unwrap()[..] else { panic!("not two votes") };
    assert_eq!(Vec::from_iter(both.nodes.iter().map(|node| node.state)), [NodeState::Member; 2]);
    assert_eq!(Some((alone.ring_id, alone.members.clone())), fake.membership());
    assert!(!client.local_info().await.unwrap().flags.contains(NodeInfoFlags::QDEVICE_REGISTERED));
}

#[tokio::test(start_paused = true)]
async fn new_membership_cancels_a_pending_decision_and_gets_the_next() {
    for vote in [Vote::Yes, Vote::No] {
        let (fake, client) = start().await;
        let decide = |membership: &Membership| {
            let is_alone = membership.members.len() == 1;
            async move { if is_alone { vote } else { pending().await } }
        };
        let scenario = async {
            sleep(SECOND).await;
            fake.crash(2).unwrap();
            sleep(SECOND).await;
            assert_eq!(fake.with_cluster(|cluster| cluster.is_quorate(1)), Some(vote == Vote::Yes));
        };
        Box::pin(QuorumDevice::new("D").run(&client, scenario, decide)).await.unwrap();
    }
}

/// The device pauses for a third of the timeout before each check, but for at most 3.3 s.
#[tokio::test(start_paused = true)]
async fn check_is_warned_of_exactly_if_the_vote_expires() {
    for (timeout, check, expires) in [(9, 5, false), (9, 7, true), (30, 25, false), (30, 28, true)]
    {
        let config = Config::new([1]).device(Device::new().votes(1).timeout(timeout * SECOND));
        let fake = quorate_tests::fake::start(config, ConnectionType::Shm);
        let builder = Client::builder().service(fake.service()).server_uids([fake.uid()]);
        let client = connect(builder).await;
        let warnings = Warnings::collect();
        let decide = |_: &Membership| async move {
            sleep(check * SECOND).await;
            Vote::Yes
        };
        let observer = async {
            sleep(check * SECOND + SECOND).await;
            assert!(has_vote(&client).await);
            assert_eq!(warnings.containing(""), [""; 0], "the first check follows no vote");
            sleep(timeout * SECOND - SECOND / 2).await;
            assert_eq!(has_vote(&client).await, !expires, "{check} s of {timeout} s");
            assert_eq!(warnings.containing("has outlasted").len(), usize::from(expires));
            sleep(SECOND).await;
            assert!(has_vote(&client).await, "the late vote is cast");
        };
        Box::pin(QuorumDevice::new("D").run(&client, observer, decide)).await.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn check_is_not_blamed_for_a_pause_of_the_process() {
    let (_fake, client) = start().await;
    let warnings = Warnings::collect();
    let decide = |_: &Membership| async {
        sleep(SECOND / 10).await;
        Vote::Yes
    };
    let pause = async {
        sleep(SECOND).await;
        tokio::time::advance(2 * QuorumDevice::DEFAULT_TIMEOUT).await;
        sleep(SECOND).await;
        assert!(has_vote(&client).await);
    };
    Box::pin(QuorumDevice::new("D").run(&client, pause, decide)).await.unwrap();
    assert_eq!(warnings.containing(""), [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn device_does_not_decide_during_an_outage_and_votes_after_it() {
    let (fake, client) = start().await;
    let scenario = async {
        fake.crash(1).unwrap();
        sleep(12 * SECOND).await;
        fake.join(1).unwrap();
        sleep(SECOND).await;
        assert!(has_vote(&client).await);
    };
    assert_eq!(run(&client, scenario).await.unwrap().len(), 2);
}

#[tokio::test(start_paused = true)]
async fn device_outlasts_a_hang_at_its_start_and_at_a_vote() {
    let (fake, client) = start().await;
    fake.inject(Fault::StopReading);
    let resume = async || {
        sleep(15 * SECOND).await;
        fake.inject(Fault::ResumeReading);
        sleep(SECOND).await;
        assert!(has_vote(&client).await);
    };
    let scenario = async {
        resume().await;
        fake.inject(Fault::StopReading);
        resume().await;
    };
    run(&client, scenario).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn device_that_was_unregistered_registers_again_or_ends_without_an_error() {
    let (_fake, client) = start().await;
    let scenario = async {
        client.qdevice_unregister("D").await.unwrap();
        sleep(3 * SECOND).await;
        assert!(has_vote(&client).await);
        client.qdevice_unregister("D").await.unwrap();
    };
    run(&client, scenario).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn vote_in_another_ring_is_retried_ten_times_a_second() {
    let (fake, client) = start().await;
    let scenario = async {
        announce_ring(&fake, 1);
        sleep(Duration::from_millis(950)).await;
    };
    assert_eq!(run(&client, scenario).await.unwrap().len(), 1 + 10);
}

#[tokio::test(start_paused = true)]
async fn device_fails_if_another_is_registered() {
    let (_fake, client) = start().await;
    client.qdevice_register("Other").await.unwrap();
    assert_eq!(run(&client, sleep(TIMEOUT)).await.unwrap_err().status(), Some(CsError::Exist));
}

#[tokio::test(start_paused = true)]
async fn device_fails_if_its_vote_is_refused() {
    let (_fake, client) = start().await;
    let scenario = async {
        client.qdevice_update("D", "Other").await.unwrap();
        sleep(4 * SECOND).await;
        panic!("the device still runs");
    };
    assert_eq!(run(&client, scenario).await.unwrap_err().status(), Some(CsError::InvalidParam));
}

#[tokio::test(start_paused = true)]
async fn device_fails_when_its_client_closes_or_is_closed() {
    let (_fake, client) = start().await;
    let close = async {
        client.close().await.unwrap();
        sleep(SECOND).await;
        panic!("the device still runs");
    };
    assert!(run(&client, close).await.unwrap_err().is_closed());
    assert!(run(&client, async { panic!("the device runs") }).await.unwrap_err().is_closed());
}

#[tokio::test(start_paused = true)]
async fn shutdown_times_out_while_the_daemon_is_down() {
    let (fake, client) = start().await;
    let crash = async {
        fake.crash(1).unwrap();
        sleep(SECOND).await;
    };
    assert!(run(&client, crash).await.unwrap_err().is_timeout());
}
