use bytes::BytesMut;

use super::{EventId, TestShutdown};
use crate::qb::UnknownEvent;
use crate::qb::header::ResponseHeader;
use crate::qb::message::{encode_response, read};
use crate::{DecodeError, Fields};

/// Where the header has its error, which is not always [`Ok`](crate::qb::CsError::Ok).
const ERROR: std::ops::Range<usize> = 16..20;

/// A message on the event channel.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Event {
    /// Asks whether the daemon may shut down.
    TestShutdown(TestShutdown),
    /// An unrecognized event.
    Unknown(UnknownEvent),
}

impl Event {
    /// Returns the event's id.
    pub fn id(&self) -> EventId {
        match self {
            Self::TestShutdown(_) => EventId::TestShutdown,
            Self::Unknown(unknown) => unknown.id.into(),
        }
    }

    /// Appends the message to `out`.
    pub fn encode(&self, out: &mut BytesMut) {
        match self {
            Self::TestShutdown(message) => {
                let start = out.len();
                encode_response(message, out);
                if let Some(error) = out.get_mut(start..).and_then(|event| event.get_mut(ERROR)) {
                    error.copy_from_slice(&message.status.code().to_ne_bytes());
                }
            }
            Self::Unknown(unknown) => unknown.encode(out),
        }
    }

    /// Decodes an event.
    ///
    /// # Errors
    ///
    /// Fails unless the input is exactly one event. An unknown id is not an error.
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut fields = Fields::new("event", bytes);
        let header = ResponseHeader::decode(&mut fields)?;
        match EventId::from(header.id) {
            EventId::TestShutdown => {
                let question: TestShutdown = read(&mut fields)?;
                fields.finish()?;
                Ok(Self::TestShutdown(TestShutdown { status: header.error, ..question }))
            }
            EventId::Unknown(_) => Ok(Self::Unknown(UnknownEvent::read(header, &mut fields))),
        }
    }
}
