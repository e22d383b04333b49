//! Runs each test once, to learn which changed functions it executes and which resources it uses.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};

use interlock_lints::internal::SourceLines;

use super::{Job, RunOptions, is_wanted, isolation, job};
use crate::build::instrument::image::{CompiledFunction, functions_from};
use crate::discover::{FoundModel, ModelId};
use crate::protocol::dry_run::DryRun;
use crate::protocol::explore_request::{CHANGED_FUNCTIONS_MAX, ExploreRequest};
use crate::protocol::shard::Shard;
use crate::results::model_run::ModelRun;
use crate::results::test_result::{TestOutcome, TestResult, Unexplored};

/// The tests that execute changed code.
#[derive(Clone, Debug, Default)]
pub struct Reach {
    /// The tests that do, or that may.
    pub tests: BTreeMap<ModelId, ReachingTest>,
    pub(super) dry_runs: BTreeMap<ModelId, DryRun>,
    /// The tests whose dry run has failed or got stuck.
    pub(super) failed: BTreeSet<ModelId>,
    /// The indices of the changed functions that a test's binary has, but that no test was seen to execute.
    pub unexecuted: BTreeSet<usize>,
}

/// A test that executes changed code.
#[derive(Clone, Debug, Default)]
pub struct ReachingTest {
    /// The indices of the changed functions that it was seen to execute. There are none if the test is
    /// taken only because it did not pass, or has run code in other processes.
    pub functions: BTreeSet<usize>,
    /// `true` if it started a thread or task, or joined futures.
    pub is_concurrent: bool,
    /// `true` if its execution has given no result.
    pub has_not_run: bool,
    /// `true` if it has given one, and has not passed.
    pub has_failed: bool,
    /// The cost of one execution.
    pub work: u64,
}

impl Reach {
    /// Finds the tests that execute one of the `changed` functions.
    ///
    /// # Errors
    /// A binary cannot be read, or a file beside it cannot be written.
    pub fn of(
        tests: &[FoundModel],
        changed: &[SourceLines],
        options: &RunOptions,
    ) -> io::Result<Reach> {
        let mut tests = Vec::from_iter(
            tests
                .iter()
                .filter(|test| is_wanted(test) && !changed.is_empty()),
        );
        let mut compiled = BTreeMap::new();
        for binary in BTreeSet::from_iter(tests.iter().map(|test| test.executable())) {
            let functions = functions_from(binary, &options.root, changed)?;
            write_addresses(binary, &functions)?;
            compiled.insert(binary, functions);
        }
        tests.retain(|test| {
            !compiled[test.executable()].is_empty() || test.binary.starts_processes()
        });

        let file_of = |test: &FoundModel| addresses_file(test.executable()).display().to_string();
        let runs = perform(&tests, &|test| Some(file_of(test)), options);
        let mut reach = Reach {
            failed: (runs.iter().filter(|run| has_failed(run, options)))
                .map(|run| run.id.clone())
                .collect(),
            dry_runs: by_test(runs),
            unexecuted: (compiled.values().flatten())
                .flat_map(|function| function.sources.iter().copied())
                .collect(),
            ..Reach::default()
        };
        for test in tests {
            let dry_run = reach.dry_runs.get(&test.id).cloned().unwrap_or_default();
            let compiled = &compiled[test.executable()];
            let entered = dry_run.entered.iter().filter_map(|at| compiled.get(*at));
            let functions =
                BTreeSet::from_iter(entered.flat_map(|function| &function.sources).copied());
            reach.unexecuted.retain(|at| !functions.contains(at));
            let is_all_seen = dry_run.passed
                && !dry_run.has_processes
                && !dry_run.has_scenarios
                && compiled.len() <= CHANGED_FUNCTIONS_MAX;
            if !functions.is_empty() || !is_all_seen {
                let reaching = ReachingTest {
                    functions,
                    is_concurrent: dry_run.concurrent,
                    has_not_run: !reach.dry_runs.contains_key(&test.id),
                    has_failed: reach.dry_runs.contains_key(&test.id) && !dry_run.passed,
                    work: dry_run.work,
                };
                reach.tests.insert(test.id.clone(), reaching);
            }
        }
        Ok(reach)
    }

    /// Adds the tests that execute other code. Their `functions` stay empty, since the indices differ.
    pub fn add_tests_of(&mut self, other: Reach) {
        for (id, mut test) in other.tests {
            test.functions.clear();
            self.tests.entry(id).or_insert(test);
        }
        self.dry_runs.extend(other.dry_runs);
        self.failed.extend(other.failed);
    }
}

fn has_failed(run: &ModelRun, options: &RunOptions) -> bool {
    let outcome = TestResult::of(run.clone(), options.budget).outcome;
    match (&run.exploration.dry_run, outcome) {
        (_, TestOutcome::NotExplored(Unexplored::NotRepeatable | Unexplored::Stalled)) => true,
        (None, TestOutcome::NotExplored(Unexplored::Other(_))) => true,
        (dry_run, _) => dry_run.as_ref().is_some_and(|it| it.failed),
    }
}

fn addresses_file(binary: &Path) -> PathBuf {
    binary.with_extension("changes")
}

/// Writes the file that `scheduler/src/changes.rs` reads.
fn write_addresses(binary: &Path, functions: &[CompiledFunction]) -> io::Result<()> {
    let ranges = functions
        .iter()
        .take(CHANGED_FUNCTIONS_MAX)
        .map(|function| &function.addresses);
    let lines = ranges.map(|range| format!("{} {}\n", range.start, range.end));
    std::fs::write(addresses_file(binary), String::from_iter(lines))
}

/// Runs the first execution of each test. One that could not be run has no dry run.
pub(super) fn dry_run(
    tests: &[&FoundModel],
    changes: &dyn Fn(&FoundModel) -> Option<String>,
    options: &RunOptions,
) -> BTreeMap<ModelId, DryRun> {
    by_test(perform(tests, changes, options))
}

fn perform(
    tests: &[&FoundModel],
    changes: &dyn Fn(&FoundModel) -> Option<String>,
    options: &RunOptions,
) -> Vec<ModelRun> {
    let jobs = tests.iter().map(|test| Job {
        search: ExploreRequest {
            is_dry_run: true,
            lists_uses: true,
            changes: changes(test),
            ..ExploreRequest::default()
        },
        ..job(test, &ModelRun::default(), None, Shard::WHOLE)
    });
    isolation::perform(jobs.collect(), options, &mut |_| ())
}

fn by_test(runs: Vec<ModelRun>) -> BTreeMap<ModelId, DryRun> {
    runs.into_iter()
        .filter_map(|run| Some((run.id, run.exploration.dry_run?)))
        .collect()
}
