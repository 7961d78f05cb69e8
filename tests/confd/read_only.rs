//! Read-only mode.

use confd_ha::{Client, Error, ErrorCode, ErrorKind, HaState};
use quorate_fixtures::confd::FakeConfd;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::UnixListener;

use crate::common::{Daemon, on_every_transport};

#[tokio::test]
async fn read_only_mode_blocks_writes_without_evicting_the_controller() {
    for daemon in on_every_transport(|| FakeConfd::builder().access_secret(b"secret")).await {
        let builder = daemon.builder().access_secret("secret");
        let controller = builder.clone().connect().await.unwrap();
        builder.set_read_only(true).await.unwrap();
        assert_eq!(daemon.write("key", "value"), Err(ErrorCode::NotWritable));
        controller.be_primary("n1").await.unwrap();
        assert_eq!(daemon.write("key", "value"), Err(ErrorCode::NotWritable));
        builder.set_read_only(false).await.unwrap();
        assert_eq!(daemon.write("key", "value"), Ok(()));
        assert_eq!(controller.status().await.unwrap().state, HaState::Primary);
    }
}

#[tokio::test]
async fn set_read_only_is_refused_in_phase_0() {
    let daemon = Daemon::start(FakeConfd::builder().phase0()).await;
    let error = daemon.builder().set_read_only(true).await.unwrap_err();
    assert_eq!((error.status(), error.may_have_executed()), (Some(ErrorCode::BadState), false));
    assert!(!daemon.is_read_only());
}

/// Checks the request byte by byte, then sends `reply` and closes, or stays silent.
async fn exchange(read_only: bool, reply: Option<&[u8]>) -> Result<(), Error> {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("ipc");
    let listener = UnixListener::bind(&path).unwrap();
    let daemon = async {
        let (mut stream, _) = listener.accept().await.unwrap();
        let (mut handshake, mut request) = ([0; 9], [0; 11]);
        stream.read_exact(&mut handshake).await.unwrap();
        assert_eq!(handshake, [7, 0, 78, 7, 8, 2, 0, 0, 0]);
        stream.write_all(&[0, 0, 78, 7, 8, 2, 0, 20, 9]).await.unwrap();
        stream.read_exact(&mut request).await.unwrap();
        assert_eq!(request, [0, 0, 0, 7, 0, 0, 0, 229, 131, 97, read_only.into()]);
        if let Some(reply) = reply {
            stream.write_all(reply).await.unwrap();
            stream.shutdown().await.unwrap();
        } else {
            tokio::time::pause();
        }
        stream
    };
    let builder = Client::builder().unix(&path);
    tokio::join!(builder.set_read_only(read_only), daemon).0
}

#[tokio::test]
async fn every_form_of_reply_is_understood() {
    exchange(true, Some(b"\0\0\0\x04\0\0\0\xe5")).await.unwrap();
    exchange(false, Some(b"\0\0\0\x07\0\0\0\xe5\x83a\x01")).await.unwrap();
    for (reply, reason) in [
        (&b"\0\0\0\x08\x80\0\0\0\0\0\0\x11"[..], None),
        (b"\0\0\0\x11\x80\0\0\xe5\0\0\0\x11\x83m\0\0\0\x03no\0", Some("no")),
        (b"\0\0\0\x14\x80\0\0\xe5\0\0\0\x11\x83h\x02m\0\0\0\x03no\0j", Some("no")),
    ] {
        let error = exchange(true, Some(reply)).await.unwrap_err();
        assert_eq!((error.status(), error.reason()), (Some(ErrorCode::BadState), reason));
    }
}

#[tokio::test]
async fn missing_or_malformed_reply_leaves_the_outcome_unknown() {
    for (reply, kind) in [
        (Some(&b""[..]), ErrorKind::Lost),
        (Some(b"\0\0\0\x04\0"), ErrorKind::Lost),
        (Some(b"\0\0\0\x04\0\0\0\xe4"), ErrorKind::Protocol),
        (Some(b"\0\0\0\x04\x80\0\0\xe5"), ErrorKind::Protocol),
        (Some(b"\xff\xff\xff\xff"), ErrorKind::Protocol),
        (None, ErrorKind::Timeout),
    ] {
        let error = exchange(true, reply).await.unwrap_err();
        assert_eq!((error.kind(), error.may_have_executed()), (kind, true), "{error}");
    }
}
