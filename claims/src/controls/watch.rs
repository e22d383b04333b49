//! Watched edits: the changes of a fix that no witness has shown to mend a bug.
//!
//! A watch proves nothing. It fails an audit only if the old code is back, and any other change of
//! its function is a remark.

use std::collections::BTreeSet;

use interlock_source::{Function, Workspace};

use crate::base::callee::bare_name;
use crate::events::Trace;
use crate::manifest::Watch;
use crate::manifest::diff::code_digest;
use crate::upkeep::rename::relocation::meant_functions;
use crate::{Diff, OldCode, Place, UndoEdit};

/// A watched edit, as today's code has it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Watched {
    /// The edit as the manifest states it.
    pub watch: Watch,
    /// The fate of the edit.
    pub state: WatchState,
    /// The changed line or its function, unless that is gone.
    pub place: Option<Place>,
    /// `true` if the old code is back in a way that fails the audit.
    pub is_failure: bool,
}

/// The fate of a watched edit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum WatchState {
    /// The code is as it was before the fix.
    OldCode,
    /// The code is as the fix left it.
    InPlace,
    /// The function has been edited in another way.
    Edited,
    /// The function has been removed or renamed.
    Gone,
}

impl WatchState {
    /// Returns the name in JSON reports.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            WatchState::OldCode => "old-code",
            WatchState::InPlace => "in-place",
            WatchState::Edited => "edited",
            WatchState::Gone => "gone",
        }
    }
}

/// Compares the watched edits of one fix with a workspace. The functions in `decided` have a claim
/// that holds, which outranks their text.
pub(crate) fn judge(
    workspace: &Workspace,
    watches: &[Watch],
    decided: &BTreeSet<&str>,
) -> Vec<Watched> {
    let mut all = Vec::from_iter(watches.iter().map(|watch| Watched::of(workspace, watch)));
    let is_reverted = all.iter().all(|edit| edit.state == WatchState::OldCode);
    for edit in all.iter_mut().filter(|it| it.state == WatchState::OldCode) {
        let watch = &edit.watch;
        edit.is_failure = (watch.fails || is_reverted) && !decided.contains(&*watch.function);
        // Functions are deleted for many reasons, so the absence of a new one says little.
        if !edit.is_failure && edit.place.is_none() {
            edit.state = WatchState::Gone;
        }
    }
    all
}

impl Watched {
    pub(crate) fn of(workspace: &Workspace, watch: &Watch) -> Watched {
        let named = watch.functions(workspace).into_iter();
        let found = named
            .map(|function| (watch.state_of(workspace, function), function))
            .filter(|(state, _)| !watch.is_removal() || *state == WatchState::OldCode)
            .min_by_key(|(state, _)| *state)
            .or_else(|| Some((WatchState::OldCode, watch.under_old_name(workspace)?)));
        let state = match found {
            Some((state, _)) => state,
            None if watch.is_removal() => WatchState::InPlace,
            None if watch.is_addition() && watch.is_deleted(workspace) => WatchState::OldCode,
            None => WatchState::Gone,
        };
        Watched {
            watch: watch.clone(),
            state,
            place: found.map(|(_, function)| watch.place_in(workspace, function)),
            is_failure: false,
        }
    }
}

impl Watch {
    /// Returns the functions that the watch may mean.
    pub(crate) fn functions<'w>(&self, workspace: &'w Workspace) -> Vec<&'w Function> {
        let edit = UndoEdit {
            function: Some(self.function.clone()),
            file: Some(self.file.clone()),
            code: match &self.diff {
                Some(diff) => OldCode::Diff(diff.clone()),
                None => OldCode::Function(self.code.clone()),
            },
        };
        meant_functions(workspace, &self.function, &[&edit])
    }

    pub(crate) fn state_of(&self, workspace: &Workspace, function: &Function) -> WatchState {
        let digest = Some(code_digest(workspace.text(function.span)));
        let is_undone = |diff: &Diff| is_undone(workspace, function, diff);
        if digest == self.new_digest {
            WatchState::InPlace
        } else if digest == self.old_digest || self.diff.as_ref().is_some_and(is_undone) {
            WatchState::OldCode
        } else {
            WatchState::Edited
        }
    }

    fn is_addition(&self) -> bool {
        self.old_digest.is_none() && self.new_digest.is_some()
    }

    fn is_removal(&self) -> bool {
        self.old_digest.is_some() && self.new_digest.is_none()
    }

    /// Returns the old version of a function that the fix has renamed too.
    fn under_old_name<'w>(&self, workspace: &'w Workspace) -> Option<&'w Function> {
        let old = self.old_digest.as_ref().filter(|_| !self.is_removal())?;
        self.neighbours(workspace).find(|function| {
            bare_name(&function.path) != bare_name(&self.function)
                && code_digest(workspace.text(function.span)) == *old
        })
    }

    /// Returns `true` if a missing function has not gone with its type or file, and its changed line
    /// has not moved into another one.
    fn is_deleted(&self, workspace: &Workspace) -> bool {
        let owner = self.function.rsplit("::").nth(1).unwrap_or_default();
        let file = workspace.files().iter().find(|it| it.path == self.file);
        let has_owner = file.is_some_and(|file| {
            !owner.starts_with(char::is_uppercase)
                || crate::base::words::words(file.text()).any(|word| word == owner)
        });
        let has_line = |function: &Function| workspace.text(function.span).contains(&self.code);
        // A destructor cannot be renamed, and its line does not do the same work elsewhere.
        has_owner && (self.fails || !self.neighbours(workspace).any(has_line))
    }

    fn neighbours<'w>(&self, workspace: &'w Workspace) -> impl Iterator<Item = &'w Function> {
        let functions = workspace.functions().iter();
        functions.filter(move |function| workspace.file(function.span.file).path == self.file)
    }

    fn place_in(&self, workspace: &Workspace, function: &Function) -> Place {
        let mut span = function.span;
        let mut lines = (span.range.start.line..).zip(workspace.text(span).lines());
        if let Some((number, _)) = lines.find(|(_, line)| line.trim() == self.code) {
            span.range.start.line = number;
        }
        span.range.end = span.range.start;
        Place::new(workspace, span, &function.path)
    }
}

/// Returns `true` if a function that has changed in other places too has all its old lines again.
/// Lines that the fix only inserted may have moved, also into a callee, so their calls must be gone.
fn is_undone(workspace: &Workspace, function: &Function, diff: &Diff) -> bool {
    if !diff.is_applied_in(workspace.text(function.span)) {
        return false;
    }
    let (trees, inserted) = (workspace.trees(), diff.words_without_replacement());
    let trace = Trace::of(&trees, function);
    !trace
        .events()
        .any(|event| event.strength().synchronises() && inserted.contains(event.node().name()))
}
