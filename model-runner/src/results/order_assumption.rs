//! Failures that come from a test's assumption about the order of tasks.

use crate::results::model_run::ModelRun;

/// The scheduler's note on a test that fails over its own assumption.
const ASSUMES_ORDER: &str =
    "the test's own code seems to assume the order in which one thread polls tasks";

/// Returns `true` if a test seems to fail only because it assumes the order of tasks on one thread.
#[must_use]
pub fn assumes_order(run: &ModelRun) -> bool {
    run.verdict.is_failure() && run.notes.iter().any(|note| note == ASSUMES_ORDER)
}
