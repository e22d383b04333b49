//! Sets each changed function back alone, and keeps the checks that notice it.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use interlock_source::Workspace;

use super::DraftClaim;
use super::bugs::{Bug, Kind, rank};
use super::candidates::{Trial, outcome};
use super::fix::{Change, ChangedFunction};
use super::history::Commit;
use super::names::Names;
use super::suspects::Found;
use crate::analysis::Analysis;
use crate::callee::bare_name;
use crate::events::Role;
use crate::events::difference::{ChangedPlace, EventChange, FunctionChange, checks};
use crate::outcome::Status;
use crate::subject::counted;
use crate::{Symbol, Undo, Unguarded};

/// The most lines in a row that count as one edit.
const N_LINES_EDIT: u32 = 4;

/// A changed function.
pub(super) struct Piece<'c, 'w> {
    difference: &'c FunctionChange<'w>,
    symbol: Option<Symbol>,
    undo: Option<Undo>,
    /// `true` if its synchronisation has changed, or a claim needs its change.
    pub(super) is_piece: bool,
    /// The indices of the bugs of locks whose checks notice its old code.
    explained_by: Vec<usize>,
    /// The changed code that nothing guards.
    gaps: BTreeMap<&'c ChangedPlace, Gap>,
}

/// The reason why changed code is not guarded. The most specific comes first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Gap {
    Removed,
    Unnamed,
    Unfixed,
    Uncalled,
    OverLimit,
    Unnoticed,
    Unpinned,
}

/// Gives the found bugs their controls, and adds a bug for the pins of each function and commit. At
/// most `limit` functions are pinned. Returns all changed functions, the most telling first.
pub(super) fn examine<'c, 'w>(
    change: &'c Change<'_, 'w>,
    found: &mut Found<'c>,
    limit: usize,
) -> Vec<Piece<'c, 'w>> {
    let mut pieces = Vec::from_iter(change.differences.iter().map(|own| Piece::of(change, own)));
    pieces.sort_by_cached_key(|Piece { difference, .. }| {
        let has_bug = found.bugs.iter().any(|bug| bug.lay_in(difference));
        (
            !has_bug,
            difference.changes.is_empty(),
            difference.before.is_none(),
            difference.changes.iter().map(rank).min(),
        )
    });

    for piece in &mut pieces {
        piece.challenge(change, &mut found.bugs);
    }
    for (idx, bug) in found.bugs.iter_mut().enumerate() {
        if bug.unchallenged().is_empty() || change.whole().is_none() {
            continue;
        }
        for piece in &mut pieces {
            if bug.lay_in(piece.difference) && piece.symbol.is_some() {
                bug.undone_together.push(piece.name());
                piece.is_piece = true;
                piece
                    .explained_by
                    .extend((bug.kind == Kind::Lock).then_some(idx));
            }
        }
    }

    let mut n_pinned = 0;
    for piece in &mut pieces {
        let open = piece.unexplained(change, found);
        if n_pinned == limit {
            piece.leave(&open, Gap::OverLimit);
        } else if !open.is_empty() {
            n_pinned += 1;
            piece.pin(change, open, (&mut found.bugs, limit));
        }
    }
    pieces
}

impl<'c, 'w> Piece<'c, 'w> {
    /// Returns the function's symbol, or its path if it has none.
    pub(super) fn name(&self) -> String {
        match &self.symbol {
            Some(symbol) => symbol.pattern.clone(),
            None => self.difference.function().path.to_string(),
        }
    }

    pub(super) fn is_over_limit(&self) -> bool {
        self.gaps.values().any(|gap| *gap == Gap::OverLimit)
    }

    /// Describes the function's unguarded code by one of its lines.
    pub(super) fn unguarded(&self) -> Option<Unguarded> {
        if self.difference.after.is_none() {
            return Some(Unguarded::new(self.name(), "", Gap::Removed.reason()));
        }
        let (at, gap) = self.gaps.iter().min_by_key(|(_, gap)| **gap)?;
        let mut why = gap.reason().to_owned();
        if matches!(at, ChangedPlace::Old(_)) {
            why = format!("the fix removes this line, and {why}");
        }
        let lines = BTreeSet::from_iter(self.gaps.keys().map(|at| &at.place().line_text));
        if lines.len() > 1 {
            why += &format!(" (and {})", counted(lines.len() - 1, "more line"));
        }
        Some(Unguarded::new(self.name(), &at.place().line_text, why))
    }

    pub(super) fn for_tests(self) -> Option<ChangedFunction> {
        let (new, old): (Vec<&ChangedPlace>, Vec<_>) = self
            .gaps
            .keys()
            .partition(|at| matches!(at, ChangedPlace::New(_)));
        let is_one_edit = [new, old].iter().all(|places| {
            places
                .first()
                .zip(places.last())
                .is_none_or(|(first, last)| {
                    let (first, last) = (first.place(), last.place());
                    first.item == last.item
                        && first.range.start.line.abs_diff(last.range.start.line) < N_LINES_EDIT
                })
        });
        Some(ChangedFunction {
            symbol: self.symbol?.pattern,
            undo: self.undo?,
            is_one_edit,
        })
    }

    fn of(change: &Change<'_, 'w>, difference: &'c FunctionChange<'w>) -> Piece<'c, 'w> {
        let today = Names(std::slice::from_ref(change.after));
        let symbol = difference.after.and_then(|new| {
            change
                .names
                .function(&new.path)
                .or_else(|| today.function(&new.path))
        });
        let undo = |symbol: &Symbol| {
            Undo::of_piece(
                change.workspaces(),
                difference,
                &symbol.pattern,
                change.parent,
            )
            .ok()
        };
        Piece {
            difference,
            undo: symbol.as_ref().and_then(undo),
            symbol,
            is_piece: !difference.changes.is_empty(),
            explained_by: Vec::new(),
            gaps: BTreeMap::new(),
        }
    }

    fn set_back(&self, change: &Change<'_, '_>) -> Option<Workspace> {
        self.undo.as_ref()?.applied_to(change.after.workspace).ok()
    }

    /// Makes the function's old code a control of each bug whose checks notice it.
    fn challenge(&mut self, change: &Change<'_, '_>, bugs: &mut [Bug<'_>]) {
        let has_bug = bugs.iter().any(|bug| bug.lay_in(self.difference));
        let (Some(undo), Some(workspace)) =
            (&self.undo, has_bug.then(|| self.set_back(change)).flatten())
        else {
            return;
        };
        let undone = Analysis::of(&workspace, Some(change.after.workspace));
        for (idx, bug) in bugs
            .iter_mut()
            .enumerate()
            .filter(|(_, bug)| bug.lay_in(self.difference))
        {
            let fails = |check: &usize| {
                outcome(&undone, &bug.checks[*check].claim.check).status == Status::Fail
            };
            let failing = Vec::from_iter((0..bug.checks.len()).filter(fails));
            if !failing.is_empty() {
                bug.undos.push((undo.clone(), failing));
                self.is_piece = true;
                self.explained_by
                    .extend((bug.kind == Kind::Lock).then_some(idx));
            }
        }
    }

    /// Returns the changes that need a pin and can have one. Notes the rest, unless a claim about a
    /// lock explains it.
    fn unexplained(&mut self, change: &Change<'_, '_>, found: &Found<'_>) -> Vec<&'c EventChange> {
        let difference = self.difference;
        let bugs = Vec::from_iter(self.explained_by.iter().map(|idx| &found.bugs[*idx]));
        let is_part_of = |bug: &Bug<'_>, at| {
            change
                .history
                .at(at)
                .is_none_or(|commit| commit == bug.commit)
        };
        let remainder = difference.remainder.iter().filter(|at| {
            !bugs
                .iter()
                .any(|bug| is_part_of(bug, at) && !bug.adds_other_state(difference, at))
        });
        self.gaps.extend(remainder.map(|at| (at, Gap::Unpinned)));

        let path = difference.function().path;
        // Nothing calls a new function that is listed by itself, unless it is a destructor or a hook.
        let is_idle = difference.before.is_none()
            && bare_name(&path) != "drop"
            && difference
                .changes
                .iter()
                .all(|edit| edit.role < Role::Atomic);
        let mut open = Vec::new();
        for edit in &difference.changes {
            let gap = match () {
                () if bugs.iter().any(|bug| {
                    is_part_of(bug, &edit.at) && bug.is_carried_by(difference, edit)
                }) =>
                {
                    continue;
                }
                () if self.symbol.is_none() => Gap::Unnamed,
                () if found.unfixed.contains(&*path) && !edit.role.is_signal() => Gap::Unfixed,
                () if is_idle => Gap::Uncalled,
                () if !edit.is_pinned() => Gap::Unpinned,
                () => {
                    open.push(edit);
                    continue;
                }
            };
            self.gaps.insert(&edit.at, gap);
        }
        if !open.iter().any(|edit| edit.is_synchronisation) {
            self.leave(&std::mem::take(&mut open), Gap::Unpinned);
        }
        open
    }

    /// Adds a bug for each commit that made some of `edits`, while there are fewer than `limit` claims.
    fn pin(
        &mut self,
        change: &Change<'_, '_>,
        edits: Vec<&'c EventChange>,
        (bugs, limit): (&mut Vec<Bug<'c>>, usize),
    ) {
        let workspace = self.set_back(change);
        let undone = workspace
            .as_ref()
            .map(|own| Analysis::of(own, Some(change.after.workspace)));
        for (commit, edits) in by_commit(change, self.difference, edits) {
            let (pinned, others): (Vec<_>, Vec<_>) =
                bugs.iter().partition(|bug| bug.kind == Kind::Pins);
            let commits =
                BTreeSet::from_iter(pinned.iter().map(|bug| &bug.commit.id).chain([&commit.id]));
            if others.len() + commits.len() > limit {
                self.leave(&edits, Gap::OverLimit);
                continue;
            }

            let mut bug = Bug::new(Kind::Pins, commit);
            if !self.add_checks(change, undone.as_ref(), &edits, &mut bug) {
                self.leave(&edits, Gap::Unnoticed);
            }
            bug.pins = edits.into_iter().map(|edit| (self.name(), edit)).collect();
            bugs.extend((!bug.checks.is_empty()).then_some(bug));
        }
    }

    /// Adds the checks of `edits` that a control makes fail. Returns `true` if these are all of them.
    fn add_checks(
        &self,
        change: &Change<'_, '_>,
        undone: Option<&Analysis<'_>>,
        edits: &[&EventChange],
        bug: &mut Bug<'_>,
    ) -> bool {
        let wanted = Vec::from_iter(
            self.symbol
                .iter()
                .flat_map(|symbol| checks(symbol, edits.iter().copied())),
        );
        let mut noticing = Vec::new();
        for check in &wanted {
            let claim = DraftClaim::new(&[], check.clone());
            let alone = undone.and_then(|undone| Trial::of((undone, change.after), &claim).ok());
            noticing.extend(alone.is_some().then_some(bug.checks.len()));
            let together = || {
                change
                    .whole()
                    .and_then(|_| Trial::of((change.before, change.after), &claim).ok())
            };
            if let Some(trial) = alone.or_else(together) {
                bug.add_check(&self.difference.function().path, trial);
            }
        }
        match self.undo.clone().filter(|_| !noticing.is_empty()) {
            Some(undo) => bug.undos.push((undo, noticing)),
            None => bug.undone_together.push(self.name()),
        }
        bug.checks.len() == wanted.len()
    }

    fn leave(&mut self, edits: &[&'c EventChange], gap: Gap) {
        self.gaps.extend(edits.iter().map(|edit| (&edit.at, gap)));
    }
}

impl Gap {
    fn reason(self) -> &'static str {
        match self {
            Gap::Removed => {
                "the fix removes this function, and no check would fail if it came back"
            }
            Gap::Unnamed => "the function has no unique name that a check could use",
            Gap::Unfixed => "the function may still have a deadlock",
            Gap::Uncalled => "no changed function calls this new one",
            Gap::OverLimit => "it is over the limit (`--limit`)",
            Gap::Unnoticed => "no check fails when the old code is put back",
            Gap::Unpinned => "no check would fail if this change were undone",
        }
    }
}

/// Groups the changes of a function. A commit that changed no synchronisation gets no group.
fn by_commit<'c>(
    change: &Change<'_, '_>,
    function: &FunctionChange<'_>,
    edits: Vec<&'c EventChange>,
) -> Vec<(Rc<Commit>, Vec<&'c EventChange>)> {
    let mut groups: Vec<(Rc<Commit>, Vec<_>)> = Vec::new();
    for edit in edits {
        let commit = change.history.near(function, &edit.at);
        match groups.iter().position(|(own, _)| *own == commit) {
            Some(idx) => groups[idx].1.push(edit),
            None if edit.is_synchronisation || groups.is_empty() => {
                groups.push((commit, vec![edit]))
            }
            None => groups[0].1.push(edit),
        }
    }
    groups
}
