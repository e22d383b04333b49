//! The help of a finding: a suggested fix, and the reasons for its level.

/// The clauses of a finding's help, in the order in which they are shown.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Help {
    /// Lower-case fragments, each with its purpose.
    pub clauses: Vec<(HelpKind, String)>,
    /// The command line that tries to prove the finding. It depends on the flags of one run, so it
    /// is no part of [`Help::text`].
    pub prove_command: Option<String>,
}

/// The purpose of a clause of [`Help`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HelpKind {
    /// A suggested fix, or another remark.
    Advice,
    /// The reason for a higher level.
    Raised,
    /// The reason for a lower level.
    Lowered,
    /// The reason for a lower level, which is that the code or its lock is unused.
    Unused,
}

impl Help {
    /// Creates a help with one clause.
    #[must_use]
    pub fn new(kind: HelpKind, text: impl Into<String>) -> Help {
        Help {
            clauses: vec![(kind, text.into())],
            prove_command: None,
        }
    }

    /// Appends a clause.
    pub fn push(&mut self, kind: HelpKind, text: String) {
        self.clauses.push((kind, text));
    }

    /// Returns all clauses as one text, or `None` if there are none.
    #[must_use]
    pub fn text(&self) -> Option<String> {
        let texts = Vec::from_iter(self.clauses.iter().map(|(_, text)| text.as_str()));
        (!texts.is_empty()).then(|| texts.join("; "))
    }

    /// Returns the last clause that says why the level was lowered.
    #[must_use]
    pub fn lowering(&self) -> Option<&str> {
        let (_, text) = self.clauses.iter().rfind(|(kind, _)| kind.lowers())?;
        Some(text)
    }

    /// Removes the reasons for a lower level, when they no longer apply.
    pub fn remove_lowerings(&mut self) {
        self.clauses.retain(|(kind, _)| !kind.lowers());
    }

    pub(crate) fn has(&self, wanted: HelpKind) -> bool {
        self.clauses.iter().any(|(kind, _)| *kind == wanted)
    }
}

impl HelpKind {
    fn lowers(self) -> bool {
        matches!(self, HelpKind::Lowered | HelpKind::Unused)
    }
}
