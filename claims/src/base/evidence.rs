//! Facts about the code, with the steps that explain them.

use interlock_lints::Certainty;
use interlock_lints::internal::{Finding, StepKind};
use interlock_source::{ChainStep, Workspace};

use crate::Place;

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

/// One step in the explanation of a piece of evidence.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EvidenceStep {
    /// The source location of the step.
    pub place: Place,
    /// A description of the step, as a lower-case fragment.
    pub message: String,
    /// The called function, if the step is only a call.
    pub callee: Option<String>,
}

impl Evidence {
    pub(crate) fn new(
        certainty: Certainty,
        primary: Place,
        message: impl Into<String>,
    ) -> Evidence {
        Evidence {
            certainty,
            primary,
            message: message.into(),
            steps: Vec::new(),
        }
    }

    pub(crate) fn of_finding(workspace: &Workspace, finding: &Finding) -> Evidence {
        let place = |place: &interlock_lints::Place| Place::new(workspace, place.span, &place.item);
        let primary = place(&finding.primary);
        let evidence = Evidence::new(finding.certainty.clone(), primary, finding.message.clone());
        let steps = finding.steps.iter();
        let steps = steps.map(|step| EvidenceStep {
            place: place(&step.place),
            message: step.message(),
            callee: match &step.kind {
                StepKind::Call(callee) => Some(callee.clone()),
                _ => None,
            },
        });
        Evidence {
            steps: steps.collect(),
            ..evidence
        }
    }

    pub(crate) fn because(mut self, place: Place, message: impl Into<String>) -> Evidence {
        self.steps.push(EvidenceStep {
            place,
            message: message.into(),
            callee: None,
        });
        self
    }

    /// Appends the step of one call.
    pub(crate) fn calling(mut self, place: Place, callee: &str) -> Evidence {
        self.steps.push(EvidenceStep {
            place,
            message: format!("calls `{callee}`"),
            callee: Some(callee.to_owned()),
        });
        self
    }

    /// Appends one step per call in `chain`.
    pub(crate) fn through(mut self, workspace: &Workspace, chain: &[ChainStep]) -> Evidence {
        for step in chain {
            let place = Place::new(workspace, step.span, &step.item);
            self = self.calling(place, &step.callee);
        }
        self
    }

    /// Returns the message after its file and line.
    pub(crate) fn located(&self) -> String {
        let Place { file, range, .. } = &self.primary;
        format!("{file}:{}: {}", range.start.line, self.message)
    }

    pub(crate) fn is_assumed(&self) -> bool {
        matches!(self.certainty, Certainty::Assumed(_))
    }
}
