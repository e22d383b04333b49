//! The released verdicts on claims and controls.

use std::fmt;

use super::old_wording;
use crate::{SymbolDigest, internal};

/// The verdict of an audit on one claim.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// The claim holds, and the checks would notice if it did not.
    Verified,
    /// The claim does not hold.
    Refuted,
    /// The checks cannot decide the claim. See also [`Verdict::guarded`].
    Inconclusive(String),
    /// The verdict was recorded for functions that have changed since.
    Stale,
    /// A check was not run.
    NotRun(String),
}

impl From<internal::Verdict> for Verdict {
    fn from(rich: internal::Verdict) -> Verdict {
        old_wording::write_verdict(rich)
    }
}

impl Verdict {
    /// Returns the verdict GUARDED: the claim is not proven, but its checks would notice the bug's
    /// return, and the manifest records every doubt. It is the only inconclusive verdict that
    /// passes an audit.
    #[must_use]
    pub fn guarded() -> Verdict {
        internal::Verdict::Guarded.into()
    }

    /// Returns `true` for the verdict [GUARDED](Verdict::guarded).
    #[must_use]
    pub fn is_guarded(&self) -> bool {
        self.to_internal().is_guarded()
    }

    /// Returns the reason for a GUARDED, INCONCLUSIVE or NOT RUN verdict.
    #[must_use]
    pub fn reason(&self) -> Option<&str> {
        match self {
            Verdict::Inconclusive(why) | Verdict::NotRun(why) => Some(why),
            Verdict::Verified | Verdict::Refuted | Verdict::Stale => None,
        }
    }

    pub(super) fn to_internal(&self) -> internal::Verdict {
        old_wording::read_verdict(self)
    }
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.to_internal().fmt(f)
    }
}

/// The verdict on a control: a source edit that puts a bug back, and so must make the claim's
/// checks fail.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ControlVerdict {
    /// The checks failed, as required.
    MadeFail,
    /// The checks did not detect the restored bug.
    DidNotFail(String),
    /// The edit does not match the source.
    CouldNotApply(String),
    /// The control was not run.
    NotRun(String),
}

impl From<internal::ControlVerdict> for ControlVerdict {
    fn from(rich: internal::ControlVerdict) -> ControlVerdict {
        old_wording::write_control_verdict(rich)
    }
}

impl ControlVerdict {
    /// Returns `noticed`, `not noticed`, `could not be applied` or `not run`.
    #[must_use]
    pub fn word(&self) -> &'static str {
        self.to_internal().word()
    }

    /// Returns the reason why the control was not noticed.
    #[must_use]
    pub fn reason(&self) -> Option<&str> {
        match self {
            ControlVerdict::MadeFail => None,
            ControlVerdict::DidNotFail(why)
            | ControlVerdict::CouldNotApply(why)
            | ControlVerdict::NotRun(why) => Some(why),
        }
    }

    pub(super) fn to_internal(&self) -> internal::ControlVerdict {
        old_wording::read_control_verdict(self)
    }
}

/// Returns the recorded verdict, or STALE if a function that it depends on was changed, added or
/// removed.
#[must_use]
pub fn recorded_verdict(
    recorded: &Verdict,
    then: &[SymbolDigest],
    today: &[SymbolDigest],
) -> Verdict {
    if then == today {
        recorded.clone()
    } else {
        Verdict::Stale
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_recorded_verdict_is_stale_once_a_symbol_changed() {
        let digest = |digest: &str| {
            [SymbolDigest {
                path: "f".to_owned(),
                digest: digest.to_owned(),
            }]
        };
        let recorded =
            |today: &[SymbolDigest]| recorded_verdict(&Verdict::Verified, &digest("a"), today);
        assert_eq!(recorded(&digest("a")), Verdict::Verified);
        assert_eq!(recorded(&digest("b")), Verdict::Stale);
        assert_eq!(recorded(&[]), Verdict::Stale);
    }
}
