//! Socket operations that the client and the server share.
//!
//! The setup socket carries the peer's credentials, the handshake, one notification byte for each
//! message in a ring, and the end of the connection.

use std::io;
use std::mem::MaybeUninit;
use std::os::fd::{AsFd, BorrowedFd};
use std::task::{Context, Poll};

use rustix::io::Errno;
use rustix::net::{self, RecvFlags, SendFlags};
use tokio::io::Interest;
use tokio::net::{UnixDatagram, UnixStream};

use crate::{ChannelError, ConnectError};

/// The number of notification bytes that one read takes.
const READ_LEN: usize = 4096;

/// The number of reads that [`is_peer_closed`] makes at most. They cover more than a socket buffer
/// holds.
const MAX_READS: usize = 256;

/// The credentials of the peer process, as reported by the kernel.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub struct PeerCredentials {
    pid: Option<i32>,
    uid: u32,
    gid: u32,
}

impl PeerCredentials {
    pub(crate) fn of(socket: &UnixStream) -> io::Result<Self> {
        let credentials = socket.peer_cred()?;
        // The kernel reports 0 for a process in another pid namespace.
        let pid = credentials.pid().filter(|&pid| pid > 0);
        Ok(Self { pid, uid: credentials.uid(), gid: credentials.gid() })
    }

    /// Returns the peer's process id, if it is visible in the caller's pid namespace.
    pub fn pid(&self) -> Option<i32> {
        self.pid
    }

    /// Returns the peer's user id, or 65534 if it is not mapped into the caller's user namespace.
    pub fn uid(&self) -> u32 {
        self.uid
    }

    /// Returns the peer's group id.
    pub fn gid(&self) -> u32 {
        self.gid
    }
}

/// Sends one notification byte on the setup socket for each message in a ring.
///
/// Only the number of bytes matters, not their values.
#[derive(Debug, Default)]
pub(crate) struct NotifyBytes {
    /// Bytes for committed messages that did not fit into the socket buffer.
    unsent: usize,
}

impl NotifyBytes {
    /// Sends a byte for each of `committed` new messages, plus any unsent ones, until the socket is
    /// full.
    ///
    /// The next call sends the remainder, so `committed` may be 0.
    pub(crate) fn send(
        &mut self,
        setup: BorrowedFd<'_>,
        committed: u32,
    ) -> Result<(), ChannelError> {
        const BYTES: [u8; 256] = [0; 256];
        self.unsent += usize::try_from(committed).unwrap_or(usize::MAX);
        while self.unsent > 0 {
            let bytes = BYTES.get(..self.unsent).unwrap_or(&BYTES);
            match net::send(setup, bytes, SendFlags::NOSIGNAL) {
                Ok(sent) => self.unsent -= sent,
                Err(Errno::AGAIN) => return Ok(()),
                Err(Errno::INTR) => {}
                Err(errno) => return Err(ChannelError::from_errno(errno)),
            }
        }
        Ok(())
    }

    /// Whether the ring holds messages whose notification bytes are unsent.
    pub(crate) fn has_unsent(&self) -> bool {
        self.unsent > 0
    }
}

pub(crate) async fn write_all(setup: &UnixStream, mut bytes: &[u8]) -> io::Result<()> {
    while !bytes.is_empty() {
        setup.writable().await?;
        match setup.try_write(bytes) {
            Ok(written) => bytes = bytes.get(written..).unwrap_or_default(),
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

pub(crate) async fn read_exactly(setup: &UnixStream, len: usize) -> io::Result<Vec<u8>> {
    let mut bytes = vec![0; len];
    let mut filled = 0;
    while let Some(rest) = bytes.get_mut(filled..).filter(|rest| !rest.is_empty()) {
        setup.readable().await?;
        match setup.try_read(rest) {
            Ok(0) => return Err(io::ErrorKind::UnexpectedEof.into()),
            Ok(read) => filled += read,
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
            Err(error) => return Err(error),
        }
    }
    Ok(bytes)
}

/// Converts an I/O error on the setup socket during the handshake.
pub(crate) fn handshake_failed(address: &str, source: io::Error) -> ConnectError {
    let address = address.to_owned();
    match source.kind() {
        io::ErrorKind::BrokenPipe
        | io::ErrorKind::ConnectionReset
        | io::ErrorKind::UnexpectedEof => ConnectError::Closed { address },
        _ => ConnectError::System { address, source },
    }
}

/// Drains notification bytes, and returns whether the socket was readable. Fails at end of stream.
pub(crate) fn poll_bytes(setup: &UnixStream, cx: &mut Context<'_>) -> Result<bool, ChannelError> {
    let Poll::Ready(ready) = setup.poll_read_ready(cx) else { return Ok(false) };
    ready?;
    let taken = setup.try_io(Interest::READABLE, || match take_bytes(setup.as_fd())? {
        MoreBytes::Maybe => Ok(()),
        MoreBytes::No => would_block(),
    });
    match taken {
        Ok(()) => Ok(true),
        Err(error) if error.kind() == io::ErrorKind::WouldBlock => Ok(true),
        Err(error) => Err(error.into()),
    }
}

/// Whether there may be more bytes to read.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum MoreBytes {
    Maybe,
    No,
}

/// Reads notification bytes without blocking. Fails at end of stream.
pub(crate) fn take_bytes(setup: BorrowedFd<'_>) -> io::Result<MoreBytes> {
    let mut bytes = [const { MaybeUninit::uninit() }; READ_LEN];
    match net::recv(setup, bytes.as_mut_slice(), RecvFlags::DONTWAIT) {
        Ok((_, 0)) => Err(io::ErrorKind::UnexpectedEof.into()),
        Ok((_, READ_LEN)) | Err(Errno::INTR) => Ok(MoreBytes::Maybe),
        Ok(_) | Err(Errno::AGAIN) => Ok(MoreBytes::No),
        Err(errno) => Err(errno.into()),
    }
}

/// Discards pending notification bytes, and returns whether the end of the stream follows them.
pub(crate) fn is_peer_closed(setup: BorrowedFd<'_>) -> bool {
    let mut bytes = [const { MaybeUninit::uninit() }; READ_LEN];
    // A peer that keeps the socket filled for this long is alive.
    for _ in 0..MAX_READS {
        match net::recv(setup, bytes.as_mut_slice(), RecvFlags::DONTWAIT) {
            Ok((_, 0)) => return true,
            Ok(_) | Err(Errno::INTR) => {}
            Err(Errno::AGAIN) => return false,
            Err(_) => return true,
        }
    }
    false
}

/// Returns whether the socket became writable, and clears that readiness.
pub(crate) fn stream_writable(
    socket: &UnixStream,
    cx: &mut Context<'_>,
) -> Result<bool, ChannelError> {
    let clear = || socket.try_io(Interest::WRITABLE, would_block);
    take_readiness(socket.poll_write_ready(cx), clear)
}

/// Returns whether the socket became readable, and clears that readiness.
pub(crate) fn datagram_readable(
    socket: &UnixDatagram,
    cx: &mut Context<'_>,
) -> Result<bool, ChannelError> {
    let clear = || socket.try_io(Interest::READABLE, would_block);
    take_readiness(socket.poll_recv_ready(cx), clear)
}

/// Returns whether the socket became writable, and clears that readiness.
pub(crate) fn datagram_writable(
    socket: &UnixDatagram,
    cx: &mut Context<'_>,
) -> Result<bool, ChannelError> {
    let clear = || socket.try_io(Interest::WRITABLE, would_block);
    take_readiness(socket.poll_send_ready(cx), clear)
}

/// Returns whether the socket is ready, and if so calls `clear`, which makes it edge-triggered.
fn take_readiness(
    ready: Poll<io::Result<()>>,
    clear: impl FnOnce() -> io::Result<()>,
) -> Result<bool, ChannelError> {
    match ready {
        Poll::Pending => Ok(false),
        Poll::Ready(ready) => {
            ready?;
            // `clear` always returns `WouldBlock`.
            let _ = clear();
            Ok(true)
        }
    }
}

/// Returns `WouldBlock`, which makes tokio's `try_io` clear the socket's readiness.
fn would_block() -> io::Result<()> {
    Err(io::ErrorKind::WouldBlock.into())
}
