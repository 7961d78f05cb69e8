//! Decodes any bytes as libqb's handshake messages.
//!
//! Nothing panics, an error names an offset in the input, memory is bounded by the input and freed,
//! and encoding round-trips.

#![no_main]

use quorate_models::qb::SETUP;

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| quorate_fuzz::run(&SETUP, bytes));
