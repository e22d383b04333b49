//! Seeded randomness. Each owner has its own generator, so that a run can be replayed from its
//! seeds.

use rand::rngs::SmallRng;
use rand::{Rng, SeedableRng};

/// A deterministic random number generator.
pub struct Random(SmallRng);

impl Random {
    /// Creates a generator from a seed.
    pub fn from_seed(seed: u64) -> Self {
        Self(SmallRng::seed_from_u64(seed))
    }

    /// Derives a generator for the component `owner` from its parent's seed. The result does not
    /// depend on how many numbers the parent has generated.
    pub fn split(seed: u64, owner: &str) -> Self {
        let mixed = owner
            .bytes()
            .fold(seed ^ 0xcbf2_9ce4_8422_2325, |hash, byte| {
                (hash ^ u64::from(byte)).wrapping_mul(0x0000_0100_0000_01b3)
            });
        Self::from_seed(mixed)
    }

    /// Returns a random number in `0..bound`, or 0 if `bound` is 0.
    pub fn below(&mut self, bound: u64) -> u64 {
        if bound == 0 {
            0
        } else {
            self.0.gen_range(0..bound)
        }
    }

    /// Returns `true` with a probability of `percent` in 100.
    pub fn chance(&mut self, percent: u64) -> bool {
        self.below(100) < percent
    }
}
