//! Feeds messages, fragments and membership changes to a cpg session.
//!
//! Messages arrive once, in order, whole or not at all, and in bounded memory.

#![no_main]

use quorate_models::cpg::SESSION;

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| quorate_fuzz::run(&SESSION, bytes));
