//! Sparse rings, which only a client of the server's own copy of `qbipc` gets.

use std::fs;
use std::io::{Read, Write};
use std::os::unix::fs::{FileExt, MetadataExt};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};

use bytes::BytesMut;
use qbipc::server::{ListenOptions, ServerConnection};
use qbipc::{ConnectOptions, SocketNamespace};
use quorate_codec::qb::auth::{AUTH_RESPONSE_LEN, AuthRequest};
use rustix::net::{SocketAddrUnix, bind};

use crate::support::{From, next, our_uid, response, service_name};

/// Connects as libqb does, up to the point where it opens the files.
async fn handshake(
    root: &Path,
    socket_name: Option<&str>,
) -> (UnixStream, ServerConnection, PathBuf) {
    let name = service_name();
    let namespace = SocketNamespace::Directory(root.to_owned());
    let options = ListenOptions::new(&name).namespace(namespace).shm_root(root);
    let mut listener = options.sparse_rings().listen().unwrap();
    let mut client = UnixStream::connect(root.join(&name)).unwrap();
    if let Some(name) = socket_name {
        bind(&client, &SocketAddrUnix::new_abstract_name(name.as_bytes()).unwrap()).unwrap();
    }
    let mut request = BytesMut::new();
    AuthRequest { max_msg_size: 1 << 16 }.encode(&mut request);
    client.write_all(&request).unwrap();
    let mut server = listener.accept().await.unwrap().accept().await.unwrap();
    client.read_exact(&mut [0; AUTH_RESPONSE_LEN]).unwrap();
    let responses = server.dir().join(format!("qb-response-{name}-data"));
    (client, server, responses)
}

#[tokio::test]
async fn a_foreign_client_in_the_servers_process_gets_reserved_files() {
    let root = tempfile::tempdir().unwrap();
    let (_client, mut server, responses) = handshake(root.path(), None).await;
    let file = fs::symlink_metadata(&responses).unwrap();
    assert!(file.is_file() && file.blocks() * 512 >= file.len(), "{file:?}");

    let sent = response(7, 100);
    server.respond(&sent).unwrap();
    let ring = fs::File::options().read(true).write(true).open(responses).unwrap();
    let mut received = [0; 100];
    // The chunk's length and magic come first.
    ring.read_exact_at(&mut received, 8).unwrap();
    assert_eq!(received[..], sent);
}

/// A later release requests anonymous rings too, but would look for them in its own `static`.
#[tokio::test]
async fn a_request_from_another_copy_of_the_crate_gets_reserved_files() {
    let root = tempfile::tempdir().unwrap();
    let socket_name = format!("qbipc-0-{}", service_name());
    let (_client, _server, responses) = handshake(root.path(), Some(&socket_name)).await;
    assert!(responses.is_file());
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
