//! Tells a test that no longer exists from one that this run did not look for.

use std::collections::BTreeSet;

use interlock_model_runner::internal::{PROGRAM_PREFIX, tests_of_pair};
use interlock_model_runner::{Discovery, Shard};

use super::request::Request;

/// The names that this run would have selected, and that belong to no test. The default is empty.
#[derive(Default)]
pub(super) struct GoneTests {
    shard: Shard,
    listed_tests: BTreeSet<String>,
    /// The targets whose tests are all in `listed_tests`, such as `broker/test/api`.
    listed_targets: BTreeSet<String>,
    /// All targets of the workspace, unless the command line chooses among them.
    all_targets: Option<BTreeSet<String>>,
}

impl GoneTests {
    pub(super) fn new(request: &Request, discovery: &Discovery) -> GoneTests {
        let libtest = &request.libtest;
        if request.is_program()
            || libtest.ignored
            || !libtest.filters.is_empty()
            || !libtest.skip.is_empty()
        {
            return GoneTests::default();
        }

        // A target whose last test was deleted leaves no trace in the discovery.
        let mut listed_targets = request.workspace.default_test_targets();
        for test in &discovery.models {
            listed_targets.insert(format!("{}/{}", test.id.package, test.id.binary));
        }
        for unlisted in &discovery.empty {
            listed_targets.remove(&format!("{}/{}", unlisted.package, unlisted.binary));
        }
        GoneTests {
            shard: request.shard(),
            listed_tests: discovery
                .models
                .iter()
                .map(|test| test.name.clone())
                .collect(),
            listed_targets,
            all_targets: (!request.narrows_build()).then(|| request.workspace.all_targets()),
        }
    }

    pub(super) fn contains(&self, name: &str) -> bool {
        if self.listed_tests.contains(name) {
            return false;
        }
        if let Some(tests) = tests_of_pair(name) {
            return tests.iter().any(|test| self.contains(test));
        }
        if !self.shard.has(name) {
            return false;
        }
        let (target, path) = name.split_once("::").unwrap_or((name, ""));
        (self.listed_targets.contains(target) && !path.starts_with(PROGRAM_PREFIX))
            || self
                .all_targets
                .as_ref()
                .is_some_and(|all| !all.contains(target))
    }
}
