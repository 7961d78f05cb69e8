//! The codecs and sessions, and the inputs of the fuzzers.

mod cpg_session;
mod erlang_terms;
mod fuzz_replay;
mod messages;
mod session;
mod session_allocations;
mod session_model;
mod undefined_bytes;
