#![no_main]

use quorate_models::confd::READ_ONLY;

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| quorate_fuzz::run(&READ_ONLY, bytes));
