//! Chooses the tests that may show the bug of a fix, and their order, from their text.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::path::PathBuf;

use interlock_model_runner::internal::has_faults;
use interlock_source::Workspace;
use interlock_source::internal::{
    TestFunction, WrittenItem, test_functions, without_other_tests, written_items,
};

use super::fix::DraftedFix;
use super::test_threads::runs_concurrently;
use crate::TestCheck;
use crate::base::callee::bare_name;
use crate::base::item_head::head;
use crate::execution::SavedSchedules;

/// A Rust file of a package, in the tree of the fix.
#[derive(Clone)]
pub struct TestFile {
    /// The absolute path.
    pub path: PathBuf,
    /// The path below the root of the checkout.
    pub name: String,
    /// The package's name and manifest.
    pub package: (String, PathBuf),
    /// The text before the fix.
    pub old_text: String,
    /// The text with the fix.
    pub text: String,
}

/// The files and builds of a fix, which take git and cargo to find.
pub trait TestTree {
    /// Returns the files that the fix changes.
    fn changed_files(&self) -> Vec<TestFile>;

    /// Returns the files that contain a word.
    fn files_naming(&self, word: &str) -> Vec<TestFile>;

    /// Returns the way to run each test, or the reason why it cannot run.
    fn checks(
        &self,
        tests: &[(&TestFile, TestFunction)],
        features: TestFeatures,
    ) -> Vec<Result<TestCheck, String>>;
}

/// The features with which tests are built.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum TestFeatures {
    /// Those of the audit.
    Audited,
    /// Also those that the tests are behind, since the user has asked for these tests.
    Needed,
}

/// The wishes of the user, and the settings of the workspace.
#[derive(Clone, Default)]
pub struct TestRequest {
    /// The names of further tests to try.
    pub names: Vec<String>,
    /// `true` if some of those were written after the fix, and have been added to its tree.
    pub has_later_tests: bool,
    /// The largest number of tests of one origin.
    pub limit: usize,
    /// `true` if the tests will run under the scheduler.
    pub explores: bool,
    /// `true` if faults are tried whatever the fix concerns.
    pub asks_for_faults: bool,
    /// The saved schedules.
    pub saved: SavedSchedules,
    /// The full names of the tests whose failures are accepted.
    pub accepted: Vec<String>,
    /// Those of them that are known to fail with the fix too, or not to execute it.
    pub unfixed: Vec<String>,
    /// The names in `tolerate-faults`.
    pub tolerating: Vec<String>,
}

/// The tests of a fix that can run.
#[derive(Clone, Default)]
pub struct FixTests {
    pub(super) request: TestRequest,
    /// The tests, the most promising first.
    pub(super) found: Vec<FoundTest>,
    /// The changed uses of macros that may declare tests. Each has the start of their names in place
    /// of a name, because only a built binary knows the rest.
    pub(super) generating: Vec<FoundTest>,
    /// The other tests, those of the changed packages first. Only a run shows which execute the fix.
    pub(super) older: Vec<FoundTest>,
    /// `true` if every test is worth a search with faults.
    pub(super) tries_faults: bool,
    changed_files: Vec<TestFile>,
}

/// A test in the tree of the fix.
#[derive(Clone)]
pub struct FoundTest {
    /// The path of its file below the root of the checkout.
    pub file: String,
    /// Its lines.
    pub lines: RangeInclusive<u32>,
    pub(super) check: TestCheck,
    /// `true` if it seems to run several threads or tasks.
    pub(super) is_concurrent: bool,
    /// `true` for an older test that has failed in the run which showed what it executes.
    pub(super) has_failed: bool,
    pub(super) origin: Origin,
}

/// The reason for trying a test.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Origin {
    Named,
    Added,
    Changed,
    /// The test is older, and has a saved schedule.
    Saved,
    /// The test is older, and executes the changed code.
    Reaching,
}

impl FoundTest {
    /// Returns `true` if this stands for the tests that a macro declares.
    pub(super) fn is_nameless(&self) -> bool {
        self.check.name.is_empty() || self.check.name.ends_with("::")
    }

    /// Returns `true` for a test with one thread that the fix only edits, as it must when an API changes.
    pub(super) fn is_incidental(&self) -> bool {
        self.origin == Origin::Changed && !self.is_concurrent
    }
}

impl Origin {
    pub(super) fn is_older(self) -> bool {
        matches!(self, Origin::Saved | Origin::Reaching)
    }
}

impl FixTests {
    /// Finds the tests of a fix, and remarks on those that it leaves out.
    ///
    /// # Errors
    /// A named test does not exist, or cannot run.
    pub fn find(
        after: &Workspace,
        tree: &dyn TestTree,
        fix: &mut DraftedFix,
        request: TestRequest,
    ) -> Result<FixTests, String> {
        let changed_files = tree.changed_files();
        let tries_faults = request.explores && (request.asks_for_faults || fix.concerns_faults);
        let is_concurrent =
            fix.is_concurrent || fix.changes_synchronisation || !fix.draft.claims.is_empty();
        let remarks = &mut fix.draft.remarks;

        let [added, changed] = edited_tests(&changed_files);
        let macros = Vec::from_iter(
            changed_files
                .iter()
                .flat_map(|file| test_macros(after, file, &file.old_text)),
        );
        let mut found = located((after, tree), &added, Origin::Added, remarks);
        found.extend(located((after, tree), &changed, Origin::Changed, remarks));
        let mut generating = located((after, tree), &macros, Origin::Added, remarks);
        if !is_concurrent && !tries_faults {
            let lists = [&mut found, &mut generating].into_iter();
            if let n_plain @ 1.. = lists
                .flat_map(|list| list.extract_if(.., |test| !test.is_concurrent))
                .count()
            {
                remarks.push(format!(
                    "skipped {n_plain} of the added or changed tests, because neither they nor the \
                     changed code run threads or tasks; `--test NAME` tries one"
                ));
            }
        }
        for name in &request.names {
            found.extend(named_tests((after, tree), name)?);
        }

        let mut older = Vec::new();
        let wants_reaching = tries_faults
            || is_concurrent
            || found
                .iter()
                .chain(&generating)
                .any(|test| test.is_concurrent);
        if request.explores
            && !changed_files.is_empty()
            && (wants_reaching || !request.saved.is_empty())
        {
            let files = tree.files_naming("fn");
            let names = Vec::from_iter(request.saved.keys().map(|name| bare_name(name)));
            let saved = located(
                (after, tree),
                &tests_called(&files, &names),
                Origin::Saved,
                &mut Vec::new(),
            );
            found.extend(
                saved
                    .into_iter()
                    .filter(|test| request.schedules_of(test).next().is_some()),
            );
            if wants_reaching {
                let mut tests =
                    Vec::from_iter(files.iter().flat_map(|file| usual_tests(after, file)));
                tests.sort_by_key(|(file, _)| {
                    changed_files
                        .iter()
                        .all(|changed| changed.package != file.package)
                });
                older = located((after, tree), &tests, Origin::Reaching, &mut Vec::new());
                older.retain(|test| !found.iter().any(|other| other.check == test.check));
            }
        }

        let mut tests = FixTests {
            request,
            found,
            generating,
            older,
            tries_faults,
            changed_files,
        };
        tests.rank(fix);
        Ok(tests)
    }

    /// Returns `true` if no test is worth a build.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.found.is_empty() && self.generating.is_empty() && self.older.is_empty()
    }

    /// Sorts the tests, and keeps each once and within the limit.
    pub(super) fn rank(&mut self, fix: &mut DraftedFix) {
        let request = &self.request;
        self.found.sort_by_key(|test| {
            (
                request.schedules_of(test).next().is_none(),
                test.origin,
                !test.is_concurrent,
            )
        });
        let (mut kept, mut n_over) = (Vec::<FoundTest>::new(), 0);
        for test in self.found.drain(..) {
            if kept
                .iter()
                .any(|other| other.file == test.file && other.check.name == test.check.name)
            {
                continue;
            }
            if kept
                .iter()
                .filter(|other| other.origin == test.origin)
                .count()
                < request.limit
            {
                kept.push(test);
            } else {
                n_over += 1;
                match &mut fix.draft.fix {
                    Some(outline) if test.origin <= Origin::Added => outline.n_skipped_tests += 1,
                    Some(outline) => outline.n_untried_older_tests += 1,
                    None => {}
                }
            }
        }
        self.found = kept;
        fix.draft
            .left_out(n_over, "test", "over the limit (`--limit`)");
    }

    /// Adds the tests that a changed macro declares, among those that its binary has `listed`. These
    /// are the ones that its use names, or else all of its module that are not written out.
    pub(super) fn add_generated(&mut self, usage: &FoundTest, listed: &BTreeSet<String>) {
        let file = self
            .changed_files
            .iter()
            .find(|file| file.name == usage.file);
        let text = file.map_or("", |file| &file.text);
        let (written, items) = (test_functions(text), written_items(text));
        let item = items.iter().find(|item| item.lines == usage.lines);
        let is_named = |path: &&str| {
            item.is_some_and(|item| path.split("::").any(|name| item.tokens.contains(&name)))
        };

        let mut paths = Vec::from_iter(
            listed
                .iter()
                .filter_map(|name| name.strip_prefix(&usage.check.name)),
        );
        paths.retain(|path| written.iter().all(|test| test.path != *path));
        if paths.iter().any(is_named) {
            paths.retain(is_named);
        }
        for path in paths {
            let mut test = usage.clone();
            test.check.name += path;
            self.found.push(test);
        }
    }

    /// Returns `true` if a test is worth a search with faults.
    pub(super) fn wants_faults(&self, test: &FoundTest) -> bool {
        self.tries_faults
            || self
                .request
                .schedules_of(test)
                .any(|token| has_faults(token))
    }

    /// Returns the words of the changed test code that is compiled for these tests.
    pub(super) fn words_of(&self, after: &Workspace, tests: &[&FoundTest]) -> BTreeSet<String> {
        let names = Vec::from_iter(tests.iter().flat_map(|test| test.check.name.split("::")));
        let mut words = BTreeSet::new();
        for file in &self.changed_files {
            let is_test_file = after.files().iter().all(|read| read.absolute != file.path);
            let text = without_other_tests(&file.text, "", &names, &|_| false);
            let items = written_items(&text)
                .into_iter()
                .filter(|item| is_test_file || item.is_for_tests);
            words.extend(items.flat_map(|item| item.tokens).map(str::to_owned));
        }
        words
    }
}

impl TestRequest {
    /// Returns `true` for an older test that is known to fail.
    pub(super) fn accepts_failure_of(&self, test: &FoundTest) -> bool {
        test.origin.is_older() && self.accepted.iter().any(|name| test.check.is_called(name))
    }

    /// Returns `true` for a test with a saved schedule that can only refute a fix which something else has proven.
    pub(super) fn is_no_witness(&self, test: &FoundTest) -> bool {
        test.origin == Origin::Saved && self.unfixed.iter().any(|name| test.check.is_called(name))
    }

    pub(super) fn schedules_of(&self, test: &FoundTest) -> impl Iterator<Item = &String> {
        let saved = self
            .saved
            .iter()
            .filter(|(name, _)| test.check.is_called(name));
        saved.flat_map(|(_, tokens)| tokens)
    }
}

/// Returns the tests that can run, and adds a remark for each other.
fn located(
    (after, tree): (&Workspace, &dyn TestTree),
    tests: &[(&TestFile, TestFunction)],
    origin: Origin,
    remarks: &mut Vec<String>,
) -> Vec<FoundTest> {
    let (mut found, mut items_by_file) = (Vec::new(), BTreeMap::new());
    // A feature may turn on tests that use a server, or replace the locks by those of a model checker.
    let features = if origin == Origin::Named {
        TestFeatures::Needed
    } else {
        TestFeatures::Audited
    };
    for ((file, test), check) in tests.iter().zip(tree.checks(tests, features)) {
        let items = items_by_file
            .entry(&file.name)
            .or_insert_with(|| written_items(&file.text));
        let item = items.iter().find(|item| *item.lines.end() == test.line);
        match (check, test.path.as_str()) {
            (Ok(check), _) => found.push(FoundTest {
                file: file.name.clone(),
                lines: item.map_or(test.line..=test.line, |item| item.lines.clone()),
                check,
                is_concurrent: origin != Origin::Reaching
                    && runs_concurrently(after, items, test.line),
                has_failed: false,
                origin,
            }),
            (Err(why), "") => {
                remarks.push(format!("skipped a macro in {}, because {why}", file.name))
            }
            (Err(why), path) => remarks.push(format!("skipped the test `{path}`, because {why}")),
        }
    }
    remarks.dedup();
    found
}

/// Returns the tests whose path ends in `name`.
fn named_tests(
    (after, tree): (&Workspace, &dyn TestTree),
    name: &str,
) -> Result<Vec<FoundTest>, String> {
    let (files, mut remarks) = (tree.files_naming(bare_name(name)), Vec::new());
    let mut found = located(
        (after, tree),
        &tests_called(&files, &[bare_name(name)]),
        Origin::Named,
        &mut remarks,
    );
    found.retain(|test| test.check.name == name || test.check.name.ends_with(&format!("::{name}")));
    if found.is_empty() {
        let why = String::from_iter(remarks.iter().map(|remark| format!("; {remark}")));
        return Err(format!("the fix has no test `{name}` that can run{why}"));
    }
    Ok(found)
}

/// Returns the tests of a file that `cargo test` runs, and a nameless one for each macro that may declare more.
fn usual_tests<'f>(after: &Workspace, file: &'f TestFile) -> Vec<(&'f TestFile, TestFunction)> {
    let written = test_functions(&file.text)
        .into_iter()
        .filter(|test| !test.is_ignored);
    let mut tests = Vec::from_iter(written.map(|test| (file, test)));
    tests.extend(test_macros(after, file, ""));
    tests
}

fn tests_called<'f>(files: &'f [TestFile], names: &[&str]) -> Vec<(&'f TestFile, TestFunction)> {
    let files = files
        .iter()
        .filter(|file| names.iter().any(|name| file.text.contains(name)));
    let tests = files.flat_map(|file| {
        test_functions(&file.text)
            .into_iter()
            .map(move |test| (file, test))
    });
    tests
        .filter(|(_, test)| names.contains(&bare_name(&test.path)))
        .collect()
}

/// Returns the added tests and the changed ones. A test that has only moved is neither. One that has
/// lost its `#[ignore]`, or calls a changed helper of its file, is changed.
fn edited_tests(files: &[TestFile]) -> [Vec<(&TestFile, TestFunction)>; 2] {
    let old_items = Vec::from_iter(files.iter().flat_map(|file| written_items(&file.old_text)));
    let is_edited = |item: &WrittenItem<'_>| {
        !old_items
            .iter()
            .any(|old| old.tokens == item.tokens && old.attributes == item.attributes)
    };
    let (mut added, mut changed, mut with_changed_helper) = (Vec::new(), Vec::new(), Vec::new());
    for file in files {
        let (items, old_tests) = (written_items(&file.text), test_functions(&file.old_text));
        let is_test_file = file
            .name
            .split('/')
            .any(|part| matches!(part, "tests" | "tests.rs"));
        let helpers = items.iter().filter(|item| {
            (is_test_file || item.is_for_tests) && head(item).0 == "fn" && is_edited(item)
        });
        let helpers = Vec::from_iter(helpers.map(|item| head(item).1));
        for test in test_functions(&file.text) {
            let is_test = |item: &&WrittenItem<'_>| {
                *item.lines.end() == test.line && head(item).1 == bare_name(&test.path)
            };
            let Some(item) = items.iter().find(is_test) else {
                continue;
            };
            if !is_edited(item) {
                if helpers.iter().any(|name| item.tokens.contains(name)) {
                    with_changed_helper.push((file, test));
                }
            } else if old_tests.iter().any(|old| old.path == test.path) {
                changed.push((file, test));
            } else {
                added.push((file, test));
            }
        }
    }
    changed.extend(with_changed_helper);
    [added, changed]
}

/// Returns a test without a name for each use of a macro that may declare tests, unless `old_text` has it.
fn test_macros<'f>(
    after: &Workspace,
    file: &'f TestFile,
    old_text: &str,
) -> Vec<(&'f TestFile, TestFunction)> {
    let (old_items, items) = (written_items(old_text), written_items(&file.text));
    let is_test_file = after.files().iter().all(|own| own.absolute != file.path);
    let says_test = |item: &WrittenItem<'_>| item.tokens.contains(&"test");
    let generates = |item: &&WrittenItem<'_>| match head(item) {
        ("!" | "macro_rules", name) => {
            is_test_file
                || item.is_for_tests
                || name.contains("test")
                || items
                    .iter()
                    .any(|own| head(own).1 == name && says_test(own))
        }
        ("fn", _) => item.attributes.iter().any(|attribute| {
            let path = attribute.split(['(', '=']).next().unwrap_or_default();
            let name = path.rsplit("::").next().unwrap_or_default().trim();
            name != "test" && (name.contains("test") || matches!(name, "apply" | "quickcheck"))
        }),
        _ => false,
    };
    let is_new = |item: &&WrittenItem<'_>| {
        old_items
            .iter()
            .all(|old| (&old.tokens, &old.attributes) != (&item.tokens, &item.attributes))
    };
    let nameless = |item: &WrittenItem<'_>| TestFunction {
        path: String::new(),
        line: *item.lines.end(),
        is_ignored: false,
    };
    items
        .iter()
        .filter(generates)
        .filter(is_new)
        .map(|item| (file, nameless(item)))
        .collect()
}
