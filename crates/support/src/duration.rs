//! The duration syntax of command lines, scripts and resource parameters.

use std::fmt;
use std::time::Duration;

/// The error returned by [`parse`].
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub enum ParseError {
    /// The text is not a number followed by an optional unit.
    Syntax,
    /// The unit is not recognized.
    Unit,
    /// The number is negative.
    Negative,
    /// The value does not fit a [`Duration`].
    Overflow,
}

/// Parses a number with an optional unit, such as `5`, `1.5s` or `500 ms`.
///
/// The units are Pacemaker's, in any case: `us` or `usec`, `ms` or `msec`, `s` or `sec`, `m` or
/// `min`, and `h` or `hr`. A bare number is in seconds.
///
/// # Errors
///
/// Fails if the text is malformed, negative or too large. Zero is valid.
pub fn parse(text: &str) -> Result<Duration, ParseError> {
    let text = text.trim();
    let (number, unit) = text.split_at(text.trim_end_matches(char::is_alphabetic).len());
    let number = number.trim_end();
    let value = number.parse().ok().filter(|value: &f64| !value.is_nan());
    let value = value.ok_or(ParseError::Syntax)?;
    let (multiplier, divisor) = match unit.to_ascii_lowercase().as_str() {
        "us" | "usec" => (1, 1_000_000),
        "ms" | "msec" => (1, 1000),
        "" | "s" | "sec" => (1, 1),
        "m" | "min" => (60, 1),
        "h" | "hr" => (3600, 1),
        _ => return Err(ParseError::Unit),
    };
    if value < 0.0 {
        return Err(ParseError::Negative);
    }
    // An `f64` would round large integers.
    let scaled = match number.parse() {
        Ok(integer) => Duration::from_secs(integer).checked_mul(multiplier),
        Err(_) => Duration::try_from_secs_f64(value * f64::from(multiplier)).ok(),
    };
    Ok(scaled.ok_or(ParseError::Overflow)? / divisor)
}

impl ParseError {
    /// Returns the error message.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Syntax => "expected a duration such as 5, 1.5s, 500ms or 2min",
            Self::Unit => "expected a duration in us, ms, s, min or h",
            Self::Negative => "a duration cannot be negative",
            Self::Overflow => "the duration is too long",
        }
    }
}

impl fmt::Display for ParseError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl std::error::Error for ParseError {}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn accepts_numbers_with_and_without_units() {
        for (millis, texts) in [
            (0, &["0", "-0", "0ms"][..]),
            (100, &["0.1", ".1", "1e-1", "100ms", "100 msec", "100000us", "1E5usec"]),
            (2000, &["2", "+2", "2.", "2s", "+2 s", " 2sec\r\n", "2S"]),
            (90_000, &["1.5m", "1.5 min", "0.025h"]),
            (7_200_000, &["2h", "2hr", "120m"]),
            (u64::MAX, &["18446744073709551615ms"]),
        ] {
            for text in texts {
                assert_eq!(parse(text), Ok(Duration::from_millis(millis)), "{text:?}");
            }
        }
    }

    #[test]
    fn errors_name_the_cause() {
        for (error, texts) in [
            (ParseError::Syntax, &["", "s", "inf", "nan s", "1,5", "1m30s", "0x10", "1 2"][..]),
            (ParseError::Unit, &["5d", "5µs", "1e"]),
            (ParseError::Negative, &["-1", "-0.5ms"]),
            (ParseError::Overflow, &["1e30", "inf s", "18446744073709551615h"]),
        ] {
            for text in texts {
                assert_eq!(parse(text), Err(error), "{text:?}");
            }
        }
    }
}
