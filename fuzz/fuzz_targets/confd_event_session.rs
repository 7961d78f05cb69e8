//! Runs an event session with deadlines, on a stream that is split at arbitrary points.
//!
//! The splits make no difference, and each event is delivered once.

#![no_main]

use quorate_models::confd::EVENT_SESSION;

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| quorate_fuzz::run(&EVENT_SESSION, bytes));
