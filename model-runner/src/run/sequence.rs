//! Runs the tests of a binary one after another, where `cargo test` would.
//!
//! Each explored test starts from the user's files and a new process, so only a pair meets what another test has
//! left. A serial suite has no pairs, and a test between the two may clean up, so its order is run as a whole.

use std::collections::{BTreeMap, BTreeSet};

use super::plain::PlainRuns;
use super::{RunOptions, is_wanted};
use crate::discover::{FoundModel, ModelId};
use crate::process::child::Termination;
use crate::process::interrupt::is_interrupted;
use crate::results::test_result::{TestOutcome, TestResult, Unexplored};

/// The results of the serial runs, which are made without the scheduler.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct SerialRuns {
    failed: BTreeSet<ModelId>,
    /// A note on each run that has no result.
    pub notes: Vec<String>,
}

impl SerialRuns {
    /// Runs the serial binaries among those of `tests`. All are serial if `has_one_thread`.
    pub fn of<'t>(
        tests: impl Iterator<Item = &'t FoundModel>,
        has_one_thread: bool,
        options: &RunOptions,
    ) -> SerialRuns {
        let mut binaries = BTreeMap::<_, Vec<&FoundModel>>::new();
        for test in tests.filter(|test| is_wanted(test) && (has_one_thread || test.runs_alone())) {
            binaries.entry(test.executable()).or_default().push(test);
        }

        let mut runs = SerialRuns::default();
        for tests in binaries.into_values().filter(|tests| tests.len() > 1) {
            match failing(&tests, options) {
                _ if is_interrupted() => break,
                Ok(failed) => runs
                    .failed
                    .extend(failed.iter().map(|test| test.id.clone())),
                Err(reason) => runs.notes.push(format!(
                    "the tests of `{}` were not checked one after another, because {reason}",
                    tests[0].binary.name
                )),
            }
        }
        runs
    }

    /// Withdraws the pass of a test that has failed in its serial run.
    pub fn correct(&self, result: &mut TestResult) {
        if result.has_passed() && self.failed.contains(&result.run.id) {
            let reason = "it passes by itself, but not when the selected tests run one after another, \
                          as with `cargo test -- --test-threads=1`";
            result.outcome = TestOutcome::NotExplored(Unexplored::Other(reason.to_owned()));
        }
    }
}

/// Runs the tests of one binary, and returns those that fail, crash or hang.
///
/// # Errors
/// The run has no result, for this reason.
fn failing<'t>(
    tests: &[&'t FoundModel],
    options: &RunOptions,
) -> Result<Vec<&'t FoundModel>, String> {
    let plain = PlainRuns::new(tests, options, None);
    let ended = plain.run_in_order(tests[0])?;
    if matches!(ended.ending, Termination::Ended(status) if status.success()) {
        return Ok(Vec::new());
    }

    let output = ended.stdout_text();
    let listed = listed_failures(&output);
    let mut failed = tests.to_vec();
    failed.retain(|test| listed.contains(test.id.path.as_str()));
    if !failed.is_empty() {
        return Ok(failed);
    }

    let starts = (tests.iter())
        .filter_map(|test| Some((output.rfind(&format!("\ntest {} ", test.id.path))?, *test)));
    let (_, last) = (starts.max_by_key(|(position, _)| *position)).ok_or("none has started")?;
    // A test that was stopped may only sleep for long, which takes no time under the scheduler.
    if matches!(ended.ending, Termination::Ended(_)) || plain.passes_alone(last) {
        return Ok(vec![last]);
    }
    Err(format!(
        "`{}` does not end without the scheduler before `--hang-after`",
        last.id.path
    ))
}

/// Returns the paths in libtest's last list of failures. A test's own output may garble its line of the progress.
fn listed_failures(output: &str) -> BTreeSet<&str> {
    let (_, list) = output.rsplit_once("\nfailures:\n").unwrap_or_default();
    (list.lines().map_while(|line| line.strip_prefix("    "))).collect()
}
