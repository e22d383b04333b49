//! Finds the named tests that were written after a fix, in the working tree.

use std::path::Path;

use interlock_claims::TestCheck;
use interlock_model_runner::TestTarget;
use interlock_source::internal::{test_functions, written_items};

use super::change::Change;

/// A test that the working tree has, and the fix lacks in that form.
pub(super) struct LaterTest {
    /// The name of its function.
    pub(super) name: String,
    /// The path of its file below the root of the checkout.
    pub(super) file: String,
}

impl LaterTest {
    /// Returns as much of its check as a copy needs to get its code.
    pub(super) fn in_package(&self, package: String) -> TestCheck {
        TestCheck {
            name: self.name.clone(),
            target: TestTarget {
                package: Some(package),
                ..TestTarget::default()
            },
        }
    }
}

/// Returns the tests of these names that only the working tree has, or has in another form, committed or not.
pub(super) fn later_tests(change: &Change, names: &[String]) -> Vec<LaterTest> {
    let mut found = Vec::new();
    for name in names.iter().filter_map(|path| path.rsplit("::").next()) {
        let has_test = |text: &str| {
            test_functions(text)
                .iter()
                .any(|test| test.path.rsplit("::").next() == Some(name))
        };
        let mut is_edited = false;
        for file in files_naming(&change.repository, None, name) {
            let today = std::fs::read(change.repository.join(&file)).unwrap_or_default();
            let today = String::from_utf8_lossy(&today);
            let [at_fix, committed] = [&*change.id, "HEAD"].map(|id| change.text_at(id, &file));
            // Helpers that were committed later may need the API of later commits.
            let is_changed = has_test(&at_fix)
                && (code_of(&today, name) != code_of(&at_fix, name)
                    || test_code(&today, &file) != test_code(&committed, &file));
            if has_test(&today) && (is_changed || !has_test(&at_fix)) {
                is_edited |= is_changed;
                found.push(LaterTest {
                    name: name.to_owned(),
                    file,
                });
            }
        }
        // The test may only have moved.
        let mut of_fix = files_naming(&change.repository, Some(&change.id), name).into_iter();
        if !is_edited && of_fix.any(|file| has_test(&change.text_at(&change.id, &file))) {
            found.retain(|test| test.name != name);
        }
    }
    found
}

/// Returns the tokens of the functions of this name.
fn code_of<'t>(text: &'t str, name: &str) -> Vec<&'t str> {
    let items = written_items(text).into_iter().map(|item| item.tokens);
    let named = items.filter(|tokens| tokens.windows(2).any(|pair| pair == ["fn", name]));
    named.flatten().collect()
}

/// Returns the tokens of a file's tests and their helpers.
fn test_code<'t>(text: &'t str, file: &str) -> Vec<&'t str> {
    let is_test_file = file.split('/').any(|folder| folder == "tests");
    let items = written_items(text)
        .into_iter()
        .filter(|item| is_test_file || item.is_for_tests);
    items.flat_map(|item| item.tokens).collect()
}

/// Returns the Rust files that contain a word, in a commit or else in the working tree.
pub(super) fn files_naming(repository: &Path, commit: Option<&str>, word: &str) -> Vec<String> {
    let search = [
        "grep",
        "-lzwF",
        "--no-color",
        "-e",
        word,
        commit.unwrap_or("--untracked"),
        "--",
        "*.rs",
    ];
    let found = crate::git::git(repository, &search).unwrap_or_default();
    let prefix = commit.map(|id| format!("{id}:")).unwrap_or_default();
    let names = found
        .split_terminator('\0')
        .filter_map(|entry| entry.strip_prefix(&prefix));
    names.map(str::to_owned).collect()
}
