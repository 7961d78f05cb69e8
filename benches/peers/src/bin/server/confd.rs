//! ConfD's event socket, with an endless stream of HA events for each subscriber.

use std::error::Error;
use std::io::{self, Read, Write};
use std::net::TcpListener;
use std::os::unix::net::UnixListener;
use std::thread;

use bytes::BytesMut;
use quorate_codec::confd_ha::handshake::{
    HANDSHAKE_LEN, HandshakeReply, HandshakeRequest, HandshakeStatus,
};
use quorate_codec::confd_ha::{HaEvent, Node, Notification, Reply};

/// With one write per event, the server would be slower than either reader.
const EVENTS_PER_WRITE: usize = 1000;

/// Prints its TCP address and the path of its Unix socket, and serves both.
pub(crate) async fn flood() -> Result<(), Box<dyn Error>> {
    let directory = tempfile::tempdir()?;
    let path = directory.path().join("ipc");
    let tcp = TcpListener::bind("127.0.0.1:0")?;
    let unix = UnixListener::bind(&path)?;
    println!("{} {}", tcp.local_addr()?, path.display());
    thread::spawn(move || serve_all(tcp.incoming()));
    thread::spawn(move || serve_all(unix.incoming()));
    std::future::pending().await
}

fn serve_all(sockets: impl Iterator<Item = io::Result<impl Read + Write>>) {
    for socket in sockets.map_while(Result::ok) {
        // A write fails when the subscriber has had enough.
        let _ = serve(socket);
    }
}

fn serve(mut socket: impl Read + Write) -> Result<(), Box<dyn Error>> {
    accept_subscription(&mut socket)?;
    let event = Notification::HaInfo(HaEvent::SecondaryArrived(Node::new("node2", "10.0.0.2")));
    let mut events = BytesMut::new();
    for _ in 0..EVENTS_PER_WRITE {
        event.encode(&mut events);
    }
    loop {
        socket.write_all(&events)?;
    }
}

fn accept_subscription(socket: &mut (impl Read + Write)) -> Result<(), Box<dyn Error>> {
    let mut request = [0; HANDSHAKE_LEN];
    socket.read_exact(&mut request)?;
    let HandshakeRequest { protocol, library, sizes, .. } = HandshakeRequest::decode(&request)?;
    let mut out = BytesMut::new();
    HandshakeReply { status: HandshakeStatus::Ok, protocol, daemon: library, sizes }
        .encode(&mut out);
    socket.write_all(&out.split())?;
    crate::frame::read(socket)?;
    Reply::Ok.encode(&mut out);
    Ok(socket.write_all(&out)?)
}
