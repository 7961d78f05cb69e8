//! A model of a cpg member's session. Sends are cancelled, time out and wait for flow control. The
//! daemon replies, interrupts and delivers as corosync does, or sends arbitrary messages. One
//! reader assembles what it receives.

mod check;
mod daemon;
mod member;
pub mod operation;
mod world;

use std::collections::BTreeSet;

pub use self::world::CASES;
use self::world::World;
use crate::{Input, Memory, Target};

/// Messages in one piece and in parts, views, flow control, and a daemon that may break the protocol.
pub const SESSION: Target = Target {
    name: "cpg_session",
    check: |_| {},
    decode: |input| drop(run(input)),
    memory: Memory { per_byte: 4096, beside: 512 * 1024 },
};

/// Runs the operations that `input` stands for, and returns the [`CASES`] that they reach.
pub fn run(input: &[u8]) -> BTreeSet<&'static str> {
    World::new().run(Input::new(input))
}
