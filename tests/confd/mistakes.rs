//! Ordinary mistakes and states. Each test finds the cause in the error's text, follows the advice,
//! and succeeds.

use std::time::Duration;

use confd_ha::ErrorKind;
use futures::StreamExt;
use quorate_fixtures::confd::{FakeConfd, Greeting};
use quorate_tests::loopback::confd_at;
use quorate_tests::text::assert_says;
use tokio::io::AsyncWriteExt;

use crate::common::script::Script;
use crate::common::{Daemon, node0};

#[tokio::test]
async fn connecting_to_the_port_of_another_program() {
    let other = Script::start().await;
    let daemon = Daemon::start(FakeConfd::builder()).await;
    let address = other.address();
    let plain = confd_at(&address).token("t");
    let with_secret = plain.clone().access_secret("secret");
    let banner = b"SSH-2.0-OpenSSH_9.2p1\r\n".as_slice();
    for (builder, greeting, kind) in [
        (&plain, banner, ErrorKind::Protocol),
        (&with_secret, banner, ErrorKind::AccessDenied),
        (&plain, b"", ErrorKind::Unavailable),
        (&with_secret, b"", ErrorKind::Unavailable),
    ] {
        let greet = async {
            let (mut stream, _) = other.listener.accept().await.unwrap();
            stream.write_all(greeting).await.unwrap();
            stream.shutdown().await.unwrap();
            stream
        };
        let (connected, _stream) = tokio::join!(builder.clone().connect(), greet);
        let error = connected.unwrap_err();
        assert_eq!(error.kind(), kind, "{error}");
        assert_says(&error, &[&address, "another program listens there"], &["violated"]);
    }

    daemon.client().await.status().await.unwrap();
}

#[tokio::test]
async fn every_failed_handshake_names_the_address() {
    let daemon = Daemon::start(FakeConfd::builder()).await;
    let address = daemon.tcp_addr().unwrap().to_string();
    let mut kinds = Vec::new();
    for status in 1..=12 {
        daemon.greet(Greeting::Send(vec![status, 0, 66, 7, 8, 2, 0, 60, 18]));
        let error = daemon.builder().connect().await.unwrap_err();
        assert_says(&error.message(), &[&address], &[]);
        kinds.push(error.kind());
    }
    for kind in [ErrorKind::BadVersion, ErrorKind::BadSizes, ErrorKind::Protocol] {
        assert!(kinds.contains(&kind), "{kinds:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn not_reading_a_sync_subscription() {
    const CAUSE: &str = "possible causes: a sync subscriber has not read and acknowledged an event";
    let daemon = Daemon::on_stopped_clock(FakeConfd::builder()).await;
    let client = daemon.client().await.with_timeout(Duration::from_secs(5));
    let events = client.events().sync().subscribe().await.unwrap();
    client.be_primary("node1").await.unwrap();

    let unanswered = client.be_none().await.unwrap_err();
    assert!(unanswered.is_timeout() && unanswered.may_have_executed(), "{unanswered:#?}");
    assert_says(&unanswered, &[CAUSE, "Check the status"], &[]);
    let unsent = client.status().await.unwrap_err();
    assert!(unsent.is_timeout() && !unsent.may_have_executed(), "{unsent:#?}");
    assert_says(&unsent, &[CAUSE], &[]);

    tokio::spawn(events.count());
    client.status().await.unwrap();
    client.be_primary("node1").await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn joining_while_the_daemon_accepts_no_connection() {
    let daemon = Daemon::on_stopped_clock(FakeConfd::builder()).await;
    let client = daemon.client().await.with_timeout(Duration::from_secs(1));
    daemon.greet(Greeting::Silent);
    let error = client.be_secondary_joined("node1", node0()).await.unwrap_err();
    assert!(error.is_timeout() && !error.may_have_executed(), "{error:#?}");
    assert_says(&error, &["was not sent"], &["may still be running"]);

    daemon.greet(Greeting::Accept);
    let error = client.with_timeout(None).be_secondary_joined("node1", node0()).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Refused, "the daemon has got the join: {error}");
}

#[tokio::test]
async fn connecting_twice_in_one_program() {
    let daemon = Daemon::start(FakeConfd::builder()).await;
    let first = daemon.client().await;
    first.status().await.unwrap();
    let second = daemon.client().await;
    let error = first.lost().await;
    assert_eq!(error.kind(), ErrorKind::Evicted);
    assert_says(&error, &["possible causes", "clones of one client"], &[]);

    let clone = second.clone();
    tokio::try_join!(second.status(), clone.status()).unwrap();
}
