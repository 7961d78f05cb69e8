//! Assertions that apply to several kinds of message.

use quorate_codec::DecodeError;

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
