//! The findings that a fix has removed from a function, if no claim rules them out.
//!
//! A second, accepted path or a renamed function leaves a fix without a claim. Its bug may come back by other lines than
//! the old ones, so the watch counts the findings of that kind which lead through its function. The code may have left
//! the function by then, so it also counts those of the same locks in its file.

use std::collections::BTreeMap;

use interlock_lints::internal::Finding;
use interlock_lints::{Level, lints};
use interlock_source::{Span, Workspace};

use crate::base::analysis::{Analysis, INVERSION, LintGroup, REENTRIES};
use crate::manifest::WatchedBug;

/// A function that tells for each finding of the newer code whether the user's baseline or levels accept it.
pub type Acceptance<'a> = &'a (dyn Fn(&[Finding]) -> Vec<bool> + Sync);

/// One path of a warning.
pub(crate) struct Path<'a> {
    pub(crate) finding: &'a Finding,
    /// The places of its steps, each with the path of its function.
    pub(crate) steps: Vec<(&'a str, Span)>,
    is_accepted: bool,
}

/// The warnings of one version of the code.
pub(crate) struct Warnings<'a> {
    workspace: &'a Workspace,
    paths: Vec<Path<'a>>,
}

impl Path<'_> {
    fn level(&self) -> Level {
        level_of(self.finding)
    }
}

impl<'a> Warnings<'a> {
    pub(crate) fn of(
        analysis: &'a Analysis<'_>,
        groups: &[LintGroup],
        accepts: Acceptance<'_>,
    ) -> Warnings<'a> {
        let found = Vec::from_iter(groups.iter().flat_map(|it| analysis.findings_of(*it)));
        let accepted = accepts(&Vec::from_iter(found.iter().map(|it| it.0.clone())));
        let mut paths = Vec::new();
        for ((finding, suppression), is_accepted) in found.into_iter().zip(accepted) {
            let is_accepted = is_accepted || suppression.is_some();
            let own = steps_of(analysis, finding).into_iter();
            paths.extend(own.map(|(finding, steps)| Path {
                finding,
                steps,
                is_accepted,
            }));
        }
        paths.retain(|path| path.level() >= Level::Warn);
        Warnings {
            workspace: analysis.workspace,
            paths,
        }
    }

    /// Returns the paths that have a step in the function with this path.
    pub(crate) fn through(&self, function: &str) -> Vec<&Path<'a>> {
        let has_step = |path: &&Path<'a>| path.steps.iter().any(|(item, _)| *item == function);
        self.paths.iter().filter(has_step).collect()
    }

    fn in_file(&self, file: &str, locks: &[String]) -> Vec<&Path<'a>> {
        let is_in_file = |span: &Span| self.workspace.file(span.file).path == file;
        Vec::from_iter(self.paths.iter().filter(|path| {
            path.finding.locks.iter().any(|lock| locks.contains(lock))
                && path.steps.iter().any(|(_, span)| is_in_file(span))
        }))
    }
}

impl WatchedBug {
    /// Returns the bugs of which a `function` in a `file` has fewer paths `after` a fix than it had `before`.
    /// Those that `is_claimed` are left out.
    pub(crate) fn lost(
        before: &[&Path<'_>],
        (after, function, file): (&Warnings<'_>, &str, &str),
        is_claimed: &dyn Fn(&Path<'_>) -> bool,
    ) -> Vec<WatchedBug> {
        let mut bugs = BTreeMap::<&str, WatchedBug>::new();
        for path in before.iter().filter(|path| !is_claimed(path)) {
            let lint = kind_of(path.finding);
            let bug = bugs.entry(lint).or_insert_with(|| WatchedBug {
                lint: lint.to_owned(),
                level: Level::Deny,
                locks: Vec::new(),
                n_kept: 0,
                n_in_file: 0,
            });
            bug.level = path.level().min(bug.level);
            bug.locks.extend(path.finding.locks.iter().cloned());
        }

        let left = after.through(function);
        let mut bugs = Vec::from_iter(bugs.into_values());
        bugs.retain(|bug| bug.among(&left).count() < bug.among(before).count());
        for bug in &mut bugs {
            bug.locks.sort();
            bug.locks.dedup();
            bug.n_kept = bug.open_among(&left).count();
            bug.n_in_file = bug.open_among(&after.in_file(file, &bug.locks)).count();
        }
        bugs
    }

    /// Returns a finding of this bug, if one of the `functions` or the `file` has more than the fix has left.
    pub(crate) fn returned<'a>(
        &self,
        analysis: &'a Analysis<'_>,
        (functions, file): (&[&str], Option<&str>),
        accepts: Acceptance<'_>,
    ) -> Option<&'a Finding> {
        let lint = lints().find(|lint| lint.id == self.lint)?;
        let warnings = Warnings::of(analysis, &[LintGroup::of(lint)], accepts);
        let in_functions = (functions.iter()).map(|it| (warnings.through(it), self.n_kept));
        let in_file = file.map(|it| (warnings.in_file(it, &self.locks), self.n_in_file));
        (in_functions.chain(in_file))
            .find_map(|(paths, n_kept)| self.open_among(&paths).nth(n_kept).map(|it| it.finding))
    }

    fn among<'p, 'a>(&self, paths: &'p [&Path<'a>]) -> impl Iterator<Item = &'p Path<'a>> {
        let is_own = |it: &&Path<'a>| kind_of(it.finding) == self.lint && it.level() >= self.level;
        paths.iter().copied().filter(is_own)
    }

    fn open_among<'p, 'a>(&self, paths: &'p [&Path<'a>]) -> impl Iterator<Item = &'p Path<'a>> {
        self.among(paths).filter(|path| !path.is_accepted)
    }
}

/// Returns the steps of each path of a finding. That of a cycle shows only one of the places that make each edge.
fn steps_of<'a>(
    analysis: &'a Analysis<'_>,
    finding: &'a Finding,
) -> Vec<(&'a Finding, Vec<(&'a str, Span)>)> {
    let cycles = match finding.lint.id {
        INVERSION => analysis.single_cycles(),
        _ => &[],
    };
    let mut paths = Vec::new();
    for (cycle, nestings) in cycles {
        if cycle.locks.iter().all(|it| finding.locks.contains(it)) {
            let steps = nestings
                .iter()
                .map(|it| vec![(&*it.item, it.acquired.begins_at())]);
            paths.extend(steps.map(|steps| (cycle, steps)));
        }
    }
    if paths.is_empty() {
        let places = (finding.steps.iter().map(|step| &step.place)).chain([&finding.primary]);
        paths.push((finding, places.map(|it| (&*it.item, it.span)).collect()));
    }
    paths
}

/// Returns the lint of a finding. All those about a second acquisition count as one.
pub(crate) fn kind_of(finding: &Finding) -> &'static str {
    match finding.lint.id {
        lint if REENTRIES.contains(&lint) => REENTRIES[0],
        lint => lint,
    }
}

/// Returns the level that `check` gives a finding. An audit runs its lints at `warn` at least.
pub(crate) fn level_of(finding: &Finding) -> Level {
    match finding.level.min(finding.lint.level) {
        // That setting keeps a rule from raising it.
        Level::Warn if finding.raised_by.is_some() => Level::Deny,
        level => level,
    }
}
