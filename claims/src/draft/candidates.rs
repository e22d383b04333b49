//! Tries the checks of proposed claims as an audit does.

use std::cell::RefCell;
use std::collections::BTreeSet;

use interlock_source::{Function, Name, Span, Workspace};

use super::DraftClaim;
use crate::audit::checked::in_builds;
use crate::base::analysis::Analysis;
use crate::checks::context::{CheckContext, VisitedCode};
use crate::checks::doubts::{Doubt, Relevance};
use crate::checks::outcome::{Outcome, Status};
use crate::checks::{check, doubts};
use crate::internal::Evidence;
use crate::upkeep::neighbours::Neighbours;
use crate::{Assumed, Check, Claim, Method, Place};

/// The alternative claims about one bug or change, strongest first. There is at least one.
pub(super) struct Candidate(pub(super) Vec<DraftClaim>);

/// A claim whose check fails before a change, and has at most doubts after it.
pub(super) struct Trial {
    /// The claim. Its check records the doubts.
    pub(super) claim: DraftClaim,
    /// `true` if no doubt bears on the check.
    pub(super) is_proof: bool,
    /// A doubt that leads to the lock without a guess, so that the bug may remain.
    pub(super) remaining: Option<Evidence>,
    /// The failure before the change.
    pub(super) counterexample: Evidence,
    /// The functions that the check examined after the change.
    pub(super) followed: BTreeSet<Name>,
    /// The files and lines of the code behind a false `cfg`, if that causes a doubt.
    pub(super) unread: Vec<(String, u32)>,
}

impl Candidate {
    /// Returns `true` if both candidates prefer the same check.
    pub(super) fn is_like(&self, other: &Candidate) -> bool {
        self.0[0].check == other.0[0].check
    }

    pub(super) fn take(mut self, idx: usize) -> DraftClaim {
        self.0.swap_remove(idx)
    }
}

/// The reason why a claim does not tell a change from its parent.
pub(super) enum Rejection {
    /// The check does not fail before the change, or cannot be decided after it.
    Silent,
    /// The bug is there before and after the change. The text says where.
    Persists(String),
    /// The change keeps the offending call, and hands the guard to code that is not followed. The
    /// text says where.
    Hidden(String),
}

impl Trial {
    pub(super) fn of(
        (before, after): (&Analysis<'_>, &Analysis<'_>),
        draft: &DraftClaim,
    ) -> Result<Trial, Rejection> {
        let open = guarded(draft, Vec::new());
        let counterexample = failure(outcome(before, &open.check)).ok_or(Rejection::Silent)?;

        let (trail, builds) = (RefCell::default(), [after.workspace]);
        let context = CheckContext {
            builds: &builds,
            ..CheckContext::bare(after, &trail)
        };
        let named = (&bare_claim(&open), &open.check);
        let builds = std::slice::from_ref(after);
        let (now, doubts) = in_builds(context, builds, named, &mut Neighbours::default());
        let Some(doubts) = doubts else {
            let persists = |own: Evidence| Rejection::Persists(own.located());
            return Err(failure(now).map_or(Rejection::Silent, persists));
        };
        if let Some(found) = doubts.iter().find(|own| own.relevance >= Relevance::Found) {
            return Err(Rejection::Persists(found.evidence.located()));
        }
        let workspaces = (before.workspace, after.workspace);
        if let Some(found) = doubts
            .iter()
            .find(|own| hides(workspaces, own, &counterexample))
        {
            return Err(Rejection::Hidden(found.evidence.located()));
        }
        let VisitedCode {
            followed,
            mut left_out,
            ..
        } = trail.into_inner();
        left_out.retain(|(predicate, ..)| {
            doubts
                .iter()
                .any(|own| own.assumption == Some(Assumed::Cfg(predicate.clone())))
        });
        Ok(Trial {
            claim: guarded(draft, doubts::recorded(&doubts)),
            is_proof: doubts
                .iter()
                .all(|own| own.relevance == Relevance::Elsewhere),
            remaining: doubts
                .into_iter()
                .find(|own| own.reaches_lock)
                .map(|own| own.evidence),
            counterexample,
            followed,
            unread: left_out
                .into_iter()
                .map(|(_, file, line)| (file, line))
                .collect(),
        })
    }
}

/// Returns a claim whose check records these doubts.
pub(super) fn guarded(draft: &DraftClaim, doubts: Vec<String>) -> DraftClaim {
    DraftClaim {
        check: Method::Guarded {
            check: Box::new(draft.check.clone()),
            doubts,
        },
        ..draft.clone()
    }
}

/// Returns `true` if `doubt` loses a guard in new code, while the call at which the parent had its
/// counterexample remains. The check may then pass only because it sees less.
fn hides((before, after): (&Workspace, &Workspace), doubt: &Doubt, found: &Evidence) -> bool {
    let has = |workspace: &Workspace, function: &str, tokens: String| {
        let mut functions = workspace.find_functions(function).into_iter();
        functions.any(|own| workspace.digest_text(own.span).contains(&tokens))
    };
    let Place { item, range, .. } = &found.primary;
    let remains = |old: &&Function| {
        has(
            after,
            item,
            before.digest_text(Span {
                range: *range,
                ..old.span
            }),
        )
    };
    let is_new = |(item, span): &(Name, Span)| !has(before, item, after.digest_text(*span));
    doubt.lost_guards.iter().any(is_new) && before.find_functions(item).iter().any(remains)
}

fn failure(outcome: Outcome) -> Option<Evidence> {
    let found = outcome.evidence.into_iter().next();
    found.filter(|_| outcome.status == Status::Fail)
}

/// Runs a check without assumptions.
pub(super) fn outcome(analysis: &Analysis<'_>, method: &Method) -> Outcome {
    check::run(&CheckContext::bare(analysis, &RefCell::default()), method)
}

/// Returns `false` if an audit would object that a claim's title names code that is not examined.
pub(super) fn has_fitting_title(
    analysis: &Analysis<'_>,
    draft: &DraftClaim,
    followed: BTreeSet<Name>,
) -> bool {
    let trail = RefCell::new(VisitedCode {
        followed,
        ..VisitedCode::default()
    });
    let mut neighbours = Neighbours::default();
    neighbours.add_title(&CheckContext::bare(analysis, &trail), &bare_claim(draft));
    neighbours.doubts.is_empty()
}

/// Returns a claim that has only the draft's title and checks.
fn bare_claim(draft: &DraftClaim) -> Claim {
    let check = |method: &Method| Check {
        line: 0,
        kind: method.kind(),
    };
    Claim {
        checks: draft.checks().map(check).collect(),
        methods: draft.checks().cloned().collect(),
        ..Claim::titled(&draft.id, &draft.title)
    }
}
