//! Deprecated names. Each deprecation note names the replacement.

#![expect(deprecated, reason = "deprecated items refer to each other")]

use std::os::fd::AsFd;
use std::task::{Context, Poll};
use std::time::Duration;

use quorate_codec::votequorum::Votequorum;
use rustix::event::{PollFd, PollFlags, Timespec, poll};

use crate::engine::{Builder, Client, ErrorKind};
use crate::sockets::{datagram_readable, poll_bytes, stream_writable};
use crate::transport::Transport;
use crate::{ChannelError, Connection};

#[expect(non_upper_case_globals, reason = "these stand in for variants")]
impl ErrorKind {
    #[doc(hidden)]
    #[deprecated(note = "use `Unavailable`")]
    pub const NoServer: Self = Self::Unavailable;
    #[doc(hidden)]
    #[deprecated(note = "use `AccessDenied`")]
    pub const Access: Self = Self::AccessDenied;
    #[doc(hidden)]
    #[deprecated(note = "use `Untrusted`")]
    pub const UntrustedServer: Self = Self::Untrusted;
    #[doc(hidden)]
    #[deprecated(note = "use `System`")]
    pub const Connect: Self = Self::System;
    #[doc(hidden)]
    #[deprecated(note = "use `Refused`")]
    pub const Status: Self = Self::Refused;
    #[doc(hidden)]
    #[deprecated(note = "use `InvalidInput`")]
    pub const InvalidArgument: Self = Self::InvalidInput;
}

impl<T: From<Client<Votequorum>>> Builder<Votequorum, T> {
    #[doc(hidden)]
    #[deprecated(note = "use `DEFAULT_CALL_TIMEOUT`")]
    pub const DEFAULT_TIMEOUT: Duration = Self::DEFAULT_CALL_TIMEOUT;

    #[doc(hidden)]
    #[deprecated(note = "use `call_timeout`")]
    #[must_use]
    pub fn timeout(self, timeout: impl Into<Option<Duration>>) -> Self {
        self.call_timeout(timeout)
    }
}

#[doc(hidden)]
#[deprecated(note = "use `Connection::remove_files`")]
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
#[non_exhaustive]
pub enum Leftovers {
    Gone,
    Remain,
}

impl Connection {
    #[doc(hidden)]
    #[deprecated(note = "use `drain_wakeups`")]
    pub fn hush(&mut self) -> Result<(), ChannelError> {
        self.drain_wakeups()
    }

    #[doc(hidden)]
    #[deprecated(note = "use `remove_files`")]
    pub fn remove_leftovers(&self) -> Leftovers {
        let mut setup = [PollFd::from_borrowed_fd(self.setup.as_fd(), PollFlags::RDHUP)];
        if matches!(poll(&mut setup, Some(&Timespec::default())), Ok(1..)) {
            self.transport.remove_files();
        } else if matches!(self.transport, Transport::Shm(_)) {
            return Leftovers::Remain;
        }
        Leftovers::Gone
    }

    #[doc(hidden)]
    #[deprecated(note = "use `poll_rung`")]
    pub fn poll_answered(&self, cx: &mut Context<'_>) -> Poll<Result<(), ChannelError>> {
        ready_if(match &self.transport {
            Transport::Shm(_) => !self.muted && stream_writable(&self.setup, cx)?,
            Transport::Socket(sockets) => datagram_readable(sockets.response_socket(), cx)?,
        })
    }

    #[doc(hidden)]
    #[deprecated(note = "use `poll_rung`")]
    pub fn poll_announced(&self, cx: &mut Context<'_>) -> Poll<Result<(), ChannelError>> {
        let mut announced = !self.muted && poll_bytes(&self.setup, cx)?;
        if let Transport::Socket(sockets) = &self.transport {
            announced |= datagram_readable(sockets.event_socket(), cx)?;
        }
        ready_if(announced)
    }

    /// Over shared memory, keeps `poll_answered` and `poll_announced` pending until `unmute`.
    #[doc(hidden)]
    #[deprecated(note = "a connection that is not polled needs no muting")]
    pub fn mute(&mut self) -> Result<(), ChannelError> {
        self.muted = matches!(self.transport, Transport::Shm(_));
        Ok(())
    }

    #[doc(hidden)]
    #[deprecated(note = "a connection that is not polled needs no muting")]
    pub fn unmute(&mut self) -> Result<(), ChannelError> {
        self.muted = false;
        Ok(())
    }

    #[doc(hidden)]
    #[deprecated(note = "a connection that is not polled needs no muting")]
    pub fn is_muted(&self) -> bool {
        self.muted
    }
}

fn ready_if(ready: bool) -> Poll<Result<(), ChannelError>> {
    if ready { Poll::Ready(Ok(())) } else { Poll::Pending }
}

#[doc(hidden)]
impl From<rustix::io::Errno> for ChannelError {
    fn from(source: rustix::io::Errno) -> Self {
        Self::from_errno(source)
    }
}
