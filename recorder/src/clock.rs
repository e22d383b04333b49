//! Vector clocks for the order that spawns and joins give.

use std::fmt;

use crate::record;

/// The most actors that a clock knows. Forgetting the oldest can add a finding, but hides none.
const N_ACTORS_MAX: usize = 32;

/// For some actors, the last epoch that has happened before. An epoch ends at a spawn or join.
#[derive(Clone, Default)]
pub(crate) struct Clock(Vec<(u32, u32)>);

impl Clock {
    pub(crate) fn advance(&mut self, actor: u32, epoch: u32) {
        if let Some(known) = self.0.iter_mut().find(|known| known.0 == actor) {
            known.1 = known.1.max(epoch);
            return;
        }
        if self.0.len() == N_ACTORS_MAX {
            self.0.remove(0);
            record::write_once("cut\tclock");
        }
        self.0.push((actor, epoch));
    }

    pub(crate) fn merge(&mut self, other: &Clock) {
        for (actor, epoch) in &other.0 {
            self.advance(*actor, *epoch);
        }
    }
}

impl fmt::Display for Clock {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0
            .iter()
            .try_for_each(|(actor, epoch)| write!(f, " {actor}:{epoch}"))
    }
}
