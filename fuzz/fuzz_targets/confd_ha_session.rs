//! Runs an HA session with deadlines, on a stream that is split at arbitrary points.
//!
//! The splits make no difference, and each command gets its reply.

#![no_main]

use quorate_models::confd::HA_SESSION;

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| quorate_fuzz::run(&HA_SESSION, bytes));
