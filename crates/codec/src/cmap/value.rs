use bytes::{BufMut, Bytes};

use crate::wire_enum::wire_enum;

wire_enum! {
    /// The type of a value.
    #[doc(alias = "cmap_value_types_t")]
    #[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
    #[cfg_attr(feature = "serde", serde(from = "u8", into = "u8"))]
    pub enum ValueType(u8) {
        /// An 8-bit signed integer.
        I8 = 1 => "CMAP_VALUETYPE_INT8",
        /// An 8-bit unsigned integer.
        U8 = 2 => "CMAP_VALUETYPE_UINT8",
        /// A 16-bit signed integer.
        I16 = 3 => "CMAP_VALUETYPE_INT16",
        /// A 16-bit unsigned integer.
        U16 = 4 => "CMAP_VALUETYPE_UINT16",
        /// A 32-bit signed integer.
        I32 = 5 => "CMAP_VALUETYPE_INT32",
        /// A 32-bit unsigned integer.
        U32 = 6 => "CMAP_VALUETYPE_UINT32",
        /// A 64-bit signed integer.
        I64 = 7 => "CMAP_VALUETYPE_INT64",
        /// A 64-bit unsigned integer.
        U64 = 8 => "CMAP_VALUETYPE_UINT64",
        /// A 32-bit float.
        F32 = 9 => "CMAP_VALUETYPE_FLOAT",
        /// A 64-bit float.
        F64 = 10 => "CMAP_VALUETYPE_DOUBLE",
        /// A string without NUL bytes.
        String = 11 => "CMAP_VALUETYPE_STRING",
        /// Arbitrary bytes.
        Binary = 12 => "CMAP_VALUETYPE_BINARY",
    }
}

/// A value, with its type.
#[derive(Clone, Debug, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
#[cfg_attr(feature = "serde", serde(rename_all = "lowercase"))]
#[non_exhaustive]
pub enum Value {
    /// `CMAP_VALUETYPE_INT8`.
    I8(i8),
    /// `CMAP_VALUETYPE_UINT8`.
    U8(u8),
    /// `CMAP_VALUETYPE_INT16`.
    I16(i16),
    /// `CMAP_VALUETYPE_UINT16`.
    U16(u16),
    /// `CMAP_VALUETYPE_INT32`.
    I32(i32),
    /// `CMAP_VALUETYPE_UINT32`.
    U32(u32),
    /// `CMAP_VALUETYPE_INT64`.
    I64(i64),
    /// `CMAP_VALUETYPE_UINT64`.
    U64(u64),
    /// `CMAP_VALUETYPE_FLOAT`.
    F32(f32),
    /// `CMAP_VALUETYPE_DOUBLE`.
    F64(f64),
    /// `CMAP_VALUETYPE_STRING`, without the NUL that ends it in the daemon. It need not be UTF-8.
    String(#[cfg_attr(feature = "serde", serde(with = "crate::serialize"))] Bytes),
    /// `CMAP_VALUETYPE_BINARY`.
    Binary(#[cfg_attr(feature = "serde", serde(with = "crate::serialize"))] Bytes),
    /// A value with an unrecognized type, or with the wrong length for its type.
    Unknown(ValueType, #[cfg_attr(feature = "serde", serde(with = "crate::serialize"))] Bytes),
}

impl Value {
    /// Returns the type of the value.
    pub fn value_type(&self) -> ValueType {
        match self {
            Self::I8(_) => ValueType::I8,
            Self::U8(_) => ValueType::U8,
            Self::I16(_) => ValueType::I16,
            Self::U16(_) => ValueType::U16,
            Self::I32(_) => ValueType::I32,
            Self::U32(_) => ValueType::U32,
            Self::I64(_) => ValueType::I64,
            Self::U64(_) => ValueType::U64,
            Self::F32(_) => ValueType::F32,
            Self::F64(_) => ValueType::F64,
            Self::String(_) => ValueType::String,
            Self::Binary(_) => ValueType::Binary,
            Self::Unknown(value_type, _) => *value_type,
        }
    }

    /// Returns the value if it is an integer.
    pub fn as_integer(&self) -> Option<i128> {
        Some(match *self {
            Self::I8(number) => number.into(),
            Self::U8(number) => number.into(),
            Self::I16(number) => number.into(),
            Self::U16(number) => number.into(),
            Self::I32(number) => number.into(),
            Self::U32(number) => number.into(),
            Self::I64(number) => number.into(),
            Self::U64(number) => number.into(),
            _ => return None,
        })
    }

    /// Returns the value if it is an integer, or a string that holds one in decimal.
    ///
    /// corosync stores a setting as a string unless it knows its type.
    pub fn to_integer(&self) -> Option<i128> {
        self.as_integer().or_else(|| self.as_str()?.parse().ok())
    }

    /// Returns the value if it is a valid UTF-8 string.
    pub fn as_str(&self) -> Option<&str> {
        match self {
            Self::String(text) => std::str::from_utf8(text).ok(),
            _ => None,
        }
    }

    /// Returns the text of a string, with invalid UTF-8 replaced by U+FFFD.
    ///
    /// Use this for text from other programs. The kernel, for example, truncates process names in the
    /// middle of a character.
    pub fn to_string_lossy(&self) -> Option<std::borrow::Cow<'_, str>> {
        match self {
            Self::String(text) => Some(String::from_utf8_lossy(text)),
            _ => None,
        }
    }

    /// Length of what [`write`](Self::write) writes.
    pub(super) fn len(&self) -> usize {
        match self {
            Self::I8(_) | Self::U8(_) => 1,
            Self::I16(_) | Self::U16(_) => 2,
            Self::I32(_) | Self::U32(_) | Self::F32(_) => 4,
            Self::I64(_) | Self::U64(_) | Self::F64(_) => 8,
            Self::String(bytes) | Self::Binary(bytes) | Self::Unknown(_, bytes) => bytes.len(),
        }
    }

    /// Writes the value, a string without its NUL.
    pub(super) fn write(&self, out: &mut impl BufMut) {
        match self {
            Self::I8(number) => out.put_i8(*number),
            Self::U8(number) => out.put_u8(*number),
            Self::I16(number) => out.put_i16_ne(*number),
            Self::U16(number) => out.put_u16_ne(*number),
            Self::I32(number) => out.put_i32_ne(*number),
            Self::U32(number) => out.put_u32_ne(*number),
            Self::I64(number) => out.put_i64_ne(*number),
            Self::U64(number) => out.put_u64_ne(*number),
            Self::F32(number) => out.put_f32_ne(*number),
            Self::F64(number) => out.put_f64_ne(*number),
            Self::String(bytes) | Self::Binary(bytes) | Self::Unknown(_, bytes) => {
                out.put_slice(bytes);
            }
        }
    }

    /// Reads a value, a string with or without its NUL.
    pub(super) fn of(value_type: ValueType, bytes: &[u8]) -> Self {
        fn number<const LEN: usize>(
            bytes: &[u8],
            value: impl Fn([u8; LEN]) -> Value,
        ) -> Option<Value> {
            bytes.try_into().ok().map(value)
        }
        let known = match value_type {
            ValueType::I8 => number(bytes, |bytes| Self::I8(i8::from_ne_bytes(bytes))),
            ValueType::U8 => number(bytes, |bytes| Self::U8(u8::from_ne_bytes(bytes))),
            ValueType::I16 => number(bytes, |bytes| Self::I16(i16::from_ne_bytes(bytes))),
            ValueType::U16 => number(bytes, |bytes| Self::U16(u16::from_ne_bytes(bytes))),
            ValueType::I32 => number(bytes, |bytes| Self::I32(i32::from_ne_bytes(bytes))),
            ValueType::U32 => number(bytes, |bytes| Self::U32(u32::from_ne_bytes(bytes))),
            ValueType::I64 => number(bytes, |bytes| Self::I64(i64::from_ne_bytes(bytes))),
            ValueType::U64 => number(bytes, |bytes| Self::U64(u64::from_ne_bytes(bytes))),
            ValueType::F32 => number(bytes, |bytes| Self::F32(f32::from_ne_bytes(bytes))),
            ValueType::F64 => number(bytes, |bytes| Self::F64(f64::from_ne_bytes(bytes))),
            ValueType::String => {
                let text = bytes.strip_suffix(&[0]).unwrap_or(bytes);
                Some(Self::String(Bytes::copy_from_slice(text)))
            }
            ValueType::Binary => Some(Self::Binary(Bytes::copy_from_slice(bytes))),
            ValueType::Unknown(_) => None,
        };
        known.unwrap_or_else(|| Self::Unknown(value_type, Bytes::copy_from_slice(bytes)))
    }
}

/// Length of a value as the daemon stores it: a string with its NUL.
pub(super) fn stored_len(value: &Value) -> usize {
    value.len() + usize::from(value.value_type() == ValueType::String)
}

/// Writes a value as the daemon stores it.
pub(super) fn write_stored(value: &Value, out: &mut impl BufMut) {
    value.write(out);
    out.put_bytes(0, stored_len(value) - value.len());
}

macro_rules! from {
    ($($Type:ty => $Variant:ident),+ $(,)?) => {$(
        impl From<$Type> for Value {
            fn from(value: $Type) -> Self {
                Self::$Variant(value)
            }
        }
    )+};
}

from!(i8 => I8, u8 => U8, i16 => I16, u16 => U16, i32 => I32, u32 => U32, i64 => I64, u64 => U64,
    f32 => F32, f64 => F64);

/// A string.
impl From<&str> for Value {
    fn from(text: &str) -> Self {
        Self::String(Bytes::copy_from_slice(text.as_bytes()))
    }
}

/// A string.
impl From<String> for Value {
    fn from(text: String) -> Self {
        Self::String(text.into())
    }
}

/// A binary value.
impl From<Bytes> for Value {
    fn from(bytes: Bytes) -> Self {
        Self::Binary(bytes)
    }
}

/// A string.
impl From<&String> for Value {
    fn from(value: &String) -> Self {
        value.as_str().into()
    }
}

/// A binary value.
impl From<Vec<u8>> for Value {
    fn from(value: Vec<u8>) -> Self {
        Self::Binary(value.into())
    }
}

/// A binary value.
impl From<&[u8]> for Value {
    fn from(value: &[u8]) -> Self {
        value.to_vec().into()
    }
}

/// A binary value.
impl<const N: usize> From<&[u8; N]> for Value {
    fn from(value: &[u8; N]) -> Self {
        value.to_vec().into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_type_survives() {
        let values: [Value; 12] = [
            (-1i8).into(),
            255u8.into(),
            i16::MIN.into(),
            u16::MAX.into(),
            i32::MIN.into(),
            u32::MAX.into(),
            i64::MIN.into(),
            u64::MAX.into(),
            1.5f32.into(),
            2.5f64.into(),
            "text".into(),
            Bytes::from_static(b"\0\x01").into(),
        ];
        for (code, value) in (1..).zip(values) {
            assert_eq!(value.value_type().code(), code);
            let mut bytes = Vec::new();
            write_stored(&value, &mut bytes);
            assert_eq!(bytes.len(), stored_len(&value));
            assert_eq!(Value::of(code.into(), &bytes), value);
        }
    }

    #[test]
    fn what_does_not_fit_its_type_is_kept() {
        for (code, bytes) in [(6, &b"abc"[..]), (13, b"x"), (0, b"")] {
            let value = Value::of(code.into(), bytes);
            assert_eq!(value, Value::Unknown(code.into(), Bytes::copy_from_slice(bytes)));
            assert_eq!(value.value_type().code(), code);
        }
    }
}
