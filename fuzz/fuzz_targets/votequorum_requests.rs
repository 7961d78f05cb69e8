//! Decodes any bytes as a request to votequorum.
//!
//! Nothing panics, an error names an offset in the input, memory is bounded by the input and freed,
//! and encoding round-trips.

#![no_main]

use quorate_models::votequorum::REQUESTS;

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| quorate_fuzz::run(&REQUESTS, bytes));
