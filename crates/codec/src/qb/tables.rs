//! Tables of all messages of a service, one for each direction. What reads and writes "any message" follows
//! from them.
//!
//! The names in a table are those in the service's `RequestId`, `ResponseId` and `EventId`, which have to be
//! in the module above the table's.

/// Declares the requests of a service: each message, and the response that answers it.
macro_rules! requests {
    (
        $(#[$meta:meta])*
        pub enum $Request:ident {
            $( $(#[$doc:meta])* $Message:ident => $Response:ident, )+
        }
    ) => {
        $(#[$meta])*
        pub enum $Request {
            $( $(#[$doc])* $Message($Message), )+
            /// An unrecognized request.
            Unknown($crate::qb::UnknownRequest),
        }

        impl $Request {
            /// Returns the request id.
            #[inline]
            pub fn id(&self) -> super::RequestId {
                match self {
                    $( Self::$Message(_) => super::RequestId::$Message, )+
                    Self::Unknown(unknown) => unknown.id.into(),
                }
            }

            /// Returns the id of a successful response, or id 0 for an unknown request.
            #[inline]
            pub fn expects(&self) -> super::ResponseId {
                match self {
                    $( Self::$Message(_) => super::ResponseId::$Response, )+
                    Self::Unknown(_) => 0.into(),
                }
            }

            /// Appends the message to `out`.
            pub fn encode(&self, out: &mut bytes::BytesMut) {
                match self {
                    $( Self::$Message(message) => $crate::qb::message::encode_request(message, out), )+
                    Self::Unknown(unknown) => unknown.encode(out),
                }
            }

            /// Decodes a request. Trailing bytes are ignored, as by the daemon.
            ///
            /// # Errors
            ///
            /// Fails if the request is truncated or a field is malformed. An unknown id is not an
            /// error.
            pub fn decode(bytes: &[u8]) -> Result<Self, $crate::DecodeError> {
                let mut fields = $crate::Fields::new("request", bytes);
                let header = $crate::qb::header::RequestHeader::decode(&mut fields)?;
                Ok(match header.id.into() {
                    $( super::RequestId::$Message => {
                        Self::$Message($crate::qb::message::read(&mut fields)?)
                    } )+
                    super::RequestId::Unknown(id) => {
                        Self::Unknown($crate::qb::UnknownRequest::read(id, &fields))
                    }
                })
            }
        }
    };
}

/// Declares what the successful responses of a service carry.
macro_rules! replies {
    (
        $(#[$meta:meta])*
        pub enum $Reply:ident {
            $( $(#[$doc:meta])* $Id:ident($Message:ident), )+
        }
    ) => {
        $(#[$meta])*
        pub enum $Reply {
            $( $(#[$doc])* $Id($Message), )+
        }

        /// A message on the response channel.
        pub type Response = $crate::qb::Response<super::ResponseId, $Reply>;

        impl $crate::qb::ReadReply<super::ResponseId> for $Reply {
            #[inline(always)]
            fn read(
                id: super::ResponseId,
                mut fields: $crate::Fields<'_>,
            ) -> Result<Self, $crate::DecodeError> {
                let reply = match id {
                    $( super::ResponseId::$Id => {
                        Self::$Id($crate::qb::message::read(&mut fields)?)
                    } )+
                    super::ResponseId::Unknown(id) => {
                        return Err($crate::qb::header::unknown_response(id, &fields));
                    }
                };
                fields.finish()?;
                Ok(reply)
            }
        }

        impl $Reply {
            /// Appends a successful response with this reply to `out`.
            pub fn encode(&self, out: &mut bytes::BytesMut) {
                match self {
                    $( Self::$Id(message) => $crate::qb::message::encode_response(message, out), )+
                }
            }
        }
    };
}

/// Declares the events of a service.
macro_rules! events {
    (
        $(#[$meta:meta])*
        pub enum $Event:ident($EventId:ident) {
            $( $(#[$doc:meta])* $Id:ident($Message:ident), )+
        }
    ) => {
        $(#[$meta])*
        pub enum $Event {
            $( $(#[$doc])* $Id($Message), )+
            /// An unrecognized event.
            Unknown($crate::qb::UnknownEvent),
        }

        impl $Event {
            /// Returns the event id.
            pub fn id(&self) -> super::$EventId {
                match self {
                    $( Self::$Id(_) => super::$EventId::$Id, )+
                    Self::Unknown(unknown) => unknown.id.into(),
                }
            }

            /// Appends the message to `out`.
            pub fn encode(&self, out: &mut bytes::BytesMut) {
                match self {
                    $( Self::$Id(message) => $crate::qb::message::encode_response(message, out), )+
                    Self::Unknown(unknown) => unknown.encode(out),
                }
            }

            /// Decodes an event.
            ///
            /// # Errors
            ///
            /// Fails if `bytes` is not exactly one event. An unknown id is not an error.
            pub fn decode(bytes: &[u8]) -> Result<Self, $crate::DecodeError> {
                let mut fields = $crate::Fields::new("event", bytes);
                let header = $crate::qb::header::ResponseHeader::decode(&mut fields)?;
                let event = match header.id.into() {
                    $( super::$EventId::$Id => {
                        Self::$Id($crate::qb::message::read(&mut fields)?)
                    } )+
                    super::$EventId::Unknown(_) => {
                        return Ok(Self::Unknown($crate::qb::UnknownEvent::read(header, &mut fields)));
                    }
                };
                fields.finish()?;
                Ok(event)
            }
        }
    };
}

pub(crate) use {events, replies, requests};
