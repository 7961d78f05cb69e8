//! Feeds notifications and replies to votequorum's state.
//!
//! The state is the last one reported, and a reader that replays the state arrives at the same one.

#![no_main]

use quorate_models::votequorum::STATE;

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| quorate_fuzz::run(&STATE, bytes));
