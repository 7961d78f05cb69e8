//! The codecs and sessions.

mod cpg_session;
mod erlang_terms;
mod messages;
mod session;
mod session_allocations;
mod session_model;
mod undefined_bytes;
