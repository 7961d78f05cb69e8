use std::os::fd::BorrowedFd;
use std::task::{Context, Poll};

use bytes::BytesMut;
use quorate_codec::qb::auth::ConnectionType;

use super::Wire;
use crate::{ChannelError, Rung, TransmitError};

/// The client's end of a wire. It has the methods of the real `Connection` that the engine calls.
#[derive(Debug)]
pub(crate) struct Connection {
    wire: Wire,
    staged: Vec<BytesMut>,
}

impl Connection {
    pub(super) fn new(wire: Wire) -> Self {
        Self { wire, staged: Vec::new() }
    }

    fn commit(&mut self) -> Result<(), ChannelError> {
        self.wire.send(std::mem::take(&mut self.staged))
    }

    pub(crate) fn connection_type(&self) -> ConnectionType {
        self.wire.connection_type()
    }

    pub(crate) fn max_msg_size(&self) -> u32 {
        1 << 16
    }

    pub(crate) fn largest_request(&self) -> usize {
        1 << 16
    }

    pub(crate) fn is_in_process(&self) -> bool {
        true
    }

    pub(crate) fn is_stopped(&self) -> bool {
        self.wire.is_stopped()
    }

    pub(crate) fn transmit(&mut self) -> Transmit<'_> {
        Transmit { connection: self, finished: false }
    }

    pub(crate) fn stage(&mut self, head: &[u8], body: &[u8]) -> Result<(), TransmitError> {
        if self.staged.len() >= self.wire.room() {
            return Err(TransmitError::Busy);
        }
        self.staged.push([head, body].concat().as_slice().into());
        Ok(())
    }

    pub(crate) fn has_unread(&self) -> bool {
        self.wire.with(|state| !state.requests.is_empty())
    }

    pub(crate) fn pop_response(&mut self, out: &mut BytesMut) -> Result<bool, ChannelError> {
        let response = self.wire.with(|state| {
            state.response_receives += 1;
            if state.corrupt {
                return Err(ChannelError::Datagram { len: 1 });
            }
            Ok(state.responses.pop_front())
        })?;
        Ok(take(response, out))
    }

    pub(crate) fn pop_event(&mut self, out: &mut BytesMut) -> Result<bool, ChannelError> {
        Ok(take(self.wire.with(|state| state.next_event()), out))
    }

    pub(crate) fn poll_rung(&self, cx: &mut Context<'_>) -> Poll<Result<Rung, ChannelError>> {
        self.wire.poll_rung(cx)
    }

    /// Over sockets it is a daemon that does not count its responses.
    pub(crate) fn may_have_response(&self) -> bool {
        self.connection_type() == ConnectionType::Shm
    }

    pub(crate) fn has_event(&self) -> bool {
        self.wire.with(|state| !state.events.is_empty())
    }

    pub(crate) fn deregister_events(&mut self) {
        self.wire.with(|state| {
            state.registered = false;
            state.deregistrations += 1;
        });
    }

    #[expect(clippy::unnecessary_wraps, reason = "the real one can fail")]
    pub(crate) fn register_events(&mut self) -> std::io::Result<()> {
        self.wire.with(|state| state.registered = true);
        Ok(())
    }

    pub(crate) fn drain_wakeups(&mut self) -> Result<(), ChannelError> {
        self.wire.with(|state| {
            state.backlogs.push(state.events.len());
            if state.ended { Err(ChannelError::Closed) } else { Ok(()) }
        })
    }

    /// Nothing rings for a foreign event loop.
    pub(crate) fn poll_fds(&self) -> impl Iterator<Item = BorrowedFd<'_>> {
        std::iter::empty()
    }

    pub(crate) fn has_to_linger(&self, owed: usize) -> bool {
        owed > 0 && self.connection_type() == ConnectionType::Socket
    }

    pub(crate) fn remove_files(&mut self) {
        self.wire.with(|state| state.removals += 1);
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.wire.part();
    }
}

fn take(message: Option<BytesMut>, out: &mut BytesMut) -> bool {
    let Some(message) = message else { return false };
    *out = message;
    true
}

/// Requests arrive when it ends, all at once.
#[derive(Debug)]
pub(crate) struct Transmit<'a> {
    connection: &'a mut Connection,
    finished: bool,
}

impl Transmit<'_> {
    pub(crate) fn push(&mut self, head: &[u8], body: &[u8]) -> Result<(), TransmitError> {
        self.connection.stage(head, body)
    }

    pub(crate) fn finish(mut self) -> Result<(), ChannelError> {
        self.finished = true;
        self.connection.commit()
    }
}

impl Drop for Transmit<'_> {
    fn drop(&mut self) {
        if !self.finished {
            let _ = self.connection.commit();
        }
    }
}
