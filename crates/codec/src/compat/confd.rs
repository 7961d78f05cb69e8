use std::fmt;
use std::ops::Deref;
use std::time::Instant;

use bytes::{Bytes, BytesMut};
use tokio_util::codec::{Decoder, Encoder};

use crate::DecodeError;
use crate::confd_ha::access::AccessCheck;
use crate::confd_ha::frame::next_frame;
use crate::confd_ha::session::{Answered, Closed, EventSession, HaSession, SessionError};
use crate::confd_ha::{Answer, Order};
use crate::limits::MAX_FRAME;

#[doc(hidden)]
#[deprecated(note = "use `AccessCheck::message_len`")]
pub const CHALLENGE_LEN: usize = 17;

#[expect(non_upper_case_globals, reason = "these stand in for variants")]
impl AccessCheck {
    #[doc(hidden)]
    #[deprecated(note = "use `None`")]
    pub const Without: Option<Self> = None;
    #[doc(hidden)]
    #[deprecated(note = "use `Some(AccessCheck::Md5)`")]
    pub const WantChallenge: Option<Self> = Some(Self::Md5);
}

#[doc(hidden)]
#[deprecated(note = "use `bytes::Bytes`")]
#[derive(Clone, Eq, Hash, PartialEq)]
pub struct ShortBytes(Box<[u8]>);

impl ShortBytes {
    pub fn new(bytes: &[u8]) -> Self {
        Self(bytes.into())
    }

    pub fn as_bytes(&self) -> &[u8] {
        &self.0
    }

    pub fn as_str(&self) -> Option<&str> {
        std::str::from_utf8(self).ok()
    }
}

impl Deref for ShortBytes {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        &self.0
    }
}

impl From<&str> for ShortBytes {
    fn from(text: &str) -> Self {
        Self::new(text.as_bytes())
    }
}

impl From<&[u8]> for ShortBytes {
    fn from(bytes: &[u8]) -> Self {
        Self::new(bytes)
    }
}

impl From<ShortBytes> for Bytes {
    fn from(bytes: ShortBytes) -> Self {
        bytes.0.into()
    }
}

impl fmt::Debug for ShortBytes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "\"{}\"", self.escape_ascii())
    }
}

impl fmt::Display for ShortBytes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&String::from_utf8_lossy(self))
    }
}

#[doc(hidden)]
#[deprecated(note = "use `FrameCodec`")]
pub fn write_frame(out: &mut Vec<u8>, content: impl FnOnce(&mut Vec<u8>)) {
    let mut writer = super::Writer::new(out);
    writer.u32_be(0);
    content(writer.out);
    writer.patch(0, &u32::try_from(writer.offset() - 4).unwrap_or(u32::MAX).to_be_bytes());
}

#[doc(hidden)]
#[deprecated(note = "use `FrameCodec`")]
#[derive(Debug, Default)]
pub struct FrameBuffer {
    received: BytesMut,
    space: Vec<u8>,
    frame: Option<Vec<u8>>,
}

#[doc(hidden)]
impl FrameBuffer {
    pub fn new() -> Self {
        Self::default()
    }

    pub fn feed(&mut self, bytes: &[u8]) {
        self.received.extend_from_slice(bytes);
    }

    pub fn space(&mut self) -> &mut [u8] {
        self.space.resize(4096, 0);
        &mut self.space
    }

    pub fn advance(&mut self, filled: usize) {
        self.received.extend(self.space.iter().take(filled));
    }

    pub fn pending(&self) -> usize {
        self.received.len()
    }

    pub fn next_frame(&mut self) -> Result<Option<&[u8]>, DecodeError> {
        self.frame = next_frame(&mut self.received, MAX_FRAME)?.map(Vec::from);
        Ok(self.frame.as_deref())
    }
}

#[doc(hidden)]
#[deprecated(note = "use `SessionError`")]
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
#[non_exhaustive]
pub enum NotReady {
    #[error("the previous command is still in flight")]
    Waiting,
    #[error(transparent)]
    Closed(#[from] Closed),
    #[error("the command exceeds the frame limit")]
    TooLong,
}

/// What the deprecated methods of [`HaSession`] keep on behalf of their caller.
#[derive(Debug, Default)]
pub(crate) struct Buffered {
    input: FrameBuffer,
    deadline: Option<Instant>,
}

impl HaSession {
    #[doc(hidden)]
    #[deprecated(note = "use `Encoder::encode`")]
    pub fn order(
        &mut self,
        order: &Order,
        deadline: Option<Instant>,
        out: &mut Vec<u8>,
    ) -> Result<Answer, NotReady> {
        if !self.owes_answer() && self.buffered.input.pending() > 0 {
            self.close(Closed::Unsolicited);
        }
        let mut encoded = BytesMut::new();
        self.encode(order, &mut encoded).map_err(|error| match error {
            SessionError::Closed(closed) => NotReady::Closed(closed),
            SessionError::TooLong(_) => NotReady::TooLong,
            _ => NotReady::Waiting,
        })?;
        out.extend_from_slice(&encoded);
        self.buffered.deadline = deadline;
        Ok(order.answer())
    }

    #[doc(hidden)]
    #[deprecated(note = "use `Decoder::decode`")]
    pub fn space(&mut self) -> &mut [u8] {
        self.buffered.input.space()
    }

    #[doc(hidden)]
    #[deprecated(note = "use `Decoder::decode`")]
    pub fn advance(&mut self, filled: usize) {
        self.buffered.input.advance(filled);
    }

    #[doc(hidden)]
    #[deprecated(note = "use `Decoder::decode`")]
    pub fn poll(&mut self, now: Instant) -> Result<Option<Answered>, Closed> {
        let mut input = std::mem::take(&mut self.buffered.input.received);
        // A decoding error closes the session, and is reported below.
        let answered = self.decode(&mut input).ok().flatten();
        self.buffered.input.received = input;
        if let Some(Answered::Malformed(error)) = &answered {
            self.close(Closed::Malformed(error.clone()));
        } else if self.deadline().is_some_and(|deadline| deadline <= now) {
            self.close(Closed::TimedOut);
        }
        self.closed().cloned().map_or(Ok(answered), Err)
    }

    #[doc(hidden)]
    #[deprecated(note = "keep the deadline in the caller")]
    pub fn deadline(&self) -> Option<Instant> {
        self.buffered.deadline.filter(|_| self.owes_answer())
    }

    #[doc(hidden)]
    #[deprecated(note = "use `Decoder::decode_eof`")]
    pub fn eof(&mut self) -> Closed {
        let eof = if self.buffered.input.pending() > 0 { Closed::EofInFrame } else { Closed::Eof };
        self.close(eof.clone());
        self.closed().cloned().unwrap_or(eof)
    }

    #[doc(hidden)]
    #[deprecated(note = "decode and discard the answer; see `owes_answer`")]
    pub fn abandon(&mut self) {
        if self.owes_answer() {
            self.close(Closed::Abandoned);
        }
    }
}

impl EventSession {
    #[doc(hidden)]
    #[deprecated(note = "use `blocks_ha`")]
    pub fn holds_up(&self) -> bool {
        self.blocks_ha()
    }
}
