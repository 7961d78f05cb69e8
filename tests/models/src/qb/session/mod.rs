//! A model of [`Session`](quorate_codec::qb::session::Session): a test [`service`] with every
//! feature of a libqb service, a [`daemon`] that may disconnect at any time, and a [`world`] of
//! callers and readers that check what they receive.

mod check;
pub mod daemon;
pub mod operation;
mod reader;
pub mod service;
pub mod variant;
pub mod wire;
pub mod world;

use std::collections::BTreeSet;

use self::variant::{Group, Keyed, Plain, Stepped, Strict, Tracked};
use self::world::World;
use crate::{Input, Memory, Target};

/// Checks calls and readers against any behaviour of the daemon. The first byte selects the kind of
/// service. Each operation is then a byte and its arguments.
pub const SESSION: Target = Target {
    name: "qb_session",
    check: |_| {},
    decode: |input| drop(run(input)),
    memory: Memory { per_byte: 4096, beside: 256 * 1024 },
};

/// Runs the operations that `input` stands for; the first byte chooses the kind of service.
/// Returns the [`CASES`](world::CASES) that they reach.
///
/// # Panics
///
/// If the session breaks one of its promises.
pub fn run(input: &[u8]) -> BTreeSet<&'static str> {
    let mut input = Input::new(input);
    match input.below(6) {
        0 => World::<Tracked>::new().run(input),
        1 => World::<Group>::new().run(input),
        2 => World::<Keyed>::new().run(input),
        3 => World::<Stepped>::new().run(input),
        4 => World::<Plain>::new().run(input),
        _ => World::<Strict>::new().run(input),
    }
}
