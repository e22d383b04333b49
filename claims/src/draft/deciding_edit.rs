//! Finds the edit of a fix that decides its test: the function whose old code alone makes the test fail again.
//!
//! A commit may move a statement in `publish` and rename a helper in `drop`. The failing run is in both, and in `drop`
//! last, so no stack tells which is the fix. Setting each function back does.

use std::cmp::Reverse;

use interlock_model_runner::internal::story::Story;
use interlock_source::{Function, Workspace};

use super::trials::Session;
use crate::base::traversal::callees;
use crate::events::difference::{FunctionChange, differences};
use crate::execution::Observed;
use crate::manifest::subject::symbol_of;
use crate::{Method, Restoration, Status, Undo};

/// The number of builds that one test gets.
const N_BUILDS_MAX: usize = 4;

/// A function that the fix has edited.
struct Edit<'w> {
    old: &'w Function,
    new: &'w Function,
    /// The control that sets only this function back.
    undo: Undo,
    changes_synchronisation: bool,
}

impl Session<'_> {
    /// Returns the symbol of the function whose edit makes a test pass, if that can be confirmed.
    pub(super) fn deciding_edit(&mut self, method: &Method, failure: &Observed) -> Option<String> {
        let (workspaces @ (_, after), parent) = (self.means.workspaces, self.means.parent);
        if let Some(only) = self.fix.only_function() {
            return Some(only.clone());
        }
        let changes = differences(workspaces.0, after);
        let mut edits = Vec::from_iter(
            changes
                .iter()
                .filter_map(|it| Edit::of(workspaces, it, parent)),
        );
        let story = failure
            .execution
            .as_ref()
            .and_then(|run| run.story.as_ref());
        edits.sort_by_key(|edit| {
            let (n_racing, last) = story
                .map(|it| part_in(it, after, edit.new))
                .unwrap_or_default();
            Reverse((n_racing, edit.changes_synchronisation, last))
        });

        let mut n_builds = 0;
        for edit in &edits {
            let mut forms = vec![edit.undo.clone()];
            forms.extend(edit.with_neighbours(workspaces, &edits));
            forms.dedup();
            for undo in forms {
                if n_builds == N_BUILDS_MAX {
                    return None;
                }
                n_builds += 1;
                let symbol = symbol_of(after, edit.new);
                let progress = format!("trying the test with only the old code of `{symbol}`");
                self.means.runner.say(&progress);
                let run = self.observe(&[method], &Restoration::Undo(undo)).pop()?;
                if fails_alike(&run, failure) {
                    return Some(symbol.to_owned());
                }
                if !run.is_unbuilt {
                    break;
                }
            }
        }
        None
    }
}

impl<'w> Edit<'w> {
    fn of(
        workspaces: (&Workspace, &Workspace),
        change: &FunctionChange<'w>,
        parent: &str,
    ) -> Option<Edit<'w>> {
        let (old, new) = change.before.zip(change.after)?;
        let undo = Undo::of_piece(workspaces, change, symbol_of(workspaces.1, new), parent).ok()?;
        Some(Edit {
            old,
            new,
            undo,
            changes_synchronisation: !change.changes.is_empty(),
        })
    }

    /// Returns the control that also sets back this function's edited callers and callees, whose signatures it may need.
    /// There is none if those would more likely be to blame for a failure.
    fn with_neighbours(
        &self,
        (before, _): (&Workspace, &Workspace),
        all: &[Edit<'_>],
    ) -> Option<Undo> {
        let calls = |caller: &Edit<'_>, callee: &Edit<'_>| {
            callees(before, std::iter::once(caller.old.path.as_str())).contains(&callee.old.path)
        };
        let mut undo = self.undo.clone();
        for other in all
            .iter()
            .filter(|other| other.new != self.new && (calls(self, other) || calls(other, self)))
        {
            if other.changes_synchronisation && !self.changes_synchronisation {
                return None;
            }
            for edit in &other.undo.edits {
                if !undo.edits.contains(edit) {
                    undo.edits.push(edit.clone());
                }
            }
        }
        Some(undo)
    }
}

/// Returns `true` if a run fails as the old code does. An old function beside its new partner may simply be wrong under
/// every schedule, which says nothing about a race.
fn fails_alike(run: &Observed, old: &Observed) -> bool {
    let needs_schedule = |run: &Observed| run.search.iter().any(|it| it.has_passing_schedule);
    run.status == Status::Fail
        && run.hangs() == old.hangs()
        && (needs_schedule(run) || !needs_schedule(old))
}

/// Ranks a function by its part in a failure: the race is best, then any step, and a later one before an earlier.
fn part_in(story: &Story, workspace: &Workspace, function: &Function) -> (usize, Option<usize>) {
    let file = &workspace.file(function.span.file).path;
    let is_in = |at: &usize| {
        let mut calls = story.steps[*at].calls.iter();
        calls.any(|site| {
            site.file == *file && function.path.ends_with(&format!("::{}", site.function))
        })
    };
    let racing = story
        .race
        .iter()
        .flat_map(|race| [race.early, race.late].into_iter().chain(race.first_end));
    (
        racing.filter(is_in).count(),
        (0..story.steps.len()).rfind(is_in),
    )
}
