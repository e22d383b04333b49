//! Makes a watch of each function that a change edits, adds or removes.

use std::collections::BTreeSet;

use interlock_source::{Function, Span, Workspace};

use super::fix::{Change, counterpart};
use crate::base::analysis::{Analysis, LintGroup};
use crate::base::callee::bare_name;
use crate::controls::new_names::{count_fields, old_shape};
use crate::controls::removed_lines::removed_lines;
use crate::controls::swapped_lines::swapped_lines;
use crate::controls::watch::count_inserted_calls;
use crate::controls::watched_bugs::{AcceptsNothing, Scope, Warnings, with_other_features};
use crate::events::Trace;
use crate::events::difference::{ChangedPlace, EventChange, FunctionChange};
use crate::manifest::diff::{code_digest, key};
use crate::manifest::subject::{counted, symbol_of};
use crate::manifest::{Watch, WatchedBug, WatchedObject};
use crate::{Diff, Place};

/// The number of changes of one function that are put into words.
const N_CHANGES_MAX: usize = 2;

/// The length from which a diff is not kept. The digest still shows that the whole function is back.
const N_DIFF_LINES_MAX: usize = 60;

/// The evidence that a new function is a removed one under another name.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Kinship {
    /// It has that one's caller, or nothing but lines of that one.
    Renamed,
    /// It has only the parameters and the result, so a line counts only if it has been replaced.
    SameSignature,
}

/// Returns one watch for each function whose text has changed, the most telling first. The `checked` steps
/// of the old code are left to their claims, as long as those have no new doubts.
pub(crate) fn watches(
    workspaces @ (before, after): (&Workspace, &Workspace),
    differences: &[FunctionChange<'_>],
    checked: &[&Place],
) -> Vec<Watch> {
    let mut ranked = Vec::from_iter(differences);
    ranked.sort_by_key(|it| std::cmp::Reverse(it.changes.first().map(|first| first.role)));

    let mut seen = BTreeSet::from_iter(ranked.iter().map(|it| it.function().path));
    let mut all = Vec::from_iter(ranked.iter().map(|it| of_function(workspaces, it, checked)));
    for caller in ranked {
        let name = bare_name(&caller.function().path);
        for path in caller.helpers.iter().filter(|path| seen.insert(**path)) {
            let [old, new] = [before, after]
                .map(|workspace| workspace.functions().iter().find(|it| it.path == *path));
            let change = match new {
                Some(_) => format!("is new, and is used by `{name}`"),
                None => format!("is gone, and was used by `{name}`"),
            };
            all.push(plain(workspaces, (old, new), change));
        }
    }
    add_lines_of_predecessors(workspaces, differences, &mut all);
    all
}

/// Gives each watch the findings that its function has lost.
/// A new function answers for the removed ones of its file.
pub(super) fn add_bugs(change: &Change<'_, '_>, watches: &mut [Watch]) {
    let (before, after) = change.workspaces();
    let groups = [LintGroup::Guards, LintGroup::Default];
    let old_warnings = Warnings::of(change.before, &groups, &AcceptsNothing);
    let new_warnings = Warnings::of(change.after, &groups, change.accepts);

    let removed = removed_functions((before, after), &change.differences);
    for watch in &mut *watches {
        let [new] = after.find_functions(&watch.function)[..] else {
            continue;
        };
        let edited = change.differences.iter().find(|it| it.after == Some(new));
        let old_paths = match edited.and_then(|it| it.before) {
            Some(old) => old_warnings.through(&old.path),
            None => (removed.iter().map(|(old, _)| *old))
                .filter(|old| before.file(old.span.file).path == watch.file)
                .flat_map(|old| old_warnings.through(&old.path))
                .collect(),
        };
        let scope = Scope::of(after, &[new], &watch.file);
        watch.bugs = WatchedBug::lost(&old_paths, (&new_warnings, &scope));
    }

    if watches.iter().any(|watch| !watch.bugs.is_empty())
        && let Some(wider) = with_other_features(after, change.accepts)
    {
        let analysis = Analysis::of(&wider, None);
        let warnings = Warnings::of(&analysis, &groups, change.accepts);
        for watch in watches {
            let mut bugs = std::mem::take(&mut watch.bugs);
            for bug in &mut bugs {
                bug.left_with_features = bug.count(&warnings, &watch.scope(&wider));
            }
            watch.bugs = bugs;
        }
    }
}

/// Gives the watch of a new function the lines that it lacks of a removed one, whose place it has taken.
fn add_lines_of_predecessors(
    workspaces @ (_, after): (&Workspace, &Workspace),
    differences: &[FunctionChange<'_>],
    watches: &mut [Watch],
) {
    let removed = removed_functions(workspaces, differences);
    for watch in watches.iter_mut().filter(|it| it.old_digest.is_none()) {
        let [new] = after.find_functions(&watch.function)[..] else {
            continue;
        };
        for (old, events) in &removed {
            let Some(kinship) = Kinship::of(workspaces, differences, (old, new)) else {
                continue;
            };
            for (line, _) in removed_lines(workspaces, (old, new), events) {
                if (kinship == Kinship::Renamed || line.replacement.is_some())
                    && !watch.removed_lines.contains(&line)
                {
                    watch.removed_lines.push(line);
                }
            }
        }
    }
}

/// Returns the functions that a change removes, each with its events. Some count only as the helpers of their callers.
fn removed_functions<'w>(
    (before, after): (&'w Workspace, &Workspace),
    differences: &[FunctionChange<'w>],
) -> Vec<(&'w Function, Vec<Span>)> {
    let helpers = differences.iter().flat_map(|it| &it.helpers).copied();
    let gone = differences
        .iter()
        .filter(|it| it.after.is_none())
        .map(|it| it.function().path);
    let paths = BTreeSet::from_iter(gone.chain(helpers));
    let trees = before.trees();
    let functions = before
        .functions()
        .iter()
        .filter(|it| paths.contains(&it.path) && counterpart(after, it).is_none());
    Vec::from_iter(functions.map(|function| {
        let events = Vec::from_iter(
            Trace::of(&trees, function)
                .events()
                .map(|event| event.node().span()),
        );
        (function, events)
    }))
}

impl Kinship {
    fn of(
        (before, after): (&Workspace, &Workspace),
        differences: &[FunctionChange<'_>],
        (old, new): (&Function, &Function),
    ) -> Option<Kinship> {
        let owner = |function: &Function| Some(function.path.rsplit_once("::")?.0.to_owned());
        let is_sibling = before.file(old.span.file).path == after.file(new.span.file).path
            && (owner(old) == owner(new) || bare_name(&old.path) == bare_name(&new.path));
        let [(old_head, old_body), (new_head, new_body)] =
            [(before, old), (after, new)].map(|(workspace, function)| {
                let (head, body) = workspace
                    .text(function.span)
                    .split_once('{')
                    .unwrap_or_default();
                (key(head.split_once('(').unwrap_or_default().1), body)
            });
        let has_taken_caller = (differences.iter())
            .any(|it| it.helpers.contains(&old.path) && it.helpers.contains(&new.path));
        let only_loses_lines = new_body.lines().all(|line| old_body.contains(line.trim()));
        match (is_sibling, old_head == new_head) {
            (true, _) if has_taken_caller => Some(Kinship::Renamed),
            (true, true) if only_loses_lines => Some(Kinship::Renamed),
            (true, true) => Some(Kinship::SameSignature),
            _ => None,
        }
    }
}

/// Describes the first changes as the rest of a sentence about their function.
fn described(changes: &[EventChange]) -> String {
    let mut seen = BTreeSet::new();
    let mut predicates = Vec::from_iter(changes.iter().filter_map(|it| it.predicate.as_deref()));
    predicates.retain(|predicate| seen.insert(*predicate));
    let n_more = predicates.len().saturating_sub(N_CHANGES_MAX);
    predicates.truncate(N_CHANGES_MAX);

    let text = predicates.join("; it ");
    match n_more {
        _ if predicates.is_empty() => "is edited".to_owned(),
        0 => text,
        _ => format!("{text} (and {})", counted(n_more, "more change")),
    }
}

fn of_function(
    workspaces @ (before, after): (&Workspace, &Workspace),
    difference: &FunctionChange<'_>,
    checked: &[&Place],
) -> Watch {
    let versions = (difference.before, difference.after);
    let change = match (versions, difference.changes.first()) {
        ((None, _), Some(first)) => format!("is new, and {}", first.action),
        ((None, _), None) => "is new".to_owned(),
        ((_, None), _) => "is gone".to_owned(),
        _ => described(&difference.changes),
    };
    let mut watch = plain(workspaces, versions, change);
    let path = difference.function().path;
    let mut told = difference
        .changes
        .iter()
        .filter(|it| it.predicate.is_some());
    if let Some(ChangedPlace::New(place)) = told.next().map(|first| &first.at)
        && place.item == *path
    {
        watch.code.clone_from(&place.line_text);
    }

    let (Some(old), Some(new)) = versions else {
        // A caller shows that any other function is used again, or no longer.
        watch.fails = bare_name(&path) == "drop";
        return watch;
    };
    watch.fails = !difference.changes.is_empty() || difference.edits_concurrent_code;
    if watch.fails {
        watch.diff = Diff::between(after.text(new.span), before.text(old.span))
            .filter(|diff| (1..=N_DIFF_LINES_MAX).contains(&diff.n_lines()));
        watch.old_shape = old_shape(before.text(old.span), after.text(new.span));
        if watch.old_shape.is_some() {
            watch.n_fields = count_fields(after.file(new.span.file).text());
        }
    }
    if !difference.changes.is_empty() {
        watch.objects = WatchedObject::changed(workspaces, (old, new));
        let removed = removed_lines(workspaces, (old, new), &difference.touched).into_iter();
        let removed = removed.map(|(line, span)| (line, [span.range.start.line; 2]));
        for (mut line, numbers) in removed.chain(swapped_lines(workspaces, (old, new))) {
            line.is_claimed = checked
                .iter()
                .any(|step| *step.item == *old.path && numbers.contains(&step.range.start.line));
            if !watch.removed_lines.contains(&line) {
                watch.removed_lines.push(line);
            }
        }
    }
    if let Some(diff) = &watch.diff {
        watch.n_old_calls = count_inserted_calls(before, old, diff);
        watch.lookalikes = watch.lookalikes_in(after, Some(new));
    }
    watch
}

/// Returns a watch that only remarks on changes. One of the two versions must exist.
fn plain(
    (before, after): (&Workspace, &Workspace),
    (old, new): (Option<&Function>, Option<&Function>),
    change: String,
) -> Watch {
    let (workspace, function) = new
        .map(|new| (after, new))
        .or(old.map(|old| (before, old)))
        .expect("a change has a version");
    let old_text = old.map(|old| before.text(old.span));
    let new_text = new.map(|new| after.text(new.span));

    let known = BTreeSet::from_iter(old_text.unwrap_or_default().lines().map(str::trim));
    let mut lines = workspace.text(function.span).lines().map(str::trim);
    let first = lines.next().unwrap_or_default();
    let changed = lines.find(|line| {
        !known.contains(line) && !line.starts_with("//") && line.contains(char::is_alphanumeric)
    });
    let mut watch = Watch {
        function: symbol_of(workspace, function).to_owned(),
        file: workspace.file(function.span.file).path.clone(),
        change,
        code: changed.unwrap_or(first).to_owned(),
        fails: false,
        old_digest: old_text.map(code_digest),
        new_digest: new_text.map(code_digest),
        old_shape: None,
        n_fields: 0,
        bugs: Vec::new(),
        diff: None,
        removed_lines: Vec::new(),
        objects: Vec::new(),
        lookalikes: Vec::new(),
        n_old_calls: 0,
        n_old_functions: 0,
    };
    watch.lookalikes = watch.lookalikes_in(after, new);
    if old.is_none() {
        watch.n_old_functions = watch.neighbours(before).count();
    }
    watch
}
