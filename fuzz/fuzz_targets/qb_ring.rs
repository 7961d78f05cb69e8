//! Runs operations of both sides of a ring, and foreign writes.
//!
//! Messages arrive in order, and neither side touches the other's words.

#![no_main]

use quorate_models::qb::RING;

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| quorate_fuzz::run(&RING, bytes));
