//! Sparse rings, for a client in the server's own process.

use std::fs;
use std::io::{Read, Write};
use std::os::unix::fs::{FileExt, MetadataExt};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};

use bytes::BytesMut;
use qbipc::server::{ListenOptions, ServerConnection};
use qbipc::{ConnectOptions, SocketNamespace};
use quorate_codec::qb::auth::{AUTH_RESPONSE_LEN, AuthRequest};

use crate::support::{From, next, our_uid, response, service_name};

/// Connects as libqb does, up to the point where it opens the files.
async fn handshake(root: &Path) -> (UnixStream, ServerConnection, PathBuf) {
    let name = service_name();
    let namespace = SocketNamespace::Directory(root.to_owned());
    let options = ListenOptions::new(&name).namespace(namespace).shm_root(root);
    let mut listener = options.sparse_rings().listen().unwrap();
    let mut client = UnixStream::connect(root.join(&name)).unwrap();
    let mut request = BytesMut::new();
    AuthRequest { max_msg_size: 1 << 16 }.encode(&mut request);
    client.write_all(&request).unwrap();
    let mut server = listener.accept().await.unwrap().accept().await.unwrap();
    client.read_exact(&mut [0; AUTH_RESPONSE_LEN]).unwrap();
    let responses = server.dir().join(format!("qb-response-{name}-data"));
    (client, server, responses)
}

#[tokio::test]
async fn a_client_that_opens_the_path_gets_the_servers_ring() {
    let root = tempfile::tempdir().unwrap();
    let (_client, mut server, responses) = handshake(root.path()).await;
    let sent = response(7, 100);
    server.respond(&sent).unwrap();
    let ring = fs::File::options().read(true).write(true).open(responses).unwrap();
    let mut received = [0; 100];
    // The chunk's length and magic come first.
    ring.read_exact_at(&mut received, 8).unwrap();
    assert_eq!(received[..], sent);
}

#[tokio::test]
async fn a_ring_that_no_client_took_is_closed_with_the_connection() {
    let root = tempfile::tempdir().unwrap();
    let (_client, server, responses) = handshake(root.path()).await;
    let descriptor = fs::read_link(&responses).unwrap();
    let ring = fs::metadata(&descriptor).unwrap().ino();
    drop(server);
    // Another test may have reused the number.
    assert_ne!(fs::metadata(descriptor).ok().map(|file| file.ino()), Some(ring));
    assert_eq!(fs::read_dir(root.path()).unwrap().count(), 0);
}

#[tokio::test]
async fn only_the_headers_remain_once_the_client_has_connected() {
    let name = service_name();
    let mut listener = ListenOptions::new(&name).sparse_rings().listen().unwrap();
    let options = ConnectOptions::new(&name).server_uids([our_uid()]);
    let accept = async { listener.accept().await.unwrap().accept().await.unwrap() };
    let (client, mut server) = tokio::join!(options.connect(), accept);
    server.respond(&response(7, 100)).unwrap();
    assert_eq!(next(&mut client.unwrap(), From::Responses).await, response(7, 100));

    let files = fs::read_dir(server.dir()).unwrap().map(|file| file.unwrap().file_name());
    let mut files: Vec<_> = files.map(|file| file.into_string().unwrap()).collect();
    files.sort();
    assert_eq!(
        files,
        ["event", "request", "response"].map(|ring| format!("qb-{ring}-{name}-header"))
    );
}
