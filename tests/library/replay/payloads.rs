//! Programs whose payloads differ from run to run.

use std::time::Duration;

use qbipc::ConnectOptions;
use quorate::cpg::view::{self, StateMachine};
use quorate::{cmap, cpg};
use quorate_fixtures::corosync::FakeCorosync;
use quorate_fixtures::corosync::engine::{Config, ServiceName};
use quorate_fixtures::replay::{Playback, ReplayError};
use tokio::time::{sleep, timeout};

use super::our_uid;
use super::playback::{cmap_client, cpg_client, proxy_for, recording_of, saved};

/// Compares what follows the first space.
fn ignore_stamp(recorded: &[u8], live: &[u8]) -> bool {
    let rest = |payload: &[u8]| {
        payload.iter().skip_while(|byte| **byte != b' ').copied().collect::<Vec<_>>()
    };
    rest(recorded) == rest(live)
}

/// Sends all messages at once, and returns the first `count` that it receives.
async fn exchange(service: &str, pid: u32, messages: &[&str], count: usize) -> Vec<String> {
    let (member, mut events) = cpg_client(service, pid).await.join("stamps").await.unwrap();
    for message in messages {
        member.send(message.to_string()).await.unwrap();
    }
    let mut received = Vec::new();
    while received.len() < count {
        if let cpg::Event::Message(message) = events.next().await.unwrap().unwrap() {
            received.push(String::from_utf8(message.payload.to_vec()).unwrap());
        }
    }
    received
}

#[tokio::test(start_paused = true)]
async fn member_gets_its_own_payloads_back_and_those_of_peers_as_recorded() {
    let recording = recording_of(async |fake, service| {
        let peer = async {
            let group = cpg::GroupName::new("stamps").unwrap();
            let address = cpg::Address::new(2.into(), 100);
            fake.join_cpg(&group, address).unwrap();
            sleep(Duration::from_secs(1)).await;
            fake.send_cpg(&group, address, "7 tick").unwrap();
        };
        tokio::join!(exchange(service, 100, &["7 tick", "7 tick", "8 tock"], 4), peer);
    })
    .await;
    let live = ["1000 tick", "1001 tick", "1002 tock"];
    let start = || Playback::start(recording.clone()).unwrap();

    let playback = start().match_payloads(ignore_stamp);
    let received = playback.verify(exchange(playback.service(), 200, &live, 4)).await.unwrap();
    assert_eq!(received.unwrap(), ["1000 tick", "1001 tick", "1002 tock", "7 tick"]);

    let playback = start().match_payloads(ignore_stamp);
    let received = playback.run(exchange(playback.service(), 200, &live, 3)).await.unwrap();
    assert_eq!(received, live);

    for (playback, message) in
        [(start(), "9 tick"), (start().match_payloads(ignore_stamp), "7 tack")]
    {
        let error =
            playback.verify(exchange(playback.service(), 200, &[message], 1)).await.unwrap_err();
        let ReplayError::Unrecorded { request, .. } = &error else { panic!("{error}") };
        assert!(request.contains(message) && error.to_string().contains("7 tick"), "{error}");
    }
}

#[tokio::test(start_paused = true)]
async fn fragmented_message_comes_back_with_its_own_stamp() {
    let [recorded, live] = [1, 2].map(|stamp| format!("{stamp} {}", "x".repeat(1_200_000)));
    let recording =
        recording_of(async |_, service| drop(exchange(service, 100, &[&recorded], 1).await)).await;
    let playback = Playback::start(recording).unwrap();
    let playback = playback.match_payloads(|recorded, live| recorded[1..] == live[1..]);
    let received = playback.verify(exchange(playback.service(), 100, &[&live], 1)).await.unwrap();
    assert!(received.unwrap() == [live]);
}

#[tokio::test(start_paused = true)]
async fn cmap_values_come_back_in_replies_and_notifications() {
    let program = async |service: &str, values: [cmap::Value; 2]| {
        let client = cmap_client(service).await;
        let mut changes = client.watch(cmap::Watched::prefix("app.").unwrap()).await.unwrap();
        let mut old = None;
        for value in values {
            client.set("app.stamp", value.clone()).await.unwrap();
            assert_eq!(client.get::<cmap::Value>("app.stamp").await.unwrap(), value);
            let Some(Ok(cmap::Event::Changed(change))) = changes.next().await else { panic!() };
            assert_eq!((change.old, change.new), (old.replace(value.clone()), Some(value)));
        }
    };
    for (recorded, live) in [
        ([1_u64, 2].map(cmap::Value::from), [1000_u64, 2000].map(cmap::Value::from)),
        (["1", "2"].map(cmap::Value::from), ["1000", "2000"].map(cmap::Value::from)),
    ] {
        let recording = recording_of(async |_, service| program(service, recorded).await).await;
        let playback = Playback::start(recording).unwrap();
        let playback = playback.match_payloads(|recorded, live| live.starts_with(recorded));
        assert_eq!(playback.verify(program(playback.service(), live)).await.unwrap(), Some(()));
    }
}

fn heartbeat_body(payload: &[u8]) -> Option<&[u8]> {
    payload.strip_prefix(b"beat")?.get(8..)
}

#[tokio::test(start_paused = true)]
async fn matcher_of_the_manual_accepts_only_another_timestamp() {
    for page in ["docs/library/replay.md", "crates/fixtures/src/replay/playback/mod.rs"] {
        let text = std::fs::read_to_string(quorate_tests::root().join(page)).unwrap();
        assert!(text.contains(r#"payload.strip_prefix(b"beat")?.get(8..)"#), "{page}");
        let comparison =
            "heartbeat_body(recorded).is_some_and(|body| heartbeat_body(live) == Some(body))";
        assert!(text.contains(comparison), "{page}");
    }
    let program = async |service: &str, heartbeat: &str, role: &str| {
        let client = cmap_client(service).await;
        client.set("site.heartbeat", heartbeat).await?;
        client.set("site.role", role).await
    };
    let recording = recording_of(async |_, service| {
        program(service, "beat00000001 up", "standby").await.unwrap();
    })
    .await;
    for (heartbeat, role, passes) in [
        ("beat00000002 up", "standby", true),
        ("beat00000002 up", "active", false),
        ("beat00000002 down", "standby", false),
        ("beat2", "standby", false),
    ] {
        let playback =
            Playback::start(recording.clone()).unwrap().match_payloads(|recorded, live| {
                heartbeat_body(recorded).is_some_and(|body| heartbeat_body(live) == Some(body))
            });
        let verified = playback.verify(program(playback.service(), heartbeat, role)).await;
        assert_eq!(verified.is_ok(), passes, "{heartbeat}, {role}: {verified:?}");
    }
}

struct Stateless;

impl StateMachine for Stateless {
    type Output = ();

    fn apply(&mut self, _: &[u8]) {}

    fn snapshot(&self) -> Vec<u8> {
        Vec::new()
    }

    fn restore(&mut self, _: &[u8]) -> Result<(), Box<dyn std::error::Error + Send + Sync>> {
        Ok(())
    }
}

#[tokio::test(start_paused = true)]
async fn error_says_that_a_replica_cannot_be_replayed() {
    let program = async |service: &str| {
        let options = ConnectOptions::new(service).server_uids(our_uid());
        let _replica =
            view::Builder::new().connect_options(options).replica("state", Stateless).await;
        sleep(Duration::from_secs(5)).await;
    };
    let playback =
        Playback::start(recording_of(async |_, service| program(service).await).await).unwrap();
    let error =
        playback.verify(Box::pin(program(playback.service()))).await.unwrap_err().to_string();
    assert!(error.contains("`Group` and `Replica` cannot be replayed"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn error_says_that_a_group_cannot_be_replayed() {
    let program = async |service: &str, pid: u32| {
        let options = ConnectOptions::new(service).server_uids(our_uid());
        let builder = view::Builder::new().cpg(cpg::Builder::new().pid(pid));
        let mut group = builder.connect_options(options).join("group").await.unwrap();
        let _no_view = timeout(Duration::from_secs(5), group.next()).await;
    };
    let recording = recording_of(async |_, service| program(service, 7).await).await;
    let playback = Playback::start(recording).unwrap();
    let verified = playback.verify(Box::pin(program(playback.service(), 8))).await;
    let error = verified.unwrap_err().to_string();
    assert!(error.contains("`Group` and `Replica` cannot be replayed"), "{error}");
}

/// Confirms two equal messages at once, or `gap` apart. The second then follows a marker.
async fn confirm_twice(service: &str, stall: impl FnOnce(), gap: Duration) -> [u64; 2] {
    let (member, mut events) = cpg_client(service, 100).await.join("stamps").await.unwrap();
    tokio::spawn(async move { while events.next().await.is_some() {} });
    stall();
    let later = async {
        sleep(gap).await;
        member.send_confirmed("inc").await
    };
    let (first, second) = tokio::join!(biased; member.send_confirmed("inc"), later);
    [first.unwrap().position, second.unwrap().position]
}

#[tokio::test(start_paused = true)]
async fn markers_of_the_send_window_may_be_added_or_left_out() {
    let gaps = [Duration::from_millis(980), Duration::from_millis(1020)];
    for recorded in gaps {
        let config = Config::new([1, 2, 3]).token_timeout(Duration::from_secs(3));
        let fake = FakeCorosync::builder(config).unique_name().services(ServiceName::ALL);
        let fake = fake.start().unwrap();
        let (proxy, name) = proxy_for(&fake).await;
        assert_eq!(confirm_twice(&name, || fake.crash(3).unwrap(), recorded).await, [0, 1]);
        let recording = saved(proxy.finish());
        for live in gaps {
            let playback = Playback::start(recording.clone()).unwrap();
            let positions = playback.verify(confirm_twice(playback.service(), || {}, live)).await;
            assert_eq!(positions.unwrap(), Some([0, 1]), "{recorded:?} {live:?}");
        }
    }
}
