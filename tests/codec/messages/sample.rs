use std::fmt::Debug;

use bytes::BytesMut;
use quorate_codec::qb::header::ResponseHeader;
use quorate_codec::qb::service::Service;
use quorate_codec::{DecodeError, Fields};

/// A marker value that no field has by accident.
pub(crate) const MARK: u32 = 0x1234_5678;
pub(crate) const MARK64: u64 = 0x1122_3344_5566_7788;

/// A message, its length including the header, and the bytes expected at some offsets.
pub(crate) struct Sample<M> {
    pub(crate) message: M,
    len: usize,
    fields: Vec<(usize, Vec<u8>)>,
    /// Whether the length depends on the buffer that the client has provided. Such a message may be
    /// padded or truncated.
    pub(crate) has_room: bool,
}

/// Expects `number` at `offset`, in native byte order.
pub(crate) fn u32_at(offset: usize, number: u32) -> (usize, Vec<u8>) {
    (offset, number.to_ne_bytes().to_vec())
}

pub(crate) fn u64_at(offset: usize, number: u64) -> (usize, Vec<u8>) {
    (offset, number.to_ne_bytes().to_vec())
}

pub(crate) fn text_at(offset: usize, text: &str) -> (usize, Vec<u8>) {
    (offset, text.as_bytes().to_vec())
}

impl<M> Sample<M> {
    pub(crate) fn new(
        message: M,
        len: usize,
        fields: impl IntoIterator<Item = (usize, Vec<u8>)>,
    ) -> Self {
        Self { message, len, fields: fields.into_iter().collect(), has_room: false }
    }

    pub(crate) fn with_room(self) -> Self {
        Self { has_room: true, ..self }
    }
}

impl<M: Debug + PartialEq> Sample<M> {
    /// Checks that the message has the expected layout and round-trips, and that no proper prefix
    /// decodes. Returns the encoding with one extra byte, which the header's size includes.
    pub(crate) fn check(
        &self,
        encode: impl Fn(&M, &mut BytesMut),
        decode: impl Fn(&[u8]) -> Result<M, DecodeError>,
    ) -> Vec<u8> {
        let Self { message, len, fields, has_room } = self;
        let mut bytes = BytesMut::from(&[0xee; 3][..]);
        encode(message, &mut bytes);
        let bytes = bytes.split_off(3);
        assert_eq!(bytes.len(), *len, "{message:?}");
        for (offset, expected) in fields {
            let found = &bytes[*offset..offset + expected.len()];
            assert_eq!(found, expected, "{message:?} @{offset}");
        }
        assert_eq!(decode(&bytes).as_ref(), Ok(message));
        check_edges(&bytes, !has_room, decode)
    }
}

/// Checks that no proper prefix of a message decodes. With `has_one_length`, that also holds if the
/// header's size matches the prefix. Returns the message with one extra byte, which the header's
/// size includes.
fn check_edges<M: Debug>(
    bytes: &[u8],
    has_one_length: bool,
    decode: impl Fn(&[u8]) -> Result<M, DecodeError>,
) -> Vec<u8> {
    for len in 0..bytes.len() {
        let error = decode(&bytes[..len]).unwrap_err();
        assert!(error.offset() <= len, "{error}");
        if len >= 16 && has_one_length {
            let mut short = bytes[..len].to_vec();
            short[8..12].copy_from_slice(&u32::try_from(len).unwrap().to_ne_bytes());
            assert!(decode(&short).is_err(), "prefix of {len} bytes");
        }
    }
    let mut long = bytes.to_vec();
    long.push(0);
    assert_eq!(decode(&long).unwrap_err().field(), "size");
    let len = u32::try_from(long.len()).unwrap();
    long[8..12].copy_from_slice(&len.to_ne_bytes());
    long
}

/// Decodes a successful response as a client does.
pub(crate) fn decode_reply<S: Service>(bytes: &[u8]) -> Result<S::Reply, DecodeError> {
    let header = ResponseHeader::decode(&mut Fields::new("response", bytes))?;
    S::decode_reply(header.id, &mut bytes.into())
}

/// Decodes an event as a client does.
pub(crate) fn decode_event<S: Service>(bytes: &[u8]) -> Result<S::Event, DecodeError> {
    S::decode_event(&mut bytes.into())
}

/// Checks every request, reply and event of a service, and the lengths of its error responses. A
/// daemon ignores trailing bytes after a request; a client rejects them after replies and events.
macro_rules! check_all {
    ($service:ident, $Service:ident, $requests:expr, $replies:expr, $events:expr, $errors:expr) => {
        #[test]
        fn requests_round_trip() {
            use quorate_codec::$service::Request;
            for sample in $requests {
                let long = sample.check(Request::encode, Request::decode);
                assert_eq!(Request::decode(&long).as_ref(), Ok(&sample.message));
            }
        }

        #[test]
        fn replies_round_trip() {
            use quorate_codec::$service::{Reply, Response, $Service};
            let decode =
                |bytes: &[u8]| Ok(Response::decode(bytes)?.result.expect("it announces success"));
            for sample in $replies {
                for decode in [decode, super::sample::decode_reply::<$Service>] {
                    let long = sample.check(Reply::encode, decode);
                    assert_eq!(decode(&long).is_ok(), sample.has_room, "{:?}", sample.message);
                }
            }
        }

        #[test]
        fn events_round_trip() {
            use quorate_codec::$service::{Event, $Service};
            for sample in $events {
                for decode in [Event::decode, super::sample::decode_event::<$Service>] {
                    let long = sample.check(Event::encode, decode);
                    assert!(decode(&long).is_err(), "{:?}: a byte too many", sample.message);
                }
            }
        }

        #[test]
        fn body_of_an_error_reply_is_ignored() {
            use quorate_codec::qb::CsError;
            use quorate_codec::$service::{Reply, Response, ResponseId};
            for id in ResponseId::KNOWN {
                let mut bytes = bytes::BytesMut::new();
                Reply::encode_error(*id, CsError::NotExist, &mut bytes);
                let longer = $errors.iter().find(|(longer, _)| longer == id);
                assert_eq!(bytes.len(), longer.map_or(24, |(_, len)| *len), "{id:?}");
                bytes[24..].fill(0xaa);
                let response = Response { id: *id, result: Err(CsError::NotExist) };
                assert_eq!(Response::decode(&bytes), Ok(response));
            }
        }

        #[test]
        fn unknown_messages_round_trip() {
            use quorate_codec::qb::{CsError, UnknownEvent, UnknownRequest};
            use quorate_codec::$service::{Event, Request};
            let body = bytes::Bytes::from_static(b"12345678");
            let mut bytes = bytes::BytesMut::new();
            let request = Request::Unknown(UnknownRequest { id: -7, body: body.clone() });
            request.encode(&mut bytes);
            assert_eq!((request.id().code(), Request::decode(&bytes)), (-7, Ok(request)));
            bytes.clear();
            let event = Event::Unknown(UnknownEvent::new(99, CsError::Library, body));
            event.encode(&mut bytes);
            assert_eq!((event.id().code(), Event::decode(&bytes)), (99, Ok(event)));
        }
    };
}

pub(crate) use check_all;
