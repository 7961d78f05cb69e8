//! Runs a session through calls, readers, cancellations, deadlines, uncollected outcomes, flow
//! control and lost connections.
//!
//! Each call has one outcome, its own. Nothing is sent twice. Readers get every event, or are told
//! what they have missed.

#![no_main]

use quorate_models::qb::SESSION;

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| quorate_fuzz::run(&SESSION, bytes));
