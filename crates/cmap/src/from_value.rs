use bytes::Bytes;
use quorate_codec::cmap::{Value, ValueType};

/// A conversion from a cmap [`Value`].
///
/// # Examples
///
/// ```
/// use corosync_cmap::{FromValue, Value, WrongType};
///
/// /// A setting that corosync writes as `yes` or `no`.
/// struct Switch(bool);
///
/// impl FromValue for Switch {
///     fn from_value(value: Value) -> Result<Self, WrongType> {
///         match value.as_str() {
///             Some("yes") => Ok(Self(true)),
///             Some("no") => Ok(Self(false)),
///             _ => Err(WrongType { value, wanted: "yes or no" }),
///         }
///     }
/// }
/// assert!(Switch::from_value("yes".into()).is_ok_and(|switch| switch.0));
/// ```
pub trait FromValue: Sized {
    /// Converts `value` to this type.
    ///
    /// # Errors
    ///
    /// Fails if the value has an incompatible type or is out of range.
    fn from_value(value: Value) -> Result<Self, WrongType>;
}

/// The error returned when a [`Value`] cannot be converted to the requested type.
#[derive(Clone, Debug, PartialEq)]
#[expect(clippy::exhaustive_structs, reason = "implementations of `FromValue` construct it")]
pub struct WrongType {
    /// The value that could not be converted.
    pub value: Value,
    /// The name of the requested type.
    pub wanted: &'static str,
}

impl std::fmt::Display for WrongType {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.value.value_type() {
            ValueType::Unknown(code) => write!(f, "a value of the unknown type {code}")?,
            known => f.write_str(known.name().unwrap_or_default())?,
        }
        write!(f, " cannot be converted to {}", self.wanted)
    }
}

impl std::error::Error for WrongType {}

impl FromValue for Value {
    fn from_value(value: Value) -> Result<Self, WrongType> {
        Ok(value)
    }
}

/// Implements [`FromValue`] for integer types. Each accepts any integer value within its range.
macro_rules! integers {
    ($($Type:ident),+) => {$(
        impl FromValue for $Type {
            fn from_value(value: Value) -> Result<Self, WrongType> {
                let number = value.as_integer().and_then(|number| number.try_into().ok());
                number.ok_or(WrongType { value, wanted: stringify!($Type) })
            }
        }
    )+};
}

integers!(i8, u8, i16, u16, i32, u32, i64, u64, i128, u128, isize, usize);

impl FromValue for f32 {
    fn from_value(value: Value) -> Result<Self, WrongType> {
        match value {
            Value::F32(number) => Ok(number),
            value => Err(WrongType { value, wanted: "f32" }),
        }
    }
}

/// Accepts single-precision and double-precision values.
impl FromValue for f64 {
    fn from_value(value: Value) -> Result<Self, WrongType> {
        match value {
            Value::F32(number) => Ok(number.into()),
            Value::F64(number) => Ok(number),
            value => Err(WrongType { value, wanted: "f64" }),
        }
    }
}

/// Accepts UTF-8 strings only. For text written by other programs, see [`Value::to_string_lossy`].
impl FromValue for String {
    fn from_value(value: Value) -> Result<Self, WrongType> {
        let text = value.as_str().map(str::to_owned);
        text.ok_or(WrongType { value, wanted: "a string in UTF-8" })
    }
}

/// Accepts strings and binary values.
impl FromValue for Bytes {
    fn from_value(value: Value) -> Result<Self, WrongType> {
        match value {
            Value::String(bytes) | Value::Binary(bytes) => Ok(bytes),
            value => Err(WrongType { value, wanted: "bytes" }),
        }
    }
}

/// Accepts strings and binary values.
impl FromValue for Vec<u8> {
    fn from_value(value: Value) -> Result<Self, WrongType> {
        Bytes::from_value(value).map(Self::from)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn integers_of_any_width_that_fit() {
        assert_eq!(u64::from_value(Value::U8(7)), Ok(7));
        assert_eq!(u8::from_value(Value::I64(255)), Ok(255));
        let wrong = u8::from_value(Value::U32(256)).unwrap_err();
        assert_eq!(wrong.to_string(), "CMAP_VALUETYPE_UINT32 cannot be converted to u8");
        assert!(u32::from_value("12".into()).is_err());
    }

    #[test]
    fn text_need_not_be_utf_8() {
        let value = Value::String(Bytes::from_static(b"\xff"));
        assert!(String::from_value(value.clone()).is_err());
        assert_eq!(Bytes::from_value(value), Ok(Bytes::from_static(b"\xff")));
        assert_eq!(String::from_value("n1".into()).as_deref(), Ok("n1"));
    }
}
