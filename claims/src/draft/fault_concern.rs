//! Decides whether a fix concerns an error or a cancel, which makes injected faults worth their time.

use std::collections::{BTreeMap, BTreeSet};

use interlock_source::internal::Follow;
use interlock_source::{BodyId, Function, Node, NodeKind, Point, PointKind, Trees, Workspace};

use crate::base::callee::bare_name;
use crate::events::Role;
use crate::events::difference::FunctionChange;

/// The functions of libraries that can fail or block after a fault, or whose capacity can shrink.
const FAULT_CALLS: &str = "accept available_parallelism blocking_send bounded channel copy flush incoming persist \
    read read_exact read_line read_to_end rename send set_len spawn_blocking sync_all sync_channel sync_data \
    serialize_into to_writer to_writer_pretty write write_all write_all_at write_at write_fmt write_vectored";

/// The variant and the methods by which code tells an error from a success.
const ERROR_TESTS: [&str; 6] = [
    "Err",
    "is_err",
    "is_ok",
    "inspect_err",
    "map_err",
    "or_else",
];

/// The kinds and names of some nodes, in order.
type Shape = Vec<(NodeKind, &'static str)>;

/// Returns `true` if a change alters what happens after an error or a cancel that can be injected.
pub(super) fn concerns_faults(
    (before, after): (&Workspace, &Workspace),
    changes: &[FunctionChange<'_>],
) -> bool {
    let (old_trees, new_trees) = (before.trees(), after.trees());
    let is_concerned = |change: &FunctionChange<'_>| {
        let (old, new) = (
            nodes(&old_trees, change.before),
            nodes(&new_trees, change.after),
        );
        let mut paths = change.helpers.iter().chain([&change.function().path]);
        // A destructor is the only code that runs after a cancel or an early return.
        paths.any(|path| bare_name(path) == "drop")
            || change
                .changes
                .iter()
                .any(|edit| matches!(edit.role, Role::Flush | Role::Abort))
            || (!old.is_empty()
                && !new.is_empty()
                && (handlers(&old) != handlers(&new) || moves_across_exit(&old, &new)))
    };
    let functions = changes.iter().filter_map(|change| change.after);
    let bodies = Vec::from_iter(functions.flat_map(|function| function.bodies.clone()));
    changes.iter().any(is_concerned) && may_meet_fault(after, &bodies)
}

fn nodes<'t>(trees: &'t Trees<'_>, function: Option<&Function>) -> Vec<Node<'t>> {
    let root = function.and_then(|function| trees.of(*function.bodies.first()?));
    root.into_iter().flat_map(Node::descendants).collect()
}

/// Returns the statements and branches that get an error, and those that give up a future.
fn handlers(nodes: &[Node<'_>]) -> Vec<Shape> {
    let is_source = |node: &&Node<'_>| {
        let name = bare_name(node.path().unwrap_or(node.name()));
        matches!(node.kind(), NodeKind::Try | NodeKind::Select)
            || node.is_io_result()
            || ERROR_TESTS.contains(&name)
    };
    let handler = |node: &Node<'_>| {
        let inner = node
            .ancestors()
            .take_while(|above| !matches!(above.kind(), NodeKind::Block | NodeKind::Function));
        let statement = inner.last().unwrap_or(*node);
        let parts = statement
            .descendants()
            .filter(|part| !matches!(part.kind(), NodeKind::Variable | NodeKind::Binding));
        parts.map(|part| (part.kind(), part.name())).collect()
    };
    nodes.iter().filter(is_source).map(handler).collect()
}

/// Returns `true` if an operation has moved to the other side of a `?` or an `.await`.
fn moves_across_exit(old: &[Node<'_>], new: &[Node<'_>]) -> bool {
    let [old, new] = [old, new].map(|nodes| {
        let (mut n_exits, mut operations) = (0, Vec::new());
        for node in nodes {
            match node.kind() {
                NodeKind::Try | NodeKind::Await => n_exits += 1,
                NodeKind::Call | NodeKind::MethodCall | NodeKind::Assign | NodeKind::Update => {
                    operations.push((node.name(), n_exits))
                }
                _ => {}
            }
        }
        operations
    });
    let mut gone = old.iter().filter(|operation| !new.contains(operation));
    gone.any(|(name, _)| {
        new.iter()
            .any(|operation| operation.0 == *name && !old.contains(operation))
    })
}

/// Returns `true` if these bodies, or code that they run, await or make a call that a fault affects.
fn may_meet_fault(workspace: &Workspace, changed: &[BodyId]) -> bool {
    let reached = distances(workspace, changed, |body| {
        let mut callees = Vec::new();
        for point in &workspace.body(body).points {
            callees.extend(Follow::Handed.targets(point));
            callees.extend(Follow::Spawns.targets(point));
        }
        callees
    });
    reached
        .into_keys()
        .map(|id| workspace.body(id))
        .any(|body| {
            // These macros leave no point.
            let source = workspace.text(body.span);
            source.contains("write!(")
                || source.contains("writeln!(")
                || body.points.iter().any(is_fault_point)
        })
}

fn is_fault_point(point: &Point) -> bool {
    match &point.kind {
        PointKind::Await { .. } => true,
        PointKind::Call(call) => {
            call.targets.is_empty() && FAULT_CALLS.split(' ').any(|name| *call.name == *name)
        }
        _ => false,
    }
}

/// Returns the number of edges from `starts` to each body that `next` leads to. Each is visited once.
fn distances(
    workspace: &Workspace,
    starts: &[BodyId],
    next: impl Fn(BodyId) -> Vec<BodyId>,
) -> BTreeMap<BodyId, usize> {
    let mut unseen = BTreeSet::from_iter(workspace.bodies().iter().map(|body| body.id));
    let mut distances = BTreeMap::new();
    let mut level = starts.to_vec();
    let mut distance = 0;
    while !level.is_empty() {
        level.retain(|body| unseen.remove(body));
        distances.extend(level.iter().map(|body| (*body, distance)));
        level = level.into_iter().flat_map(&next).collect();
        distance += 1;
    }
    distances
}
