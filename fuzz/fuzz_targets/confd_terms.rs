//! Decodes any bytes as an Erlang term.
//!
//! Nothing panics, an error names an offset in the input, memory is bounded by the input and freed,
//! and encoding round-trips.

#![no_main]

use quorate_models::confd::TERMS;

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| quorate_fuzz::run(&TERMS, bytes));
