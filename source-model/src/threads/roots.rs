//! Roots: where threads begin, and from which of them each body is reached.

use rustc_hash::{FxHashMap as HashMap, FxHashSet as HashSet};

use crate::facts::{Body, BodyKind, Point, PointKind, Spawn};
use crate::ir::Name;
use crate::locks::BodyId;
use crate::project::TargetKind;
use crate::threads::Beside;
use crate::threads::branches::Branches;
use crate::threads::processes::{ProcessSet, Processes};
use crate::workspace::Workspace;

/// Roots kept for one body. Of others only the processes are known that they run in.
const MAX_ROOTS: usize = 4;

/// Where a thread of control begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum ThreadRoot {
    /// The `main` of a program, by its path.
    Main(Name),
    /// A function of a program that starts no thread, which only code from outside can call: on the first thread, as a rule.
    First(BodyId),
    /// A test.
    Test(BodyId),
    /// A body that is spawned.
    Spawned(BodyId),
    /// Functions that take a type as `&mut self`, and that others call: one after the other on each object.
    Receiver(Name),
    /// A function that others call.
    Function(BodyId),
}

/// The roots that a body is reached from.
#[derive(Clone, Debug, Default)]
struct Reached {
    roots: Vec<ThreadRoot>,
    others: Option<Box<Others>>,
    /// Something outside of the workspace may run it, on any thread.
    is_handed: bool,
}

/// The processes of roots that are not kept one by one.
#[derive(Clone, Debug, Default)]
struct Others {
    /// Of a `main` or a test, which nothing runs beside but what is spawned.
    first: ProcessSet,
    /// Of all others.
    beside: ProcessSet,
}

/// The roots of every body, by its position.
#[derive(Debug, Default)]
pub(crate) struct Roots {
    processes: Processes,
    /// The spawned bodies that are threads, not tasks.
    threads: HashSet<BodyId>,
    /// The bodies that something outside is given to run.
    handed: HashSet<BodyId>,
    /// The functions of the bodies that are roots.
    items: HashMap<BodyId, Name>,
    reached: Vec<Reached>,
    /// Who runs a body on his own thread, outside tests.
    callers: Vec<Vec<u32>>,
    /// The bodies that run in a loop, or are run by what does.
    repeated: HashSet<BodyId>,
    branches: Branches,
}

impl Roots {
    /// Carries each root to all that it runs. A body is visited once for each root that it keeps.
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
            roots.reached[at].is_handed = roots.is_handed_itself(body.id);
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
            roots.beside(at, at) != Beside::Surely
        });
        roots
    }

    /// Whether two bodies, by their positions, can run at the same time.
    pub(crate) fn beside(&self, first: usize, second: usize) -> Beside {
        let at = (first, second);
        let (Some(first), Some(second)) = (self.reached.get(first), self.reached.get(second))
        else {
            return Beside::Perhaps;
        };
        if self.are_joined(at.0, at.1) || self.are_others_beside(first, second) {
            return Beside::Surely;
        }
        let pairs = first
            .roots
            .iter()
            .flat_map(|one| second.roots.iter().map(move |other| (one, other)));
        // What nobody is known to run may run anywhere.
        let beside = pairs
            .map(|(one, other)| self.beside_each_other(*one, *other))
            .max()
            .unwrap_or(Beside::Perhaps);
        if first.is_handed || second.is_handed {
            beside.max(Beside::Perhaps)
        } else {
            beside
        }
    }

    /// Whether a root of one body that is not kept runs beside one of the other body.
    fn are_others_beside(&self, first: &Reached, second: &Reached) -> bool {
        let kept = |others: &Others, reached: &Reached| {
            reached.roots.iter().any(|root| {
                let processes = self.processes_of(*root);
                others.beside.meets(processes)
                    || (!root.is_first() && others.first.meets(processes))
            })
        };
        let (one, other) = (first.others.as_deref(), second.others.as_deref());
        let both = one.zip(other).is_some_and(|(one, other)| {
            one.beside.meets(&other.beside)
                || one.beside.meets(&other.first)
                || one.first.meets(&other.beside)
        });
        both || one.is_some_and(|others| kept(others, second))
            || other.is_some_and(|others| kept(others, first))
    }

    /// The processes in which a root can run.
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

    /// Whether two bodies, by their positions, run in two branches of one `join!` or the like.
    pub(crate) fn are_joined(&self, first: usize, second: usize) -> bool {
        self.branches.are_joined(first, second)
    }

    /// Whether a body runs in a loop, or is run by what does: it may run several times.
    pub(crate) fn is_repeated(&self, body: BodyId) -> bool {
        self.repeated.contains(&body)
    }

    /// Whether something outside may run a body, by its position.
    pub(crate) fn is_handed(&self, at: usize) -> bool {
        self.reached
            .get(at)
            .is_some_and(|reached| reached.is_handed)
    }

    /// True if something outside is given this very body.
    pub(crate) fn is_handed_itself(&self, body: BodyId) -> bool {
        self.handed.contains(&body)
    }

    /// Whether a spawned body is a thread, not a task.
    pub(crate) fn is_thread(&self, body: BodyId) -> bool {
        self.threads.contains(&body)
    }

    /// The roots of a body that are kept.
    pub(crate) fn of_body(&self, at: usize) -> &[ThreadRoot] {
        self.reached
            .get(at)
            .map(|reached| reached.roots.as_slice())
            .unwrap_or_default()
    }

    /// Who runs a body on his own thread, outside tests.
    pub(crate) fn callers(&self, at: usize) -> &[u32] {
        self.callers.get(at).map(Vec::as_slice).unwrap_or_default()
    }

    fn beside_each_other(&self, one: ThreadRoot, other: ThreadRoot) -> Beside {
        use ThreadRoot::{First, Receiver, Spawned};
        match (one, other) {
            _ if !self.processes_of(one).meets(self.processes_of(other)) => Beside::Never,
            (Spawned(one), Spawned(other)) if one == other => {
                if self.is_repeated(one) {
                    Beside::Surely
                } else {
                    Beside::Perhaps
                }
            }
            (Spawned(_), _) | (_, Spawned(_)) => Beside::Surely,
            // Libraries may have threads of their own, and call back from them.
            (First(_), _) | (_, First(_)) => Beside::Perhaps,
            _ if one.is_first() || other.is_first() => Beside::Never,
            (Receiver(one), Receiver(other)) if one == other => Beside::Perhaps,
            _ => Beside::Surely,
        }
    }

    /// Adds the roots of a caller to those of its callee; says whether there are more now.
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
                    &mut others.beside
                };
                has_more |= set.extend(self.processes_of(root));
            }
        }
        if let Some(from) = &from.others {
            let others = to.others.get_or_insert_default();
            has_more |= others.first.extend(&from.first) | others.beside.extend(&from.beside);
        }
        self.reached[callee] = to;
        has_more
    }
}

impl ThreadRoot {
    /// Whether it is the first thread of a process.
    fn is_first(self) -> bool {
        matches!(self, ThreadRoot::Main(_) | ThreadRoot::Test(_))
    }
}

/// The programs that start no thread or task themselves.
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

/// The bodies that are spawned, sorted.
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

/// The bodies that only run on threads of their own, or on those that a runtime has for blocking work.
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

/// The bodies that something outside is given to run, outside tests.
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

/// The bodies that are called or spawned in a loop, or by what is.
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

/// The callees, turned round. What only tests call is called by others, who are not here.
fn callers(bodies: &[Body], callees: &[Vec<usize>]) -> Vec<Vec<u32>> {
    let mut callers: Vec<Vec<u32>> = vec![Vec::new(); bodies.len()];
    for (at, callees) in callees.iter().enumerate() {
        for callee in callees
            .iter()
            .filter(|callee| !bodies[at].is_test || bodies[**callee].is_test)
        {
            callers[*callee].push(crate::index::position(at));
        }
    }
    callers
}

/// What each body runs on its own thread, by position: calls, and the closures and blocks in it that nobody spawns.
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
    /// The root that a function is which nobody in the workspace calls.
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
