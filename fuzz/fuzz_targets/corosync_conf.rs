#![no_main]

use quorate_models::conf::FILE;

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| quorate_fuzz::run(&FILE, bytes));
