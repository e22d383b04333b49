//! The random numbers that the test gets from the system.
//!
//! They follow from the schedule's seed, so that an execution can be repeated. But a test may make a
//! name from them for something that outlasts it, such as a database. So once it has met another
//! process, its own code gets new numbers in each execution. Those of trusted libraries stay, since
//! tokio's decide the order of its tasks.

use super::Execution;
use crate::random::{Random, mix};
use crate::shared::{Numbers, Shared};
use crate::sys;

/// The random numbers of one execution.
pub(super) struct Entropy {
    seeded: Random,
    salted: Random,
    /// `true` if the code under test has got numbers that an earlier run may have got too.
    has_repeated: bool,
}

impl Entropy {
    pub(super) fn reseed(&mut self, seed: u64) {
        self.seeded = Random(mix(seed, 1));
    }

    pub(super) fn new(shared: &Shared) -> Entropy {
        let salt = match shared.plan.numbers {
            Numbers::Salted(salt) => salt,
            _ => shared.salt,
        };
        Entropy {
            seeded: Random(mix(shared.plan.seed, 1)),
            salted: Random(mix(salt, 2)),
            has_repeated: false,
        }
    }
}

impl Execution {
    /// Returns a random byte for a thread.
    pub(crate) fn random_byte(&mut self, me: usize) -> u8 {
        let seeded = self.entropy.seeded.next() as u8;
        if !self.is_in_user_code(me) {
            return seeded;
        }
        match self.shared.plan.numbers {
            Numbers::Seeded => seeded,
            Numbers::Any if !self.shared.has_real_date => {
                self.entropy.has_repeated = true;
                seeded
            }
            Numbers::Any | Numbers::Fresh | Numbers::Salted(_) => {
                self.shared.outcome.has_salted_numbers = true;
                self.entropy.salted.next() as u8
            }
        }
    }

    /// Ends the execution if its numbers must not reach another process. It starts again with new ones.
    pub(super) fn withhold_repeated_numbers(&mut self) {
        if self.entropy.has_repeated {
            self.shared.outcome.starts_again = true;
            sys::exit(1);
        }
    }
}
