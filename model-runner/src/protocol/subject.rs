//! The kinds of thing that the scheduler explores (`scheduler/src/subject.rs`), and their names.

use serde::Deserialize;

/// The text between the paths of two tests in that of their pair.
pub const PAIR_SEPARATOR: &str = " + ";
/// The start of a program's path, which no function of a test has. Its arguments and a `)` follow.
pub const PROGRAM_PREFIX: &str = "main(";

/// The thing that each execution of a search runs.
#[derive(Clone, Copy, Debug, Default, Deserialize, PartialEq, Eq)]
#[serde(rename_all = "kebab-case")]
pub enum Subject {
    /// One test.
    #[default]
    Test,
    /// Two tests of one binary, as threads of one process.
    Pair,
    /// A binary or an example.
    Program,
}

impl Subject {
    /// Returns the word for the subject in a sentence.
    #[must_use]
    pub fn noun(self) -> &'static str {
        match self {
            Subject::Test => "test",
            Subject::Pair => "pair",
            Subject::Program => "program",
        }
    }
}

/// Returns the full names of the two tests, if `name` is the full name of a pair.
#[must_use]
pub fn tests_of_pair(name: &str) -> Option<[String; 2]> {
    let (target, paths) = name.split_once("::")?;
    let (first, second) = paths
        .split_once(PAIR_SEPARATOR)
        .filter(|_| !paths.starts_with(PROGRAM_PREFIX))?;
    Some([first, second].map(|path| format!("{target}::{path}")))
}
