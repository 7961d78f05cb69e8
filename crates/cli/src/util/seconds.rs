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

/// Returns a parser for an option whose bare number is in `unit`, and that is at most `limit`.
pub(crate) fn in_unit(
    unit: &'static str,
    limit: Duration,
) -> impl Fn(&str) -> Result<Duration, String> + Clone {
    move |text| {
        let unit = if text.trim_end().ends_with(char::is_alphabetic) { "" } else { unit };
        let time = Some(parse(&format!("{text}{unit}"))?).filter(|time| *time <= limit);
        time.ok_or_else(|| format!("must be at most {limit:?}"))
    }
}
