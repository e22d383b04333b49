//! Drafts one claim for each bug that a change removes.
//!
//! Each drafted claim fails at the *parent*, which becomes its control, and does not fail at the
//! fix. There is one for each removed bug, and each records its doubts. The first of these sources
//! that gives a claim ends the search:
//!
//! 1. Removed findings of the lints that warn, `assumed` ones too. A cycle gives `acquired-before`.
//! 2. A lock that a function no longer acquires twice, or no longer against an order used
//!    elsewhere.
//! 3. Removed findings of the other lints, in a changed function.
//! 4. Calls that were added, or moved out from under a lock: of a workspace function, of a callback
//!    in a field, or of a library function that waits or wakes. Ordinary calls count only if at
//!    most three functions changed. Any change has such calls, so `audit --from-fix` keeps these
//!    claims only if the message names a hang, race, lock or the like. `audit new` always drafts
//!    them.
//!
//! A bug gets a note instead of a claim if the change only moves it, renames its function, adds a
//! deadlock to that function, or keeps the offending call and hands the guard to code that is not
//! followed. A change that rewrites the bug into a form that is only a doubt is GUARDED, like a fix
//! that cannot be proven: read the report's first lines.

use std::collections::BTreeSet;

use interlock_lints::{Certainty, Finding};
use interlock_source::{Function, Workspace, in_pool};

use super::calls::{differs, earlier};
use super::candidates::{Candidate, Rejection, Trial};
use super::names::Names;
use super::{Draft, DraftClaim, FixCommit, calls, findings, nestings, prose};
use crate::analysis::{Analysis, LintGroup};
use crate::checks::lint_absent::REENTRIES;
use crate::{Evidence, Method};

/// The number of suspects whose checks are tried.
const N_SUSPECTS_MAX: usize = 200;

/// A workspace before and after a change.
pub(super) struct Change<'a, 'w> {
    pub(super) before: &'a Analysis<'w>,
    pub(super) after: &'a Analysis<'w>,
    pub(super) names: Names<'a, 'w>,
    /// The functions that differ, before and after. Tests are left out.
    pub(super) functions: Vec<(&'w Function, &'w Function)>,
}

/// A bug that a change may have removed, with the claims that would rule it out.
pub(super) struct Suspect {
    /// The path of the function whose change removed the bug.
    pub(super) function: String,
    /// `true` for a cycle of locks, which is one bug however many functions take part.
    pub(super) is_cycle: bool,
    /// The lock classes involved.
    pub(super) locks: Vec<String>,
    pub(super) candidate: Candidate,
}

/// A source of suspects.
type Source = fn(&Change<'_, '_>) -> Vec<Suspect>;

/// The sources of suspects, most telling first. If one row explains a change, or shows that its bug
/// has only moved, the rest of the change is incidental.
const SOURCES: [&[Source]; 4] = [
    &[
        |change| change.removed_findings(LintGroup::Guards, |own| !is_cycle(own)),
        nestings::uncycled,
        |change| change.removed_findings(LintGroup::Guards, is_cycle),
        |change| change.removed_findings(LintGroup::Default, |_| true),
    ],
    &[nestings::reentered, nestings::reordered],
    &[|change| change.removed_findings(LintGroup::Quiet, |own| change.touches(own))],
    &[calls::suspects],
];

impl Draft {
    /// Proposes at most `limit` claims, one for each bug that `before` has and `after` lacks. These
    /// are the workspaces at the parent of `fix` and at `fix`.
    #[must_use]
    pub fn of_fix(
        (before, after): (&Workspace, &Workspace),
        fix: &FixCommit<'_>,
        limit: usize,
    ) -> Draft {
        // The prover lowers functions in the pool, and would otherwise change threads for each.
        in_pool(|| Draft::of_change((before, after), fix, limit))
    }

    fn of_change(
        (before, after): (&Workspace, &Workspace),
        fix: &FixCommit<'_>,
        limit: usize,
    ) -> Draft {
        // The parent is the control of every claim, and is analysed as one.
        let analyses = [Analysis::of(before, Some(after)), Analysis::of(after, None)];
        let change = Change::of(&analyses);

        let (mut draft, mut explained) = (Draft::default(), Vec::<Suspect>::new());
        let (mut n_tried, mut n_rejected, mut n_untried) = (0, 0, 0);
        let (mut checks, mut persisting) = (BTreeSet::new(), BTreeSet::new());
        let mut renamed = BTreeSet::new();
        for sources in SOURCES {
            for suspect in sources.iter().flat_map(|source| source(&change)) {
                // No check can name a function both before and after its renaming.
                if after.find_functions(&suspect.function).is_empty() {
                    renamed.insert(suspect.function);
                    continue;
                }
                let check = suspect.candidate.0[0].check.to_string();
                if explained.iter().any(|own| own.is_like(&suspect)) || !checks.insert(check) {
                    continue;
                }
                if n_tried == N_SUSPECTS_MAX || draft.claims.len() == limit {
                    n_untried += 1;
                    continue;
                }
                if let Some(found) = change.added_hang(&suspect.function) {
                    persisting.insert(format!(
                        "a function to which the change adds a deadlock, at {found}"
                    ));
                    continue;
                }
                n_tried += 1;
                match change.best_claim(&suspect.candidate, fix) {
                    Ok(claim) if draft.claims.iter().any(|own| own.check == claim.check) => {}
                    Ok(claim) => {
                        draft.claims.push(claim);
                        explained.push(suspect);
                    }
                    Err(Rejection::Persists(found)) if !suspect.locks.is_empty() => {
                        persisting
                            .insert(format!("a bug that the change does not remove, at {found}"));
                    }
                    Err(Rejection::Hidden(found)) => {
                        persisting
                            .insert(format!("a bug that the change may only hide, at {found}"));
                    }
                    Err(_) => n_rejected += 1,
                }
            }
            if !draft.claims.is_empty() || !persisting.is_empty() {
                break;
            }
        }

        let remark = |found| format!("left out: {found}");
        draft.remarks.extend(persisting.into_iter().map(remark));
        let remark =
            |path| format!("left out: a bug in `{path}`, which the change renames or removes");
        draft.remarks.extend(renamed.into_iter().map(remark));
        draft.left_out(n_untried, "candidate", "over the limit (`--limit`)");
        let why = "whose check does not tell the commit from its parent";
        draft.left_out(n_rejected, "candidate", why);
        draft.with_unique_ids()
    }
}

impl Suspect {
    /// Returns `true` if both are the same bug.
    fn is_like(&self, other: &Suspect) -> bool {
        let n_shared = self.locks.iter().filter(|own| other.locks.contains(own));
        let (n_shared, n_fewest) = (n_shared.count(), self.locks.len().min(other.locks.len()));
        (self.function == other.function && n_shared >= n_fewest.min(1))
            || (self.is_cycle && other.is_cycle && n_shared >= n_fewest.min(2))
    }
}

fn is_cycle(finding: &Finding) -> bool {
    finding.lint.id == nestings::INVERSION
}

impl<'a, 'w> Change<'a, 'w> {
    fn of(analyses: &'a [Analysis<'w>; 2]) -> Change<'a, 'w> {
        let [before, after] = analyses;
        let (old, new) = (before.workspace, after.workspace);
        let shipped = new.functions().iter().filter(|own| !own.is_test);
        let pairs = shipped.filter_map(|own| Some((earlier(old, own)?, own)));
        Change {
            before,
            after,
            names: Names(analyses),
            functions: pairs
                .filter(|(then, now)| differs((old, then), (new, now)))
                .collect(),
        }
    }

    pub(super) fn has_changed(&self, path: &str) -> bool {
        self.functions.iter().any(|(own, _)| *own.path == *path)
    }

    /// Describes a certain deadlock that the function at `path` has only after the change.
    fn added_hang(&self, path: &str) -> Option<String> {
        let mut added = findings::gone((self.after, self.before), LintGroup::Guards).into_iter();
        let found = added.find(|own| {
            REENTRIES.contains(&own.lint.id)
                && own.certainty == Certainty::Derived
                && findings::places(own)
                    .next()
                    .is_some_and(|holder| holder.item == path)
        })?;
        Some(Evidence::of_finding(self.after.workspace, found).located())
    }

    fn touches(&self, finding: &Finding) -> bool {
        findings::places(finding).any(|place| self.has_changed(&place.item))
    }

    fn removed_findings(&self, group: LintGroup, keep: impl Fn(&Finding) -> bool) -> Vec<Suspect> {
        let gone = findings::gone((self.before, self.after), group).into_iter();
        let suspect = |finding: &Finding| {
            let mut items = findings::places(finding).map(|place| &place.item);
            let holder = &findings::places(finding).next()?.item;
            let mended = items.find(|own| self.has_changed(own)).unwrap_or(holder);
            Some(Suspect {
                function: mended.clone(),
                is_cycle: is_cycle(finding),
                locks: finding.locks.clone(),
                candidate: findings::candidate(&self.names, self.before.workspace, finding)?,
            })
        };
        gone.filter(|own| keep(own)).filter_map(suspect).collect()
    }

    /// Returns the first of a candidate's claims that is proven after the change, or else the first
    /// that has only doubts there. Either fails before the change.
    fn best_claim(
        &self,
        candidate: &Candidate,
        fix: &FixCommit<'_>,
    ) -> Result<DraftClaim, Rejection> {
        let mut best = Err(Rejection::Silent);
        for claim in &candidate.0 {
            // A lint's check has the same doubts, except that it lets a map be read twice.
            let is_narrower = matches!(&claim.check, Method::LintAbsentFor { lint, .. } if lint.starts_with("dashmap"));
            if claim.check.word() == "lint-absent" && !is_narrower && best.is_ok() {
                break;
            }
            match (Trial::of((self.before, self.after), claim), &best) {
                (Err(hidden @ Rejection::Hidden(_)), _) => return Err(hidden),
                (Ok(trial), _) if trial.is_proof => return Ok(prose::told(self, trial, fix)),
                (trial @ Ok(_), Err(_)) | (trial, Err(Rejection::Silent)) => best = trial,
                _ => {}
            }
        }
        best.map(|trial| prose::told(self, trial, fix))
    }
}
