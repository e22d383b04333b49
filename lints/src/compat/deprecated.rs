//! Former names of renamed items, kept so that code written against them still builds.

use crate::{Baseline, BaselineEntry, Level};

impl Level {
    /// The former name of [`Self::from_name`].
    #[deprecated(note = "renamed to `from_name`")]
    pub fn of_name(name: &str) -> Option<Level> {
        Self::from_name(name)
    }
}

impl Baseline {
    /// The former name of [`Self::has_cycle`].
    #[deprecated(note = "renamed to `has_cycle`")]
    pub fn has_ring(&self, ring: &BaselineEntry) -> bool {
        self.has_cycle(ring)
    }
}
