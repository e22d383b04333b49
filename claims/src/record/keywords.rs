//! Decodes the fields of a record whose values `docs/schema/audit-1.json` enumerates.
//!
//! A record keeps them as written, so that a value of a later version can still be shown. Its
//! reasons are free text, and are only passed on.

use super::{RecordedClaim, RecordedControl};
use crate::internal::{ControlResult, ControlVerdict, VerdictKind};
use crate::{Confidence, Status};

impl RecordedClaim {
    /// Returns the verdict, if this version knows it.
    #[doc(hidden)]
    #[must_use]
    pub fn verdict_kind(&self) -> Option<VerdictKind> {
        VerdictKind::parse(&self.verdict)
    }

    /// Returns the confidence, if there is one that this version knows.
    #[doc(hidden)]
    #[must_use]
    pub fn confidence_level(&self) -> Option<Confidence> {
        match self.confidence.as_deref()? {
            "LOW" => Some(Confidence::Low),
            "MEDIUM" => Some(Confidence::Medium),
            "HIGH" => Some(Confidence::High),
            _ => None,
        }
    }

    /// Returns the recorded status of a check.
    pub(crate) fn status(&self, check: usize) -> Status {
        let why = self.checks[check].reason.clone().unwrap_or_default();
        match self.checks[check].status.as_str() {
            "pass" => Status::Pass,
            "fail" => Status::Fail,
            "not run" => Status::NotRun(why),
            _ => Status::Unresolved(why),
        }
    }
}

impl RecordedControl {
    /// Returns `true` if the control made its checks fail.
    #[doc(hidden)]
    #[must_use]
    pub fn is_noticed(&self) -> bool {
        self.restored(None).verdict == ControlVerdict::MadeFail
    }

    pub(crate) fn restored(&self, title: Option<String>) -> ControlResult {
        let why = self.reason.clone().unwrap_or_default();
        let failed = self.failed_checks.iter();
        ControlResult {
            title,
            edits: Vec::new(),
            failed_checks: failed.filter_map(|own| own.checked_sub(1)).collect(),
            evidence: Vec::new(),
            verdict: match self.result.as_str() {
                "noticed" => ControlVerdict::MadeFail,
                "not noticed" => ControlVerdict::DidNotFail(why),
                "could not be applied" => ControlVerdict::CouldNotApply(why),
                _ => ControlVerdict::NotRun(why),
            },
        }
    }
}
