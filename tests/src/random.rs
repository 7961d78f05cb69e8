//! Seeded random numbers.

use crate::seeds::first_seed;

/// Numbers that are the same in every run.
#[derive(Clone, Debug)]
pub struct Random(fastrand::Rng);

impl Random {
    pub fn new(seed: u64) -> Self {
        Self(fastrand::Rng::with_seed(seed))
    }

    /// Adds `QUORATE_SEED` to `seed`, and prints the variable for the log of a failure.
    pub fn shifted(seed: u64) -> Self {
        println!("QUORATE_SEED={}", first_seed());
        Self::new(seed + first_seed())
    }

    /// A number below `bound`.
    pub fn below(&mut self, bound: u32) -> u32 {
        self.0.u32(..bound)
    }

    /// An index into something of this length.
    pub fn index(&mut self, len: usize) -> usize {
        self.0.usize(..len)
    }

    /// One of several.
    pub fn pick<T: Copy>(&mut self, from: &[T]) -> T {
        from[self.index(from.len())]
    }
}
