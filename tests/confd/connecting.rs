//! Handshakes, access checks, and the settings of a builder.

use std::fs::{self, Permissions};
use std::io::Write;
use std::os::unix::fs::PermissionsExt;
use std::os::unix::net::UnixListener;

use confd_ha::{
    AccessCheck, BadVersion, Client, Endpoint, ErrorKind, LibraryVersion, ProtocolVersion,
    Reconnect, Sizes, TrailingNewline,
};
use quorate_fixtures::confd::{Delivery, FakeConfd, Greeting};
use quorate_tests::loopback::confd_at;
use tokio::io::AsyncReadExt;
use tokio::time::timeout;

use crate::common::script::Script;
use crate::common::{Daemon, LONG, on_every_transport};

async fn refused(greeting: Greeting) -> confd_ha::Error {
    Daemon::start(FakeConfd::builder().greeting(greeting))
        .await
        .builder()
        .connect()
        .await
        .unwrap_err()
}

#[tokio::test]
async fn version_mismatch_error_names_both_versions() {
    let fake = FakeConfd::builder().greeting(Greeting::SameVersion).protocol(ProtocolVersion(66));
    let daemon = Daemon::start(fake).await;
    let error = daemon.builder().bad_version(BadVersion::Fail).connect().await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::BadVersion);
    assert_eq!(error.daemon().unwrap().protocol, ProtocolVersion(66));
    let text = error.to_string();
    assert!(
        text.contains("version 66, this client 78") && text.contains("Builder::protocol"),
        "{text}"
    );
    assert_eq!(daemon.connections(), 0);
    let client = daemon.builder().protocol(ProtocolVersion(66)).connect().await.unwrap();
    client.status().await.unwrap();
}

#[tokio::test]
async fn handshake_is_retried_once_with_the_daemons_version() {
    let fake = FakeConfd::builder().greeting(Greeting::SameVersion).protocol(ProtocolVersion(66));
    let daemon = Daemon::start(fake).await;
    let retrying = daemon.builder();
    let client = retrying.clone().connect().await.unwrap();
    assert_eq!(client.daemon().protocol, ProtocolVersion(66));
    client.status().await.unwrap();
    drop(retrying.clone().events().unwrap().subscribe().await.unwrap());
    // A daemon that always refuses gets only two attempts.
    let refuse = Greeting::Send(vec![1, 0, 99, 9, 9, 0, 0, 20, 9]);
    daemon.greet(refuse);
    let error = retrying.connect().await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::BadVersion);
    assert!(error.to_string().contains("this client 99"), "{error}");
}

#[tokio::test]
async fn size_mismatch_error_names_the_required_sizes() {
    let daemon = Daemon::start(FakeConfd::builder().greeting(Greeting::AtLeast(Sizes::NSO))).await;
    let error = daemon.builder().sizes(Sizes::CONFD).connect().await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::BadSizes);
    assert!(error.to_string().contains("Builder::sizes"), "{error}");
    let hint = error.hint().unwrap();
    assert_eq!(hint.setting(), Some(confd_ha::Setting::Sizes));
    assert_eq!(
        error.to_string(),
        format!("{}; {} with Builder::sizes", error.message(), hint.text())
    );
    assert_eq!(error.daemon().unwrap().sizes, Sizes::NSO);
    assert!(error.to_string().contains("MAXDEPTH 60 and MAXKEYLEN 18"), "{error}");
    let client = daemon.builder().sizes(Sizes::NSO).connect().await.unwrap();
    assert_eq!(client.daemon().sizes, Sizes::NSO);
}

/// The daemon records the handshakes of a default client, and refuses the first.
#[tokio::test]
async fn sizes_are_not_checked_and_the_retry_has_the_daemons_version() {
    let script = Script::start().await;
    let connecting = confd_at(script.address()).token("t").connect();
    let daemon = async {
        let first = script.accept_with(&[1, 0, 87, 8, 7, 0, 0, 60, 18]).await.request;
        (first, script.accept().await.request)
    };
    let (client, (first, second)) = tokio::join!(connecting, daemon);
    client.unwrap();
    assert_eq!(first, [17, 0, 78, 7, 8, 2, 0, 0, 0]);
    assert_eq!(second, [17, 0, 87, 7, 8, 2, 0, 0, 0]);
}

#[tokio::test]
async fn first_of_connects_to_the_first_reachable_endpoint() {
    let daemon = Daemon::start(FakeConfd::builder()).await;
    let address = daemon.tcp_addr().unwrap();
    let tcp = Endpoint::parse_tcp(&address.to_string()).unwrap();
    let missing = || Endpoint::Unix("/nonexistent/nso-ipc".into());
    let builder = daemon.builder();
    let at = |places| builder.clone().endpoint(Endpoint::FirstOf(places)).connect();
    at(vec![missing(), tcp.clone()]).await.unwrap().status().await.unwrap();
    at(vec![tcp.clone(), missing()]).await.unwrap().status().await.unwrap();
    // The error names each endpoint and why it failed.
    daemon.fake.stop().await;
    let error = at(vec![missing(), tcp]).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Unavailable);
    let text = error.to_string();
    assert!(text.contains("/nonexistent/nso-ipc: No such file"), "{text}");
    assert!(text.contains(&format!("{address}: Connection refused")), "{text}");
    assert_eq!(at(Vec::new()).await.unwrap_err().kind(), ErrorKind::InvalidInput);
}

#[tokio::test]
async fn permanent_connect_error_is_not_retried() {
    let waiting = Client::builder().token("t").reconnect(Reconnect::new().including_first());
    // The path is too long for a unix socket.
    let error = timeout(LONG, waiting.unix("/x".repeat(100)).connect()).await.unwrap().unwrap_err();
    assert_eq!((error.kind(), error.is_retryable()), (ErrorKind::InvalidInput, false), "{error}");
}

#[tokio::test]
async fn handshake_and_connect_failures_have_the_right_error_kind() {
    assert_eq!(refused(Greeting::Unavailable).await.kind(), ErrorKind::Unavailable);
    assert!(refused(Greeting::Unavailable).await.is_retryable());
    assert_eq!(refused(Greeting::Close).await.kind(), ErrorKind::Unavailable);
    let unknown = Greeting::Send(vec![9, 0, 78, 7, 8, 2, 0, 20, 9]);
    assert_eq!(refused(unknown).await.kind(), ErrorKind::Protocol);
    assert_eq!(refused(Greeting::Send(vec![0, 0, 78])).await.kind(), ErrorKind::Unavailable);
    // The client does not wait for the other eight bytes, which never arrive.
    assert_eq!(refused(Greeting::Send(vec![13])).await.kind(), ErrorKind::Unavailable);
    let unreachable = Client::builder().token("t").tcp("127.0.0.1:1").connect().await.unwrap_err();
    assert_eq!(unreachable.kind(), ErrorKind::Unavailable);
    assert!(
        unreachable.is_retryable() && unreachable.to_string().contains("4565"),
        "{unreachable}"
    );
    let missing = Client::builder().token("t").unix("/nonexistent/ipc").connect().await;
    assert_eq!(missing.unwrap_err().kind(), ErrorKind::Unavailable);
}

#[tokio::test]
async fn reply_is_read_from_a_daemon_that_closes_before_the_request() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("ipc");
    let listener = UnixListener::bind(&path).unwrap();
    let mut connecting = Box::pin(Client::builder().unix(path).token("t").connect());
    assert!(futures::poll!(&mut connecting).is_pending());
    listener.accept().unwrap().0.write_all(&[13]).unwrap();
    let error = connecting.await.unwrap_err();
    assert!(error.to_string().contains("it is starting"), "{error}");
}

#[tokio::test]
async fn reset_during_the_handshake_suggests_a_secret() {
    let script = Script::start().await;
    let connecting = confd_at(script.address()).token("t").connect();
    let (result, _first_byte) = tokio::join!(connecting, async {
        script.listener.accept().await.unwrap().0.read_u8().await.unwrap()
    });
    let error = result.unwrap_err();
    assert!(error.to_string().contains("wants a secret"), "{error}");
}

#[tokio::test]
async fn access_check_needs_the_matching_secret_on_every_transport() {
    for delivery in [Delivery::Whole, Delivery::ByteByByte] {
        let fake = || FakeConfd::builder().access_secret(b"s3cret").delivery(delivery);
        for daemon in on_every_transport(fake).await {
            for check in [AccessCheck::Md5, AccessCheck::Sha256] {
                let knowing = daemon.builder().access_secret("s3cret").access_check(check);
                knowing.clone().connect().await.unwrap().status().await.unwrap();
                drop(knowing.events().unwrap().subscribe().await.unwrap());
            }
            let wrong = daemon.builder().access_secret("wrong").connect().await.unwrap_err();
            assert_eq!(wrong.kind(), ErrorKind::AccessDenied);
            let without = daemon.builder().connect().await.unwrap_err();
            assert_eq!(without.kind(), ErrorKind::Unavailable);
            assert!(without.to_string().contains("wants a secret"), "{without}");
        }
    }
    let open = Daemon::start(FakeConfd::builder()).await;
    let with = open.builder().access_secret("s3cret").connect().await.unwrap_err();
    assert!(with.to_string().contains("without a secret"), "{with}");
    let unasked = Greeting::Send(vec![0, 0, 78, 7, 8, 2, 0, 20, 9]);
    let open = Daemon::start(FakeConfd::builder().greeting(unasked)).await;
    let with = open.builder().access_secret("s3cret").connect().await.unwrap_err();
    assert_eq!(with.kind(), ErrorKind::AccessDenied);
}

#[tokio::test]
async fn access_secret_is_read_only_from_a_private_file() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("access");
    fs::write(&path, "s3cret\n").unwrap();
    fs::set_permissions(&path, Permissions::from_mode(0o600)).unwrap();
    let daemon = Daemon::start(FakeConfd::builder().access_file(&path).unwrap()).await;
    daemon.builder().access_file(&path).connect().await.unwrap();
    fs::set_permissions(&path, Permissions::from_mode(0o644)).unwrap();
    let error = daemon.builder().access_file(&path).connect().await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::InvalidInput);
    assert!(error.to_string().contains("chmod"), "{error}");
    let error = daemon.builder().access_file(dir.path().join("no")).connect().await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::InvalidInput);
    assert_eq!(daemon.connections(), 1);
}

#[tokio::test]
async fn trailing_newline_is_part_of_the_secret_unless_stripped() {
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, "s3cret\n").unwrap();
    let daemon = Daemon::start(FakeConfd::builder().access_secret(b"s3cret")).await;
    let builder = daemon.builder().access_file(&file);
    for keeping in [builder.clone(), builder.clone().trailing_newline(TrailingNewline::Keep)] {
        assert_eq!(keeping.connect().await.unwrap_err().kind(), ErrorKind::AccessDenied);
    }
    builder.trailing_newline(TrailingNewline::Strip).connect().await.unwrap();
}

#[tokio::test]
async fn handshake_has_the_configured_versions_sizes_and_access_check() {
    for (check, kind) in [(AccessCheck::Md5, 0x80 | 17), (AccessCheck::Sha256, 0xc0 | 17)] {
        let script = Script::start().await;
        let builder = confd_at(script.address())
            .token("t")
            .protocol(ProtocolVersion(82))
            .library(LibraryVersion::new(8, 2, 5))
            .sizes(Sizes::NSO)
            .access_secret("s3cret")
            .access_check(check);
        let (_not_challenged, peer) = tokio::join!(builder.connect(), script.accept());
        assert_eq!(peer.request, [kind, 0, 82, 8, 2, 5, 0, 60, 18]);
    }
}

#[tokio::test]
async fn refused_connection_suggests_nso() {
    let daemon = Daemon::start(FakeConfd::builder()).await;
    let builder = daemon.builder();
    daemon.fake.stop().await;
    let error = builder.connect().await.unwrap_err();
    assert!(error.to_string().ends_with(".nso().from_env()"), "{error}");
    assert!(!error.hint().unwrap().text().contains("nso()"), "{error}");
}

#[tokio::test]
async fn absent_nso_names_its_variables_and_does_not_suggest_nso() {
    let daemon = Daemon::start(FakeConfd::builder()).await;
    let closed = daemon.fake.tcp_addr().unwrap().to_string();
    daemon.fake.stop().await;
    let directory = tempfile::tempdir().unwrap();
    let nso = Client::builder().nso().token("t");
    for builder in [nso.clone().tcp(closed), nso.unix(directory.path().join("missing"))] {
        let error = builder.connect().await.unwrap_err().to_string();
        assert!(error.contains("NCS_IPC_PATH") && !error.contains("nso()"), "{error}");
    }
}

#[tokio::test]
async fn invalid_settings_are_reported_when_connecting() {
    let error = Client::builder().tcp("host:port").token("t").connect().await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::InvalidInput);
    let error = Client::builder().connect().await.unwrap_err();
    assert!(error.to_string().contains("token"), "{error}");
    // An event socket needs no token.
    assert!(Client::builder().events().is_ok());
    assert!(Client::builder().tcp("host:port").events().is_err());
}

#[tokio::test]
async fn token_may_be_binary_or_long() {
    let daemon = Daemon::start(FakeConfd::builder()).await;
    for token in [&b"t"[..], &[0xff, 0, 1], &[b'x'; 5000]] {
        let client = daemon.builder().token(token).connect().await.unwrap();
        client.status().await.unwrap();
    }
}

#[tokio::test]
async fn empty_token_is_refused_and_evicts_nobody() {
    let daemon = Daemon::start(FakeConfd::builder()).await;
    let controller = daemon.client().await;
    let error = daemon.builder().token("").connect().await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::InvalidInput);
    assert!(error.to_string().contains("the token is empty"), "{error}");
    controller.status().await.unwrap();
    assert_eq!(daemon.connections(), 1);
}

#[test]
fn debug_output_hides_the_token_and_the_secret() {
    let builder = Client::builder()
        .token("hidden-token")
        .access_secret("hidden-secret")
        .library(LibraryVersion::new(8, 2, 5));
    let shown = format!("{builder:?}");
    assert!(!shown.contains("hidden") && !shown.contains("104, 105"), "{shown}");
}

#[tokio::test]
async fn server_uids_add_to_the_clients_own_user() {
    let own = rustix::process::geteuid().as_raw();
    for daemon in on_every_transport(FakeConfd::builder).await {
        daemon.builder().server_uids([own + 1]).connect().await.unwrap();
        daemon.builder().server_uids([]).connect().await.unwrap();
    }
}
