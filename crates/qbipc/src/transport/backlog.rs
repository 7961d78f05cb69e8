//! Publishes requests only when their notification bytes fit into the setup socket.
//!
//! libqb's server takes requests from the ring, and then blocks until it has read a byte for each. It
//! serves no other client meanwhile, and corosync drops out of its cluster. So the server must never
//! see a request whose byte depends on a later write.

use std::os::fd::BorrowedFd;

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::retry_on_intr;
use rustix::net::sockopt;

use crate::ChannelError;
use crate::ring::RingWriter;
use crate::shm::MappedRing;
use crate::sockets::NotifyBytes;

/// The most requests that one write announces.
const MAX_BATCH: u32 = 256;

/// The most that such a write takes of the send buffer, in bytes. The kernel also counts its own
/// structures, so a single byte usually takes 768 or 960.
const WRITE_COST: usize = 1280;

/// The most requests that libqb's server takes from the ring before it reads their bytes.
const MAX_TAKEN: u32 = 50;

/// The requests that are in the ring, but hidden from the server until their bytes fit.
#[derive(Debug)]
pub(super) struct Backlog {
    held: u32,
    /// While the ring has fewer unread requests, the socket has room even if each took a write.
    safe_unread: u32,
    notify_bytes: NotifyBytes,
}

impl Backlog {
    pub(super) fn new(setup: BorrowedFd<'_>) -> Self {
        // The kernel doubles what it is given, which makes up for the cautious estimates.
        let send_buffer = sockopt::socket_send_buffer_size(setup)
            .and_then(|size| sockopt::set_socket_send_buffer_size(setup, size))
            .and_then(|()| sockopt::socket_send_buffer_size(setup));
        // Without a size, every write is checked.
        let writes = u32::try_from(send_buffer.unwrap_or(0) / WRITE_COST).unwrap_or(0);
        let safe_unread = writes.saturating_sub(MAX_TAKEN);
        Self { held: 0, safe_unread, notify_bytes: NotifyBytes::default() }
    }

    pub(super) fn add(&mut self, requests: u32) {
        self.held += requests;
    }

    #[inline]
    pub(super) fn is_empty(&self) -> bool {
        self.held == 0
    }

    /// Publishes and announces requests while there is room. The socket becomes writable when there
    /// is room for more.
    pub(super) fn flush(
        &mut self,
        ring: &RingWriter<MappedRing>,
        setup: BorrowedFd<'_>,
    ) -> Result<(), ChannelError> {
        // Only a server that takes more than libqb's, and so does not wait for bytes, is owed any.
        self.notify_bytes.send(setup, 0)?;
        while self.held > 0 && (ring.unread() < self.safe_unread || is_writable(setup)?) {
            let batch = self.held.min(MAX_BATCH);
            self.held -= batch;
            ring.publish(batch);
            self.notify_bytes.send(setup, batch)?;
        }
        Ok(())
    }
}

/// Whether a write would not block. It fails at once on a closed socket.
#[cold]
fn is_writable(setup: BorrowedFd<'_>) -> Result<bool, ChannelError> {
    let mut socket = [PollFd::from_borrowed_fd(setup, PollFlags::OUT)];
    let ready = retry_on_intr(|| poll(&mut socket, Some(&Timespec::default())));
    Ok(ready.map_err(ChannelError::from_errno)? > 0)
}
