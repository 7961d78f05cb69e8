use bytes::{Buf, BufMut, Bytes, BytesMut};

use super::message::{EventId, put_response};
use super::{Confchg, Deliver, FlowControl, PartialDeliver, TotemConfchg};
use crate::qb::header::ResponseHeader;
use crate::{DecodeError, Fields};

/// A message on the event channel, including unrecognized ones.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Event {
    /// A member has sent a message.
    Deliver(Deliver),
    /// A member has sent a fragment of a message.
    PartialDeliver(PartialDeliver),
    /// Processes have joined or left the group.
    Confchg(Confchg),
    /// The ring has changed.
    TotemConfchg(TotemConfchg),
    /// The flow control state changed.
    FlowControl(FlowControl),
    /// An unrecognized event.
    Unknown(UnknownEvent),
}

/// An unrecognized event.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[non_exhaustive]
pub struct UnknownEvent {
    /// The event id.
    pub id: i32,
    /// The bytes after the header.
    pub body: Bytes,
}

impl UnknownEvent {
    /// Creates an event from its id and body.
    pub fn new(id: i32, body: impl Into<Bytes>) -> Self {
        Self { id, body: body.into() }
    }
}

impl Event {
    /// Decodes an event, which shares the input's memory.
    ///
    /// # Errors
    ///
    /// Fails if the event is malformed. An unknown id is not an error.
    #[inline]
    pub fn decode(bytes: &Bytes) -> Result<Self, DecodeError> {
        let mut fields = Fields::new("event", bytes);
        let header = ResponseHeader::decode(&mut fields)?;
        Ok(match EventId::from(header.id) {
            EventId::Deliver => Self::Deliver(Deliver::read(fields, bytes)?),
            EventId::PartialDeliver => Self::PartialDeliver(PartialDeliver::read(fields, bytes)?),
            EventId::Confchg => Self::Confchg(Confchg::read(fields, bytes)?),
            EventId::TotemConfchg => Self::TotemConfchg(TotemConfchg::read(fields)?),
            EventId::FlowControl => Self::FlowControl(FlowControl::read(fields)?),
            EventId::Unknown(id) => {
                Self::Unknown(UnknownEvent { id, body: bytes.slice(fields.offset()..) })
            }
        })
    }

    /// Like [`decode`](Self::decode), for a process that knows its group: the `group` of a
    /// [`Deliver`] is left empty.
    ///
    /// Its payload is the only part of the message that is kept.
    ///
    /// # Errors
    ///
    /// Fails if it is malformed.
    #[inline]
    pub fn decode_for_member(mut bytes: Bytes) -> Result<Self, DecodeError> {
        let mut fields = Fields::new("event", &bytes);
        let header = ResponseHeader::decode(&mut fields)?;
        if EventId::from(header.id) != EventId::Deliver {
            return Self::decode(&bytes);
        }
        let (_, from, start) = Deliver::head(fields)?;
        bytes.advance(start);
        Ok(Self::Deliver(Deliver { group: Bytes::new(), from, payload: bytes }))
    }

    /// Appends the message.
    pub fn encode(&self, out: &mut BytesMut) {
        match self {
            Self::Deliver(event) => event.encode(out),
            Self::PartialDeliver(event) => event.encode(out),
            Self::Confchg(event) => event.encode(out),
            Self::TotemConfchg(event) => event.encode(out),
            Self::FlowControl(event) => event.encode(out),
            Self::Unknown(UnknownEvent { id, body }) => {
                put_response(*id, body.len(), out);
                out.put_slice(body);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::Address;
    use super::*;
    use crate::corosync::NodeId;

    #[test]
    fn a_member_is_told_all_but_its_group() {
        let from = Address::new(NodeId::new(1), 2);
        let deliver = |group| Deliver { group, from, payload: "payload".into() };
        let mut bytes = BytesMut::new();
        Event::Deliver(deliver("group".into())).encode(&mut bytes);
        let bytes = bytes.freeze();
        let event = Event::decode_for_member(bytes.clone());
        assert_eq!(event, Ok(Event::Deliver(deliver(Bytes::new()))));
        for len in 0..bytes.len() {
            let cut = bytes.slice(..len);
            assert_eq!(Event::decode_for_member(cut.clone()), Event::decode(&cut));
        }
    }
}
