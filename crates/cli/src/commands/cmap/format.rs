//! Type names, and the text and JSON forms of keys and values.

use corosync_cmap::{Entry, Key, Value, ValueType};
use serde_json::{Map, Number, Value as Json, json};

use crate::util::bytes::{base64, escaped, quoted, text_or_base64};

/// The value types, with the names that `corosync-cmapctl` uses.
pub(super) const TYPES: [(&str, ValueType); 12] = [
    ("i8", ValueType::I8),
    ("u8", ValueType::U8),
    ("i16", ValueType::I16),
    ("u16", ValueType::U16),
    ("i32", ValueType::I32),
    ("u32", ValueType::U32),
    ("i64", ValueType::I64),
    ("u64", ValueType::U64),
    ("flt", ValueType::F32),
    ("dbl", ValueType::F64),
    ("str", ValueType::String),
    ("bin", ValueType::Binary),
];

/// Parses the name of a type.
pub(super) fn parse_type(name: &str) -> Result<ValueType, String> {
    let found = TYPES.iter().find(|(other, _)| *other == name);
    let names = || format!("a type is one of {}", TYPES.map(|(name, _)| name).join(", "));
    found.map(|(_, value_type)| *value_type).ok_or_else(names)
}

/// Returns the name of a type, or its number if libcmap does not know it.
pub(super) fn type_name(value_type: ValueType) -> String {
    let found = TYPES.iter().find(|(_, other)| *other == value_type);
    found.map_or_else(|| value_type.code().to_string(), |(name, _)| (*name).into())
}

/// Formats a key exactly as `corosync-cmapctl` does: a string unescaped, a binary value only with
/// `-b`, and a value of an unknown type not at all.
pub(super) fn cmapctl_line(key: &Key, value: &Value, binary: bool) -> Vec<u8> {
    let value_type = type_name(value.value_type());
    let mut line = match value {
        Value::Unknown(..) => format!("{key} ("),
        Value::Binary(_) if !binary => format!("{key} ({value_type})"),
        Value::Binary(bytes) => format!("{key} ({value_type}) = {}", escaped(bytes)),
        _ => format!("{key} ({value_type}) = {}", number_text(value)),
    }
    .into_bytes();
    if let Value::String(text) = value {
        line.extend_from_slice(text);
    }
    line.push(b'\n');
    line
}

/// Formats a value without its key: a binary one unchanged, any other with a line break.
pub(super) fn bare_value(value: &Value) -> Vec<u8> {
    match value {
        Value::Binary(bytes) | Value::Unknown(_, bytes) => bytes.to_vec(),
        Value::String(text) => [text, &b"\n"[..]].concat(),
        _ => (number_text(value) + "\n").into_bytes(),
    }
}

/// Formats a key for display. The value is escaped, so the result is always one line.
pub(super) fn short_line(key: &Key, value: &Value) -> String {
    format!("{key} ({}) = {}", type_name(value.value_type()), short_value(value))
}

/// Formats a value as in a [`short_line`], with strings in quotes.
pub(super) fn short_value(value: &Value) -> String {
    match value {
        Value::String(bytes) | Value::Binary(bytes) | Value::Unknown(_, bytes) => quoted(bytes),
        _ => number_text(value),
    }
}

/// Formats a number as C prints it. Other values give an empty string.
fn number_text(value: &Value) -> String {
    let decimal = match value {
        Value::F32(number) => f64::from(*number),
        Value::F64(number) => *number,
        _ => return value.as_integer().map(|number| number.to_string()).unwrap_or_default(),
    };
    match decimal.is_nan() {
        true if decimal.is_sign_negative() => "-nan".into(),
        true => "nan".into(),
        false => format!("{decimal:.6}"),
    }
}

/// Formats a key with its type and value.
pub(super) fn entry_json(key: &Key, value: &Value) -> Json {
    let mut object = Map::from_iter([("key".into(), key.as_str().into())]);
    object.extend(value_json(value));
    object.into()
}

/// Formats keys as `quorate cmap list` does.
pub(super) fn entries_json(entries: &[Entry]) -> Vec<Json> {
    entries.iter().map(|Entry { key, value, .. }| entry_json(key, value)).collect()
}

/// Returns the fields `type` and `value`. `base64` replaces `value` if that is binary or not UTF-8.
pub(super) fn value_json(value: &Value) -> Map<String, Json> {
    let value_type = ("type".into(), type_name(value.value_type()).into());
    let value = match value {
        Value::String(text) => text_or_base64("value", text),
        Value::Binary(bytes) | Value::Unknown(_, bytes) => base64(bytes),
        Value::F32(number) => ("value".into(), float_json(&number.to_string())),
        Value::F64(number) => ("value".into(), float_json(&number.to_string())),
        _ => ("value".into(), json!(value.as_integer())),
    };
    Map::from_iter([value_type, value])
}

/// Converts the shortest decimal form of a float. Infinity and NaN become strings, because JSON has
/// no such numbers.
fn float_json(shortest: &str) -> Json {
    let number = shortest.parse().ok().and_then(Number::from_f64);
    number.map_or_else(|| shortest.into(), Json::Number)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Also runs where `corosync-cmapctl` is not installed for a direct comparison.
    #[test]
    fn lines_match_the_output_of_cmapctl() {
        let line = |value: Value, binary| {
            let line = cmapctl_line(&Key::new("a.key").unwrap(), &value, binary);
            String::from_utf8(line).unwrap()
        };
        let bytes = || Value::Binary(b"a\\\0~".to_vec().into());
        assert_eq!(line(bytes(), false), "a.key (bin)\n");
        assert_eq!(line(bytes(), true), "a.key (bin) = a\\\\\\x00~\n");
        assert_eq!(line("a\tb\nc".into(), false), "a.key (str) = a\tb\nc\n");
        assert_eq!(line(1.1f32.into(), false), "a.key (flt) = 1.100000\n");
        assert_eq!(line((-f64::NAN).into(), false), "a.key (dbl) = -nan\n");
        assert_eq!(line(f64::NEG_INFINITY.into(), false), "a.key (dbl) = -inf\n");
        assert_eq!(line(u64::MAX.into(), false), "a.key (u64) = 18446744073709551615\n");
        let unknown = Value::Unknown(ValueType::Unknown(13), Vec::new().into());
        assert_eq!(line(unknown, true), "a.key (\n");
    }

    #[test]
    fn json_numbers_keep_their_exact_value() {
        for (value, shown) in [
            (u64::MAX.into(), r#"{"type":"u64","value":18446744073709551615}"#),
            (i64::MIN.into(), r#"{"type":"i64","value":-9223372036854775808}"#),
            (0.1f32.into(), r#"{"type":"flt","value":0.1}"#),
            (0.1f64.into(), r#"{"type":"dbl","value":0.1}"#),
            (f64::NEG_INFINITY.into(), r#"{"type":"dbl","value":"-inf"}"#),
            (f32::NAN.into(), r#"{"type":"flt","value":"NaN"}"#),
        ] {
            assert_eq!(Json::from(value_json(&value)).to_string(), shown);
        }
    }
}
