//! The syntax that decides, or seems to decide, how long the guard of a bug's path lives. A change of it is aimed at
//! the bug, even if the guard lives as long as before.

use std::collections::BTreeSet;

use interlock_source::internal::{Behaviour, LibraryCall, NodeFacts, inputs};
use interlock_source::{Node, NodeKind, Span, Workspace};

use crate::base::points::points;
use crate::events::statement_of;

/// That syntax for one path.
#[derive(Default, PartialEq, Eq)]
pub(super) struct Scoping {
    /// The constructs around the steps.
    around: Vec<NodeKind>,
    /// The number of steps whose statement names a guard.
    n_uses: usize,
    /// The number of places between the steps that drop guarded data, shadow a guard, or mention it as a whole.
    pub(super) n_releases: usize,
}

impl Scoping {
    pub(super) fn n_conditions(&self) -> usize {
        let around = self.around.iter();
        around
            .filter(|kind| matches!(kind, NodeKind::If | NodeKind::Match))
            .count()
    }

    /// Reads the `steps` that lie in the function at `path`.
    pub(super) fn of(workspace: &Workspace, path: &str, steps: &[Span]) -> Scoping {
        let holders = workspace.find_functions(path);
        let held = points(workspace, &holders).flat_map(|(_, point)| &point.held);
        let guards = BTreeSet::from_iter(held.filter_map(|guard| guard.variable.as_deref()));
        let is_guard =
            |node: Node<'_>| node.kind() == NodeKind::Variable && guards.contains(node.name());

        let trees = workspace.trees();
        let roots = holders
            .iter()
            .filter_map(|it| trees.of(*it.bodies.first()?));
        let nodes = Vec::from_iter(roots.flat_map(Node::descendants));
        let steps = Vec::from_iter(steps.iter().filter_map(|step| {
            let is_step = |node: &Node<'_>| {
                node.span() == *step || node.point().is_some_and(|it| it.span == *step)
            };
            nodes.iter().copied().find(is_step)
        }));
        let starts = steps.iter().map(|step| step.span().range.start);
        let Some((first, last)) = starts.clone().min().zip(starts.max()) else {
            return Scoping::default();
        };

        let may_release = |node: &Node<'_>| match node.kind() {
            NodeKind::Binding => guards.contains(node.name()),
            NodeKind::Call if node.does(Behaviour::Drops) => {
                let mut sources = inputs(*node).into_iter().chain(node.descendants());
                sources.any(|it| it.acquisition().is_some() || is_guard(it))
            }
            _ => {
                let user = node.parent().map(Node::kind);
                is_guard(*node)
                    && !node.is_dereferenced()
                    && matches!(user, Some(NodeKind::Let | NodeKind::Statement))
            }
        };
        let between =
            (nodes.iter().copied()).filter(|node| (first..last).contains(&node.span().range.start));
        let around = steps
            .iter()
            .flat_map(|step| step.ancestors())
            .map(Node::kind);
        Scoping {
            // A block's last expression becomes a statement when a line is added behind it.
            around: around.filter(|kind| *kind != NodeKind::Statement).collect(),
            n_uses: (steps.iter())
                .filter(|step| statement_of(**step).descendants().any(is_guard))
                .count(),
            n_releases: between.filter(may_release).count(),
        }
    }
}

/// Counts the explicit drops of the guards that the function at `path` gets in these `steps`.
pub(super) fn count_drops(workspace: &Workspace, path: &str, steps: &[Span]) -> usize {
    let holders = workspace.find_functions(path);
    let held = points(workspace, &holders).flat_map(|(_, point)| &point.held);
    let own = held.filter(|guard| steps.contains(&guard.acquisition.span));
    let guards = BTreeSet::from_iter(
        own.filter_map(|guard| Some((guard.variable.as_deref()?, guard.acquisition.span))),
    );

    let trees = workspace.trees();
    let roots = holders
        .iter()
        .filter_map(|it| trees.of(*it.bodies.first()?));
    let drops = roots
        .flat_map(Node::descendants)
        .filter(|node| node.kind() == NodeKind::Call && node.does(Behaviour::Drops));
    // Another block may have a guard of the same name.
    let drops_one = |call: &Node<'_>| {
        guards.iter().any(|(name, acquisition)| {
            let is_guard =
                |node: Node<'_>| node.kind() == NodeKind::Variable && node.name() == *name;
            let is_in = |block: &Node<'_>| {
                block.kind() == NodeKind::Block && block.span().range.contains(acquisition.range)
            };
            let declares = |block: Node<'_>| {
                block
                    .descendants()
                    .filter(is_in)
                    .all(|inner| inner.span() == block.span())
            };
            call.descendants().any(is_guard) && call.ancestors().find(is_in).is_some_and(declares)
        })
    };
    drops.filter(drops_one).count()
}
