//! Backslash escapes in names.

use std::ffi::c_char;

/// Unescapes a name printed by `corosync-cpgtool` or `quorate`, which use `\\` and `\xNN`.
///
/// Where C's `char` is signed, 0x80 is also `\xFFFFFF80`. A backslash that starts no escape stands for
/// itself.
pub fn unescaped(mut text: &[u8]) -> Vec<u8> {
    let mut bytes = Vec::new();
    while let Some((&first, rest)) = text.split_first() {
        let (byte, rest) = hex_after(text, br"\xFFFFFF")
            .filter(|(byte, _)| c_char::MIN != 0 && !byte.is_ascii())
            .or_else(|| hex_after(text, br"\x"))
            .or_else(|| Some((b'\\', text.strip_prefix(br"\\")?)))
            .unwrap_or((first, rest));
        bytes.push(byte);
        text = rest;
    }
    bytes
}

fn hex_after<'a>(text: &'a [u8], prefix: &[u8]) -> Option<(u8, &'a [u8])> {
    let (digits, rest) = text.strip_prefix(prefix)?.split_first_chunk()?;
    let [high, low] = digits.map(|digit| char::from(digit).to_digit(16));
    Some((u8::try_from(high? * 16 + low?).ok()?, rest))
}
