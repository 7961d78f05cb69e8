//! What the client logs at `debug` and `trace`, and what it must not.

use std::time::Duration;

use confd_ha::{AccessCheck, Client, ErrorKind, HaEvent, Monitor, Reconnect, Wait, WatchState};
use quorate_codec::confd_ha::{ErrorCode, Refusal};
use quorate_fixtures::confd::{FakeConfd, Reaction};
use quorate_tests::warnings::Warnings;
use tracing::Level;

use crate::common::{Daemon, next, node0};

fn collect(level: Level) -> Warnings {
    Warnings::collect_levels(level..=level)
}

#[track_caller]
fn assert_logged(log: &Warnings, text: &str) {
    assert!(!log.containing(text).is_empty(), "no {text:?} in {:#?}", log.containing(""));
}

async fn reconnecting(daemon: &Daemon) -> Client {
    let client = daemon.builder().reconnect(Reconnect::new()).connect().await.unwrap();
    client.status().await.unwrap();
    client
}

#[tokio::test(start_paused = true)]
async fn each_order_reply_and_event_is_logged_at_trace() {
    let log = collect(Level::TRACE);
    let daemon = Daemon::on_stopped_clock(FakeConfd::builder().peer(node0())).await;
    let client = daemon.client().await;
    let watch = client.watch().await.unwrap();
    client.be_primary("n1").await.unwrap();
    client.be_secondary_joined("n1", node0()).await.unwrap();
    daemon.builder().set_read_only(true).await.unwrap();
    assert_eq!(log.containing("sending order=").len(), daemon.orders().len() + 1);
    for text in [
        "sending order=Status",
        "received reply=Status(",
        "sending order=BePrimary(",
        "received reply=Reply(Ok)",
        "sending order=BeSecondary(",
        "received event=Notification(HaInfo(BeSecondaryResult(Ok(()))))",
        "sending order=SetReadOnly(true)",
        "received reply=Some(Ok)",
    ] {
        assert_logged(&log, text);
    }
    // `now` reads the socket without polling the stream.
    assert!(log.containing("IsPrimary").is_empty());
    watch.now();
    assert_logged(&log, "received event=Notification(HaInfo(IsPrimary))");
}

#[tokio::test(start_paused = true)]
async fn evidence_for_an_eviction_is_logged_at_debug() {
    let log = collect(Level::DEBUG);
    let daemon = Daemon::on_stopped_clock(FakeConfd::builder()).await;
    let plain = daemon.client().await;
    plain.status().await.unwrap();
    let client = reconnecting(&daemon).await;
    assert_eq!(plain.lost().await.kind(), ErrorKind::Evicted);
    assert_logged(&log, "evicted: no liveness connection is open, and a new connection stays open");
    let _controller = daemon.client().await;
    assert_eq!(client.lost().await.kind(), ErrorKind::Evicted);
    assert_logged(&log, "evicted: the liveness connection stays open");
    assert_eq!(log.containing("message=lost: "), [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn evidence_for_a_lost_daemon_is_logged_at_debug() {
    let log = collect(Level::DEBUG);
    let daemon = Daemon::on_stopped_clock(FakeConfd::builder()).await;
    let client = reconnecting(&daemon).await;
    daemon.wait_for_subscribers(1).await;
    daemon.close_ha_socket();
    log.wait_for(1, "HA socket closed").await;
    daemon.close_event_sockets();
    assert_eq!(client.lost().await.kind(), ErrorKind::Lost);
    assert_logged(&log, "lost: the liveness connection has ended too after=");

    client.status().await.unwrap();
    daemon.wait_for_subscribers(1).await;
    tokio::time::sleep(Duration::from_secs(1)).await;
    daemon.close_event_sockets();
    log.wait_for(1, "message=the liveness connection has ended").await;
    daemon.close_ha_socket();
    log.wait_for(1, "lost: the liveness connection ended before the HA socket").await;

    drop(client);
    let plain = daemon.client().await;
    daemon.fake.stop().await;
    assert_eq!(plain.lost().await.kind(), ErrorKind::Closed);
    assert_logged(
        &log,
        "lost: no liveness connection is open, and the daemon accepts no connection",
    );
    assert_eq!(log.containing("message=evicted: "), [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn failure_to_open_the_liveness_connection_is_logged_at_debug() {
    let refusal = Reaction::Refuse(Refusal::new(ErrorCode::BadState));
    for (reaction, cause) in
        [(refusal, "refused the subscription"), (Reaction::Close, "closed the connection")]
    {
        let log = collect(Level::DEBUG);
        let daemon = Daemon::on_stopped_clock(FakeConfd::builder()).await;
        daemon.react_to_subscriptions(Some(reaction));
        let _client = reconnecting(&daemon).await;
        log.wait_for(1, &format!("cannot open a liveness connection error=the daemon {cause}"))
            .await;
    }
}

#[tokio::test(start_paused = true)]
async fn reason_for_each_doubt_of_a_watch_is_logged_at_debug() {
    let log = collect(Level::DEBUG);
    let doubts = async |reason| log.wait_for(1, &format!("in doubt reason=\"{reason}")).await;
    let daemon = Daemon::on_stopped_clock(FakeConfd::builder()).await;
    let client = reconnecting(&daemon).await;
    let _monitor = Monitor::spawn(client.watch().await.unwrap());
    doubts("no status has been queried yet").await;
    client.be_secondary("n1", node0(), Wait::No).await.unwrap();
    doubts("the client has sent a join").await;
    doubts("a join has failed").await;
    client.be_primary("n1").await.unwrap();
    daemon.emit(HaEvent::IsPrimary);
    doubts("a primary was promoted again").await;
    daemon.hang();
    doubts("a heartbeat is overdue").await;
    daemon.recover();
    doubts("heartbeats were missed").await;
    daemon.close_event_sockets();
    doubts("the event socket was lost").await;
}

#[tokio::test(start_paused = true)]
async fn no_token_or_secret_is_logged_at_any_level() {
    const TOKEN: &str = "the-cluster-token";
    const SECRET: &str = "the-access-secret";
    const WRONG: &str = "the-wrong-secret";
    const PASSWORD: &str = "an-audited-password";
    let log = Warnings::collect_levels(Level::ERROR..=Level::TRACE);
    for check in [AccessCheck::Md5, AccessCheck::Sha256] {
        let daemon =
            Daemon::on_stopped_clock(FakeConfd::builder().access_secret(SECRET.as_bytes())).await;
        let builder = daemon.builder().token(TOKEN).access_secret(SECRET).access_check(check);
        builder.clone().access_secret(WRONG).connect().await.unwrap_err();
        builder.set_read_only(false).await.unwrap();
        let client = builder.clone().reconnect(Reconnect::new()).connect().await.unwrap();
        let mut monitor = Monitor::spawn(client.watch().await.unwrap());
        client.be_secondary("n1", node0(), Wait::ForSync).await.unwrap_err();
        client.be_primary("n1").await.unwrap();

        // `{1, <<PASSWORD>>}`, in the form of an audit notification.
        let length = u32::try_from(PASSWORD.len()).unwrap();
        let term = [&b"\x83h\x02a\x01m"[..], &length.to_be_bytes(), PASSWORD.as_bytes()].concat();
        let mut events = client.events().subscribe().await.unwrap();
        daemon.send_to_subscribers(&[&(length + 10).to_be_bytes()[..], &term].concat());
        assert!(next(&mut events).await.to_string().contains(PASSWORD));

        daemon.close_event_sockets();
        daemon.close_ha_socket();
        assert_eq!(client.lost().await.kind(), ErrorKind::Lost);
        client.status().await.unwrap();
        let _controller = builder.connect().await.unwrap();
        assert_eq!(client.lost().await.kind(), ErrorKind::Evicted);
        monitor.wait_for(|state| *state == WatchState::Unknown).await.unwrap();
    }
    for text in
        ["sending order=", "received reply=", "received other.flag=1", "lost: ", "evicted: "]
    {
        assert_logged(&log, text);
    }
    for secret in [TOKEN, SECRET, WRONG, PASSWORD] {
        let bytes = format!("{:?}", secret.as_bytes());
        for form in [secret, &hex::encode(secret), bytes.trim_matches(['[', ']'])] {
            assert_eq!(log.containing(form), [""; 0]);
        }
    }
}
