//! Finds the entry points of threads and tasks (the "roots"), and the roots from which each body is
//! reached.

use rustc_hash::{FxHashMap as HashMap, FxHashSet as HashSet};

use crate::analysis::call_graph::{Follow, close_over};
use crate::analysis::threads::Overlap;
use crate::analysis::threads::branches::Branches;
use crate::analysis::threads::processes::{ProcessSet, Processes};
use crate::analysis::workspace::Workspace;
use crate::base::locks::BodyId;
use crate::body::facts::{Body, BodyKind, PointKind};
use crate::project::TargetKind;
use crate::syntax::ir::{INITIALISER, Name};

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

/// The entry points of the threads and tasks that can run each body.
#[derive(Debug, Default)]
pub(crate) struct Roots {
    processes: Processes,

    /// The path of the function that contains each thread entry point.
    items: HashMap<BodyId, Name>,
    reached: Vec<Reached>,

    /// The bodies that run in a loop, directly or through their callers.
    repeated: HashSet<BodyId>,
    branches: Branches,
}

impl Roots {
    /// Finds the thread entry points and propagates each to all bodies that it calls. A body is
    /// revisited only when it gains an entry point.
    pub(crate) fn of(workspace: &Workspace) -> Roots {
        let bodies = workspace.bodies();
        let calls = workspace.calls();
        let callees = Vec::from_iter(bodies.iter().map(|body| {
            let positions = calls
                .callees(body)
                .into_iter()
                .map(|callee| workspace.position(callee));
            Vec::from_iter(positions.filter(|at| *at < bodies.len()))
        }));
        let single = single_threaded(workspace);
        let mut roots = Roots {
            processes: Processes::of(&workspace.sources.project.packages),
            reached: vec![Reached::default(); bodies.len()],
            repeated: repeated(workspace, &callees),
            ..Roots::default()
        };

        let mut open = Vec::new();
        for (at, body) in bodies.iter().enumerate() {
            if calls.is_spawned(body.id) {
                roots.reached[at].roots.push(ThreadRoot::Spawned(body.id));
            }
            if body.parent.is_none() && calls.callers(body.id).all(|caller| caller == body.id) {
                let is_first = body.kind == BodyKind::Function && single.contains(crate_name(body));
                roots.reached[at].roots.push(match workspace.entry(body) {
                    ThreadRoot::Function(id) if is_first => ThreadRoot::First(id),
                    entry => entry,
                });
            }
            if !roots.reached[at].roots.is_empty() {
                roots.items.insert(body.id, body.item);
            }
            roots.reached[at].is_handed = calls.is_handed(body.id);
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

    /// Returns `true` if `body` is in a library that a binary of the workspace links.
    pub(crate) fn is_in_library_of_program(&self, body: &Body) -> bool {
        self.processes.is_in_program(crate_name(body))
    }

    /// Returns `true` if external code may run the body at position `at`.
    pub(crate) fn is_handed(&self, at: usize) -> bool {
        self.reached
            .get(at)
            .is_some_and(|reached| reached.is_handed)
    }

    /// Returns the thread entry points, at most `MAX_ROOTS`, that reach the body at position `at`.
    pub(crate) fn of_body(&self, at: usize) -> &[ThreadRoot] {
        self.reached
            .get(at)
            .map(|reached| reached.roots.as_slice())
            .unwrap_or_default()
    }

    pub(super) fn root_concurrency(&self, one: ThreadRoot, other: ThreadRoot) -> Overlap {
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
    pub(super) fn is_first(self) -> bool {
        matches!(self, ThreadRoot::Main(_) | ThreadRoot::Test(_))
    }
}

/// Returns the binaries that spawn no thread or task themselves.
fn single_threaded(workspace: &Workspace) -> HashSet<&str> {
    let crates = &workspace.sources.crates;
    let programs = crates.iter().filter(|one| one.kind == TargetKind::Bin);
    let mut single: HashSet<&str> = programs.map(|program| program.name.as_str()).collect();
    for library in crates.iter().filter(|one| one.kind.is_library()) {
        single.remove(library.name.as_str());
    }
    for body in workspace.bodies() {
        if workspace.calls().is_spawned(body.id)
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

/// Returns the bodies that are called or spawned in a loop, directly or transitively.
fn repeated(workspace: &Workspace, callees: &[Vec<usize>]) -> HashSet<BodyId> {
    let bodies = workspace.bodies();
    let points = bodies
        .iter()
        .filter(|body| !body.is_test)
        .flat_map(|body| &body.points);
    let in_loops = points
        .filter(|point| point.in_loop)
        .flat_map(|point| Follow::ThroughSpawns.targets(point));

    let mut repeated = HashSet::default();
    let can_repeat =
        |body: &BodyId| body.part > 0 || !workspace.body(*body).item.ends_with(INITIALISER);
    close_over(&mut repeated, in_loops.filter(can_repeat), |body| {
        let at = workspace.position(body);
        let called = callees
            .get(at)
            .into_iter()
            .flatten()
            .map(|callee| bodies[*callee].id)
            .filter(can_repeat);
        let points = bodies.get(at).into_iter().flat_map(|body| &body.points);
        called.chain(points.flat_map(|point| Follow::Spawns.targets(point)))
    });
    repeated
}

impl Workspace {
    /// Returns the kind of thread entry point for a function that nothing in the workspace calls.
    pub(super) fn entry(&self, body: &Body) -> ThreadRoot {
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
