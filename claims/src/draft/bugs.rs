//! Collects the checks and controls of one bug, and makes them one claim.

use std::collections::BTreeSet;
use std::rc::Rc;

use super::candidates::{Trial, has_fitting_title};
use super::fix::Change;
use super::history::Commit;
use super::suspects::Suspect;
use super::{DraftClaim, DraftControl, prose};
use crate::callee::bare_name;
use crate::events::difference::{ChangeKind, ChangedPlace, EventChange, FunctionChange};
use crate::events::{EventName, Role};
use crate::internal::Evidence;
use crate::{Method, Place, QualifierKey, Undo};

/// The number of pinned functions up to which a commit is taken to be about one thing.
const N_PIECES_SMALL: usize = 3;

/// The way in which a bug was recognised.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    /// A guard was held too long. The check rules the bug out, whatever its shape.
    Lock,
    /// Another lint has fallen silent.
    Finding,
    /// Events have changed.
    Pins,
}

/// A removed bug.
pub(super) struct Bug<'c> {
    pub(super) kind: Kind,
    pub(super) commit: Rc<Commit>,
    /// The lock classes involved.
    locks: Vec<String>,
    /// The paths of the functions in which the bug lay.
    functions: BTreeSet<String>,
    /// The text of the old lines that led to the bug.
    lines: BTreeSet<String>,
    pub(super) checks: Vec<Trial>,
    /// The pinned changes, the most telling first, each after the symbol of its function.
    pub(super) pins: Vec<(String, &'c EventChange)>,
    /// The controls that set one function back, each with the indices of the checks that notice it.
    pub(super) undos: Vec<(Undo, Vec<usize>)>,
    /// The symbols of the functions that show the bug only if the whole fix is undone.
    pub(super) undone_together: Vec<String>,
}

impl<'c> Bug<'c> {
    pub(super) fn new(kind: Kind, commit: Rc<Commit>) -> Bug<'c> {
        Bug {
            kind,
            commit,
            locks: Vec::new(),
            functions: BTreeSet::new(),
            lines: BTreeSet::new(),
            checks: Vec::new(),
            pins: Vec::new(),
            undos: Vec::new(),
            undone_together: Vec::new(),
        }
    }

    /// Creates a bug without checks. Its commit is the one that took the counterexample away.
    pub(super) fn of_suspect(
        change: &Change<'_, '_>,
        kind: Kind,
        suspect: &Suspect,
        trial: &Trial,
    ) -> Bug<'c> {
        let history = &change.history;
        let mut old = Vec::from_iter(
            places(&trial.counterexample)
                .cloned()
                .map(ChangedPlace::Old),
        );
        old.sort_by_key(|at| at.place().item != suspect.function);
        let nearby = || {
            let mended = change
                .differences
                .iter()
                .find(|own| *own.function().path == *suspect.function)?;
            Some(history.near(mended, old.first()?))
        };
        let commit = old.iter().find_map(|at| history.at(at)).or_else(nearby);
        Bug {
            locks: suspect.locks.clone(),
            ..Bug::new(kind, commit.unwrap_or_else(|| Rc::clone(&history.whole)))
        }
    }

    /// Adds a check that guards the change of the function at `path`.
    pub(super) fn add_check(&mut self, path: &str, trial: Trial) {
        self.functions.insert(path.to_owned());
        self.functions
            .extend(places(&trial.counterexample).map(|place| place.item.clone()));
        self.lines
            .extend(places(&trial.counterexample).map(|place| place.line_text.clone()));
        self.checks.push(trial);
    }

    pub(super) fn has_check(&self, check: &Method) -> bool {
        self.checks.iter().any(|own| own.claim.check == *check)
    }

    pub(super) fn lay_in(&self, change: &FunctionChange<'_>) -> bool {
        change
            .before
            .is_some_and(|old| self.functions.contains(&*old.path))
    }

    /// Returns the indices of the checks that notice no function that is set back alone.
    pub(super) fn unchallenged(&self) -> Vec<usize> {
        let is_challenged = |idx: &usize| self.undos.iter().any(|(_, checks)| checks.contains(idx));
        (0..self.checks.len())
            .filter(|idx| !is_challenged(idx))
            .collect()
    }

    /// Returns the locks, and the objects of the pinned events.
    pub(super) fn objects(&self) -> impl Iterator<Item = String> {
        let pinned = self
            .pins
            .iter()
            .filter_map(|(_, pin)| telling_event(pin).object.clone());
        self.locks.iter().cloned().chain(pinned)
    }

    /// Returns `true` if `edit`, one of the changes of `function`, may serve only to mend this bug
    /// of locks. A new signal is a second bug, and so is a new guard or update of another object.
    pub(super) fn is_carried_by(&self, function: &FunctionChange<'_>, edit: &EventChange) -> bool {
        let replaces = |old: &EventChange| {
            old.kind == ChangeKind::Removed && telling_event(old) == telling_event(edit)
        };
        // Code that leaves a guard comes to run in another order, and on other conditions.
        let has_left_guard = function.changes.iter().any(|other| {
            matches!(&other.kind, ChangeKind::Lost(lost) if lost.key == QualifierKey::Under)
        });
        match &edit.kind {
            _ if self.adds_other_state(function, &edit.at) => false,
            _ if !edit.is_synchronisation => true,
            ChangeKind::Gained(gained) if gained.key == QualifierKey::Under => {
                self.is_about(&gained.value)
            }
            ChangeKind::Gained(gained) if gained.key == QualifierKey::With => false,
            _ if edit.role < Role::Atomic || self.is_about(telling_event(edit).subject()) => true,
            ChangeKind::Added => function.changes.iter().any(replaces),
            ChangeKind::Removed if self.lines.contains(&edit.at.place().line_text) => true,
            ChangeKind::MovedBefore(other) if self.is_about(other.subject()) => true,
            _ => has_left_guard,
        }
    }

    /// Returns `true` if the code at `at` makes a new change of anything but the bug's own locks.
    pub(super) fn adds_other_state(
        &self,
        function: &FunctionChange<'_>,
        at: &ChangedPlace,
    ) -> bool {
        function
            .new_state
            .iter()
            .any(|(place, event)| place == at && !self.is_about(event.subject()))
    }

    /// Returns `true` if an object is one of the bug's locks.
    fn is_about(&self, object: &str) -> bool {
        self.locks
            .iter()
            .any(|lock| bare_name(lock) == bare_name(object))
    }

    fn absorb(&mut self, other: Bug<'c>) {
        for (undo, checks) in other.undos {
            let checks = checks.into_iter().map(|idx| idx + self.checks.len());
            match self.undos.iter_mut().find(|(own, _)| *own == undo) {
                Some((_, own)) => own.extend(checks),
                None => self.undos.push((undo, checks.collect())),
            }
        }
        self.checks.extend(other.checks);
        self.pins.extend(other.pins);
        self.undone_together.extend(other.undone_together);
    }

    pub(super) fn into_claim(self, change: &Change<'_, '_>) -> DraftClaim {
        let (first, unchallenged) = (&self.checks[0], self.unchallenged());
        let mut claim = match self.kind {
            Kind::Pins => first.claim.clone(),
            Kind::Lock | Kind::Finding => prose::told(change, first),
        };
        claim.further_checks = self.checks[1..]
            .iter()
            .map(|own| own.claim.check.clone())
            .collect();
        let followed = BTreeSet::from_iter(
            self.checks
                .iter()
                .flat_map(|own| own.followed.iter().copied()),
        );
        let fits = |claim: &DraftClaim| has_fitting_title(change.after, claim, followed.clone());

        let mut pins = self.pins;
        pins.sort_by_key(|(_, pin)| rank(pin));
        prose::add_pins(&mut claim, &pins);
        if let Some((symbol, pin)) = pins.first().filter(|_| self.locks.is_empty()) {
            prose::name_after(&mut claim, symbol, pin);
            // An event may name a callee that no rule looks into.
            if !fits(&claim) {
                claim.title = format!("`{symbol}` keeps its new synchronisation");
            }
        }
        let plain = claim.title.clone();
        claim.credit(&self.commit);
        // A subject may name code that the checks are not about.
        if !fits(&claim) {
            claim.title = plain;
        }

        // A control names no checks, so that any of them may notice it after later edits.
        claim.undos = self
            .undos
            .into_iter()
            .map(|(undo, _)| (undo, Vec::new()))
            .collect();
        match change.whole().cloned() {
            _ if unchallenged.is_empty() => {}
            Some(mut whole) => {
                whole.pieces = BTreeSet::from_iter(self.undone_together)
                    .into_iter()
                    .collect();
                claim.undos.push((whole, Vec::new()));
            }
            None => claim.control = Some(DraftControl::parent(change.parent)),
        }
        claim
    }
}

/// Joins the pins of each function to the finding that they concern, or else to the other pins of
/// their commit.
pub(super) fn joined(bugs: Vec<Bug<'_>>) -> Vec<Bug<'_>> {
    let (pinned, mut joined): (Vec<_>, Vec<_>) =
        bugs.into_iter().partition(|bug| bug.kind == Kind::Pins);
    let commits = Vec::from_iter(pinned.iter().map(|bug| Rc::clone(&bug.commit)));
    // A finding is mended in its own function, unless that only starts to keep a handle.
    let mending = pinned.iter().filter(|bug| {
        bug.pins
            .iter()
            .any(|(_, pin)| pin.is_synchronisation && pin.role != Role::Spawn)
    });
    let mended = BTreeSet::from_iter(mending.flat_map(|bug| bug.functions.clone()));
    for bug in pinned {
        let is_small = commits.iter().filter(|own| **own == bug.commit).count() <= N_PIECES_SMALL;
        let closeness = |other: &Bug<'_>| match other.kind {
            _ if other.commit != bug.commit => None,
            Kind::Finding if !other.functions.is_disjoint(&bug.functions) => Some(0),
            Kind::Finding if is_small && other.functions.is_disjoint(&mended) => Some(1),
            Kind::Pins => Some(2),
            Kind::Finding | Kind::Lock => None,
        };
        let ranked = joined
            .iter()
            .enumerate()
            .filter_map(|(idx, other)| Some((closeness(other)?, idx)));
        match ranked.min() {
            Some((_, idx)) => joined[idx].absorb(bug),
            None => joined.push(bug),
        }
    }
    joined
}

/// Returns a key that is least for the change which says most about a fix.
pub(super) fn rank(change: &EventChange) -> impl Ord + use<> {
    let is_loss = matches!(change.kind, ChangeKind::Removed | ChangeKind::Lost(_));
    (
        !change.is_synchronisation,
        std::cmp::Reverse(change.role),
        is_loss,
        change.effect.is_some(),
    )
}

fn telling_event(change: &EventChange) -> &EventName {
    change.effect.as_ref().unwrap_or(&change.event)
}

fn places(found: &Evidence) -> impl Iterator<Item = &Place> {
    let steps = found.steps.iter().rev().map(|step| &step.place);
    std::iter::once(&found.primary).chain(steps)
}
