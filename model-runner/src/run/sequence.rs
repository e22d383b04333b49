//! Runs the tests of a binary one after another, where `cargo test` would.
//!
//! Each explored test starts from the user's files and a new process, so only a pair meets what another test has
//! left. A serial suite has no pairs, and a test between the two may clean up, so its order is run as a whole.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::Path;

use super::accepted::{entries_for_plain_runs, fingerprints};
use super::plain::{BuildOrdinary, PlainRuns, reported_result};
use super::{RunOptions, is_wanted};
use crate::discover::{FoundModel, ModelId};
use crate::process::child::{Ended, Termination};
use crate::process::interrupt::is_interrupted;
use crate::protocol::failure::{Failure, FailureKind};
use crate::protocol::failure_text::PANIC_CODE;
use crate::results::test_result::{TestOutcome, TestResult, Unexplored};

/// The tests that have not passed in the serial runs, which are made without the scheduler.
#[derive(Debug, Default)]
pub struct SerialRuns {
    /// Those that pass by themselves.
    failed_in_order: BTreeSet<ModelId>,
    /// Those that fail by themselves, in the user's own build too.
    failed_in_ordinary_build: BTreeSet<ModelId>,
    /// Those that have failed by themselves, and then passed.
    unsteady: BTreeSet<ModelId>,
    /// The others. They may only be too slow in an unoptimised build, or on the real clock.
    failed_alone: BTreeSet<ModelId>,
    /// The failure of each test in the order.
    failures: BTreeMap<ModelId, Failure>,
}

impl SerialRuns {
    /// Runs the serial binaries among those of `tests`. All are serial if `has_one_thread`.
    ///
    /// # Errors
    /// A private copy cannot be made.
    pub fn of<'t>(
        tests: impl Iterator<Item = &'t FoundModel>,
        has_one_thread: bool,
        options: &RunOptions,
        build_ordinary: BuildOrdinary<'_>,
    ) -> io::Result<SerialRuns> {
        let mut binaries = BTreeMap::<_, Vec<&FoundModel>>::new();
        for test in tests.filter(|test| is_wanted(test) && (has_one_thread || test.runs_alone())) {
            binaries.entry(test.executable()).or_default().push(test);
        }

        let mut runs = SerialRuns::default();
        for mut tests in binaries.into_values() {
            // A test that is too slow has kept the later ones from running.
            while tests.len() > 1 && !is_interrupted() {
                let n_tests = tests.len();
                runs.run_once(&tests, options, build_ordinary)?;
                tests.retain(|test| !runs.failed_alone.contains(&test.id));
                if tests.len() == n_tests {
                    break;
                }
            }
        }
        Ok(runs)
    }

    fn run_once(
        &mut self,
        tests: &[&FoundModel],
        options: &RunOptions,
        build_ordinary: BuildOrdinary<'_>,
    ) -> io::Result<()> {
        let mut plain = PlainRuns::new(tests, options, Some(build_ordinary));
        let ended = plain.run_in_order(tests[0])?;
        for test in failing(tests, &ended) {
            let failure = failure_of(test, &ended, &options.root);
            self.failures.insert(test.id.clone(), failure);
            if is_interrupted() {
                break;
            } else if plain.passes_alone(test) {
                self.failed_in_order.insert(test.id.clone());
            } else if plain.fails_in_ordinary_build(test) {
                self.failed_in_ordinary_build.insert(test.id.clone());
            } else if plain.passes_alone(test) {
                self.unsteady.insert(test.id.clone());
            } else {
                self.failed_alone.insert(test.id.clone());
            }
        }
        Ok(())
    }

    /// Withdraws the pass of a test that `cargo test` would fail.
    pub fn correct(&self, result: &mut TestResult) {
        let reason = match &result.run.id {
            _ if self.has_new_failure(result) => {
                "it has a failure that is not accepted when the selected tests run one after another"
            }
            _ if !result.has_passed() => return,
            id if self.failed_in_order.contains(id) => {
                "it passes by itself, but not when the selected tests run one after another, \
                 as with `cargo test -- --test-threads=1`"
            }
            id if self.failed_in_ordinary_build.contains(id) => {
                "it passes under the scheduler, but fails in the build of `cargo test`"
            }
            id if self.unsteady.contains(id) => {
                "it failed twice without the scheduler, and then passed"
            }
            _ => return,
        };
        result.outcome = TestOutcome::NotExplored(Unexplored::Other(reason.to_owned()));
    }

    /// Returns `true` if a test has only accepted failures in its search, and has failed in another way in the order.
    fn has_new_failure(&self, result: &TestResult) -> bool {
        let failure = self.failures.get(&result.run.id);
        let Some((failure, accepted)) = failure.zip(result.run.accepted_failure()) else {
            return false;
        };
        let found = entries_for_plain_runs(Some(accepted));
        !failure.is_among(&[&found[..], &result.run.exploration.accepted].concat())
    }

    /// Returns a note on each test that passes only under the scheduler.
    pub fn notes(&self, results: &[TestResult]) -> Vec<String> {
        let passed = results.iter().filter(|result| result.has_passed());
        let unchecked = passed.filter(|result| self.failed_alone.contains(&result.run.id));
        Vec::from_iter(unchecked.map(|result| {
            format!(
                "`{}` fails or takes too long on the real clock, in an unoptimised build, so the serial order \
                 is checked without that test",
                result.run.id.path
            )
        }))
    }
}

/// Returns the kind and the fingerprints of one test's failure. libtest prints nothing of it if the process hangs or crashes.
fn failure_of(test: &FoundModel, ended: &Ended, root: &Path) -> Failure {
    let stdout = ended.stdout_text();
    let heading = format!("---- {} stdout ----", test.id.path);
    let (_, rest) = stdout.split_once(&heading).unwrap_or_default();
    let output = rest.split("\n---- ").next().unwrap_or_default();
    let (kind, code) = match &ended.ending {
        _ if reported_result(&stdout, &test.id.path) == Some(false) => {
            (FailureKind::Exit, Some(PANIC_CODE))
        }
        Termination::Ended(status) if status.code().is_some() => (FailureKind::Exit, status.code()),
        Termination::Ended(_) => (FailureKind::Signal, None),
        _ => (FailureKind::Deadlock, None),
    };
    Failure {
        kind,
        fingerprints: fingerprints(root, &test.id.path, output, output, code),
        ..Failure::default()
    }
}

/// Returns the tests that have failed, crashed or been stopped in a serial run.
fn failing<'t>(tests: &[&'t FoundModel], ended: &Ended) -> Vec<&'t FoundModel> {
    if matches!(ended.ending, Termination::Ended(status) if status.success()) {
        return Vec::new();
    }
    let output = ended.stdout_text();
    let listed = listed_failures(&output);
    let start = |test: &FoundModel| output.rfind(&format!("\ntest {} ", test.id.path));
    let last_start = tests.iter().filter_map(|test| start(test)).max();

    let mut failed = tests.to_vec();
    failed.retain(|test| match listed.is_empty() {
        false => listed.contains(test.id.path.as_str()),
        true => {
            reported_result(&output, &test.id.path) == Some(false)
                || (last_start.is_some() && start(test) == last_start)
        }
    });
    failed
}

/// Returns the paths in the list of failures with which libtest ends. A test's own output may garble its line
/// of the progress.
fn listed_failures(output: &str) -> BTreeSet<&str> {
    let (_, list) = output.rsplit_once("\nfailures:\n").unwrap_or_default();
    (list.lines().map_while(|line| line.strip_prefix("    "))).collect()
}
