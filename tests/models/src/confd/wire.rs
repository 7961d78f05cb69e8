use std::collections::VecDeque;

use bytes::{Bytes, BytesMut};

use quorate_codec::confd_ha::session::Closed;
use quorate_codec::limits::MAX_FRAME;

/// What a daemon has sent, as seen from both ends of the connection.
#[derive(Debug, Default)]
pub(super) struct Wire {
    /// Sent and not delivered.
    under_way: VecDeque<u8>,
    /// Delivered, and not yet consumed as a frame.
    delivered: Vec<u8>,
}

/// What the delivered bytes start with.
#[derive(Debug)]
pub(super) enum Next {
    /// An incomplete frame.
    Incomplete,
    /// A frame that exceeds the size limit.
    TooLong,
    /// The content of a frame.
    Frame(Bytes),
}

impl Wire {
    /// Queues bytes from the daemon.
    pub(super) fn send(&mut self, bytes: &[u8]) {
        self.under_way.extend(bytes);
    }

    /// Delivers at most `len` bytes into the client's buffer; returns how many.
    pub(super) fn deliver(&mut self, len: usize, received: &mut BytesMut) -> usize {
        let len = len.min(self.under_way.len());
        let before = self.delivered.len();
        self.delivered.extend(self.under_way.drain(..len));
        received.extend_from_slice(self.delivered.get(before..).unwrap_or_default());
        len
    }

    /// Whether all delivered bytes have been consumed as frames.
    pub(super) fn is_silent(&self) -> bool {
        self.delivered.is_empty()
    }

    /// Takes the next frame, as the reference implementation.
    pub(super) fn next_frame(&mut self) -> Next {
        let Some((prefix, rest)) = self.delivered.split_first_chunk::<4>() else {
            return Next::Incomplete;
        };
        let len = usize::try_from(u32::from_be_bytes(*prefix)).unwrap_or(usize::MAX);
        if len > MAX_FRAME {
            return Next::TooLong;
        }
        let Some(frame) = rest.get(..len).map(Bytes::copy_from_slice) else {
            return Next::Incomplete;
        };
        self.delivered.drain(..4 + len);
        Next::Frame(frame)
    }

    /// Returns the reason for the close if the connection ended now, between frames or within one.
    pub(super) fn end(&self) -> Closed {
        if self.is_silent() { Closed::Eof } else { Closed::EofInFrame }
    }
}
