//! The released forms and former names of items, kept so that code written against them still works.

mod failure;
mod results;
mod run;
mod verdict;

pub use self::failure::{Failure, FailureStep, HolderAt, StepRow};
pub use self::results::{Concerns, ModelReport, ModelRun, merge};
pub use self::run::{RunEvent, Runs, describe_all, replay, run_all, run_without_twins};
pub use self::verdict::Verdict;
pub use crate::protocol::failure::RelatedLint as LintConcerned;
pub use crate::results::annotate::AnnotatorOptions as ConcernOptions;
use crate::results::shard_results::ShardResults;

/// The former name of [`ShardResults`].
#[deprecated(note = "renamed to `ShardResults`")]
pub type Part = ShardResults;

/// The former name of [`StepRow`].
// A re-export, because `use Told::Variant` does not compile through a type alias. Rust ignores
// `#[deprecated]` on a re-export, so the former name is hidden instead.
#[doc(hidden)]
pub use self::failure::StepRow as Told;

impl Failure {
    /// The former name of [`Self::step_rows`].
    #[deprecated(note = "renamed to `step_rows`")]
    pub fn told(&self, max: usize) -> Vec<StepRow<'_>> {
        self.step_rows(max)
    }
}
