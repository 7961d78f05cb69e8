//! Connections to the wrong socket.

use qbipc::engine::ErrorKind;
use quorate_fixtures::corosync::FakeCorosync;
use quorate_fixtures::corosync::engine::Config;
use quorate_tests::text::assert_says;
use tokio::io::AsyncWriteExt;
use tokio::net::UnixListener;
use votequorum::{Client, SocketNamespace};

#[tokio::test]
async fn connecting_to_a_name_that_nothing_serves() {
    let fake = FakeCorosync::builder(Config::new([1])).unique_name().start().unwrap();
    let named = |name: &str| Client::builder().service(name).server_uids([fake.uid()]);
    let error = named(&format!("{}-misspelled", fake.service())).connect().await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Unavailable);
    assert_says(&error, &["possible causes: the service's name is wrong"], &[]);

    let error = named("").connect().await.unwrap_err();
    assert_says(&error, &["1 to"], &["path"]);

    named(fake.service()).connect().await.unwrap();
}

#[tokio::test]
async fn connecting_to_another_program() {
    let directory = tempfile::tempdir().unwrap();
    let listener = UnixListener::bind(directory.path().join("votequorum")).unwrap();
    let fake = FakeCorosync::start([1]).unwrap();
    let builder = || Client::builder().server_uids([fake.uid()]);
    let foreign = builder().namespace(SocketNamespace::Directory(directory.path().into()));
    for greeting in [&[][..], &[b'x'; 16 * 1024]] {
        let greet = async {
            let (mut stream, _) = listener.accept().await.unwrap();
            stream.write_all(greeting).await.unwrap();
            stream.shutdown().await.unwrap();
            stream
        };
        let (connected, _stream) = tokio::join!(foreign.connect(), greet);
        assert_says(&connected.unwrap_err(), &["another program listens there"], &[]);
    }

    builder().service(fake.service()).connect().await.unwrap();
}
