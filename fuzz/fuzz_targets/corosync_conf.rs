//! Parses any file as corosync.conf.
//!
//! Nothing panics. Errors are printable, and name a line of the file. Line endings and comments
//! change no setting.

#![no_main]

use quorate_models::conf::FILE;

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| quorate_fuzz::run(&FILE, bytes));
