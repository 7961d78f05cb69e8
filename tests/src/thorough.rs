//! Tests that do the same thing very often do a tenth of it, unless `QUORATE_THOROUGH` is set, as it is
//! in `.ci/run`.

/// Whether everything is to be done.
pub fn is_thorough() -> bool {
    std::env::var_os("QUORATE_THOROUGH").is_some()
}

/// How often something is done that is to be done `all` times.
pub fn repetitions(all: u32) -> u32 {
    if is_thorough() { all } else { all / 10 }
}
