//! Feeds fragments and membership changes to cpg's assembler.
//!
//! Messages arrive once, in order, whole or not at all, and in bounded memory.

#![no_main]

use quorate_models::cpg::ASSEMBLER;

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| quorate_fuzz::run(&ASSEMBLER, bytes));
