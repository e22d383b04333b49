//! What a check found: its status, the sites it looked at, and the evidence.

use std::collections::BTreeSet;

use interlock_lints::{Certainty, Finding};
use interlock_source::{ChainStep, Workspace};

use crate::{Place, Site};

/// How a check came out.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Status {
    /// It holds everywhere it looked.
    Pass,
    /// It does not hold; the evidence shows where.
    Fail,
    /// It looked at nothing, or could not have failed.
    Vacuous(String),
    /// It rests on something that is not known.
    Unresolved(String),
    /// It was not run.
    NotRun(String),
}

impl Status {
    /// `pass`, `fail`, `vacuous`, `unresolved` or `not run`.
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

    /// Why it neither passed nor failed.
    #[must_use]
    pub fn reason(&self) -> Option<&str> {
        match self {
            Status::Pass | Status::Fail => None,
            Status::Vacuous(why) | Status::Unresolved(why) | Status::NotRun(why) => Some(why),
        }
    }
}

/// What a check found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Outcome {
    /// How it came out.
    pub status: Status,
    /// The points it looked at, in order of file and start.
    pub sites: Vec<Site>,
    /// Of a failed check the counterexamples, of a passed one what it rests on, of an unresolved one the doubts.
    pub evidence: Vec<Evidence>,
}

impl Outcome {
    /// The outcome of a check that must hold in two places: the worse one, with the sites of both.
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

    /// A check that neither passed nor failed.
    pub(crate) fn without_sites(status: Status) -> Outcome {
        Outcome {
            status,
            sites: Vec::new(),
            evidence: Vec::new(),
        }
    }
}

/// A fact with the argument for it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Evidence {
    /// How sure it is.
    pub certainty: Certainty,
    /// The place that a developer would edit.
    pub primary: Place,
    /// A lower-case fragment without full stop.
    pub message: String,
    /// The argument, in order.
    pub steps: Vec<EvidenceStep>,
}

/// A step of an argument.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EvidenceStep {
    /// Where.
    pub place: Place,
    /// What happens there, as a lower-case fragment.
    pub message: String,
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
            message: step.message.clone(),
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
        });
        self
    }

    /// Adds the calls of a chain, one step each.
    pub(crate) fn through(mut self, workspace: &Workspace, chain: &[ChainStep]) -> Evidence {
        for step in chain {
            let place = Place::new(workspace, step.span, &step.item);
            self = self.because(place, format!("calls `{}`", step.callee));
        }
        self
    }

    pub(crate) fn is_assumed(&self) -> bool {
        matches!(self.certainty, Certainty::Assumed(_))
    }
}

/// What was found while looking: sites, counterexamples and doubts.
#[derive(Debug, Default)]
pub(crate) struct Search {
    pub(crate) sites: Vec<Site>,
    pub(crate) counterexamples: Vec<Evidence>,
    pub(crate) doubts: Vec<Evidence>,
}

impl Search {
    /// Drops the counterexamples that rest on an assumption and go through a function that somebody vouches for.
    pub(crate) fn vouched(mut self, is_vouched: impl Fn(&str) -> bool) -> Search {
        self.counterexamples.retain(|found| {
            let mut callees = found
                .steps
                .iter()
                .filter(|step| step.place.item != found.steps[0].place.item);
            !found.is_assumed() || !callees.any(|step| is_vouched(&step.place.item))
        });
        self
    }

    /// The outcome of a proof of absence.
    ///
    /// A counterexample that rests on no assumption fails the check; one that does leaves it unresolved, as a
    /// doubt does. `vacuous` is the reason why nothing could have been found, where there is one.
    pub(crate) fn absence(self, vacuous: Option<String>) -> Outcome {
        let Search {
            mut sites,
            mut counterexamples,
            mut doubts,
        } = self;
        let mut seen = BTreeSet::new();
        doubts.retain(|doubt| seen.insert((doubt.primary.clone(), doubt.message.clone())));
        sites.sort();
        sites.dedup();
        let is_refuted = counterexamples
            .iter()
            .any(|evidence| !evidence.is_assumed());
        let n_assumed = counterexamples.len() + doubts.len();
        let status = match vacuous {
            _ if is_refuted => Status::Fail,
            Some(why) => Status::Vacuous(why),
            None if n_assumed > 0 => {
                Status::Unresolved(unresolved_reason(&counterexamples, &doubts))
            }
            None => Status::Pass,
        };
        if !is_refuted {
            counterexamples.extend(doubts);
        }
        Outcome {
            status,
            sites,
            evidence: counterexamples,
        }
    }
}

fn unresolved_reason(assumed: &[Evidence], doubts: &[Evidence]) -> String {
    match (assumed.len(), doubts) {
        (0, [first, others @ ..]) => {
            let more = if others.is_empty() {
                String::new()
            } else {
                format!("{} doubts, the first at ", doubts.len())
            };
            format!(
                "{more}{}:{}: {}",
                first.primary.file, first.primary.range.start.line, first.message
            )
        }
        (1, _) => format!(
            "a counterexample rests on an assumption: {}",
            assumed[0].message
        ),
        (n, _) => format!(
            "{n} counterexamples rest on assumptions, the first: {}",
            assumed[0].message
        ),
    }
}
