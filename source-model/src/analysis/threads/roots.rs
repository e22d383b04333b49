//! Finds the entry points of threads and tasks (the "roots"), and the roots from which each body is
//! reached.

use rustc_hash::{FxHashMap as HashMap, FxHashSet as HashSet};

use crate::analysis::threads::Overlap;
use crate::analysis::threads::branches::Branches;
use crate::analysis::threads::processes::{ProcessSet, Processes};
use crate::analysis::workspace::Workspace;
use crate::base::locks::BodyId;
use crate::body::facts::{Body, BodyKind, Point, PointKind, Spawn};
use crate::project::TargetKind;
use crate::syntax::ir::Name;

/// The maximum number of thread entry points stored for one body. For further ones, only the
/// programs in which they run are recorded.
const MAX_ROOTS: usize = 4;

/// The start of a thread of control.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum ThreadRoot {
    /// The `main` of a program, by its path.
    Main(Name),
    /// A function that only external code can call, in a program that spawns no thread. It usually
    /// runs on the main thread.
    First(BodyId),
    /// A test.
    Test(BodyId),
    /// A body that is spawned.
    Spawned(BodyId),
    /// The `&mut self` methods of this type that only external code calls. They run one at a time
    /// on each object.
    Receiver(Name),
    /// A function that is only called from outside the workspace.
    Function(BodyId),
}

/// The entry points of the threads and tasks that can run a body.
#[derive(Clone, Debug, Default)]
struct Reached {
    roots: Vec<ThreadRoot>,
    others: Option<Box<Others>>,
    /// `true` if code outside the workspace may run the body, on any thread.
    is_handed: bool,
}

/// A summary of a body's thread entry points beyond the first `MAX_ROOTS`: the processes in which
/// they run.
#[derive(Clone, Debug, Default)]
struct Others {
    /// The processes in which a `main` function or a test reaches the body. These run concurrently
    /// only with spawned bodies.
    first: ProcessSet,
    /// The processes in which any other entry point reaches the body.
    concurrent: ProcessSet,
}

/// The entry points of the threads and tasks that can run each body, and the call graph used to
/// find them.
#[derive(Debug, Default)]
pub(crate) struct Roots {
    processes: Processes,
    /// The spawned bodies that are threads, not tasks.
    threads: HashSet<BodyId>,
    /// The bodies that are passed to external code to run.
    handed: HashSet<BodyId>,
    /// The path of the function that contains each thread entry point.
    items: HashMap<BodyId, Name>,
    reached: Vec<Reached>,
    /// The non-test callers of each body, not counting those that only spawn it.
    callers: Vec<Vec<u32>>,
    /// The bodies that run in a loop, directly or through their callers.
    repeated: HashSet<BodyId>,
    branches: Branches,
}

impl Roots {
    /// Finds the thread entry points and propagates each to all bodies that it calls. A body is
    /// revisited only when it gains an entry point.
    pub(crate) fn of(workspace: &Workspace) -> Roots {
        let bodies = workspace.bodies();
        let spawned = spawned(bodies);
        let callees = callees(workspace, &spawned);
        let callers = callers(bodies, &callees);
        let repeated = repeated(workspace, &callees);
        let reached = vec![Reached::default(); bodies.len()];
        let single = single_threaded(workspace, &spawned);
        let processes = Processes::of(&workspace.sources.project.packages);
        let (threads, handed) = (threads(bodies), handed(bodies));
        let mut roots = Roots {
            processes,
            threads,
            handed,
            reached,
            callers,
            repeated,
            ..Roots::default()
        };

        let mut open = Vec::new();
        for (at, body) in bodies.iter().enumerate() {
            if spawned.binary_search(&body.id).is_ok() {
                roots.reached[at].roots.push(ThreadRoot::Spawned(body.id));
            }
            if roots.callers[at]
                .iter()
                .all(|caller| *caller as usize == at)
                && body.parent.is_none()
            {
                let is_first = body.kind == BodyKind::Function && single.contains(crate_name(body));
                roots.reached[at].roots.push(match workspace.entry(body) {
                    ThreadRoot::Function(id) if is_first => ThreadRoot::First(id),
                    entry => entry,
                });
            }
            if !roots.reached[at].roots.is_empty() {
                roots.items.insert(body.id, body.item);
            }
            roots.reached[at].is_handed = roots.is_passed_out_directly(body.id);
            if !roots.reached[at].roots.is_empty() || roots.reached[at].is_handed {
                open.push(at);
            }
        }

        while let Some(at) = open.pop() {
            let from = roots.reached[at].clone();
            for callee in &callees[at] {
                if (!bodies[at].is_test || bodies[*callee].is_test) && roots.carry(&from, *callee) {
                    open.push(*callee);
                }
            }
        }

        roots.branches = Branches::of(workspace, &callees, |at| {
            roots.concurrent(at, at) != Overlap::Surely
        });
        roots
    }

    /// Determines whether the bodies at two positions can run concurrently.
    pub(crate) fn concurrent(&self, first: usize, second: usize) -> Overlap {
        let at = (first, second);
        let (Some(first), Some(second)) = (self.reached.get(first), self.reached.get(second))
        else {
            return Overlap::Perhaps;
        };
        if self.are_joined(at.0, at.1) || self.overflow_roots_concurrent(first, second) {
            return Overlap::Surely;
        }
        let pairs = first
            .roots
            .iter()
            .flat_map(|one| second.roots.iter().map(move |other| (one, other)));
        // A body with no known entry point may run on any thread.
        let concurrent = pairs
            .map(|(one, other)| self.root_concurrency(*one, *other))
            .max()
            .unwrap_or(Overlap::Perhaps);
        if first.is_handed || second.is_handed {
            concurrent.max(Overlap::Perhaps)
        } else {
            concurrent
        }
    }

    /// Returns `true` if the two bodies can run concurrently, judging only by pairs of entry points
    /// in which at least one exceeded `MAX_ROOTS`.
    fn overflow_roots_concurrent(&self, first: &Reached, second: &Reached) -> bool {
        let kept = |others: &Others, reached: &Reached| {
            reached.roots.iter().any(|root| {
                let processes = self.processes_of(*root);
                others.concurrent.meets(processes)
                    || (!root.is_first() && others.first.meets(processes))
            })
        };
        let (one, other) = (first.others.as_deref(), second.others.as_deref());
        let both = one.zip(other).is_some_and(|(one, other)| {
            one.concurrent.meets(&other.concurrent)
                || one.concurrent.meets(&other.first)
                || one.first.meets(&other.concurrent)
        });
        both || one.is_some_and(|others| kept(others, second))
            || other.is_some_and(|others| kept(others, first))
    }

    /// Returns the processes in which the thread entry point `root` can run.
    fn processes_of(&self, root: ThreadRoot) -> &ProcessSet {
        let path = match root {
            ThreadRoot::Main(path) | ThreadRoot::Receiver(path) => Some(path),
            ThreadRoot::First(body)
            | ThreadRoot::Test(body)
            | ThreadRoot::Spawned(body)
            | ThreadRoot::Function(body) => self.items.get(&body).copied(),
        };
        self.processes
            .of_item(path.as_ref().map_or("", Name::as_str))
    }

    /// Returns `true` if the bodies at two positions run in different branches of one `join!` or
    /// similar.
    pub(crate) fn are_joined(&self, first: usize, second: usize) -> bool {
        self.branches.are_joined(first, second)
    }

    /// Returns `true` if `body` may run several times, because it or a transitive caller runs in a
    /// loop.
    pub(crate) fn is_repeated(&self, body: BodyId) -> bool {
        self.repeated.contains(&body)
    }

    /// Returns `true` if external code may run the body at position `at`.
    pub(crate) fn is_handed(&self, at: usize) -> bool {
        self.reached
            .get(at)
            .is_some_and(|reached| reached.is_handed)
    }

    /// Returns `true` if `body` itself is passed to external code.
    pub(crate) fn is_passed_out_directly(&self, body: BodyId) -> bool {
        self.handed.contains(&body)
    }

    /// Returns `true` if a spawned body is a thread, not a task.
    pub(crate) fn is_thread(&self, body: BodyId) -> bool {
        self.threads.contains(&body)
    }

    /// Returns the thread entry points, at most `MAX_ROOTS`, that reach the body at position `at`.
    pub(crate) fn of_body(&self, at: usize) -> &[ThreadRoot] {
        self.reached
            .get(at)
            .map(|reached| reached.roots.as_slice())
            .unwrap_or_default()
    }

    /// Returns the non-test callers of the body at position `at`, not counting those that only
    /// spawn it.
    pub(crate) fn callers(&self, at: usize) -> &[u32] {
        self.callers.get(at).map(Vec::as_slice).unwrap_or_default()
    }

    fn root_concurrency(&self, one: ThreadRoot, other: ThreadRoot) -> Overlap {
        use ThreadRoot::{First, Receiver, Spawned};
        match (one, other) {
            _ if !self.processes_of(one).meets(self.processes_of(other)) => Overlap::Never,
            (Spawned(one), Spawned(other)) if one == other => {
                if self.is_repeated(one) {
                    Overlap::Surely
                } else {
                    Overlap::Perhaps
                }
            }
            (Spawned(_), _) | (_, Spawned(_)) => Overlap::Surely,
            // Libraries may have threads of their own, and call back from them.
            (First(_), _) | (_, First(_)) => Overlap::Perhaps,
            _ if one.is_first() || other.is_first() => Overlap::Never,
            (Receiver(one), Receiver(other)) if one == other => Overlap::Perhaps,
            _ => Overlap::Surely,
        }
    }

    /// Adds a caller's thread entry points to those of its callee. Returns `true` if the callee
    /// gained any.
    fn carry(&mut self, from: &Reached, callee: usize) -> bool {
        let mut to = std::mem::take(&mut self.reached[callee]);
        let mut has_more = from.is_handed && !to.is_handed;
        to.is_handed |= from.is_handed;

        for root in from
            .roots
            .iter()
            .filter(|root| !to.roots.contains(root))
            .copied()
            .collect::<Vec<_>>()
        {
            if to.roots.len() < MAX_ROOTS {
                to.roots.push(root);
                has_more = true;
            } else {
                let others = to.others.get_or_insert_default();
                let set = if root.is_first() {
                    &mut others.first
                } else {
                    &mut others.concurrent
                };
                has_more |= set.extend(self.processes_of(root));
            }
        }

        if let Some(from) = &from.others {
            let others = to.others.get_or_insert_default();
            has_more |=
                others.first.extend(&from.first) | others.concurrent.extend(&from.concurrent);
        }

        self.reached[callee] = to;
        has_more
    }
}

impl ThreadRoot {
    /// Returns `true` if this root is the initial thread of a process.
    fn is_first(self) -> bool {
        matches!(self, ThreadRoot::Main(_) | ThreadRoot::Test(_))
    }
}

/// Returns the binaries that spawn no thread or task themselves.
fn single_threaded<'a>(workspace: &'a Workspace, spawned: &[BodyId]) -> HashSet<&'a str> {
    let crates = &workspace.sources.crates;
    let programs = crates.iter().filter(|one| one.kind == TargetKind::Bin);
    let mut single: HashSet<&str> = programs.map(|program| program.name.as_str()).collect();
    for library in crates.iter().filter(|one| one.kind.is_library()) {
        single.remove(library.name.as_str());
    }
    for body in workspace.bodies() {
        if spawned.binary_search(&body.id).is_ok()
            || body
                .points
                .iter()
                .any(|point| matches!(point.kind, PointKind::Spawn(_)))
        {
            single.remove(crate_name(body));
        }
    }
    single
}

fn crate_name(body: &Body) -> &str {
    body.item.split("::").next().unwrap_or_default()
}

/// Returns the bodies that are spawned, sorted.
fn spawned(bodies: &[Body]) -> Vec<BodyId> {
    let mut spawned: Vec<BodyId> = bodies
        .iter()
        .flat_map(|body| &body.points)
        .filter_map(spawned_at)
        .collect();
    spawned.sort_unstable();
    spawned.dedup();
    spawned
}

/// Returns the bodies that only run on dedicated threads or on a runtime's blocking pool.
fn threads(bodies: &[Body]) -> HashSet<BodyId> {
    let (mut threads, mut tasks) = (HashSet::default(), HashSet::default());
    for point in bodies.iter().flat_map(|body| &body.points) {
        if let PointKind::Spawn(Spawn {
            function,
            body: Some(body),
            ..
        }) = &point.kind
        {
            let is_thread =
                function.starts_with("std::thread") || function.ends_with("spawn_blocking");
            if is_thread { &mut threads } else { &mut tasks }.insert(*body);
        }
    }
    threads.difference(&tasks).copied().collect()
}

fn spawned_at(point: &Point) -> Option<BodyId> {
    match &point.kind {
        PointKind::Spawn(spawn) => spawn.body,
        _ => None,
    }
}

/// Returns the bodies that non-test code passes to external code to run.
fn handed(bodies: &[Body]) -> HashSet<BodyId> {
    let points = bodies
        .iter()
        .filter(|body| !body.is_test)
        .flat_map(|body| &body.points);
    let handed = points.filter_map(|point| match &point.kind {
        PointKind::Call(call) => Some(&call.handed),
        _ => None,
    });
    handed.flatten().copied().collect()
}

/// Returns the bodies that are called or spawned in a loop, directly or transitively.
fn repeated(workspace: &Workspace, callees: &[Vec<usize>]) -> HashSet<BodyId> {
    let bodies = workspace.bodies();
    let mut open: Vec<usize> = Vec::new();
    for point in bodies
        .iter()
        .filter(|body| !body.is_test)
        .flat_map(|body| &body.points)
        .filter(|point| point.in_loop)
    {
        open.extend(spawned_at(point).map(|body| workspace.position(body)));
        if let PointKind::Call(call) = &point.kind {
            open.extend(
                call.targets
                    .iter()
                    .map(|target| workspace.position(*target)),
            );
        }
    }

    let mut repeated = HashSet::default();
    while let Some(at) = open.pop() {
        if let Some(body) = bodies.get(at).filter(|body| repeated.insert(body.id)) {
            open.extend(&callees[at]);
            open.extend(
                body.points
                    .iter()
                    .filter_map(spawned_at)
                    .map(|body| workspace.position(body)),
            );
        }
    }
    repeated
}

/// Inverts `callees`. Calls from tests are ignored, so that a function that only tests call counts
/// as externally called.
fn callers(bodies: &[Body], callees: &[Vec<usize>]) -> Vec<Vec<u32>> {
    let mut callers: Vec<Vec<u32>> = vec![Vec::new(); bodies.len()];
    for (at, callees) in callees.iter().enumerate() {
        for callee in callees
            .iter()
            .filter(|callee| !bodies[at].is_test || bodies[**callee].is_test)
        {
            callers[*callee].push(crate::base::ids::position(at));
        }
    }
    callers
}

/// Returns, by position, the bodies that each body runs on its own thread: its callees, and its
/// closures and async blocks that are not spawned.
fn callees(workspace: &Workspace, spawned: &[BodyId]) -> Vec<Vec<usize>> {
    let bodies = workspace.bodies();
    let mut callees: Vec<Vec<usize>> = vec![Vec::new(); bodies.len()];
    for (at, body) in bodies.iter().enumerate() {
        for point in &body.points {
            if let PointKind::Call(call) = &point.kind {
                let targets = call
                    .targets
                    .iter()
                    .map(|target| workspace.position(*target));
                callees[at].extend(targets.filter(|target| *target < bodies.len()));
            }
        }
        if let Some(parent) = body
            .parent
            .filter(|_| spawned.binary_search(&body.id).is_err())
        {
            callees[workspace.position(parent)].push(at);
        }
    }

    for callees in &mut callees {
        callees.sort_unstable();
        callees.dedup();
    }
    callees
}

impl Workspace {
    /// Returns the kind of thread entry point for a function that nothing in the workspace calls.
    fn entry(&self, body: &Body) -> ThreadRoot {
        if body.is_test {
            return ThreadRoot::Test(body.id);
        }
        // `krate::main`
        if body.item.split("::").count() == 2 && body.item.ends_with("::main") {
            return ThreadRoot::Main(body.item);
        }
        let receiver = self.threads.declared.exclusive_receiver(body.id.function);
        receiver.map_or(ThreadRoot::Function(body.id), ThreadRoot::Receiver)
    }
}
