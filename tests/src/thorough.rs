//! Tests that do the same thing very often do a tenth of it, unless `QUORATE_THOROUGH` is set, as it is
//! in `.ci/run`.

use quorate_fixtures::live::skip;

/// Whether everything is to be done.
pub fn is_thorough() -> bool {
    std::env::var_os("QUORATE_THOROUGH").is_some()
}

/// How often something is done that is to be done `all` times.
pub fn repetitions(all: u32) -> u32 {
    if is_thorough() { all } else { all / 10 }
}

/// Returns `thorough` in a thorough run, and `quick` otherwise.
pub fn scaled<T>(quick: T, thorough: T) -> T {
    if is_thorough() { thorough } else { quick }
}

/// Returns all `cases` in a thorough run, and otherwise only every `nth`, starting with the first.
pub fn sample<T>(nth: usize, cases: impl IntoIterator<Item = T>) -> impl Iterator<Item = T> {
    cases.into_iter().step_by(scaled(nth, 1))
}

/// Returns whether this run includes the optional `transports`, and prints `SKIPPED` if not.
///
/// `QUORATE_LIVE=required` allows no skipping, so it includes them too.
pub fn includes(transports: &str) -> bool {
    let is_included =
        is_thorough() || std::env::var_os("QUORATE_LIVE").is_some_and(|live| live == "required");
    if !is_included {
        skip(&format!("its cases over {transports} need QUORATE_THOROUGH=1"));
    }
    is_included
}
