//! The tests that a team has accepted as failing or unexplored, and the file that lists them.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use interlock_model_runner::internal::{
    AcceptedFailure, Failure, FaultKinds, TestOutcome, TestResult,
};
use interlock_model_runner::{Discovery, FoundModel};
use interlock_reports::internal::{ExploreReport, counted};

use super::gone::GoneTests;
use super::symptom::Symptom;
use super::test_table::{Dating, TableFile, TestTable};

const FILE: &str = "interlock-accepted.toml";

const HEADER: &str = "\
# The results that do not fail `cargo interlock test --explore`. Commit this file.
# `--accept` rewrites it. Delete a line to make its test count again.
";

/// The accepted results, as they were when the run began.
pub(super) struct Accepted {
    file: TableFile,
    tests: TestTable<Symptom>,
    /// The kinds of fault that this run injects.
    faults: FaultKinds,
    /// `true` if `--accept` was given.
    accepts_new: bool,
    /// `true` if the scheduler missed a known bug, so that no result says anything about its test.
    pub(super) has_failed_canary: bool,
}

impl Accepted {
    /// Reads the file in a workspace's root.
    pub(super) fn read(
        root: &Path,
        dating: Dating,
        faults: FaultKinds,
    ) -> anyhow::Result<Accepted> {
        let file = TableFile {
            path: root.join(FILE),
            header: HEADER,
            dating,
        };
        Ok(Accepted {
            tests: file.read()?,
            file,
            faults,
            accepts_new: false,
            has_failed_canary: false,
        })
    }

    pub(super) fn names(&self) -> impl Iterator<Item = &String> {
        self.tests.keys()
    }

    /// Returns the failures after which each test's search goes on.
    pub(super) fn failures(&self) -> BTreeMap<String, Vec<AcceptedFailure>> {
        let of_test =
            |entries: &[Symptom]| Vec::from_iter(entries.iter().filter_map(|it| it.to_failure()));
        BTreeMap::from_iter((self.tests.iter()).map(|(name, all)| (name.clone(), of_test(all))))
    }

    /// Accepts the coming results too.
    pub(super) fn accept_new(&mut self) {
        self.accepts_new = true;
    }

    /// Stops accepting anything if the canary of a build has failed.
    pub(super) fn check_canary(&mut self, discovery: &Discovery) {
        self.has_failed_canary = discovery.models.iter().any(FoundModel::has_failed_canary);
    }

    /// Returns `true` if a result is accepted, or will be once the run is complete.
    pub(super) fn accepts(&self, result: &TestResult) -> bool {
        if self.accepts_new && !self.has_failed_canary {
            return !Symptom::of(result, self.faults).is_empty();
        }
        self.has(result)
    }

    /// Writes the file if that was asked for, and otherwise names its outdated entries.
    pub(super) fn finish(
        &self,
        gone: &GoneTests,
        report: &mut ExploreReport,
    ) -> anyhow::Result<()> {
        // A new result counts as accepted only once it is in the file.
        for test in &mut report.tests {
            test.is_accepted = self.has(&test.result);
        }

        if self.has_failed_canary {
            if self.accepts_new || !self.tests.is_empty() {
                report.notes.push(
                    "no failure counts as accepted, because the tool's self-test failed with \
                     this compiler or tokio"
                        .to_owned(),
                );
            }
        } else if !self.accepts_new {
            self.name_outdated(gone, report);
        } else if report.is_interrupted {
            report.notes.push(format!(
                "{FILE} is unchanged, because the run was interrupted"
            ));
        } else {
            self.write(gone, report)?;
        }
        Ok(())
    }

    /// Returns the tests with an accepted failure that have shown it again without a fault, or are `unaffected` by a change.
    pub(super) fn unfixed(&self, report: &ExploreReport, unaffected: &[FoundModel]) -> Vec<&str> {
        let results = (report.tests.iter().filter(|it| it.is_accepted)).map(|it| &it.result);
        let failed = results
            .filter(|it| it.outcome == TestOutcome::Failed && it.failing_faults().is_empty());
        let mut names = BTreeSet::from_iter(failed.map(|it| it.run.name.clone()));
        names.extend(unaffected.iter().map(|test| test.id.full_name()));
        let accepted = self
            .tests
            .iter()
            .filter(|(_, entries)| has_failure(entries));
        let unfixed = accepted.filter(|(name, _)| names.contains(*name));
        unfixed.map(|(name, _)| name.as_str()).collect()
    }

    fn has(&self, result: &TestResult) -> bool {
        let symptoms = Symptom::of(result, self.faults);
        self.tests.get(&result.run.name).is_some_and(|known| {
            !self.has_failed_canary
                && !symptoms.is_empty()
                && symptoms.iter().all(|it| it.is_covered_by(known))
        })
    }

    fn name_outdated(&self, gone: &GoneTests, report: &mut ExploreReport) {
        for test in &report.tests {
            let name = &test.result.run.name;
            let Some(known) = self.tests.get(name) else {
                continue;
            };
            let was_tried = known
                .iter()
                .any(|entry| entry.faults.is_subset(self.faults));
            if test.result.has_passed() && was_tried {
                report.now_passing.push(name.clone());
            } else if !test.is_accepted
                && let Some(symptom) = Symptom::of(&test.result, self.faults)
                    .into_iter()
                    .find(|it| !it.is_covered_by(known))
            {
                if symptom.is_unavoidable() {
                    report.notes.push(format!(
                        "{name} is accepted for its races, but now no schedule that was tried passes"
                    ));
                    continue;
                }
                let symptom = symptom.of_any_place();
                let kinds = BTreeSet::from_iter(known.iter().map(|it| it.of_any_place()));
                let place = match kinds.contains(&symptom) {
                    true => " in another place",
                    false => "",
                };
                let results = kinds.iter().filter(|it| !it.is_race());
                let known = Vec::from_iter(results.map(Symptom::to_string)).join("` and `");
                let verb = if symptom.is_failure() { "" } else { "is " };
                let advice = match symptom.is_race() {
                    true => {
                        "; `--accept` adds that race, and the entry `races` without a number accepts all"
                    }
                    false => "",
                };
                report.notes.push(format!(
                    "{name} is accepted as `{known}`, but now it {verb}{symptom}{place}{advice}"
                ));
            }
        }
        report.gone = self
            .tests
            .keys()
            .filter(|name| gone.contains(name))
            .cloned()
            .collect();
    }

    fn write(&self, gone: &GoneTests, report: &mut ExploreReport) -> anyhow::Result<()> {
        let mut n_tests = 0;
        let has_changed = self.file.update(|tests| {
            tests.retain(|name, _| !gone.contains(name));
            for test in &report.tests {
                record(tests, &test.result, self.faults);
            }
            n_tests = tests.len();
        })?;

        for test in &mut report.tests {
            test.is_accepted = self.accepts(&test.result);
            if (test.result.run.failure.as_ref()).is_some_and(Failure::has_too_many_forms) {
                report.notes.push(format!(
                    "{} fails in too many ways to list, so its entry accepts every failure of their kind",
                    test.label
                ));
            }
        }
        report.notes.push(if has_changed {
            format!("wrote {FILE} with {}; commit it", counted(n_tests, "test"))
        } else {
            "there is nothing new to accept".to_owned()
        });
        Ok(())
    }
}

/// Returns the full names of the tests whose failures a workspace accepts. A file that cannot be read accepts none.
pub(crate) fn failing_tests(root: &Path) -> Vec<String> {
    let accepted = Accepted::read(root, Dating::Now, FaultKinds::default());
    let tests = accepted.into_iter().flat_map(|it| it.tests);
    let failing = tests.filter(|(_, entries)| has_failure(entries));
    failing.map(|(name, _)| name).collect()
}

/// Returns `true` if an entry accepts a failure that needs no fault.
fn has_failure(entries: &[Symptom]) -> bool {
    (entries.iter()).any(|it| it.is_failure() && it.faults.is_empty())
}

/// Updates a test's entries. Those that need other faults than the `enabled` ones stay as they are.
fn record(tests: &mut TestTable<Symptom>, result: &TestResult, enabled: FaultKinds) {
    let known = tests.entry(result.run.name.clone()).or_default();
    let symptoms = Symptom::of(result, enabled);
    if result.has_passed() {
        known.retain(|earlier| !earlier.faults.is_subset(enabled));
    } else if let Some(first) = symptoms.first().copied() {
        // A search may miss a rare failure, so only a pass counts as its fix.
        known.retain(|earlier| earlier.is_failure() || earlier.faults != first.faults);
        for symptom in symptoms {
            if !symptom.is_covered_by(known) {
                known.push(symptom);
            }
        }
        known.sort_unstable();
    }
    if known.is_empty() {
        tests.remove(&result.run.name);
    }
}

#[cfg(all(test, unix))]
mod tests {
    use interlock_model_runner::internal::{FailureKind, ModelRun, TestOutcome, Unexplored};
    use interlock_reports::internal::ExploredTest;

    use super::*;

    const UNEXPLORED: TestOutcome = TestOutcome::NotExplored(Unexplored::Stalled);

    fn result(path: &str, outcome: TestOutcome) -> TestResult {
        let run = ModelRun {
            name: format!("sample/lib::{path}"),
            ..ModelRun::default()
        };
        TestResult::new(run, outcome)
    }

    fn failed(path: &str, kind: FailureKind) -> TestResult {
        let mut result = result(path, TestOutcome::Failed);
        result.run.failure = Some(Failure {
            kind,
            ..Failure::default()
        });
        result
    }

    fn version_1() -> Accepted {
        Accepted::read(
            &Path::new(env!("CARGO_MANIFEST_DIR")).join("fixtures/explore-files/1"),
            Dating::Now,
            FaultKinds::default(),
        )
        .expect("version 1 always opens")
    }

    #[test]
    fn an_entry_of_version_1_covers_no_other_kind_of_failure() {
        let mut accepted = version_1();
        for (path, expected) in [
            ("fails", [true, false, false, true]),
            ("hangs_or_crashes", [false, true, true, true]),
            ("slow", [false, false, false, true]),
            ("uring", [false, false, false, true]),
            ("new", [false; 4]),
        ] {
            let results = [
                failed(path, FailureKind::Panic),
                failed(path, FailureKind::Deadlock),
                failed(path, FailureKind::Signal),
                result(path, UNEXPLORED),
            ];
            assert_eq!(
                results.map(|result| accepted.accepts(&result)),
                expected,
                "{path}"
            );
        }
        accepted.has_failed_canary = true;
        assert!(!accepted.accepts(&result("slow", UNEXPLORED)));
    }

    #[test]
    fn the_entries_in_the_manual_are_written_as_shown() {
        for page in ["docs/explore.md", "docs/faults.md"] {
            let page =
                std::fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join(page)).unwrap();
            let entries = Vec::from_iter(page.lines().filter(|line| line.starts_with("\"broker/")))
                .join("\n");
            assert!(!entries.is_empty(), "the page shows no accepted result");
            let root = tempfile::tempdir().unwrap();
            let file = Accepted::read(root.path(), Dating::Now, FaultKinds::default())
                .unwrap()
                .file;
            file.update::<Symptom>(|tests| *tests = toml::from_str(&entries).unwrap())
                .unwrap();
            assert!(
                std::fs::read_to_string(file.path)
                    .unwrap()
                    .ends_with(&format!("[tests]\n{entries}\n"))
            );
        }
    }

    #[test]
    fn only_a_pass_removes_an_accepted_failure() {
        let mut tests = version_1().tests;
        let none = FaultKinds::default();
        record(&mut tests, &result("fails", UNEXPLORED), none);
        record(&mut tests, &result("fails", TestOutcome::Ignored), none);
        record(&mut tests, &failed("fails", FailureKind::Livelock), none);
        let entries = tests["sample/lib::fails"].iter().map(Symptom::to_string);
        assert_eq!(Vec::from_iter(entries), ["fails", "hangs #00000000"]);
        record(&mut tests, &result("fails", TestOutcome::Passed), none);
        assert!(!tests.contains_key("sample/lib::fails"));
    }

    #[test]
    fn a_stall_with_faults_excuses_none_without_them() {
        let mut accepted = version_1();
        let stalled = result("new", UNEXPLORED);
        record(&mut accepted.tests, &stalled, FaultKinds::standard());
        assert!(!accepted.accepts(&stalled));
        accepted.faults = FaultKinds::standard();
        assert!(accepted.accepts(&stalled));
    }

    #[test]
    fn an_interrupt_or_a_failed_canary_accepts_nothing() {
        for (is_interrupted, has_failed_canary, expected) in [
            (true, false, false),
            (false, true, false),
            (false, false, true),
        ] {
            let root = tempfile::tempdir().unwrap();
            let mut accepted =
                Accepted::read(root.path(), Dating::Now, FaultKinds::default()).unwrap();
            accepted.accept_new();
            accepted.has_failed_canary = has_failed_canary;
            let test = ExploredTest {
                result: result("slow", UNEXPLORED),
                label: String::new(),
                is_accepted: true,
                replay: None,
                replay_by_name: None,
            };
            let mut report = ExploreReport {
                tests: vec![test],
                is_interrupted,
                ..ExploreReport::default()
            };

            accepted.finish(&GoneTests::default(), &mut report).unwrap();
            assert_eq!(report.tests[0].is_accepted, expected);
            assert_eq!(root.path().join(FILE).exists(), expected);
        }
    }
}
