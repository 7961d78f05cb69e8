//! The baseline for ConfD: `blocking-confd status|events|buffered N ADDRESS|PATH`.
//!
//! It uses our codec on a blocking socket, with one write per command and two reads per frame. With
//! `buffered`, it reads the events through a `BufReader`. It is not libconfd.

#[path = "shared/frame.rs"]
mod frame;
#[path = "shared/meter.rs"]
mod meter;

use std::io::{BufReader, Read, Write};
use std::net::TcpStream;
use std::os::unix::net::UnixStream;

use bytes::BytesMut;
use quorate_codec::confd_ha::handshake::{
    ClientKind, HANDSHAKE_LEN, HandshakeRequest, LibraryVersion, ProtocolVersion, Sizes,
};
use quorate_codec::confd_ha::term::{Dialect, VersionByte};
use quorate_codec::confd_ha::{
    EventMask, HaEvent, Notification, Order, Reply, StatusReply, Subscription, token,
};

use crate::meter::Meter;

type Outcome<T> = Result<T, Box<dyn std::error::Error>>;

const USAGE: &str = "usage: blocking-confd status|events|buffered N ADDRESS|PATH";

fn main() -> Outcome<()> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [case, n, endpoint] = arguments.as_slice() else { return Err(USAGE.into()) };
    if endpoint.starts_with('/') {
        return run(case, n.parse()?, &mut UnixStream::connect(endpoint)?);
    }
    let mut socket = TcpStream::connect(endpoint)?;
    socket.set_nodelay(true)?;
    run(case, n.parse()?, &mut socket)
}

fn run(case: &str, n: u64, socket: &mut (impl Read + Write)) -> Outcome<()> {
    match case {
        "status" => {
            log_in(socket)?;
            measure(n, || status(socket))
        }
        "events" => {
            subscribe(socket)?;
            measure(n, || next_event(socket))
        }
        "buffered" => {
            subscribe(socket)?;
            let mut reader = BufReader::new(socket);
            measure(n, || next_event(&mut reader))
        }
        _ => Err(USAGE.into()),
    }
}

/// Times `n` operations, after one that warms up.
fn measure(n: u64, mut operation: impl FnMut() -> Outcome<()>) -> Outcome<()> {
    operation()?;
    let mut meter = Meter::new();
    meter.start();
    for _ in 0..n {
        operation()?;
    }
    meter.stop();
    println!("{}", meter.line(n));
    Ok(())
}

fn handshake(socket: &mut (impl Read + Write), kind: ClientKind) -> Outcome<()> {
    let request = HandshakeRequest {
        kind,
        access: None,
        protocol: ProtocolVersion::DEFAULT,
        library: LibraryVersion::DEFAULT,
        sizes: Sizes::CONFD,
    };
    send(socket, |out| request.encode(out))?;
    Ok(socket.read_exact(&mut [0; HANDSHAKE_LEN])?)
}

fn log_in(socket: &mut (impl Read + Write)) -> Outcome<()> {
    handshake(socket, ClientKind::Ha)?;
    send(socket, |out| token::encode(b"token", out))
}

fn subscribe(socket: &mut (impl Read + Write)) -> Outcome<()> {
    handshake(socket, ClientKind::EventManager)?;
    send(socket, |out| Subscription::new(EventMask::HA_INFO).encode(Dialect::Libconfd, out))?;
    match Reply::decode(&frame::read(socket)?, VersionByte::Required)? {
        Reply::Ok => Ok(()),
        other => Err(format!("unexpected reply: {other:?}").into()),
    }
}

fn status(socket: &mut (impl Read + Write)) -> Outcome<()> {
    send(socket, |out| Order::Status.encode(Dialect::Libconfd, out))?;
    match StatusReply::decode(&frame::read(socket)?, VersionByte::Optional)? {
        StatusReply::Status(_) => Ok(()),
        other => Err(format!("unexpected reply: {other:?}").into()),
    }
}

fn next_event(socket: &mut impl Read) -> Outcome<()> {
    match Notification::decode(&frame::read(socket)?)? {
        Notification::HaInfo(HaEvent::SecondaryArrived(_)) => Ok(()),
        other => Err(format!("unexpected event: {other:?}").into()),
    }
}

fn send(socket: &mut impl Write, encode: impl FnOnce(&mut BytesMut)) -> Outcome<()> {
    let mut out = BytesMut::new();
    encode(&mut out);
    Ok(socket.write_all(&out)?)
}
