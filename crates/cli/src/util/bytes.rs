//! Bytes that may be text, and may be anything else: for people, for programs, and as corosync's tools
//! print them.

use std::ffi::c_char;
use std::fmt::{Display, Write};

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
pub(crate) use quorate_support::escape::unescaped;
use quorate_support::input::excerpt_bytes;
use serde_json::Value as Json;

/// For people: in quotes, with an escape for each byte that is no text. It has no line break, and
/// different bytes look different.
pub(crate) fn quoted(bytes: &[u8]) -> String {
    let mut text = String::from("\"");
    for chunk in bytes.utf8_chunks() {
        for char in chunk.valid().chars() {
            match char {
                '\'' => text.push(char),
                _ => text.extend(char.escape_debug()),
            }
        }
        chunk.invalid().iter().for_each(|byte| push(&mut text, format_args!("\\x{byte:02x}")));
    }
    text + "\""
}

/// Like [`quoted`], for input in an error: the middle of a long one is left out.
pub(crate) fn quoted_excerpt(bytes: &[u8]) -> String {
    quoted(&excerpt_bytes(bytes))
}

/// As corosync's tools print bytes: ASCII as it is, and others as `\x00`. Where C's `char` has a sign, as
/// on x86-64, bytes from 0x80 on have six digits more: `\xFFFFFF80`.
pub(crate) fn escaped(bytes: &[u8]) -> String {
    let mut text = String::new();
    for &byte in bytes {
        match byte {
            b'\\' => text.push_str("\\\\"),
            b' '..=b'~' => text.push(byte.into()),
            _ => {
                let char = i32::from(c_char::from_ne_bytes([byte]));
                push(&mut text, format_args!("\\x{char:02X}"));
            }
        }
    }
    text
}

/// For programs: text under the name that is asked for, other bytes as `base64` in its place.
pub(crate) fn text_or_base64(name: &str, bytes: &[u8]) -> (String, Json) {
    std::str::from_utf8(bytes).map_or_else(|_| base64(bytes), |text| (name.into(), text.into()))
}

/// For programs: bytes that are no text, even if they look like some.
pub(crate) fn base64(bytes: &[u8]) -> (String, Json) {
    ("base64".into(), BASE64_STANDARD.encode(bytes).into())
}

/// Makes foreign text safe for a terminal: control characters and bidirectional overrides become `\xNN`.
pub(crate) fn printable(foreign: impl Display) -> String {
    let mut text = String::new();
    for char in foreign.to_string().chars() {
        if char.is_control() || matches!(char, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}') {
            for byte in char.encode_utf8(&mut [0; 4]).bytes() {
                push(&mut text, format_args!("\\x{byte:02x}"));
            }
        } else {
            text.push(char);
        }
    }
    text
}

/// Decodes hexadecimal digits.
pub(crate) fn unhex(text: &str) -> Option<Bytes> {
    hex::decode(text).ok().map(Bytes::from)
}

fn push(text: &mut String, more: std::fmt::Arguments<'_>) {
    text.write_fmt(more).expect("a string takes any text");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn different_bytes_look_different() {
        for (bytes, text) in [
            (&b"it's \"text\""[..], r#""it's \"text\"""#),
            ("é\n\0".as_bytes(), r#""é\n\0""#),
            (b"a\xff\xc3", r#""a\xff\xc3""#),
            (br"a\xff", r#""a\\xff""#),
            (b"", r#""""#),
        ] {
            assert_eq!(quoted(bytes), text);
        }
    }

    #[test]
    fn hexadecimal_is_read_as_it_was_written() {
        assert_eq!(unhex(&hex::encode(b"\0\x9f\xff")), Some(Bytes::from_static(b"\0\x9f\xff")));
        assert_eq!((unhex("0"), unhex("0x"), unhex("+1")), (None, None, None));
    }

    #[test]
    fn escaped_names_are_read_back() {
        let all: Vec<u8> = (0..=255).collect();
        for name in [&all[..], b"crmd\0", br"a\x00", b"\xffFFFF80"] {
            assert_eq!(unescaped(escaped(name).as_bytes()), name);
        }
        assert_eq!(unescaped(br"a\b\x4"), br"a\b\x4");
        assert_eq!(printable("ä\x1b[2J\0\u{9b}"), r"ä\x1b[2J\x00\xc2\x9b");
    }

    #[test]
    fn programs_get_text_or_base64() {
        let text = text_or_base64("text", "é\n".as_bytes());
        assert_eq!(text, ("text".into(), "é\n".into()));
        assert_eq!(text_or_base64("text", b"\0\xff"), ("base64".into(), "AP8=".into()));
    }
}
