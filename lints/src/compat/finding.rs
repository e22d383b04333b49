//! The released forms of a finding, a step and a report, which have texts in place of kinds.

use interlock_source::{ChainStep, Coverage, LockClass};

use super::old_wording;
use crate::{Certainty, Level, Lint, Place, internal};

/// The result of a run.
#[derive(Clone, Debug, Default)]
pub struct Report {
    /// Findings in order of file, start and lint.
    pub findings: Vec<Finding>,
    /// Findings suppressed by a comment, each with the comment's reason.
    pub suppressed: Vec<(Finding, String)>,
    /// Counts of the code that was and was not analysed.
    pub coverage: Coverage,
}

/// One step in the explanation of a finding.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Step {
    /// The source location of the step.
    pub place: Place,
    /// A description of the step, as a lower-case fragment.
    pub message: String,
}

/// One problem reported by a lint.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    /// The lint that reported the finding.
    pub lint: &'static Lint,
    /// The severity. The lint runner computes it from the lint's default level, the certainty and
    /// the configuration.
    pub level: Level,
    /// The strength of the evidence for the finding.
    pub certainty: Certainty,
    /// The source location that a developer would edit.
    pub primary: Place,
    /// The headline, as a lower-case fragment without a full stop.
    pub message: String,
    /// The steps of the explanation in order, including the primary location, followed by
    /// additional locations with the same cause.
    pub steps: Vec<Step>,
    /// The step that raises the level, if any. It also appears in `steps` but does not affect the
    /// fingerprint.
    pub raised_by: Option<Step>,
    /// A suggested fix.
    pub help: Option<String>,
    /// The lock classes involved, as text, sorted.
    pub locks: Vec<String>,
    /// A hash that identifies the finding across versions. It covers the lint, the lock classes,
    /// the items and the tokens of the primary statement, but no line numbers. The lint runner
    /// computes it, and includes any text that the lint has stored here.
    pub fingerprint: String,
}

impl Finding {
    /// Creates a finding at its primary location. The builder methods add steps, help and locks.
    #[must_use]
    pub fn new(
        lint: &'static Lint,
        certainty: Certainty,
        primary: Place,
        message: impl Into<String>,
    ) -> Finding {
        Finding {
            lint,
            level: Level::Deny,
            certainty,
            primary,
            message: message.into(),
            steps: Vec::new(),
            raised_by: None,
            help: None,
            locks: Vec::new(),
            fingerprint: String::new(),
        }
    }

    /// Appends a step to the explanation.
    #[must_use]
    pub fn because(mut self, place: Place, message: impl Into<String>) -> Finding {
        self.steps.push(Step {
            place,
            message: message.into(),
        });
        self
    }

    /// Appends one step per call in `chain`.
    #[must_use]
    pub fn through(mut self, chain: &[ChainStep]) -> Finding {
        for step in chain {
            let place = Place {
                span: step.span,
                item: step.item.to_string(),
            };
            self = self.because(place, format!("calls `{}`", step.callee));
        }
        self
    }

    /// Sets the suggested fix.
    #[must_use]
    pub fn with_help(mut self, help: impl Into<String>) -> Finding {
        self.help = Some(help.into());
        self
    }

    /// Sets the lock classes involved.
    #[must_use]
    pub fn about<'a>(mut self, locks: impl IntoIterator<Item = &'a LockClass>) -> Finding {
        self.locks = locks.into_iter().map(ToString::to_string).collect();
        self.locks.sort();
        self.locks.dedup();
        self
    }

    /// Caps the level at `level`, for a less serious instance of the pattern.
    #[must_use]
    pub fn at_most(mut self, level: Level) -> Finding {
        self.level = self.level.min(level);
        self
    }

    /// Raises the lint's default level by one, for a more serious instance of the pattern, and
    /// appends the reason as a step. A level set by the user is not raised, and an `assumed`
    /// finding is never `deny`.
    #[must_use]
    pub fn raised_because(mut self, place: Place, message: impl Into<String>) -> Finding {
        self = self.because(place, message);
        self.raised_by = self.steps.last().cloned();
        self
    }

    /// Splits the steps into the explanation and the additional locations with the same cause.
    #[must_use]
    pub fn story(&self) -> (Vec<&Step>, Vec<&Step>) {
        self.steps.iter().partition(|step| !step.is_further())
    }

    /// Splits the explanation by thread. Each thread of a lock cycle gets one list of steps, and so
    /// does a competing thread, such as a queued writer.
    #[must_use]
    pub fn threads(&self) -> Vec<Vec<&Step>> {
        let finding = self.to_internal();
        let mut threads = Vec::new();
        for thread in finding.threads() {
            // A thread keeps the order of the steps, so one pass finds them all.
            let mut pairs = finding.steps.iter().zip(&self.steps);
            let found = thread
                .into_iter()
                .filter_map(|step| pairs.find(|(typed, _)| std::ptr::eq(*typed, step)));
            threads.push(found.map(|(_, released)| released).collect());
        }
        threads
    }

    /// Recovers the kinds of the finding's parts from their wording.
    #[doc(hidden)]
    #[must_use]
    pub fn to_internal(&self) -> internal::Finding {
        let bare = internal::Finding::new(
            self.lint,
            self.certainty.clone(),
            self.primary.clone(),
            &self.message,
        );
        internal::Finding {
            level: self.level,
            implies_deadlock: old_wording::implies_deadlock(&self.message)
                .unwrap_or(bare.implies_deadlock),
            steps: self.steps.iter().map(old_wording::step).collect(),
            raised_by: self.raised_by.as_ref().map(old_wording::step),
            help: self
                .help
                .as_deref()
                .map(old_wording::help)
                .unwrap_or_default(),
            locks: self.locks.clone(),
            fingerprint: self.fingerprint.clone(),
            subject: old_wording::quoted_name(&self.message),
            ..bare
        }
    }
}

impl Step {
    /// Returns `true` if the step is an additional location with the same cause, rather than part
    /// of the explanation.
    #[must_use]
    pub fn is_further(&self) -> bool {
        old_wording::step(self).is_further()
    }

    /// Returns `true` if the step is a call in a call chain.
    #[must_use]
    pub fn calls(&self) -> bool {
        old_wording::step(self).calls()
    }
}

impl Report {
    /// Recovers the kinds of the report's parts from their wording.
    #[doc(hidden)]
    #[must_use]
    pub fn to_internal(&self) -> internal::Report {
        internal::Report {
            findings: self.findings.iter().map(Finding::to_internal).collect(),
            suppressed: self
                .suppressed
                .iter()
                .map(|(finding, reason)| (finding.to_internal(), reason.clone()))
                .collect(),
            coverage: self.coverage.clone(),
            are_witnesses_searched: old_wording::counts_witnesses(&self.coverage.notes),
        }
    }
}

impl From<internal::Step> for Step {
    fn from(step: internal::Step) -> Step {
        Step {
            message: step.message(),
            place: step.place,
        }
    }
}

impl From<internal::Finding> for Finding {
    fn from(finding: internal::Finding) -> Finding {
        let note = old_wording::coverage_note_step(&finding);
        Finding {
            lint: finding.lint,
            level: finding.level,
            certainty: finding.certainty,
            primary: finding.primary,
            message: finding.message,
            steps: finding
                .steps
                .into_iter()
                .map(Step::from)
                .chain(note)
                .collect(),
            raised_by: finding.raised_by.map(Step::from),
            help: finding.help.text(),
            locks: finding.locks,
            fingerprint: finding.fingerprint,
        }
    }
}

impl From<internal::Report> for Report {
    fn from(report: internal::Report) -> Report {
        Report {
            findings: report.findings.into_iter().map(Finding::from).collect(),
            suppressed: report
                .suppressed
                .into_iter()
                .map(|(finding, reason)| (finding.into(), reason))
                .collect(),
            coverage: report.coverage,
        }
    }
}
