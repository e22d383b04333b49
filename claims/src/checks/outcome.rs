//! The outcome of a check: its status, the code locations examined, and the evidence.

use interlock_source::internal::INITIALISER;
use interlock_source::{Function, Subject};

use crate::base::evidence::Evidence;
use crate::checks::context::CheckContext;
use crate::checks::doubts::{Doubt, merged};
use crate::{Check, Site};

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

/// A check with its outcome.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CheckResult {
    /// The check as the manifest states it.
    pub check: Check,
    /// `true` if the check runs a model or test.
    pub is_executed: bool,
    /// The result of running the check.
    pub outcome: Outcome,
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
        counterexamples.retain(|found| !found.is_assumed() || !is_assumed_harmless(context, found));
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
fn is_assumed_harmless(context: &CheckContext<'_, '_>, found: &Evidence) -> bool {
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
