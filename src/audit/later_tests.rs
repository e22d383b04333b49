//! Finds the named tests that were written after a fix, in the working tree.

use std::path::Path;

use interlock_claims::TestCheck;
use interlock_model_runner::TestTarget;
use interlock_source::internal::test_functions;

use super::change::Change;

/// A test that the working tree has, and the fix lacks.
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

/// Returns the tests of these names that only the working tree has, committed or not.
pub(super) fn later_tests(change: &Change, names: &[String]) -> Vec<LaterTest> {
    let mut found = Vec::new();
    for name in names.iter().filter_map(|path| path.rsplit("::").next()) {
        let has_test = |text: &str| {
            test_functions(text)
                .iter()
                .any(|test| test.path.rsplit("::").next() == Some(name))
        };
        for file in files_naming(&change.repository, None, name) {
            let today = std::fs::read(change.repository.join(&file)).unwrap_or_default();
            if has_test(&String::from_utf8_lossy(&today))
                && !has_test(&change.text_at(&change.id, &file))
            {
                found.push(LaterTest {
                    name: name.to_owned(),
                    file,
                });
            }
        }
        // The test may only have moved.
        let mut of_fix = files_naming(&change.repository, Some(&change.id), name).into_iter();
        if of_fix.any(|file| has_test(&change.text_at(&change.id, &file))) {
            found.retain(|test| test.name != name);
        }
    }
    found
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
