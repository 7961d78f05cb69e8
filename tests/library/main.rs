//! What spans the client crates: the contracts that they share, and replays of programs that use them.

mod allocations;
mod auto_traits;
mod deprecated;
mod replay;
mod serde;
mod watch_contract;
