use std::time::Duration;

use confd_ha::events::SubscriptionForm;
use confd_ha::{Builder, Client, Error, ErrorKind, Node, NodeId, ShortBytes, Wait};
use quorate_fixtures::confd::{FakeConfd, StartPhase};
use tempfile::TempDir;
use tokio::time::{Instant, timeout};

const MINUTE: Duration = Duration::from_secs(60);

async fn start() -> (FakeConfd, Builder, TempDir) {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("ipc");
    let fake = FakeConfd::builder().unix(&path).start().await.unwrap();
    (fake, Client::builder().unix(path).token("t"), dir)
}

async fn minutes_until_timeout<T>(call: impl Future<Output = Result<T, Error>>) -> u64 {
    let start = Instant::now();
    assert!(call.await.is_err_and(|error| error.is_timeout()));
    start.elapsed().as_secs() / 60
}

#[tokio::test(start_paused = true)]
async fn deadlines_set_their_timeouts() {
    let (fake, builder, dir) = start().await;
    let builder =
        builder.connect_deadline(MINUTE).order_deadline(2 * MINUTE).sync_deadline(3 * MINUTE);
    let client = builder.clone().connect().await.unwrap();
    let silent = dir.path().join("silent");
    let _listener = tokio::net::UnixListener::bind(&silent).unwrap();
    assert_eq!(minutes_until_timeout(builder.unix(silent).connect()).await, 1);
    fake.hold_orders(true);
    assert_eq!(minutes_until_timeout(client.be_none()).await, 2);
    let join = client.be_secondary("b", Node::new("a", "127.0.0.1"), Wait::ForSync);
    assert_eq!(minutes_until_timeout(join).await, 3);
    assert_eq!(minutes_until_timeout(client.with_deadline(4 * MINUTE).be_none()).await, 4);
    assert!(timeout(MINUTE, client.be_none()).await.is_err());
    assert_ne!(client.be_none().await.unwrap_err().kind(), ErrorKind::Abandoned);
}

#[tokio::test]
async fn error_kinds_match_their_failures() {
    let (_fake, builder, dir) = start().await;
    let kind = async |builder: Builder| builder.connect().await.unwrap_err().kind();
    let absent = dir.path().join("absent");
    assert!(matches!(kind(builder.clone().unix(&absent)).await, ErrorKind::Connect));
    assert_eq!(kind(builder.clone().access_file(&absent)).await, ErrorKind::AccessFile);
    assert_eq!(kind(builder.tcp("127.0.0.1:port")).await, ErrorKind::Config);
}

#[tokio::test(start_paused = true)]
async fn wait_started_returns_after_phase_0() {
    let (fake, builder, _dir) = start().await;
    fake.set_start_phase(StartPhase::Zero);
    let client = builder.connect().await.unwrap();
    let mut started = Box::pin(client.wait_started(MINUTE));
    assert!(timeout(3 * MINUTE, &mut started).await.is_err());
    fake.leave_phase0();
    started.await.unwrap();
}

#[tokio::test]
async fn form_selects_the_subscription_format() {
    let (fake, builder, _dir) = start().await;
    let _events = builder.events().unwrap().form(SubscriptionForm::Four).subscribe().await.unwrap();
    assert_eq!(fake.subscriptions()[0].verbosity, None);
}

#[test]
fn short_bytes_hold_a_node_id() {
    let id = ShortBytes::new(b"n1");
    assert_eq!((id.as_bytes(), id.as_str(), id.len()), (&b"n1"[..], Some("n1"), 2));
    assert_eq!(format!("{id} {id:?}"), "n1 \"n1\"");
    assert_eq!(ShortBytes::from("n1"), ShortBytes::from(id.as_bytes()));
    assert_eq!(NodeId::Buf(id.into()), NodeId::from("n1"));
}
