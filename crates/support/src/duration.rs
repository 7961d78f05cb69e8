//! The duration syntax of command lines, scripts and resource parameters, and that of XML.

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

/// Parses an `xs:duration` that is not negative, such as `PT1M30S` or `P0D`.
///
/// A month has 30 days, and a year 365.
#[doc(hidden)]
pub fn parse_xml(text: &str) -> Option<Duration> {
    const DAY: u32 = 86_400;
    // How ncs.conf(5) spells "never".
    if text == "PT0" {
        return Some(Duration::ZERO);
    }
    let text = text.strip_prefix('P').filter(|rest| !rest.is_empty() && !rest.ends_with('T'))?;
    let (date, time) = text.split_once('T').unwrap_or((text, ""));
    let date = sum(date, [('Y', 365 * DAY), ('M', 30 * DAY), ('D', DAY)])?;
    date.checked_add(sum(time, [('H', 3600), ('M', 60), ('S', 1)])?)
}

/// Adds up numbers, each followed by one of the `units`, which are given in order and in seconds.
fn sum(mut text: &str, units: [(char, u32); 3]) -> Option<Duration> {
    let mut total = Duration::ZERO;
    for (unit, seconds) in units {
        let Some((number, rest)) = text.split_once(unit) else { continue };
        if !number.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.') {
            return None;
        }
        total = total.checked_add(parse(number).ok()?.checked_mul(seconds)?)?;
        text = rest;
    }
    text.is_empty().then_some(total)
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
    fn an_xml_duration_has_a_date_and_a_time() {
        for (millis, texts) in [
            (0, &["PT0S", "PT0", "PT0.0S", "P0D", "P0DT0S", "P0Y0M0DT0H0M0S"][..]),
            (500, &["PT0.5S", "PT.500S"]),
            (90_000, &["PT90S", "PT1M30S", "PT1.5M"]),
            (86_460_000, &["P1DT1M", "PT24H60S"]),
            (30 * 86_400_000, &["P1M", "P30D"]),
            (365 * 86_400_000, &["P1Y"]),
        ] {
            for text in texts {
                assert_eq!(parse_xml(text), Some(Duration::from_millis(millis)), "{text}");
            }
        }
    }

    #[test]
    fn a_malformed_xml_duration_is_refused() {
        let incomplete = ["", "0", "20S", "P", "PT", "P0", "PT20", "P0DT", "PD"];
        let misplaced = ["P0S", "PT1D", "PT1S1M", "PT1S1S", "PT1HT1S"];
        let out_of_range = ["PT-1S", "-PT1S", "PTinfS", "PT1e3S", "P999999999999Y"];
        for text in [&incomplete[..], &misplaced, &out_of_range].concat() {
            assert_eq!(parse_xml(text), None, "{text}");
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
