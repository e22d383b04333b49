//! The old code that a manifest stores.

use super::Diff;

/// The edits that undo a fix, or one piece of it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Undo {
    /// The name by which controls refer to the edits.
    pub id: String,
    /// The pieces of the fix that count as guarded if the control is noticed.
    pub pieces: Vec<String>,
    /// The commit that the old code is from. It only serves the report's links.
    pub commit: Option<String>,
    /// The edits. There is at least one.
    pub edits: Vec<UndoEdit>,
}

/// One `[[undo]]` of a manifest.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct UndoEdit {
    /// The symbol of the edited function, or `None` for an edit of a whole file.
    pub function: Option<String>,
    /// The file in which the code is looked for first, relative to the workspace.
    pub file: Option<String>,
    /// The old code.
    pub code: OldCode,
}

/// The form in which a manifest keeps old code.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum OldCode {
    /// The lines that turn today's code into the old code.
    Diff(Diff),
    /// The whole function.
    Function(String),
    /// A removed function, which is put after the edited code.
    Helper(String),
}

impl OldCode {
    /// Returns the key under which a manifest has the code.
    #[must_use]
    pub fn key(&self) -> &'static str {
        match self {
            OldCode::Diff(_) => "diff",
            OldCode::Function(_) => "code",
            OldCode::Helper(_) => "helper",
        }
    }

    /// Returns the code as a manifest has it.
    #[must_use]
    pub fn text(&self) -> String {
        match self {
            OldCode::Diff(diff) => diff.to_string(),
            OldCode::Function(text) | OldCode::Helper(text) => text.clone(),
        }
    }

    /// Returns the lines by which the edited code can be recognised.
    pub(crate) fn known_lines(&self) -> Vec<&str> {
        match self {
            OldCode::Diff(diff) => diff.expected_lines().collect(),
            OldCode::Function(text) => text.lines().collect(),
            OldCode::Helper(_) => Vec::new(),
        }
    }
}

impl Undo {
    /// Returns `true` if every edit names a function.
    #[must_use]
    pub fn edits_functions(&self) -> bool {
        self.edits.iter().all(|edit| edit.function.is_some())
    }

    /// Returns the edits as text, for a digest.
    pub(crate) fn described(&self) -> String {
        let described = |UndoEdit {
                             function,
                             file,
                             code,
                         }: &UndoEdit| {
            format!("{function:?} {file:?} {}\n{}\n", code.key(), code.text())
        };
        self.edits.iter().map(described).collect()
    }
}
