//! How a key or a prefix lies in a message: its length in 16 bits, padding, then 256 bytes, which the
//! daemon reads up to the first NUL.

use std::borrow::Cow;

use bytes::{Buf, BufMut};

use crate::{DecodeError, Fields, Problem};

/// Bytes of a name in a message.
pub(super) const LEN: usize = 264;

/// Room for the text and its terminating NUL.
const ROOM: usize = 256;

/// Appends a name of at most 255 bytes.
///
/// A client's name that is not UTF-8 grows when it is read. It is cut between two characters.
pub(super) fn write(name: &str, out: &mut impl BufMut) {
    let mut prefixes = (0..=name.len().min(ROOM - 1)).rev().filter_map(|len| name.get(..len));
    let name = prefixes.next().unwrap_or_default().as_bytes();
    out.put_u16_ne(u16::try_from(name.len()).unwrap_or_default());
    out.put_bytes(0, 6);
    out.put_slice(name);
    out.put_bytes(0, ROOM - name.len());
}

/// Reads a name of the daemon's, which may be empty.
pub(super) fn read<'a>(
    fields: &mut Fields<'a>,
    field: &'static str,
) -> Result<&'a str, DecodeError> {
    let offset = fields.offset();
    let len = fields.get(field, Buf::try_get_u16_ne)?;
    fields.skip(6)?;
    let text = fields.bytes(field, ROOM)?;
    let invalid = |expected| fields.error_at(field, offset, Problem::Form { expected });
    let Some((name, rest)) = text.split_at_checked(len.into()) else {
        return Err(invalid("at most 255 bytes"));
    };
    if rest.first() != Some(&0) || name.contains(&0) {
        return Err(invalid("text that ends with the first NUL"));
    }
    std::str::from_utf8(name).map_err(|_| invalid("text"))
}

/// Reads a name of a client's, as a daemon does: whatever length is announced, it is what comes before
/// the first NUL. Returns the announced length as well, which decides whether there is a name at all
/// where there need not be one.
///
/// No key has a character that is not ASCII, so that one is as good as another.
pub(super) fn read_asked<'a>(
    fields: &mut Fields<'a>,
    field: &'static str,
) -> Result<(u16, Cow<'a, str>), DecodeError> {
    let offset = fields.offset();
    let len = fields.get(field, Buf::try_get_u16_ne)?;
    fields.skip(6)?;
    let mut parts = fields.bytes(field, ROOM)?.splitn(2, |byte| *byte == 0);
    match (parts.next(), parts.next()) {
        (Some(name), Some(_)) => Ok((len, String::from_utf8_lossy(name))),
        _ => Err(fields.error_at(field, offset, Problem::Form { expected: "at most 255 bytes" })),
    }
}
