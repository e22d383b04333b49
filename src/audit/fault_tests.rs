//! Tries faults on the older tests that reach the code of a fix, with and without the fix.

use interlock_claims::internal::{FaultOptions, test_claim};
use interlock_claims::{Method, Status, TestCheck};
use interlock_model_runner::internal::FaultKinds;
use interlock_reports::internal::{claim_reason, counted};

use super::fix_draft::FixDraft;
use super::fix_tests::{FailingTest, Trial};
use super::new_tests::FoundTest;
use crate::output::print_stderr;

impl FixDraft {
    /// Returns the check that runs a test with faults.
    pub(super) fn with_faults(&self, test: &TestCheck) -> Method {
        let options = FaultOptions {
            kinds: FaultKinds::standard(),
            is_tolerated: self
                .tests
                .tolerating
                .iter()
                .any(|name| is_called(test, name)),
            ..FaultOptions::default()
        };
        Method::FaultTest(test.clone(), options)
    }
}

impl Trial<'_> {
    /// Returns the nearest test that passes with faults at the fix, and fails without the fix. One is
    /// enough, and each further one would slow every later audit.
    pub(super) fn failing_after_fault(&mut self) -> anyhow::Result<Option<FailingTest>> {
        let mut tests = self.passing_with_faults()?;
        let mut checks = tests.iter().map(|test| self.fix.with_faults(&test.check));
        let Some(first) = checks.next() else {
            return Ok(None);
        };

        // All tests share one claim, so that the old code is built once.
        let mut claim = self.fix.with_control(test_claim(first, None));
        claim.further_checks.extend(checks);
        for (_, noticing) in &mut claim.undos {
            *noticing = (0..tests.len()).collect();
        }
        let results = self.results(vec![claim])?;
        let control = results.first().and_then(|result| result.controls.first());
        let Some(idx) = control.and_then(|control| control.failed_checks.first()) else {
            let why = control.and_then(|control| control.verdict.reason());
            self.fix.remark(format!(
                "skipped {}: even with injected faults, none was shown to fail before the fix: {}",
                counted(tests.len(), "older test"),
                why.unwrap_or_default()
            ));
            return Ok(None);
        };

        let found = tests.swap_remove(*idx);
        let check = self.fix.with_faults(&found.check);
        Ok(Some(FailingTest {
            found,
            claim: self.fix.with_control(test_claim(check, None)),
            is_concurrency_bug: true,
        }))
    }

    /// Returns the reaching tests within the limit that pass at the fix, and remarks on the others.
    fn passing_with_faults(&mut self) -> anyhow::Result<Vec<FoundTest>> {
        let mut tests = self.fix.tests.reaching.clone();
        if tests.is_empty() {
            return Ok(tests);
        }
        if let Some(n_over @ 1..) = tests.len().checked_sub(self.fix.limit) {
            self.fix.remark(format!(
                "skipped fault injection for {}; raise `--limit` to try more",
                counted(n_over, "older test")
            ));
            tests.truncate(self.fix.limit);
        }
        print_stderr(&format!(
            "note: injecting faults, such as failed writes, into {} that may reach the changed \
             code; --no-run skips this",
            counted(tests.len(), "test")
        ));

        let claims = tests
            .iter()
            .map(|test| test_claim(self.fix.with_faults(&test.check), None))
            .collect();
        let mut passing = Vec::new();
        for (test, result) in tests.into_iter().zip(self.results(claims)?) {
            if result
                .checks
                .iter()
                .all(|check| check.outcome.status == Status::Pass)
            {
                passing.push(test);
            } else {
                self.fix.remark(format!(
                    "skipped the test `{}`, because it does not pass with injected faults even \
                     after the fix: {}",
                    test.check.name,
                    claim_reason(&result).unwrap_or_default()
                ));
            }
        }
        Ok(passing)
    }
}

/// Returns `true` if `name` is a test's path, or its full name under `test --explore`.
fn is_called(test: &TestCheck, name: &str) -> bool {
    let package = test.target.package.as_deref().unwrap_or_default();
    let start = match test.target.name.as_deref() {
        Some("lib") => format!("{package}/lib::"),
        Some(target) => format!("{package}/test/{target}::"),
        None => format!("{package}/bin/"),
    };
    let has_path = name
        .split_once("::")
        .is_some_and(|(_, path)| path == test.name);
    name == test.name || (has_path && name.starts_with(&start))
}
