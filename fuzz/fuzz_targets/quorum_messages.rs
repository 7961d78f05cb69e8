//! Decodes any bytes as the quorum service's messages.
//!
//! Nothing panics, an error names an offset in the input, memory is bounded by the input and freed,
//! and encoding round-trips. Decoding through `Service`, as the clients do, gives the same result.

#![no_main]

use quorate_models::services::QUORUM;

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| quorate_fuzz::run(&QUORUM, bytes));
