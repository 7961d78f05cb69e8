//! Decodes ConfD's handshake from a stream that is split at arbitrary points.
//!
//! The splits make no difference.

#![no_main]

use quorate_models::confd::HANDSHAKE;

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| quorate_fuzz::run(&HANDSHAKE, bytes));
