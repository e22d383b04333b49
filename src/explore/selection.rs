//! The tests that libtest's filters and `--shard` select.

use std::collections::BTreeMap;

use interlock_model_runner::internal::{
    ModelRun, PROGRAM_PREFIX, Reach, TestOutcome, TestResult, Unexplored, tests_of_pair,
};
use interlock_model_runner::{Discovery, EmptyBinary, FoundModel, ModelId, ModelKind};
use interlock_reports::internal::counted;

use super::request::Request;
use crate::args::LibtestArgs;
use crate::config::suggestion;

/// This shard's part of the listed tests.
#[derive(Default)]
pub(super) struct Selection<'a> {
    pub(super) tests: Vec<FoundModel>,
    /// The selected tests of all shards. The runner needs them to tell whether a test depends on others.
    pub(super) unsharded: Vec<FoundModel>,
    /// A result for each binary that does not list its tests. It counts as one test called `main`, so
    /// that it can be skipped or accepted.
    pub(super) unlisted: Vec<TestResult>,
    pub(super) n_filtered_out: usize,
    pub(super) n_in_other_shards: usize,
    /// The selected tests that do not execute the code of `--since`.
    pub(super) unaffected: Vec<FoundModel>,
    /// All listed tests, by their full names.
    listed: BTreeMap<&'a str, &'a FoundModel>,
    /// The number of listed tests with each path.
    n_namesakes: BTreeMap<&'a str, usize>,
}

impl<'a> Selection<'a> {
    pub(super) fn new(request: &Request, discovery: &'a Discovery) -> Selection<'a> {
        let libtest = &request.libtest;
        let mut selection = Selection::default();
        for test in &discovery.models {
            selection.listed.insert(&test.name, test);
            *selection.n_namesakes.entry(&test.id.path).or_default() += 1;
            if !is_selected(libtest, &test.id) || (libtest.ignored && !test.is_ignored()) {
                selection.n_filtered_out += 1;
                continue;
            }
            let mut test = test.clone();
            if libtest.ignored || libtest.include_ignored {
                test.include_ignored();
            }
            if request.shard().has(&test.name) {
                selection.tests.push(test.clone());
            } else {
                selection.n_in_other_shards += 1;
            }
            selection.unsharded.push(test);
        }
        for result in discovery.empty.iter().map(unlisted) {
            if !is_selected(libtest, &result.run.id) || libtest.ignored {
                selection.n_filtered_out += 1;
            } else if request.shard().has(&result.run.name) {
                selection.unlisted.push(result);
            } else {
                selection.n_in_other_shards += 1;
            }
        }
        selection
    }

    /// Leaves out the tests that do not execute the changed code.
    pub(super) fn keep_reaching(&mut self, reach: &Reach) {
        let n_unlisted_elsewhere = self.n_in_other_shards + self.tests.len() - self.unsharded.len();
        self.tests.retain(|test| reach.tests.contains_key(&test.id));
        self.unaffected = self
            .unsharded
            .extract_if(.., |test| !reach.tests.contains_key(&test.id))
            .collect();
        self.n_in_other_shards = n_unlisted_elsewhere + self.unsharded.len() - self.tests.len();
    }

    /// Returns the listed test with this full name, or the first test of such a pair.
    pub(super) fn find(&self, name: &str) -> Option<&'a FoundModel> {
        let first = || self.listed.get(tests_of_pair(name)?[0].as_str());
        self.listed.get(name).or_else(first).copied()
    }

    /// Shortens a full name to the path that `cargo test` shows, unless that is ambiguous.
    pub(super) fn label<'s>(&'s self, name: &'s str) -> &'s str {
        match self.find(name) {
            Some(test) if test.id.path.starts_with(PROGRAM_PREFIX) => short_name(test),
            Some(test) if self.n_namesakes[test.id.path.as_str()] == 1 => {
                name.split_once("::").map_or(name, |(_, path)| path)
            }
            _ => name,
        }
    }

    /// Explains why no test is selected.
    pub(super) fn why_empty(&self, request: &Request) -> String {
        if self.n_filtered_out == 0 {
            return "the selected packages and targets have no tests".to_owned();
        }
        let libtest = &request.libtest;
        for filter in &libtest.filters {
            if !self
                .listed
                .values()
                .any(|test| matches(libtest, filter, &test.id))
            {
                let paths = Vec::from_iter(self.n_namesakes.keys().copied());
                return format!("no test matches `{filter}`{}", suggestion(filter, &paths));
            }
        }
        format!(
            "the filters leave none of {}",
            counted(self.n_filtered_out, "test")
        )
    }
}

/// Returns the path of a test, or the name of a program.
pub(super) fn short_name(test: &FoundModel) -> &str {
    match test.id.binary.split_once('/') {
        Some((_, name)) if test.id.path.starts_with(PROGRAM_PREFIX) => name,
        _ => &test.id.path,
    }
}

fn is_selected(libtest: &LibtestArgs, id: &ModelId) -> bool {
    let LibtestArgs { filters, skip, .. } = libtest;
    let is_named = filters.is_empty() || filters.iter().any(|filter| matches(libtest, filter, id));
    is_named && !skip.iter().any(|filter| matches(libtest, filter, id))
}

/// Applies a filter as libtest does. A full name, as reports print it, matches too.
fn matches(libtest: &LibtestArgs, filter: &str, id: &ModelId) -> bool {
    id.path == filter || id.full_name() == filter || (!libtest.exact && id.path.contains(filter))
}

fn unlisted(binary: &EmptyBinary) -> TestResult {
    let id = ModelId {
        package: binary.package.clone(),
        suite: binary.suite.clone(),
        binary: binary.binary.clone(),
        path: "main".to_owned(),
    };
    let run = ModelRun {
        name: id.full_name(),
        id,
        kind: ModelKind::Overlaid,
        ..ModelRun::default()
    };
    TestResult::new(
        run,
        TestOutcome::NotExplored(Unexplored::Other(binary.cause.clone())),
    )
}
