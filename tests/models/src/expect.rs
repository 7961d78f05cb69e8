//! Assertions that apply to several kinds of message.

use std::fmt::Debug;

use quorate_codec::qb::CsError;
use quorate_codec::qb::header::ResponseHeader;
use quorate_codec::qb::service::Service;
use quorate_codec::{DecodeError, Fields};

/// Asserts that the error can be displayed, and that its offset is within the message.
pub(crate) fn names_a_place(error: &DecodeError, message: &[u8]) {
    let shown = error.to_string();
    assert!(error.offset() <= message.len(), "{shown}");
    let (message, field) = (error.message(), error.field());
    assert!(shown.starts_with(message) && shown.contains(field), "{shown}");
}

/// Asserts that encoding a message again only clears its padding. A boolean may also be normalized
/// to 1.
///
/// This is for messages whose fields have fixed offsets.
pub(crate) fn only_padding_differs(message: &[u8], again: &[u8]) {
    assert_eq!(message.len(), again.len(), "the length differs");
    for (offset, (before, after)) in message.iter().zip(again).enumerate() {
        let fine = after == before || *after <= 1;
        assert!(fine, "byte {offset} was {before:#04x} and is {after:#04x}");
    }
}

/// The same for a request, whose trailing bytes are ignored and not encoded again.
pub(crate) fn only_padding_and_the_rest_differ(request: &[u8], again: &[u8]) {
    /// The header's length field.
    const SIZE: std::ops::Range<usize> = 8..12;
    let mut known = request.get(..again.len()).expect("it is no longer than before").to_vec();
    known[SIZE].copy_from_slice(&again[SIZE]);
    only_padding_differs(&known, again);
}

/// Asserts that [`Service::decode_reply`], which clients call, gives the same result as the service's
/// `Response::decode`.
pub(crate) fn client_reads_reply<S: Service<Reply: PartialEq>>(
    message: &[u8],
    expected: Result<Result<S::Reply, CsError>, DecodeError>,
) {
    let header = ResponseHeader::decode(&mut Fields::new("response", message));
    // A session decodes a body only after a valid header that reports success.
    if let Ok(ResponseHeader { id, error: CsError::Ok }) = header {
        assert_same(S::decode_reply(id, &mut message.into()).map(Ok), expected);
    }
}

/// Asserts that [`Service::decode_event`], which clients call, gives the expected result.
pub(crate) fn client_reads_event<S: Service<Event: PartialEq>>(
    message: &[u8],
    expected: Result<S::Event, DecodeError>,
) {
    assert_same(S::decode_event(&mut message.into()), expected);
}

/// Like `assert_eq!`, but accepts cmap's NaN, which does not equal itself.
fn assert_same<T: Debug + PartialEq>(found: T, expected: T) {
    if found != expected {
        assert_eq!(format!("{found:?}"), format!("{expected:?}"), "a client reads it differently");
    }
}
