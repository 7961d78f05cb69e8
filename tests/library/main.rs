//! Tests that start no process: codecs, the libqb server, ConfD, the fakes, and what spans the crates.
//!
//! Between fork and exec a child holds every socket of its parent, so a fake that restarts at that
//! moment would find its address in use. Tests that fork belong in `programs`.

mod allocations;
mod auto_traits;
mod codec;
mod confd;
mod deprecated;
mod fakes;
mod fuzz_replay;
mod replay;
mod serde;
mod server;
mod watch_contract;
