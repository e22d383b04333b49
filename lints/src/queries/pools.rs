//! Finds the jobs that run on a pool with few threads, and the calls that wait for such a pool.

use interlock_source::{Body, Node, NodeKind, Point, PointKind, Trees, Workspace};

use crate::LintContext;

/// Methods that start a parallel iterator.
const PARALLEL: [&str; 6] = [
    "into_par_iter",
    "par_bridge",
    "par_chunks",
    "par_drain",
    "par_iter",
    "par_iter_mut",
];

/// The ends of the paths of functions that start a thread in a scope.
const SCOPED_SPAWNS: [&str; 5] = [
    "rayon::<Scope>::spawn",
    "rayon::<ScopeFifo>::spawn_fifo",
    "thread::<Builder>::spawn_scoped",
    "thread::<Scope>::spawn",
    "thread::<ScopedThreadBuilder>::spawn",
];

/// A pool of threads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Pool {
    /// Any of rayon's pools.
    Rayon,
    /// tokio's threads for `spawn_blocking`.
    Blocking,
}

/// Returns `true` if the call at `point` runs jobs on rayon's threads and waits for them.
pub(crate) fn waits_for_rayon(point: &Point) -> bool {
    let PointKind::Call(call) = &point.kind else {
        return false;
    };
    let is_rayon = call.path.is_some_and(|path| path.starts_with("rayon::"));
    PARALLEL.contains(&call.name.as_str())
        || (is_rayon
            && (matches!(call.name.as_str(), "install" | "join") || call.name.contains("scope")))
}

/// Returns the closures and functions that the workspace gives to a pool.
pub(crate) fn jobs<'t>(
    context: &'t LintContext<'t>,
    trees: &'t Trees<'t>,
    pool: Pool,
) -> Vec<&'t Body> {
    let mut found = Vec::new();
    for (body, point) in context.production_points() {
        match &point.kind {
            PointKind::Spawn(spawn) if pool_of(&spawn.function) == Some(pool) => {
                found.extend(spawn.body)
            }
            PointKind::Call(call) if call.name.starts_with("in_place_") => {}
            _ if pool == Pool::Rayon && waits_for_rayon(point) => {
                let chain = std::iter::successors(trees.at(body.id, point), next_in_chain);
                found.extend(chain.flat_map(Node::args).filter_map(Node::starts));
            }
            _ => {}
        }
    }
    found
        .into_iter()
        .map(|id| context.workspace.body(id))
        .collect()
}

/// Returns the threads that the closure of a `thread::scope` starts, if `point` runs one.
pub(crate) fn scoped_threads<'w>(
    workspace: &'w Workspace,
    body: &Body,
    point: &Point,
) -> Vec<&'w Body> {
    let closure = point.certain_target().filter(|target| target.part > 0);
    let points = closure
        .into_iter()
        .flat_map(|closure| &workspace.body(closure).points);
    let threads = points.filter_map(|point| match &point.kind {
        PointKind::Spawn(spawn)
            if SCOPED_SPAWNS
                .iter()
                .any(|end| spawn.function.ends_with(end)) =>
        {
            spawn.body
        }
        _ => None,
    });
    // The closure of a `for_each` inside a scope starts threads too, but nothing joins them there.
    let opens_scope = |other: &Point| {
        other.span == point.span
            && matches!(&other.kind, PointKind::Call(call) if call.targets.is_empty() && call.name.contains("scope"))
    };
    threads
        .filter(|_| body.points.iter().any(opens_scope))
        .map(|thread| workspace.body(thread))
        .collect()
}

/// Returns the pool that a spawning function uses.
fn pool_of(function: &str) -> Option<Pool> {
    let blocking = function
        .ends_with("spawn_blocking")
        .then_some(Pool::Blocking);
    function
        .starts_with("rayon::")
        .then_some(Pool::Rayon)
        .or(blocking)
}

/// Returns the adapter or consumer that is called on the result of `call`, up to `collect`.
fn next_in_chain<'t>(call: &Node<'t>) -> Option<Node<'t>> {
    let next = call
        .parent()
        .filter(|next| next.kind() == NodeKind::MethodCall)?;
    (next.receiver() == Some(*call) && call.name() != "collect").then_some(next)
}
