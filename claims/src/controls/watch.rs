//! Watched edits: the changes of a fix that no witness has shown to fix a bug.
//!
//! A watch proves nothing. It fails an audit only if the old code or its finding is back, and any other change of
//! its function is a remark.

use interlock_model_runner::internal::story::Site;
use interlock_source::internal::Behaviour;
use interlock_source::{Function, Workspace};

use super::new_names::{Tokens, count_fields, is_field_of, shape};
use super::watched_bugs::{Acceptance, Scope, with_other_features};
use crate::base::analysis::Analysis;
use crate::base::callee::bare_name;
use crate::base::evidence::Evidence;
use crate::events::{Role, Trace};
use crate::manifest::diff::{N_KNOWN_CHARS_MIN, code_digest, key};
use crate::manifest::{LeftFindings, Watch, WatchedBug};
use crate::upkeep::rename::relocation::{has_code_of, meant_functions};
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
    /// `true` if the old code or its bug is back in a way that fails the audit.
    pub is_failure: bool,
    /// The removed line that is back, if the rest of the function is not as it was.
    pub returned_line: Option<String>,
    /// `true` if a claim covers that line.
    pub is_line_claimed: bool,
    /// The old operations on an object, if they are back in other words.
    pub returned_operations: Option<Evidence>,
    /// `true` if an object is used as before the fix, whatever has shown that the old code is back.
    pub has_old_operations: bool,
    /// `true` if the function lacks a signal or lock that the fix added, although something else may do its work.
    pub lacks_addition: bool,
    /// A finding like one that the fix has removed, if that alone fails the audit.
    pub returned_bug: Option<Evidence>,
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

/// Compares the watched edits of one fix with a workspace. A function that a claim has decided
/// fails no watch.
pub(crate) fn judge(
    workspace: &Workspace,
    watches: &[Watch],
    is_decided: &dyn Fn(&Watched) -> bool,
    accepts: Acceptance<'_>,
) -> Vec<Watched> {
    let mut all = Vec::from_iter(watches.iter().map(|watch| Watched::of(workspace, watch)));
    let is_reverted = all.iter().all(|edit| edit.state == WatchState::OldCode);
    for edit in all.iter_mut().filter(|it| it.state == WatchState::OldCode) {
        let watch = &edit.watch;
        // A new function may go again, but not get the lines of the one that it has replaced.
        let is_as_predecessor = watch.is_addition() && edit.returned_line.is_some();
        edit.is_failure = (watch.fails || is_reverted || is_as_predecessor) && !is_decided(edit);
        if !edit.is_failure && edit.is_line_claimed {
            edit.state = WatchState::Edited;
            (edit.returned_line, edit.is_line_claimed) = (None, false);
        }
        // Functions are deleted for many reasons, so the absence of a new one says little.
        if !edit.is_failure && edit.place.is_none() {
            edit.state = WatchState::Gone;
        }
    }

    let has_bugs = watches.iter().any(|watch| !watch.bugs.is_empty());
    let wider = has_bugs
        .then(|| with_other_features(workspace, accepts))
        .flatten();
    let (audited, wider) = (
        Analysis::of(workspace, None),
        wider.as_ref().map(|it| Analysis::of(it, None)),
    );
    for edit in all.iter_mut().filter(|it| !it.is_failure) {
        edit.returned_bug = edit
            .find_bug(&audited, |bug| bug.left, accepts)
            .or_else(|| edit.find_bug(wider.as_ref()?, |bug| bug.left_with_features, accepts));
        edit.is_failure = edit.returned_bug.is_some() && !is_decided(edit);
    }
    all
}

impl Watched {
    /// Returns a finding that is back. `left` gives the findings that the fix has left in this build.
    fn find_bug(
        &self,
        analysis: &Analysis<'_>,
        left: fn(&WatchedBug) -> LeftFindings,
        accepts: Acceptance<'_>,
    ) -> Option<Evidence> {
        let (workspace, watch) = (analysis.workspace, &self.watch);
        let finding = watch.bugs.iter().find_map(|bug| {
            let functions = watch.functions(workspace);
            let is_edited = !functions
                .iter()
                .any(|it| watch.state_of(workspace, it) == WatchState::InPlace);
            bug.returned(
                analysis,
                (&watch.scope(workspace), is_edited),
                left(bug),
                accepts,
            )
        })?;
        Some(Evidence::of_finding(workspace, finding))
    }

    pub(crate) fn of(workspace: &Workspace, watch: &Watch) -> Watched {
        let named = watch.functions(workspace).into_iter();
        let mut twins = Vec::from_iter(&watch.lookalikes);
        let found = named
            .map(|function| (watch.state_of(workspace, function), function))
            .filter(|(state, function)| {
                let twin = twins.iter().position(|path| **path == *function.path);
                *state != WatchState::OldCode || twin.map(|idx| twins.remove(idx)).is_none()
            })
            .filter(|(state, _)| !watch.is_removal() || *state == WatchState::OldCode)
            .min_by_key(|(state, _)| *state)
            .or_else(|| Some((WatchState::OldCode, watch.under_old_name(workspace)?)));
        let state = match found {
            Some((state, _)) => state,
            None if watch.is_removal() => WatchState::InPlace,
            None if watch.is_addition() && watch.is_deleted(workspace) => WatchState::OldCode,
            None => WatchState::Gone,
        };
        let mut watched = Watched {
            watch: watch.clone(),
            state,
            place: found.map(|(_, function)| place_of_line(workspace, function, Some(&watch.code))),
            is_failure: false,
            returned_line: None,
            is_line_claimed: false,
            returned_operations: None,
            has_old_operations: false,
            lacks_addition: watch.lacks_addition(workspace),
            returned_bug: None,
        };
        // The operations may be back in a callee, while the function itself is in place.
        let operations = watch.returned_operations(workspace, state != WatchState::InPlace);
        watched.has_old_operations = operations.is_some();
        if state == WatchState::Edited || (found.is_none() && state != WatchState::InPlace) {
            watched.look_for_line(workspace);
        }
        if let Some(evidence) =
            operations.filter(|_| watched.state != WatchState::OldCode || watched.is_line_claimed)
        {
            watched.state = WatchState::OldCode;
            watched.place = Some(evidence.primary.clone());
            (watched.returned_line, watched.is_line_claimed) = (None, false);
            watched.returned_operations = Some(evidence);
        }
        watched
    }

    /// Notices that a changed function has a line of the old one.
    fn look_for_line(&mut self, workspace: &Workspace) {
        if let Some((line, function)) = self.watch.returned_line(workspace) {
            let first = line.code.lines().next();
            self.state = WatchState::OldCode;
            self.place = Some(place_of_line(workspace, function, first));
            self.is_line_claimed = line.is_claimed;
            self.returned_line = Some(line.code.replace('\n', " "));
        }
    }
}

impl Watch {
    /// Returns `true` if a call of a story is in the old version of the watched function.
    #[must_use]
    pub fn has_site(&self, site: &Site) -> bool {
        self.file == site.file && !self.is_addition() && is_site_of(&self.function, site)
    }

    /// Returns `true` if a call of a run is on a line that the fix has written.
    pub(crate) fn has_written(&self, site: &Site) -> bool {
        let mut code = self.diff.iter().zip(&site.code);
        self.has_site(site) && code.any(|(diff, code)| diff.removes(code))
    }

    /// Returns the functions that the watch may mean.
    pub(crate) fn functions<'w>(&self, workspace: &'w Workspace) -> Vec<&'w Function> {
        let mut functions = meant_functions(workspace, &self.function, &[&self.as_edit()]);
        if workspace.find_functions(&self.function).is_empty() {
            functions.retain(|function| !self.is_lookalike(function));
        }
        // A method and that of a trait can have one path, and the fix may have moved code between them.
        let mut unchanged = workspace.find_functions(&self.function);
        unchanged.retain(|function| {
            !functions.contains(function)
                && self.state_of(workspace, function) == WatchState::InPlace
        });
        functions.extend(
            unchanged
                .into_iter()
                .filter(|it| workspace.file(it.span.file).path == self.file),
        );
        functions
    }

    pub(crate) fn scope<'a>(&'a self, workspace: &'a Workspace) -> Scope<'a> {
        Scope::of(workspace, &self.functions(workspace), &self.file)
    }

    /// Returns the value of [`Watch::lookalikes`]. `fixed` is the watched function, unless it is removed.
    pub(crate) fn lookalikes_in(
        &self,
        workspace: &Workspace,
        fixed: Option<&Function>,
    ) -> Vec<String> {
        let is_old = |other: &Function| self.state_of(workspace, other) == WatchState::OldCode;
        let mut others = workspace.find_functions(bare_name(&self.function));
        others.retain(|other| match fixed {
            Some(fixed) if fixed.path == other.path => fixed != *other && is_old(other),
            _ => is_old(other) || has_code_of(workspace.text(other.span), &self.as_edit()),
        });
        others.iter().map(|other| other.path.to_string()).collect()
    }

    pub(super) fn is_lookalike(&self, function: &Function) -> bool {
        self.lookalikes.iter().any(|path| **path == *function.path)
    }

    fn as_edit(&self) -> UndoEdit {
        UndoEdit {
            function: Some(self.function.clone()),
            file: Some(self.file.clone()),
            code: match &self.diff {
                Some(diff) => OldCode::Diff(diff.clone()),
                None => OldCode::Function(self.code.clone()),
            },
        }
    }

    pub(crate) fn state_of(&self, workspace: &Workspace, function: &Function) -> WatchState {
        let digest = Some(code_digest(workspace.text(function.span)));
        let text = workspace.text(function.span);
        // Lines that the fix only inserted may have moved, also into a callee, so their calls must be gone.
        let is_undone = |diff: &Diff| {
            (diff.is_applied_in(text)
                || (self.is_named(function)
                    && is_applied_with_new_names(diff, workspace, function)))
                && count_inserted_calls(workspace, function, diff) <= self.n_old_calls
                && !self
                    .objects
                    .iter()
                    .any(|it| it.is_signalled_from(workspace, function))
                && !(diff.sides())
                    .all(|(_, old)| self.is_cured_otherwise(workspace, function, &old))
        };
        // Code that uses one object in place of two has the old shape too.
        let has_shape = |old: &String| {
            *old == shape(text)
                && count_fields(workspace.file(function.span.file).text()) >= self.n_fields
        };
        if digest == self.new_digest {
            WatchState::InPlace
        } else if digest == self.old_digest
            || self.diff.as_ref().is_some_and(is_undone)
            || self.old_shape.as_ref().is_some_and(has_shape)
        {
            WatchState::OldCode
        } else {
            WatchState::Edited
        }
    }

    fn is_named(&self, function: &Function) -> bool {
        format!("::{}", function.path).ends_with(&format!("::{}", self.function))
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

    /// Returns `true` if a missing function has not gone with its type or file, and no other has taken
    /// its place.
    fn is_deleted(&self, workspace: &Workspace) -> bool {
        let owner = self.function.rsplit("::").nth(1).unwrap_or_default();
        let file = workspace.files().iter().find(|it| it.path == self.file);
        let has_owner = file.is_some_and(|file| {
            !owner.starts_with(char::is_uppercase)
                || crate::base::words::words(file.text()).any(|word| word == owner)
        });
        // A destructor cannot be renamed.
        has_owner && (self.fails || self.neighbours(workspace).count() <= self.n_old_functions)
    }

    /// Returns the functions outside tests in the watched file.
    pub(crate) fn neighbours<'w>(
        &self,
        workspace: &'w Workspace,
    ) -> impl Iterator<Item = &'w Function> {
        let functions = workspace.functions().iter();
        functions.filter(move |function| {
            !function.is_test && workspace.file(function.span.file).path == self.file
        })
    }
}

/// Returns `true` if a call of a story has the name of the function at `path`.
pub(crate) fn is_site_of(path: &str, site: &Site) -> bool {
    format!("::{path}").ends_with(&format!("::{}", site.function))
}

/// Like [`Diff::is_applied_in`], for a function in which variables or fields are renamed.
fn is_applied_with_new_names(undo: &Diff, workspace: &Workspace, function: &Function) -> bool {
    let text = Tokens::of(workspace.text(function.span));
    undo.sides().all(|(fixed, old)| {
        key(&old).len() >= N_KNOWN_CHARS_MIN
            && text.count_alike(&Tokens::of(&fixed)) == 0
            && text.has_renamed(&Tokens::of(&old), &|name| {
                is_field_of(workspace, function, name)
            })
    })
}

/// Returns the place of the line with this code, or else that of the function.
pub(super) fn place_of_line(
    workspace: &Workspace,
    function: &Function,
    code: Option<&str>,
) -> Place {
    let mut span = function.span;
    let mut lines = (span.range.start.line..).zip(workspace.text(span).lines());
    if let Some((number, _)) = lines.find(|(_, line)| Some(line.trim()) == code) {
        span.range.start.line = number;
    }
    span.range.end = span.range.start;
    Place::new(workspace, span, &function.path)
}

/// Counts the calls in a function and its callees that synchronise like the lines which a fix has
/// inserted. One way to lock or to wake is as good as another.
pub(crate) fn count_inserted_calls(
    workspace: &Workspace,
    function: &Function,
    undo: &Diff,
) -> usize {
    let inserted = undo.words_without_replacement();
    if inserted.is_empty() {
        return 0;
    }
    let inserts = |behaviour: Behaviour| inserted.iter().any(|word| behaviour.has_name(word));
    let trees = workspace.trees();
    let trace = Trace::of(&trees, function);
    let alike = trace.events().filter(|event| match event.role() {
        Role::Acquire if inserts(Behaviour::TakesLock) => true,
        Role::Notify if inserts(Behaviour::Wakes) => true,
        _ => event.strength().synchronises() && inserted.contains(event.node().name()),
    });
    alike.count()
}
