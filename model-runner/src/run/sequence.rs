//! Runs the tests of a binary one after another, where `cargo test` would and they share something.
//!
//! Each explored test starts from the user's files and a new process, so only a pair meets what another test has
//! left. A serial suite has no pairs, and a test between the two may clean up, so its order is run as a whole.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use super::dry_run::dry_run;
use super::pairs::footprints;
use super::plain::PlainRuns;
use super::{RunOptions, is_wanted};
use crate::discover::{FoundModel, ModelId};
use crate::results::meetings::meetings;
use crate::results::test_result::{TestOutcome, TestResult, Unexplored};

/// The tests that have failed in a serial run of their binary, without the scheduler.
#[derive(Debug, Default)]
pub struct SerialFailures(BTreeSet<ModelId>);

impl SerialFailures {
    /// Runs the serial binaries among those of `tests`. All are serial if `has_one_thread`.
    ///
    /// # Errors
    /// A test binary cannot be read.
    pub fn find<'t>(
        tests: impl Iterator<Item = &'t FoundModel>,
        has_one_thread: bool,
        options: &RunOptions,
    ) -> io::Result<SerialFailures> {
        let mut binaries = BTreeMap::<_, Vec<&FoundModel>>::new();
        for test in tests.filter(|test| is_wanted(test) && (has_one_thread || test.runs_alone())) {
            binaries.entry(test.executable()).or_default().push(test);
        }

        let mut failures = SerialFailures::default();
        for tests in binaries.into_values().filter(|tests| tests.len() > 1) {
            let mut dry_runs = dry_run(&tests, &|_| None, options);
            let dry_runs = Vec::from_iter(
                (tests.iter()).filter_map(|test| Some((*test, dry_runs.remove(&test.id)?))),
            );
            if !meetings(&footprints(&dry_runs)?, |_| true).is_empty() {
                let failed = PlainRuns::new(&tests, options, None).failing_in_order(tests[0]);
                failures.0.extend(failed);
            }
        }
        Ok(failures)
    }

    /// Withdraws the pass of a test that is among these.
    pub fn correct(&self, result: &mut TestResult) {
        if result.has_passed() && self.0.contains(&result.run.id) {
            let reason = "it passes by itself, but fails when the selected tests run one after another; \
                          `cargo test -- --test-threads=1` shows why";
            result.outcome = TestOutcome::NotExplored(Unexplored::Other(reason.to_owned()));
        }
    }
}
