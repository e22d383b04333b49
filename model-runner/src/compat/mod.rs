//! Former names of renamed items, kept so that code written against them still builds.

use crate::{Failure, ShardResults, StepRow};

/// The former name of [`ShardResults`].
#[deprecated(note = "renamed to `ShardResults`")]
pub type Part = ShardResults;

/// The former name of [`StepRow`].
// A re-export, because `use Told::Variant` does not compile through a type alias. Rust ignores
// `#[deprecated]` on a re-export, so the former name is hidden instead.
#[doc(hidden)]
pub use crate::StepRow as Told;

impl Failure {
    /// The former name of [`Self::step_rows`].
    #[deprecated(note = "renamed to `step_rows`")]
    pub fn told(&self, max: usize) -> Vec<StepRow<'_>> {
        self.step_rows(max)
    }
}
