use std::borrow::Cow;
use std::fmt;

use bytes::{BufMut, Bytes};

use crate::{DecodeError, Fields};

/// A NUL-terminated string from a fixed-size field. It need not be UTF-8.
#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
#[cfg_attr(feature = "serde", serde(transparent))]
pub struct Text(#[cfg_attr(feature = "serde", serde(with = "crate::serialize"))] Bytes);

impl Text {
    /// Creates a string from the bytes before the first NUL.
    pub fn new(bytes: &[u8]) -> Self {
        let text = bytes.split(|byte| *byte == 0).next().unwrap_or_default();
        Self(Bytes::copy_from_slice(text))
    }

    /// Returns the bytes.
    pub fn as_bytes(&self) -> &[u8] {
        &self.0
    }

    /// Returns the text, with invalid UTF-8 replaced by U+FFFD.
    pub fn to_str_lossy(&self) -> Cow<'_, str> {
        String::from_utf8_lossy(&self.0)
    }

    /// Returns `true` if the text is empty.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn write(&self, len: usize, out: &mut impl BufMut) {
        let text = self.0.get(..len).unwrap_or(&self.0);
        out.put_slice(text);
        out.put_bytes(0, len - text.len());
    }

    pub(super) fn read(
        fields: &mut Fields<'_>,
        field: &'static str,
        len: usize,
    ) -> Result<Self, DecodeError> {
        fields.bytes(field, len).map(Self::new)
    }
}

impl From<&str> for Text {
    fn from(text: &str) -> Self {
        Self::new(text.as_bytes())
    }
}

impl PartialEq<str> for Text {
    fn eq(&self, other: &str) -> bool {
        &*self.0 == other.as_bytes()
    }
}

impl fmt::Display for Text {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.to_str_lossy())
    }
}
