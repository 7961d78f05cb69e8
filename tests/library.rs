//! Tests that span the crates: traits, allocations, and replays of captures and fuzz inputs.

mod allocations;
mod auto_traits;
mod deprecated;
mod fuzz_replay;
mod migration;
mod replay;
mod serde;
mod watch_contract;
