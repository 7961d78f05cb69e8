//! Durations among the arguments.

use std::time::Duration;

use quorate_support::duration;

pub(crate) fn parse(text: &str) -> Result<Duration, &'static str> {
    duration::parse(text).map_err(|error| error.as_str())
}

/// Parses a timeout, which cannot be zero.
pub(crate) fn positive(text: &str) -> Result<Duration, &'static str> {
    Some(parse(text)?).filter(|time| !time.is_zero()).ok_or("must be greater than 0")
}
