//! The view protocol and `Replica`'s logic, as they ship, under seeded schedules of faults.

mod bus;
pub mod cluster;
mod frames;
mod history;
pub mod log;
pub mod store;

pub use frames::{FRAMES, operation};
pub use history::{Call, History, Operation, Outcome, Store};
