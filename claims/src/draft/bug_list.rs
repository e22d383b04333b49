//! The one list of the bugs that the lints find before or after a change, each with its paths on both sides.

use std::collections::{BTreeMap, BTreeSet};

use interlock_lints::internal::Finding;
use interlock_lints::{Certainty, Level};
use interlock_lockgraph::Witness;
use interlock_source::internal::{Behaviour, LibraryCall, NodeFacts};
use interlock_source::{Node, NodeKind, Span, Workspace};

use super::findings::{culprit, overlap};
use super::nestings::INVERSION;
use super::progress::{BugId, BugPath, Edge, Progress, Side, progress};
use crate::Place;
use crate::base::analysis::{Analysis, LintGroup, REENTRIES};
use crate::base::evidence::Evidence;
use crate::base::nearest::field_name;
use crate::base::points::points;
use crate::events::difference::FunctionChange;

/// A function that tells for each finding of the fixed code whether the user's baseline or levels accept it.
pub(super) type Acceptance<'a> = &'a (dyn Fn(&[Finding]) -> Vec<bool> + Sync);

/// A bug, with what the change has done to it.
pub(super) struct ListedBug<'a> {
    pub(super) id: BugId,
    pub(super) before: Vec<FoundPath<'a>>,
    pub(super) after: Vec<FoundPath<'a>>,
    pub(super) progress: Progress,
}

/// A path, with the finding that has it.
pub(super) struct FoundPath<'a> {
    pub(super) record: BugPath,
    pub(super) finding: &'a Finding,
    /// The code that makes an edge, if the bug is a cycle.
    nesting: Option<&'a Witness>,
    steps: Vec<Span>,
    /// The code of the steps with their arguments, up to any closure or block.
    calls: Vec<String>,
}

/// Lists the bugs of the lints that warn by default.
pub(super) fn list<'a>(
    (before, after): (&'a Analysis<'_>, &'a Analysis<'_>),
    differences: &[FunctionChange<'_>],
    accepts: Acceptance<'_>,
) -> Vec<ListedBug<'a>> {
    let mut sides = BTreeMap::<BugId, [Vec<FoundPath<'a>>; 2]>::new();
    for (id, mut path) in paths(before) {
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
    for (paths, is_accepted) in by_finding.into_iter().zip(accepts(&findings)) {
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
            let is_changed =
                (differences.iter()).any(|it| *it.function().path == *old.record.function);
            let mut kept = after.iter().filter(|new| new.calls == old.calls);
            let is_rescoped = |new: &FoundPath<'_>| {
                is_changed
                    && new.record.function == old.record.function
                    && new.scoping(workspaces.1) != old.scoping(workspaces.0)
            };
            old.record.is_edited |= kept.all(is_rescoped);
        }
        // Two warnings that name no lock may be about different tasks or files of one function.
        let is_vague =
            |path: &FoundPath<'_>| path.finding.locks.is_empty() && path.record.level < Level::Deny;
        let progress = match progress(&side(&before), &side(&after)) {
            Progress::Incomplete { .. } if after.iter().all(is_vague) => Progress::Remains,
            progress => progress,
        };
        ListedBug {
            id,
            before,
            after,
            progress,
        }
    };
    sides.into_iter().map(listed).collect()
}

impl<'a> ListedBug<'a> {
    pub(super) fn is_cycle(&self) -> bool {
        !self.id.edges.is_empty()
    }

    pub(super) fn is_incomplete(&self) -> bool {
        matches!(self.progress, Progress::Incomplete { .. })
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
        side[..n_findings].iter().filter(|path| {
            other
                .iter()
                .all(|it| it.record.function != path.record.function)
        })
    }
}

impl FoundPath<'_> {
    /// Returns the path as one statement about the line that a developer would edit.
    pub(super) fn summary(&self, workspace: &Workspace) -> Evidence {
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

    /// Returns the syntax that decides, or seems to decide, how long the path's guard lives: the constructs around
    /// its steps, and between those each `drop` and each mention of a guard as a whole.
    fn scoping(&self, workspace: &Workspace) -> Vec<NodeKind> {
        let holders = workspace.find_functions(&self.record.function);
        let held = points(workspace, &holders).flat_map(|(_, point)| &point.held);
        let guards = BTreeSet::from_iter(held.filter_map(|guard| guard.variable.as_deref()));
        let trees = workspace.trees();
        let roots = holders
            .iter()
            .filter_map(|it| trees.of(*it.bodies.first()?));
        let nodes = Vec::from_iter(roots.flat_map(Node::descendants));
        let steps = Vec::from_iter(self.steps.iter().filter_map(|step| {
            let mut all = nodes.iter().copied();
            all.find(|node| {
                node.point().is_some_and(|point| point.span == *step) || node.span() == *step
            })
        }));
        let starts = steps.iter().map(|step| step.span().range.start);
        let Some((first, last)) = starts.clone().min().zip(starts.max()) else {
            return Vec::new();
        };

        let may_release = |node: &Node<'_>| match node.kind() {
            NodeKind::Binding => guards.contains(node.name()),
            NodeKind::Variable => {
                let user = node.parent().map(Node::kind);
                guards.contains(node.name())
                    && !node.is_dereferenced()
                    && matches!(user, Some(NodeKind::Let | NodeKind::Statement))
            }
            kind => kind == NodeKind::Call && node.does(Behaviour::Drops),
        };
        let between =
            (nodes.iter().copied()).filter(|node| (first..last).contains(&node.span().range.start));
        let around = steps.iter().flat_map(|step| step.ancestors());
        // A block's last expression becomes a statement when a line is added behind it.
        let kinds = around.chain(between.filter(may_release)).map(Node::kind);
        kinds.filter(|kind| *kind != NodeKind::Statement).collect()
    }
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
        kind: match finding.lint.id {
            lint if REENTRIES.contains(&lint) => REENTRIES[0],
            lint => lint,
        },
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
        level: Level::min(finding.level, finding.lint.level),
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
    }
}

fn edge_of(nesting: &Witness) -> Edge {
    (
        nesting.held.acquisition.lock.class.to_string(),
        nesting.acquired.acquisition.lock.class.to_string(),
    )
}
