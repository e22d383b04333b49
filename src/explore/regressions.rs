//! The schedules that once failed, which later runs try first, as proptest does with its seeds.
//!
//! They only add to a search, so a file that cannot be read or written is a warning.

use std::collections::BTreeMap;
use std::path::Path;

use interlock_model_runner::internal::{PROGRAM_PREFIX, TestOutcome, has_faults};
use interlock_model_runner::{FoundModel, ModelId};
use interlock_reports::internal::{ExploreReport, counted};

use super::gone::GoneTests;
use super::test_table::{Dating, TableFile, TestTable};
use crate::config::suggestion;
use crate::exit_code::UsageError;
use crate::output::print_stderr;

const FILE: &str = "interlock-regressions.toml";

const HEADER: &str = "\
# Schedules that once failed, newest first. `cargo interlock test --explore` tries them before
# any others. Commit this file, so that a bug which returns is found at once.
";

/// The number of schedules that are kept for one test without faults, and again with them.
const N_SCHEDULES_MAX: usize = 4;

/// A test's schedules travel in one environment variable, which Linux limits to 128 KiB: execve(2).
const TOKEN_BYTES_MAX: usize = 16 * 1024;
const FAULT_TOKEN_BYTES_MAX: usize = 12 * 1024;

/// The saved schedules, as they were when the run began.
pub(super) struct Regressions {
    /// `None` if the file could not be read. It is then left as it is.
    file: Option<TableFile>,
    tests: TestTable<String>,
}

impl Regressions {
    /// Reads the file in a workspace's root.
    pub(super) fn read(root: &Path, dating: Dating) -> Regressions {
        let file = TableFile {
            dating,
            ..file_in(root)
        };
        let tests = file.read();
        if let Err(error) = &tests {
            print_stderr(&format!(
                "warning: earlier failing schedules are not retried, and new ones are not \
                 saved: {error:#}"
            ));
        }
        Regressions {
            file: tests.is_ok().then_some(file),
            tests: tests.unwrap_or_default(),
        }
    }

    pub(super) fn names(&self) -> impl Iterator<Item = &String> {
        self.tests.keys()
    }

    /// Returns the schedules that each test tries first.
    pub(super) fn schedules_of(&self, tests: &[FoundModel]) -> BTreeMap<ModelId, Vec<String>> {
        let mut schedules = BTreeMap::new();
        for test in tests {
            let Some(saved) = self.tests.get(&test.name) else {
                continue;
            };
            let usable = saved.iter().filter(|token| is_usable(token));
            let mut tokens = Vec::from_iter(usable.cloned());
            keep_newest(&mut tokens);
            if tokens.len() < saved.len() {
                print_stderr(&format!(
                    "warning: {FILE}: left out {} of {}, as damaged or beyond the first {N_SCHEDULES_MAX}",
                    counted(saved.len() - tokens.len(), "schedule"),
                    test.name
                ));
            }
            schedules.insert(test.id.clone(), tokens);
        }
        schedules
    }

    /// Saves the schedules of the run's failures. `gone` is given by a run that accepts its results,
    /// and only such a run removes entries or saves those of accepted tests: any other run that
    /// succeeds leaves the checkout as it is.
    pub(super) fn save(&self, gone: Option<&GoneTests>, report: &mut ExploreReport) {
        let Some(file) = &self.file else { return };
        let mut failures = Vec::new();
        for test in &report.tests {
            let run = &test.result.run;
            let (TestOutcome::Failed, Some(failure)) = (&test.result.outcome, &run.failure) else {
                continue;
            };
            if failure.token.is_empty() || (test.is_accepted && gone.is_none()) {
                continue;
            }
            if is_usable(&failure.token) {
                failures.push((&run.name, &failure.token));
            } else {
                report
                    .notes
                    .push(format!("the schedule of {} is too long to save", run.name));
            }
        }
        if failures.is_empty() && gone.is_none() {
            return;
        }

        let written = file.update(|tests| {
            if let Some(gone) = gone {
                tests.retain(|name, _| !gone.contains(name));
            }
            for (name, token) in failures {
                add(tests.entry(name.clone()).or_default(), token);
            }
        });
        match written {
            Ok(true) => report.notes.push(format!(
                "saved the failing schedules in {FILE}, so that later runs try them first; commit it"
            )),
            Ok(false) => {}
            Err(error) => print_stderr(&format!(
                "warning: the failing schedules are not saved: {error:#}"
            )),
        }
    }
}

/// Returns the schedules that an audit tries first, by the full name of their test.
pub(crate) fn saved_schedules(root: &Path) -> BTreeMap<String, Vec<String>> {
    let mut tests = saved(root).unwrap_or_else(|error| {
        print_stderr(&format!(
            "warning: earlier failing schedules are not retried: {error:#}"
        ));
        TestTable::new()
    });
    for tokens in tests.values_mut() {
        tokens.retain(|token| is_usable(token));
        keep_newest(tokens);
    }
    tests
}

/// Returns the schedules that are saved in a workspace now.
pub(super) fn saved(root: &Path) -> anyhow::Result<TestTable<String>> {
    file_in(root).read()
}

/// Returns the newest token of the one test whose full name is `name`, or ends with that path, or of the
/// program of that name.
pub(super) fn token_of(saved: &TestTable<String>, name: &str) -> Result<String, UsageError> {
    let (ending, program) = (format!("::{name}"), format!("/{name}::{PROGRAM_PREFIX}"));
    let newest = saved
        .iter()
        .filter_map(|(test, all)| Some((test.as_str(), all.first()?)));
    let found =
        Vec::from_iter(newest.filter(|(test, _)| {
            *test == name || test.ends_with(&ending) || test.contains(&program)
        }));
    let problem = match found[..] {
        [(test, token)] => return Ok(format!("{test}={token}")),
        [] => {
            let paths = Vec::from_iter(
                saved
                    .keys()
                    .filter_map(|test| Some(test.split_once("::")?.1)),
            );
            format!(
                "`{name}` is not a replay token, and {FILE} has no failure of such a test{}",
                suggestion(name, &paths)
            )
        }
        _ => {
            let tests = Vec::from_iter(found.iter().map(|(test, _)| *test));
            format!(
                "`{name}` means several tests; give one of {}",
                tests.join(", ")
            )
        }
    };
    Err(UsageError(problem))
}

fn file_in(root: &Path) -> TableFile {
    TableFile {
        path: root.join(FILE),
        header: HEADER,
        dating: Dating::Now,
    }
}

/// Returns `true` if a token fits the limit, also as a JSON string.
fn is_usable(token: &str) -> bool {
    let bytes_max = if has_faults(token) {
        FAULT_TOKEN_BYTES_MAX
    } else {
        TOKEN_BYTES_MAX
    };
    token.len() <= bytes_max
        && !token.contains(|char: char| char.is_control() || matches!(char, '"' | '\\'))
}

fn add(tokens: &mut Vec<String>, token: &str) {
    if !tokens
        .iter()
        .filter(|saved| has_faults(saved) == has_faults(token))
        .take(N_SCHEDULES_MAX)
        .any(|saved| saved == token)
    {
        tokens.insert(0, token.to_owned());
        keep_newest(tokens);
    }
}

/// Limits the schedules with faults and those without, so that neither push the others out.
fn keep_newest(tokens: &mut Vec<String>) {
    let mut counts = [0; 2];
    tokens.retain(|token| {
        let count = &mut counts[usize::from(has_faults(token))];
        *count += 1;
        *count <= N_SCHEDULES_MAX
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_stands_for_the_newest_token_of_its_only_test() {
        let tokens = ["new", "old"].map(str::to_owned).to_vec();
        let tests = ["a/lib::queue::drains", "b/lib::pool::drains"];
        let saved = TestTable::from_iter(tests.map(|test| (test.to_owned(), tokens.clone())));
        let answer = |name| token_of(&saved, name).unwrap_or_else(|error| error.0);

        assert_eq!(answer("pool::drains"), "b/lib::pool::drains=new");
        assert_eq!(answer(tests[0]), "a/lib::queue::drains=new");
        assert!(answer("drains").ends_with(&tests.join(", ")));
        assert!(answer("rains").contains("has no failure of such a test"));
    }

    #[test]
    fn the_newest_schedules_are_kept_once() {
        let mut tokens = Vec::new();
        for token in ["a", "b", "c", "d", "e", "c"] {
            add(&mut tokens, token);
        }
        assert_eq!(tokens, ["e", "d", "c", "b"]);
    }

    #[test]
    fn schedules_with_and_without_faults_do_not_push_each_other_out() {
        for (old, new) in [("is1:rk:0:", "is1:rk:0::i"), ("is1:rk:0::i", "is1:rk:0:r")] {
            let mut tokens = vec![old.to_owned()];
            for idx in 0..9 {
                add(&mut tokens, &format!("{new}{idx}"));
            }
            assert_eq!(tokens[N_SCHEDULES_MAX..], [old]);
        }
    }

    #[test]
    fn a_file_of_version_1_is_read() {
        let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("fixtures/explore-files/1");
        let tests = Regressions::read(&root, Dating::Now).tests;
        assert_eq!(
            tests["sample/lib::fails"],
            ["is1:ok:2a:r0.3.1", "is1:rk:0:"]
        );
    }
}
