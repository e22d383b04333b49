//! The outcome of a check: its status, the code locations examined, and the evidence.

use interlock_lints::Certainty;
use interlock_lints::internal::{Finding, StepKind};
use interlock_source::internal::INITIALISER;
use interlock_source::{ChainStep, Function, Subject, Workspace};

use crate::context::CheckContext;
use crate::doubts::{Doubt, merged};
use crate::{Place, Site};

/// The status of a check.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Status {
    /// The check holds at every location examined.
    Pass,
    /// The check does not hold. The evidence shows where.
    Fail,
    /// The check examined nothing, or could not have failed.
    Vacuous(String),
    /// The result depends on something that the analysis could not determine.
    Unresolved(String),
    /// The check was not run.
    NotRun(String),
}

impl Status {
    /// Returns `pass`, `fail`, `vacuous`, `unresolved` or `not run`.
    #[must_use]
    pub fn word(&self) -> &'static str {
        match self {
            Status::Pass => "pass",
            Status::Fail => "fail",
            Status::Vacuous(_) => "vacuous",
            Status::Unresolved(_) => "unresolved",
            Status::NotRun(_) => "not run",
        }
    }

    /// Returns the reason why the check neither passed nor failed.
    #[must_use]
    pub fn reason(&self) -> Option<&str> {
        match self {
            Status::Pass | Status::Fail => None,
            Status::Vacuous(why) | Status::Unresolved(why) | Status::NotRun(why) => Some(why),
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

impl Outcome {
    /// Combines two outcomes that must both pass. Keeps the worse status, and the examined
    /// locations of both.
    pub(crate) fn and(self, other: Outcome) -> Outcome {
        let rank = |outcome: &Outcome| {
            (
                outcome.status == Status::Fail,
                outcome.status != Status::Pass,
            )
        };
        let (mut worse, better) = if rank(&other) > rank(&self) {
            (other, self)
        } else {
            (self, other)
        };

        if rank(&worse) == rank(&better) {
            let new: Vec<Evidence> = better
                .evidence
                .into_iter()
                .filter(|own| !worse.evidence.contains(own))
                .collect();
            worse.evidence.extend(new);
        }

        worse.sites.extend(better.sites);
        worse.sites.sort();
        worse.sites.dedup();
        worse
    }

    /// Creates an outcome with no examined locations, for a check that neither passed nor failed.
    pub(crate) fn without_sites(status: Status) -> Outcome {
        Outcome {
            status,
            sites: Vec::new(),
            evidence: Vec::new(),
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

/// The results that a check has collected: the locations examined (`sites`), the counterexamples,
/// and code that it could not follow (`doubts`).
#[derive(Debug, Default)]
pub(crate) struct Search {
    pub(crate) sites: Vec<Site>,
    pub(crate) counterexamples: Vec<Evidence>,
    pub(crate) doubts: Vec<Doubt>,
}

impl Search {
    /// Returns `false` if no doubt can matter, because a guarded check has failed already.
    pub(crate) fn needs_doubts(&self, context: &CheckContext<'_, '_>) -> bool {
        !context.is_guarded || !context.assumes.is_empty() || self.counterexamples.is_empty()
    }

    /// Returns `why` if no location was examined. A guarded check then examines the functions as a
    /// whole, because its control shows that it can fail.
    pub(crate) fn emptiness(
        &mut self,
        context: &CheckContext<'_, '_>,
        functions: &[&Function],
        why: impl FnOnce() -> String,
    ) -> Option<String> {
        let why = self.sites.is_empty().then(why)?;
        if !context.is_guarded {
            return Some(why);
        }
        let workspace = context.analysis.workspace;
        let site = |own: &&Function| Site::new(workspace, own.span, &own.path, &why);
        self.sites.extend(functions.iter().map(site));
        None
    }

    /// Returns the outcome of a check that passes by finding nothing.
    ///
    /// A certain counterexample fails the check. The check is unresolved if a counterexample is
    /// only `assumed`, or if some code could not be followed. `vacuous` is the reason, if any, why
    /// the check could not have found anything.
    pub(crate) fn absence(
        self,
        context: &CheckContext<'_, '_>,
        vacuous: Option<String>,
    ) -> Outcome {
        let Search {
            mut sites,
            mut counterexamples,
            doubts,
        } = self;
        counterexamples.retain(|found| !found.is_assumed() || !is_vouched_for(context, found));
        // A lazy static may have its value already. The prover raises that as a doubt, with advice.
        counterexamples.retain(|found| {
            !found.is_assumed()
                || !found
                    .steps
                    .iter()
                    .any(|step| step.place.item.ends_with(INITIALISER))
        });
        let doubts = merged(doubts);
        sites.sort();
        sites.dedup();

        let refutes = |found: &Evidence| context.is_guarded || !found.is_assumed();
        let is_refuted = counterexamples.iter().any(refutes);
        let status = match (vacuous, &counterexamples[..], &doubts[..]) {
            _ if is_refuted => Status::Fail,
            (Some(why), ..) => Status::Vacuous(why),
            (None, [], []) => Status::Pass,
            (None, [], _) => {
                context.trail.borrow_mut().doubts.extend(doubts.clone());
                Status::Unresolved(doubtful_reason(&doubts))
            }
            (None, [only], _) => Status::Unresolved(format!(
                "a possible violation was found, but it depends on an assumption: {}",
                only.message
            )),
            (None, [first, ..], _) => Status::Unresolved(format!(
                "{} possible violations were found, which depend on assumptions; the first: {}",
                counterexamples.len(),
                first.message
            )),
        };
        if !is_refuted {
            counterexamples.extend(doubts.into_iter().map(Doubt::advised));
        }

        Outcome {
            status,
            sites,
            evidence: counterexamples,
        }
    }
}

/// Returns `true` if a counterexample passes through a function that the manifest declares harmless.
fn is_vouched_for(context: &CheckContext<'_, '_>, found: &Evidence) -> bool {
    let items: Vec<&str> = found.steps.iter().map(|own| &*own.place.item).collect();
    let calls = items.windows(2).filter(|pair| pair[1] != items[0]);
    calls.into_iter().any(|pair| {
        let (name, path) = (pair[1].into(), None);
        context.assumes(&Subject::Call { name, path }, Some(pair[0]))
    })
}

pub(crate) fn doubtful_reason(doubts: &[Doubt]) -> String {
    match doubts {
        [] => String::new(),
        [only] => only.with_advice(),
        [first, ..] => format!(
            "{} places could hide the bug, the first at {}",
            doubts.len(),
            first.with_advice()
        ),
    }
}
