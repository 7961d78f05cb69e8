use std::borrow::Borrow;
use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

use bytes::BufMut;

use super::name;
use crate::qb::layout::Field;
use crate::{DecodeError, Fields};

/// A cmap key: 3 to 255 characters from `A-Z a-z 0-9 . _ - / :`.
///
/// The daemon refuses any other name with `CS_ERR_NAME_TOO_LONG`. In a message, a key takes 264
/// bytes: its length as a `u16`, padding, and from offset 8 the text, which ends with a NUL.
///
/// ```
/// # use quorate_codec::cmap::Key;
/// let key: Key = "totem.token".parse()?;
/// assert_eq!(key.as_str(), "totem.token");
/// assert!("no spaces".parse::<Key>().is_err());
/// # Ok::<(), quorate_codec::cmap::InvalidKey>(())
/// ```
#[derive(Clone, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
#[doc(alias = "CMAP_KEYNAME_MAXLEN")]
#[doc(alias = "CMAP_KEYNAME_MINLEN")]
pub struct Key(Arc<str>);

/// A key prefix of up to 255 characters. The empty prefix matches every key.
///
/// Matching ignores dots: `tes` matches `test.x`.
#[derive(Clone, Debug, Default, Eq, Hash, Ord, PartialEq, PartialOrd)]
pub struct Prefix(Arc<str>);

/// The error returned for an invalid key or prefix.
#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
#[error(
    "a cmap key has 3 to 255 characters, a prefix at most 255; allowed are A-Z a-z 0-9 . _ - / :"
)]
pub struct InvalidKey;

/// Most bytes of a key: `CMAP_KEYNAME_MAXLEN`.
const MAX: usize = 255;

/// Fewest bytes of a key: `CMAP_KEYNAME_MINLEN`.
const MIN: usize = 3;

fn are_valid(text: &str) -> bool {
    let is_valid = |byte: u8| byte.is_ascii_alphanumeric() || b"._-/:".contains(&byte);
    text.len() <= MAX && text.bytes().all(is_valid)
}

impl Key {
    /// Creates a key.
    ///
    /// # Errors
    ///
    /// Fails unless the name has 3 to 255 valid characters.
    pub fn new(text: &str) -> Result<Self, InvalidKey> {
        (text.len() >= MIN && are_valid(text)).then(|| Self(text.into())).ok_or(InvalidKey)
    }

    /// Returns the name.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// A name without characters, which no key has.
    pub(super) fn none() -> Self {
        Self("".into())
    }

    /// Reads a key of the daemon's.
    pub(super) fn read(fields: &mut Fields<'_>) -> Result<Self, DecodeError> {
        name::read(fields, "key_name").map(|name| Self(name.into()))
    }
}

impl Prefix {
    /// Returns the empty prefix, which matches every key.
    pub fn all() -> Self {
        Self::default()
    }

    /// Creates a prefix.
    ///
    /// # Errors
    ///
    /// Fails if the text is too long or contains an invalid character.
    pub fn new(text: &str) -> Result<Self, InvalidKey> {
        are_valid(text).then(|| Self(text.into())).ok_or(InvalidKey)
    }

    /// Returns the text.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

/// A key that a client asks about. Which characters it may have is for the daemon to check.
impl Field for Key {
    const LEN: usize = name::LEN;

    fn put(&self, out: &mut impl BufMut) {
        name::write(&self.0, out);
    }

    fn take(fields: &mut Fields<'_>, field: &'static str) -> Result<Self, DecodeError> {
        name::read_asked(fields, field).map(|(_, name)| Self((*name).into()))
    }
}

impl Field for Prefix {
    const LEN: usize = name::LEN;

    fn put(&self, out: &mut impl BufMut) {
        name::write(&self.0, out);
    }

    fn take(fields: &mut Fields<'_>, field: &'static str) -> Result<Self, DecodeError> {
        let (len, name) = name::read_asked(fields, field)?;
        Ok(if len == 0 { Self::all() } else { Self((*name).into()) })
    }
}

impl FromStr for Key {
    type Err = InvalidKey;

    fn from_str(text: &str) -> Result<Self, InvalidKey> {
        Self::new(text)
    }
}

impl FromStr for Prefix {
    type Err = InvalidKey;

    fn from_str(text: &str) -> Result<Self, InvalidKey> {
        Self::new(text)
    }
}

/// Lets client methods accept a string, and report an invalid key as their own error.
impl TryFrom<&str> for Key {
    type Error = InvalidKey;

    fn try_from(text: &str) -> Result<Self, InvalidKey> {
        Self::new(text)
    }
}

/// Lets client methods accept a string, and report an invalid prefix as their own error.
impl TryFrom<&str> for Prefix {
    type Error = InvalidKey;

    fn try_from(text: &str) -> Result<Self, InvalidKey> {
        Self::new(text)
    }
}

impl TryFrom<&Self> for Key {
    type Error = InvalidKey;

    fn try_from(key: &Self) -> Result<Self, InvalidKey> {
        Ok(key.clone())
    }
}

impl TryFrom<String> for Key {
    type Error = InvalidKey;

    fn try_from(text: String) -> Result<Self, InvalidKey> {
        Self::new(&text)
    }
}

impl TryFrom<&String> for Key {
    type Error = InvalidKey;

    fn try_from(text: &String) -> Result<Self, InvalidKey> {
        Self::new(text)
    }
}

impl TryFrom<String> for Prefix {
    type Error = InvalidKey;

    fn try_from(text: String) -> Result<Self, InvalidKey> {
        Self::new(&text)
    }
}

impl TryFrom<&String> for Prefix {
    type Error = InvalidKey;

    fn try_from(text: &String) -> Result<Self, InvalidKey> {
        Self::new(text)
    }
}

impl TryFrom<&Self> for Prefix {
    type Error = InvalidKey;

    fn try_from(prefix: &Self) -> Result<Self, InvalidKey> {
        Ok(prefix.clone())
    }
}

impl Borrow<str> for Key {
    fn borrow(&self) -> &str {
        &self.0
    }
}

impl PartialEq<str> for Key {
    fn eq(&self, other: &str) -> bool {
        &*self.0 == other
    }
}

impl fmt::Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl fmt::Display for Prefix {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_a_key_may_be() {
        for text in ["abc", "sl/ash:x-_.y", ".x.", "UPPER.x", &"a".repeat(255)] {
            assert_eq!(Key::new(text).unwrap().as_str(), text);
        }
        for text in ["", "ab", "bad key", "bad#key", "ünï", "a\0b", &"a".repeat(256)] {
            assert_eq!(Key::new(text), Err(InvalidKey), "{text:?}");
        }
        assert_eq!(Prefix::new("").unwrap(), Prefix::all());
        assert_eq!(Prefix::new("a").unwrap().as_str(), "a");
        assert_eq!(Prefix::new("a b"), Err(InvalidKey));
    }

    #[test]
    fn a_name_ends_where_it_says() {
        let mut out = Vec::new();
        Key::new("abc").unwrap().put(&mut out);
        assert_eq!(out.len(), name::LEN);
        let read = |bytes: &[u8]| Key::read(&mut Fields::new("test", bytes));
        assert_eq!(read(&out).unwrap().as_str(), "abc");
        for len in [2u16, 4, 256, 257, u16::MAX] {
            out[..2].copy_from_slice(&len.to_ne_bytes());
            assert_eq!(read(&out).unwrap_err().field(), "key_name", "{len}");
        }
    }

    #[test]
    fn name_that_grows_when_it_is_read_is_written_as_whole_characters() {
        let mut bytes = [0; name::LEN];
        bytes[8..92].fill(0xff);
        bytes[92..96].copy_from_slice("éé".as_bytes());
        let take = |bytes: &[u8]| Key::take(&mut Fields::new("test", bytes), "key_name").unwrap();
        let mut out = Vec::new();
        take(&bytes).put(&mut out);
        assert_eq!(take(&out).as_str(), format!("{}é", "\u{fffd}".repeat(84)));
    }

    #[test]
    fn a_client_may_announce_any_length_of_a_name() {
        let mut bytes = [0xaa; name::LEN];
        bytes[8..12].copy_from_slice(b"abc\0");
        for len in [0u16, 1, 3, 4, 256, u16::MAX] {
            bytes[..2].copy_from_slice(&len.to_ne_bytes());
            let key = Key::take(&mut Fields::new("test", &bytes), "key_name").unwrap();
            assert_eq!(key.as_str(), "abc", "{len}");
            let prefix = Prefix::take(&mut Fields::new("test", &bytes), "prefix").unwrap();
            assert_eq!(prefix.as_str(), if len == 0 { "" } else { "abc" }, "{len}");
        }
        bytes[11] = 0xaa;
        let error = Key::take(&mut Fields::new("test", &bytes), "key_name").unwrap_err();
        assert_eq!(error.field(), "key_name");
    }
}
