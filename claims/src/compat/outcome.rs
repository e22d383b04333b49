//! The released results of checks and controls.

use interlock_lints::Certainty;

use super::{old_wording, released};
use crate::{AppliedEdit, Check, ControlVerdict, Grounds, Place, Site, Status, internal};

/// A check with its outcome.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CheckResult {
    /// The check as the manifest states it.
    pub check: Check,
    /// The result of running the check.
    pub outcome: Outcome,
}

impl From<internal::CheckResult> for CheckResult {
    fn from(rich: internal::CheckResult) -> CheckResult {
        CheckResult {
            check: rich.check,
            outcome: rich.outcome.into(),
        }
    }
}

impl CheckResult {
    pub(super) fn to_internal(&self) -> internal::CheckResult {
        internal::CheckResult {
            check: self.check.clone(),
            outcome: self.outcome.to_internal(),
            is_executed: old_wording::is_executed(&self.check.kind),
        }
    }
}

/// The result of running a control: a source edit that puts a bug back, so that the claim's checks
/// should fail.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ControlResult {
    /// The control's description of the bug that it restores.
    pub title: Option<String>,
    /// The applied edits. Empty if they could not be applied.
    pub edits: Vec<AppliedEdit>,
    /// Indices of the checks that passed without the control and failed with it.
    pub failed_checks: Vec<usize>,
    /// The counterexamples that made those checks fail, located in the edited source.
    pub evidence: Vec<Evidence>,
    /// The verdict on the control.
    pub verdict: ControlVerdict,
}

impl From<internal::ControlResult> for ControlResult {
    fn from(rich: internal::ControlResult) -> ControlResult {
        ControlResult {
            title: rich.title,
            edits: rich.edits,
            failed_checks: rich.failed_checks,
            evidence: released(rich.evidence),
            verdict: rich.verdict.into(),
        }
    }
}

impl ControlResult {
    pub(super) fn to_internal(&self) -> internal::ControlResult {
        internal::ControlResult {
            title: self.title.clone(),
            edits: self.edits.clone(),
            failed_checks: self.failed_checks.clone(),
            evidence: self.evidence.iter().map(Evidence::to_internal).collect(),
            verdict: self.verdict.to_internal(),
        }
    }
}

/// The result of running a check.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Outcome {
    /// The status of the check.
    pub status: Status,
    /// The code locations examined, sorted by file and start.
    pub sites: Vec<Site>,
    /// The counterexamples if the check failed, or the supporting facts if it passed. If it is
    /// unresolved, the code that might violate the claim.
    pub evidence: Vec<Evidence>,
}

impl From<internal::Outcome> for Outcome {
    fn from(rich: internal::Outcome) -> Outcome {
        Outcome {
            status: rich.status,
            sites: rich.sites,
            evidence: released(rich.evidence),
        }
    }
}

impl Outcome {
    pub(super) fn to_internal(&self) -> internal::Outcome {
        internal::Outcome {
            status: self.status.clone(),
            sites: self.sites.clone(),
            evidence: self.evidence.iter().map(Evidence::to_internal).collect(),
        }
    }
}

/// A fact about the code, with the steps that explain it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Evidence {
    /// The certainty of the fact.
    pub certainty: Certainty,
    /// The source location that a developer would edit.
    pub primary: Place,
    /// The fact, as a lower-case fragment without a full stop.
    pub message: String,
    /// The steps of the explanation, in order.
    pub steps: Vec<EvidenceStep>,
}

impl From<internal::Evidence> for Evidence {
    fn from(rich: internal::Evidence) -> Evidence {
        Evidence {
            certainty: rich.certainty,
            primary: rich.primary,
            message: rich.message,
            steps: released(rich.steps),
        }
    }
}

impl Evidence {
    pub(super) fn to_internal(&self) -> internal::Evidence {
        internal::Evidence {
            certainty: self.certainty.clone(),
            primary: self.primary.clone(),
            message: self.message.clone(),
            steps: self.steps.iter().map(EvidenceStep::to_internal).collect(),
        }
    }
}

/// One step in the explanation of a piece of evidence.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EvidenceStep {
    /// The source location of the step.
    pub place: Place,
    /// A description of the step, as a lower-case fragment.
    pub message: String,
}

impl From<internal::EvidenceStep> for EvidenceStep {
    fn from(rich: internal::EvidenceStep) -> EvidenceStep {
        EvidenceStep {
            place: rich.place,
            message: rich
                .callee
                .as_deref()
                .map_or(rich.message, old_wording::write_call),
        }
    }
}

impl EvidenceStep {
    pub(super) fn to_internal(&self) -> internal::EvidenceStep {
        internal::EvidenceStep {
            place: self.place.clone(),
            message: self.message.clone(),
            callee: old_wording::read_call(&self.message).map(str::to_owned),
        }
    }
}

impl Grounds {
    /// Determines the kinds of evidence that support a claim. Beside a model or test, a static check
    /// counts only if a control made it fail, so that a check of something else cannot give HIGH.
    #[must_use]
    pub fn of(checks: &[CheckResult], controls: &[ControlResult]) -> Grounds {
        let checks = Vec::from_iter(checks.iter().map(CheckResult::to_internal));
        let controls = Vec::from_iter(controls.iter().map(ControlResult::to_internal));
        Grounds::of_results(&checks, &controls)
    }
}
