//! The one list of the bugs that the lints find before or after a change, each with its paths on both sides.

use std::collections::{BTreeMap, BTreeSet};

use interlock_lints::internal::Finding;
use interlock_lints::{Certainty, Level};
use interlock_lockgraph::Witness;
use interlock_source::{Span, Workspace};

use super::findings::{culprit, overlap};
use super::progress::{BugId, BugPath, Edge, Progress, Side, progress, progress_of_aim};
use super::renames::Renames;
use super::routes::{Routes, callee};
use super::scoping::{Scoping, count_drops};
use crate::Place;
use crate::base::analysis::{Analysis, INVERSION, LintGroup, REENTRIES};
use crate::base::callee::bare_name;
use crate::base::evidence::Evidence;
use crate::base::nearest::field_name;
use crate::base::points::points;
use crate::controls::watched_bugs::{Acceptance, kind_of, level_of};
use crate::events::difference::FunctionChange;

/// A bug, with what the change has done to it.
pub(super) struct ListedBug<'a> {
    pub(super) id: BugId,
    pub(super) before: Vec<FoundPath<'a>>,
    pub(super) after: Vec<FoundPath<'a>>,
    pub(super) progress: Progress,
}

/// A path, with the finding that has it.
#[derive(Clone)]
pub(super) struct FoundPath<'a> {
    pub(super) record: BugPath,
    pub(super) finding: &'a Finding,
    /// The code that makes an edge, if the bug is a cycle.
    nesting: Option<&'a Witness>,
    steps: Vec<Span>,
    /// The code of the steps with their arguments, up to any closure or block.
    calls: Vec<String>,
    /// The place at which it leaves the steps that its finding shows.
    fork: Option<Evidence>,
}

/// Lists the bugs of the lints that warn by default.
pub(super) fn list<'a>(
    (before, after): (&'a Analysis<'_>, &'a Analysis<'_>),
    differences: &[FunctionChange<'_>],
    accepts: Acceptance<'_>,
) -> Vec<ListedBug<'a>> {
    let mut sides = BTreeMap::<BugId, [Vec<FoundPath<'a>>; 2]>::new();
    let renames = Renames::of((before, after), differences);
    for (id, mut path) in paths(before) {
        let id = id.renamed(&renames);
        path.rename(&renames);
        let mut touched = differences.iter().flat_map(|function| &function.touched);
        path.record.is_edited = touched.any(|span| {
            (path.steps.iter())
                .any(|step| overlap(*span, *step) && span.range.end == step.range.end)
        });
        sides.entry(id).or_default()[0].push(path);
    }
    let mut new = paths(after);
    let by_finding = Vec::from_iter(
        new.chunk_by_mut(|(_, one), (_, next)| std::ptr::eq(one.finding, next.finding)),
    );
    let findings = Vec::from_iter(by_finding.iter().map(|paths| paths[0].1.finding.clone()));
    for (paths, is_accepted) in by_finding
        .into_iter()
        .zip(accepts.accepts(after.workspace, &findings))
    {
        paths
            .iter_mut()
            .for_each(|(_, path)| path.record.is_accepted |= is_accepted);
    }
    for (id, path) in new {
        sides.entry(id).or_default()[1].push(path);
    }

    let workspaces = (before.workspace, after.workspace);
    let listed = |(id, [mut before, after]): (BugId, [Vec<FoundPath<'a>>; 2])| {
        for old in &mut before {
            old.note_edits(&after, workspaces, differences);
        }
        let forks = (before.iter()).filter_map(|old| old.lost_fork(&after, workspaces));
        before.extend(Vec::from_iter(forks));
        let progress = unless_vague(progress(&side(&before), &side(&after)), &after);
        ListedBug {
            id,
            before,
            after,
            progress,
        }
    };
    let mut bugs = Vec::from_iter(sides.into_iter().map(listed));
    excuse_side_effects(&mut bugs);
    bugs
}

/// Withdraws a refutation by assumed warnings, if the lost paths were also those of a bug that is fixed. The change
/// was then aimed at that one.
fn excuse_side_effects(bugs: &mut [ListedBug<'_>]) {
    let fixed = bugs.iter().filter(|bug| bug.progress == Progress::Fixed);
    let starts = BTreeSet::from_iter(fixed.flat_map(|bug| &bug.before).map(FoundPath::start));
    for bug in bugs {
        if let Progress::Incomplete { gone, left } = &bug.progress
            && !gone.is_empty()
            && gone
                .iter()
                .all(|idx| starts.contains(&bug.before[*idx].start()))
            && (left.iter().map(|idx| &bug.after[*idx].record))
                .all(|it| it.is_assumed && it.level < Level::Deny)
        {
            bug.progress = Progress::Remains;
        }
    }
}

impl<'a> ListedBug<'a> {
    pub(super) fn is_cycle(&self) -> bool {
        !self.id.edges.is_empty()
    }

    pub(super) fn is_incomplete(&self) -> bool {
        matches!(self.progress, Progress::Incomplete { .. })
    }

    /// Returns `true` if two lists with the same old version have this bug in common.
    pub(super) fn has_old_paths_of(&self, other: &ListedBug<'_>) -> bool {
        let first = self.before.first().zip(other.before.first());
        first.is_some_and(|(one, other)| {
            (one.finding.lint, &one.finding.locks, &one.steps)
                == (other.finding.lint, &other.finding.locks, &other.steps)
        })
    }

    /// Judges the bug anew, as one that a commit within the change has set out to fix.
    pub(super) fn take_as_aim(&mut self) {
        let progress = progress_of_aim(&side(&self.before), &side(&self.after));
        self.progress = unless_vague(progress, &self.after);
    }

    /// Returns the old findings of a bug that is fixed, or of the functions that no longer have it.
    pub(super) fn removed(&self) -> Vec<&'a Finding> {
        match self.is_incomplete() {
            true => Vec::new(),
            false => self
                .only_in(&self.before, &self.after)
                .map(|path| path.finding)
                .collect(),
        }
    }

    /// Returns the paths of a new bug, or of the functions that did not have it.
    pub(super) fn added(&self) -> impl Iterator<Item = &FoundPath<'a>> {
        self.only_in(&self.after, &self.before)
    }

    fn only_in<'s>(
        &'s self,
        side: &'s [FoundPath<'a>],
        other: &'s [FoundPath<'a>],
    ) -> impl Iterator<Item = &'s FoundPath<'a>> {
        // All paths of a cycle have one finding.
        let n_findings = if self.is_cycle() {
            usize::from(other.is_empty())
        } else {
            side.len()
        };
        // The methods of a renamed or moved type keep their own names and their code.
        let is_same = |one: &BugPath, other: &BugPath| {
            one.function == other.function
                || one.code == other.code
                    && bare_name(&one.function) == bare_name(&other.function)
                    && side.iter().all(|it| it.record.function != other.function)
        };
        (side[..n_findings].iter())
            .filter(move |path| !other.iter().any(|it| is_same(&path.record, &it.record)))
    }
}

impl BugId {
    fn renamed(self, renames: &Renames) -> BugId {
        let mut objects = Vec::from_iter(self.objects.iter().map(|lock| renames.lock(lock)));
        // The locks of a finding are sorted.
        if objects != self.objects {
            objects.sort();
        }
        BugId {
            objects,
            edges: self
                .edges
                .iter()
                .map(|edge| renamed_edge(edge, renames))
                .collect(),
            ..self
        }
    }
}

impl FoundPath<'_> {
    /// Returns a path that the change removes, which began like this old one. This one is denied and stays.
    fn lost_fork(
        &self,
        after: &[FoundPath<'_>],
        (old, new): (&Workspace, &Workspace),
    ) -> Option<Self> {
        let own = &self.record;
        let kept = (after.iter())
            .filter(|it| (&it.record.function, &it.record.edge) == (&own.function, &own.edge));
        let kept = Vec::from_iter(kept.filter(|it| it.calls == self.calls));
        if own.level < Level::Deny {
            return None;
        }
        let then = self.routes(old)?;
        // Of several calls with the same code, the others may have had fewer routes all along.
        let mut lost = kept
            .iter()
            .map(|it| then.lost_in(&it.routes(new)?, own.edge.is_some()));
        let (body, point) = lost.next()?.filter(|_| lost.all(|it| it.is_some()))?;

        let class = self.wanted_lock()?;
        let lock = field_name(&class);
        let deed = match callee(point) {
            Some(name) => format!("calls `{name}`, which locks `{lock}`,"),
            None => format!("locks `{lock}`"),
        };
        let held = own.edge.as_ref().map_or(lock, |(held, _)| field_name(held));
        let message = format!(
            "`{}` {deed} while `{}` holds `{held}`",
            body.item, own.function
        );
        let mut fork = self.clone();
        fork.record.code += &message;
        let place = Place::new(old, point.span, &body.item);
        fork.fork = Some(Evidence::new(
            self.finding.certainty.clone(),
            place,
            message,
        ));
        Some(fork)
    }

    /// Returns the class of the lock that the path waits for, if it is a second acquisition or an edge.
    pub(super) fn wanted_lock(&self) -> Option<String> {
        match self.nesting {
            Some(nesting) => Some(nesting.acquired.acquisition.lock.class.to_string()),
            None if kind_of(self.finding) == REENTRIES[0] => self.finding.locks.first().cloned(),
            None => None,
        }
    }

    fn routes<'w>(&self, workspace: &'w Workspace) -> Option<Routes<'w>> {
        let (call, class) = (*self.steps.get(1)?, self.wanted_lock()?);
        Some(Routes::of(workspace, &self.record.function, call, &class))
    }

    /// Returns `true` if one of its steps or of the calls between them is at such a place.
    pub(super) fn crosses(&self, is_wanted: &dyn Fn(Span) -> bool) -> bool {
        let calls = self.nesting.iter().flat_map(|it| &it.acquired.chain);
        (self.steps.iter().copied().chain(calls.map(|it| it.span))).any(is_wanted)
    }

    /// Returns the scoping of the acquisition at which the path waits, if that is in `function`, and the number of times
    /// that this function drops a guard of the path.
    fn guards_in(&self, workspace: &Workspace, function: &str) -> (Scoping, usize) {
        let last = match self.nesting {
            Some(nesting) => Some(nesting.acquired.acquisition.span),
            None => self.steps.last().copied(),
        };
        let steps = Vec::from_iter(self.steps.iter().copied().chain(last));
        let in_callee = last.filter(|_| function != self.record.function);
        (
            Scoping::of(workspace, function, in_callee.as_slice()),
            count_drops(workspace, function, &steps),
        )
    }

    /// Counts the conditions around the path's calls in the callee `function`.
    fn n_conditions_in(&self, workspace: &Workspace, function: &str) -> usize {
        let calls = self.nesting.iter().flat_map(|it| &it.acquired.chain);
        let mut steps = Vec::from_iter(self.steps.iter().copied().chain(calls.map(|it| it.span)));
        steps.retain(|_| function != self.record.function);
        Scoping::of(workspace, function, &steps).n_conditions()
    }

    /// Returns the first two steps: the acquisition, and the call or the wait under it.
    fn start(&self) -> Vec<Span> {
        self.steps.iter().take(2).copied().collect()
    }

    /// Notes the edits of an old path that only the new paths of its bug show.
    fn note_edits(
        &mut self,
        after: &[FoundPath<'_>],
        (old, new): (&Workspace, &Workspace),
        differences: &[FunctionChange<'_>],
    ) {
        let kept = Vec::from_iter(after.iter().filter(|it| it.calls == self.calls));
        // Ending a guard sooner is a common attempt at a fix, also in a callee or after the last step.
        let alike = Vec::from_iter(kept.iter().filter(|it| it.record.edge == self.record.edge));
        self.record.is_edited |= differences
            .iter()
            .filter_map(|it| it.before.zip(it.after))
            .any(|(then, now)| {
                let n_conditions = self.n_conditions_in(old, &then.path);
                let then = self.guards_in(old, &then.path);
                let differs = |it: &FoundPath<'_>| {
                    it.guards_in(new, &now.path) != then
                        || it.n_conditions_in(new, &now.path) > n_conditions
                };
                !alike.is_empty() && alike.iter().all(|it| differs(it))
            });
        let function = &self.record.function;
        let is_changed = differences
            .iter()
            .any(|it| *it.function().path == **function);
        if kept.is_empty() || !is_changed || kept.iter().all(|it| it.record.function != *function) {
            self.record.is_edited |= kept.is_empty();
            return;
        }
        let then = Scoping::of(old, function, &self.steps);
        let now = Vec::from_iter(
            kept.iter()
                .filter(|it| it.record.function == *function)
                .map(|it| Scoping::of(new, function, &it.steps)),
        );
        self.record.is_edited |= !now.contains(&then);
        // Whoever tries to release a guard takes even a warning for true, so the path counts as rewritten.
        if now.iter().all(|it| it.n_releases > then.n_releases) {
            self.record.code += "\nwithout the release";
        }
    }

    fn rename(&mut self, renames: &Renames) {
        self.record.edge = (self.record.edge.as_ref()).map(|edge| renamed_edge(edge, renames));
        for code in self.calls.iter_mut().chain([&mut self.record.code]) {
            *code = renames.code(code);
        }
    }

    /// Returns the path as one statement about the line that a developer would edit.
    pub(super) fn summary(&self, workspace: &Workspace) -> Evidence {
        if let Some(fork) = &self.fork {
            return fork.clone();
        }
        let (function, finding) = (&self.record.function, self.finding);
        let (span, message) = match self.nesting.zip(self.record.edge.as_ref()) {
            Some((nesting, (held, wanted))) => (
                nesting.acquired.begins_at(),
                format!(
                    "`{function}` locks `{}` while it holds `{}`",
                    field_name(wanted),
                    field_name(held)
                ),
            ),
            None => {
                let steps = finding.story().0.into_iter().map(|step| &step.place);
                let last = steps
                    .chain([&finding.primary])
                    .rfind(|place| place.item == *function);
                (
                    last.unwrap_or(&finding.primary).span,
                    format!("in `{function}`, {}", finding.message),
                )
            }
        };
        Evidence::new(
            finding.certainty.clone(),
            Place::new(workspace, span, function),
            message,
        )
    }
}

/// Withdraws a refutation by warnings that name no lock. Two may be about different tasks or files of one function.
fn unless_vague(progress: Progress, left: &[FoundPath<'_>]) -> Progress {
    let is_vague =
        |path: &FoundPath<'_>| path.finding.locks.is_empty() && path.record.level < Level::Deny;
    match progress {
        Progress::Incomplete { .. } if left.iter().all(is_vague) => Progress::Remains,
        progress => progress,
    }
}

fn renamed_edge((held, wanted): &Edge, renames: &Renames) -> Edge {
    (renames.lock(held), renames.lock(wanted))
}

fn side(paths: &[FoundPath<'_>]) -> Side {
    Side {
        paths: paths.iter().map(|path| path.record.clone()).collect(),
        failure: None,
    }
}

/// Returns the paths of one version, each with its bug.
fn paths<'a>(analysis: &'a Analysis<'_>) -> Vec<(BugId, FoundPath<'a>)> {
    let (workspace, cycles) = (analysis.workspace, analysis.single_cycles());
    let has_cycle = |group: &Finding, cycle: &Finding| {
        group.lint.id == INVERSION && cycle.locks.iter().all(|lock| group.locks.contains(lock))
    };
    let mut all = Vec::new();
    for (cycle, nestings) in cycles {
        let id = BugId {
            edges: nestings.iter().map(edge_of).collect(),
            ..id_of(cycle)
        };
        let is_reported = (analysis.findings(INVERSION))
            .any(|(group, suppression)| suppression.is_none() && has_cycle(group, cycle));
        for nesting in nestings {
            let mut path = path_of(workspace, cycle, Some(nesting));
            path.record.is_accepted = !is_reported;
            all.push((id.clone(), path));
        }
    }

    let groups = [LintGroup::Guards, LintGroup::Default].into_iter();
    for (finding, suppression) in groups.flat_map(|group| analysis.findings_of(group)) {
        if !cycles.iter().any(|(cycle, _)| has_cycle(finding, cycle)) {
            let mut path = path_of(workspace, finding, None);
            path.record.is_accepted = suppression.is_some();
            all.push((id_of(finding), path));
        }
    }
    all
}

fn id_of(finding: &Finding) -> BugId {
    let mut objects = finding.locks.clone();
    if objects.is_empty() {
        objects.push(culprit(finding).item.clone());
        objects.extend(finding.subject.clone());
    }
    BugId {
        kind: kind_of(finding),
        objects,
        edges: BTreeSet::new(),
    }
}

fn path_of<'a>(
    workspace: &Workspace,
    finding: &'a Finding,
    nesting: Option<&'a Witness>,
) -> FoundPath<'a> {
    let steps = match nesting {
        Some(Witness { held, acquired, .. }) => vec![
            held.acquisition.span,
            acquired.begins_at(),
            acquired.acquisition.span,
        ],
        None => {
            // The other party is only one of those that could wait.
            let own = finding.threads().into_iter().take(1).flatten();
            own.map(|step| step.place.span)
                .chain([finding.primary.span])
                .collect()
        }
    };
    let function = nesting.map_or_else(|| culprit(finding).item.clone(), |it| it.item.to_string());
    let holders = workspace.find_functions(&function);
    let guards = points(workspace, &holders).flat_map(|(_, point)| &point.held);
    let named = BTreeSet::from_iter(
        guards
            .filter(|it| it.variable.is_some())
            .map(|it| it.acquisition.span),
    );
    let operation = |step: &Span| {
        // The arguments of a call may hold a whole closure, which has nothing to do with the step.
        let tokens = workspace.digest_text(*step);
        let binding = if named.contains(step) { "let " } else { "" };
        format!("{binding}{}", tokens.split('(').next().unwrap_or_default())
    };
    let record = BugPath {
        code: Vec::from_iter(steps.iter().map(operation)).join("\n"),
        function,
        edge: nesting.map(edge_of),
        level: level_of(finding),
        is_assumed: matches!(finding.certainty, Certainty::Assumed(_)),
        is_edited: false,
        is_accepted: false,
    };
    let call = |step: &Span| {
        let tokens = workspace.digest_text(*step);
        tokens
            .split(['|', '{'])
            .next()
            .unwrap_or_default()
            .to_owned()
    };
    FoundPath {
        record,
        finding,
        nesting,
        calls: steps.iter().map(call).collect(),
        steps,
        fork: None,
    }
}

fn edge_of(nesting: &Witness) -> Edge {
    (
        nesting.held.acquisition.lock.class.to_string(),
        nesting.acquired.acquisition.lock.class.to_string(),
    )
}
