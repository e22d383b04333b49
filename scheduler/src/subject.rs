//! The kinds of thing that a search runs.

/// The text between the paths of two tests in the name of their pair.
pub(crate) const PAIR_SEPARATOR: &str = " + ";
/// The function that takes the place of a test's in a program.
pub(crate) const MAIN: &str = "main";

/// The thing that each execution runs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[repr(u8)]
pub(crate) enum Subject {
    #[default]
    Test,
    /// Two tests, as threads of one process.
    Pair,
    Program,
}

impl Subject {
    /// Returns the name in the protocol, which is also the noun in a message.
    pub(crate) fn id(self) -> &'static str {
        match self {
            Subject::Test => "test",
            Subject::Pair => "pair",
            Subject::Program => "program",
        }
    }
}

/// Returns the paths of a pair's tests, or else the only path in a subject's name.
pub(crate) fn test_paths(name: &str) -> impl Iterator<Item = &str> {
    // A pattern of one character needs no preparation, and this runs for each function of a binary.
    name.split('+').map(str::trim_ascii)
}
