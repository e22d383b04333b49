//! The names of verdicts in manifests and records.

use std::fmt;

/// A verdict without its reason, as records and overrides name it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum VerdictKind {
    /// See `Verdict::Refuted`.
    Refuted,
    /// See `Verdict::Inconclusive`.
    Inconclusive,
    /// See `Verdict::Stale`.
    Stale,
    /// See `Verdict::NotRun`.
    NotRun,
    /// See `Verdict::Guarded` and `Verdict::Lowered`.
    Guarded,
    /// See `Verdict::Verified`.
    Verified,
}

impl VerdictKind {
    /// The verdicts, worst first.
    pub const ALL: [VerdictKind; 6] = [
        Self::Refuted,
        Self::Inconclusive,
        Self::Stale,
        Self::NotRun,
        Self::Guarded,
        Self::Verified,
    ];

    /// Returns the verdict's name, which `docs/schema/audit-1.json` fixes.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            Self::Refuted => "REFUTED",
            Self::Inconclusive => "INCONCLUSIVE",
            Self::Stale => "STALE",
            Self::NotRun => "NOT RUN",
            Self::Guarded => "GUARDED",
            Self::Verified => "VERIFIED",
        }
    }

    /// Returns the verdict with this name.
    #[must_use]
    pub fn parse(word: &str) -> Option<VerdictKind> {
        Self::ALL.into_iter().find(|kind| kind.word() == word)
    }

    /// Returns `true` for VERIFIED and GUARDED, the verdicts that pass an audit.
    #[must_use]
    pub fn holds(self) -> bool {
        matches!(self, Self::Verified | Self::Guarded)
    }
}

impl fmt::Display for VerdictKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.word())
    }
}
