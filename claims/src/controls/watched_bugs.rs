//! The findings that a fix has removed from a function.
//!
//! A claim rules a bug out only for one function and one build, and some fixes have none. The bug may come back by other
//! lines than the old ones, so the watch counts the findings of that kind which lead through its function. The code may
//! have left the function by then, so it also counts those nearby: in its file, or in the functions that it runs.

use std::collections::{BTreeMap, BTreeSet};

use interlock_lints::internal::Finding;
use interlock_lints::{Level, lints};
use interlock_source::internal::SecondPass;
use interlock_source::{Function, Span, Workspace};

use crate::base::analysis::{Analysis, INVERSION, LintGroup, REENTRIES};
use crate::manifest::{LeftFindings, WatchedBug};

/// The user's settings that keep a finding from counting.
pub trait Accepts: Sync {
    /// Tells for each finding in a workspace whether the baseline or the levels accept it.
    fn accepts(&self, workspace: &Workspace, findings: &[Finding]) -> Vec<bool>;

    /// Returns the patterns of the features whose code is not read unasked.
    fn skipped_features(&self) -> &[String];
}

/// The settings that hold for the newer code.
pub type Acceptance<'a> = &'a dyn Accepts;

/// The settings of a user who has none.
pub struct AcceptsNothing;

/// The surroundings of a watched function.
pub(crate) struct Scope<'a> {
    /// The paths of the functions that the watch may mean.
    functions: Vec<&'a str>,
    /// The paths of the functions that those run.
    callees: BTreeSet<&'a str>,
    file: &'a str,
}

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

impl Accepts for AcceptsNothing {
    fn accepts(&self, _: &Workspace, findings: &[Finding]) -> Vec<bool> {
        vec![false; findings.len()]
    }

    fn skipped_features(&self) -> &[String] {
        &[]
    }
}

impl<'a> Scope<'a> {
    pub(crate) fn of(
        workspace: &'a Workspace,
        functions: &[&'a Function],
        file: &'a str,
    ) -> Scope<'a> {
        let bodies = functions.iter().flat_map(|it| workspace.reach(it).bodies);
        Scope {
            functions: functions.iter().map(|it| &*it.path).collect(),
            callees: bodies.map(|id| &*workspace.body(id).item).collect(),
            file,
        }
    }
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
        let accepted = accepts.accepts(
            analysis.workspace,
            &Vec::from_iter(found.iter().map(|it| it.0.clone())),
        );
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

    fn nearby(&self, scope: &Scope<'_>) -> Vec<&Path<'a>> {
        let is_near = |(item, span): &(&str, Span)| {
            scope.callees.contains(item) || self.workspace.file(span.file).path == scope.file
        };
        self.paths
            .iter()
            .filter(|path| path.steps.iter().any(is_near))
            .collect()
    }
}

impl WatchedBug {
    /// Returns the bugs of which the function of a `scope` has fewer paths `after` a fix than it had `before`.
    pub(crate) fn lost(
        before: &[&Path<'_>],
        (after, scope): (&Warnings<'_>, &Scope<'_>),
    ) -> Vec<WatchedBug> {
        let mut bugs = BTreeMap::<&str, WatchedBug>::new();
        for path in before {
            let lint = kind_of(path.finding);
            let bug = bugs.entry(lint).or_insert_with(|| WatchedBug {
                lint: lint.to_owned(),
                level: Level::Deny,
                locks: Vec::new(),
                left: LeftFindings::default(),
                left_with_features: LeftFindings::default(),
            });
            bug.level = path.level().min(bug.level);
            bug.locks.extend(path.finding.locks.iter().cloned());
        }

        let left = Vec::from_iter(scope.functions.iter().flat_map(|it| after.through(it)));
        let mut bugs = Vec::from_iter(bugs.into_values());
        bugs.retain(|bug| bug.among(&left).count() < bug.among(before).count());
        for bug in &mut bugs {
            bug.locks.sort();
            bug.locks.dedup();
            bug.left = bug.count(after, scope);
            bug.left_with_features = bug.left;
        }
        bugs
    }

    pub(crate) fn count(&self, warnings: &Warnings<'_>, scope: &Scope<'_>) -> LeftFindings {
        LeftFindings::of(self.open(warnings, scope).map(|paths| paths.len()))
    }

    /// Returns a finding of this bug, if there are more than the fix has `left`. Those that are only nearby count if the
    /// function `is_edited`, or if they are denied and have the same locks.
    pub(crate) fn returned<'a>(
        &self,
        analysis: &'a Analysis<'_>,
        (scope, is_edited): (&Scope<'_>, bool),
        left: LeftFindings,
        accepts: Acceptance<'_>,
    ) -> Option<&'a Finding> {
        let lint = lints().find(|lint| lint.id == self.lint)?;
        let warnings = Warnings::of(analysis, &[LintGroup::of(lint)], accepts);
        let names = BTreeSet::from_iter(analysis.locks().keys().map(ToString::to_string));
        let may_be_renamed = self.locks.iter().any(|lock| !names.contains(lock));
        let applies = [
            true,
            is_edited || self.level == Level::Deny,
            is_edited && may_be_renamed,
        ];
        let is_like =
            |path: &&Path<'a>| self.locks.is_empty() || may_be_renamed || self.has_lock_of(path);

        let found = self.open(&warnings, scope).into_iter().zip(left.counts());
        let mut grown = found
            .zip(applies)
            .filter(|((paths, n_left), applies)| *applies && paths.len() > *n_left);
        grown.find_map(|((paths, _), _)| paths.into_iter().rfind(is_like).map(|path| path.finding))
    }

    fn has_lock_of(&self, path: &Path<'_>) -> bool {
        (path.finding.locks.iter()).any(|lock| self.locks.contains(lock))
    }

    /// Returns the paths of this kind that are not accepted: through the function, nearby with these locks, and nearby.
    fn open<'p, 'a>(
        &self,
        warnings: &'p Warnings<'a>,
        scope: &Scope<'_>,
    ) -> [Vec<&'p Path<'a>>; 3] {
        let open = |paths: Vec<&'p Path<'a>>| {
            Vec::from_iter(self.among(&paths).filter(|it| !it.is_accepted))
        };
        let through = scope.functions.iter().map(|it| open(warnings.through(it)));
        let nearby = open(warnings.nearby(scope));
        let mut of_locks = nearby.clone();
        of_locks.retain(|path| self.has_lock_of(path));
        [
            through.max_by_key(Vec::len).unwrap_or_default(),
            of_locks,
            nearby,
        ]
    }

    fn among<'p, 'a>(&self, paths: &[&'p Path<'a>]) -> impl Iterator<Item = &'p Path<'a>> {
        let is_own = |it: &&Path<'a>| kind_of(it.finding) == self.lint && it.level() >= self.level;
        paths.iter().copied().filter(is_own)
    }
}

/// Analyses a workspace with its other features on, if it has code behind those.
pub(crate) fn with_other_features(
    workspace: &Workspace,
    accepts: Acceptance<'_>,
) -> Option<Workspace> {
    let pass = SecondPass::of(workspace, accepts.skipped_features());
    pass.analyse_whole().or(pass.workspace)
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
