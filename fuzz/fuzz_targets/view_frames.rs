//! Feeds any frames of the view protocol to a replica.
//!
//! Nothing panics, and memory stays bounded.

#![no_main]

use quorate_models::views::FRAMES;

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| quorate_fuzz::run(&FRAMES, bytes));
