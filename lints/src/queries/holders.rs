//! Decides if two threads can be locking the same object. It follows each lock up through the
//! callers, to the field that stores the lock's owner.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use interlock_source::internal::{CallGraph, Follow, MAX_CALL_DEPTH, may_go_on};
use interlock_source::{
    AccessPath, BodyId, LockClass, LockRef, Name, Overlap, Projection, Root, Workspace,
};

/// The maximum number of call paths stored per acquisition. An acquisition with more paths is
/// assumed to share its object with other threads.
const MAX_CALL_PATHS: usize = 48;

/// Lazily computed call paths to the locks of a workspace.
pub(crate) struct ObjectOrigins<'a> {
    workspace: &'a Workspace,
    /// The call paths of each acquisition queried so far.
    call_paths: RefCell<BTreeMap<(BodyId, AccessPath), CallPaths>>,
    /// For each lock class, the position at which the access paths of its callers diverge. It is
    /// counted in projections (field or index steps) back from the lock.
    forks: RefCell<BTreeMap<LockClass, Option<usize>>>,
}

/// The call paths to an acquisition, or `None` if there are too many.
type CallPaths = Rc<Option<Vec<CallPath>>>;

/// A call path from an acquisition up to the origin of the locked object.
#[derive(Clone, Debug)]
struct CallPath {
    levels: Vec<Frame>,
}

/// One function on a call path, with its own access path to the lock.
#[derive(Clone, Debug)]
struct Frame {
    body: BodyId,
    path: AccessPath,
    /// `true` if this function reaches the acquisition through a spawned task or thread.
    crosses_spawn: bool,
}

impl<'a> ObjectOrigins<'a> {
    pub(crate) fn of(workspace: &'a Workspace) -> ObjectOrigins<'a> {
        ObjectOrigins {
            workspace,
            call_paths: RefCell::default(),
            forks: RefCell::default(),
        }
    }

    /// Decides if two threads can use the same lock object at the same time. This is in question
    /// only if the lock's owner type is constructed in several places. `all` yields every
    /// acquisition of the lock class.
    pub(crate) fn may_share_object<'b>(
        &self,
        (body, lock): (BodyId, &LockRef),
        (other, wanted): (BodyId, &LockRef),
        all: impl Iterator<Item = (BodyId, &'b LockRef)>,
    ) -> Overlap {
        if owner(&lock.class).is_none_or(|owner| self.workspace.n_makers(owner) <= 1) {
            return Overlap::Surely;
        }
        let (call_paths, others) = (self.call_paths(body, lock), self.call_paths(other, wanted));
        let (Some(call_paths), Some(others)) = (&*call_paths, &*others) else {
            return Overlap::Surely;
        };
        let fork = self.fork(&lock.class, all);
        let pairs = call_paths
            .iter()
            .flat_map(|call_path| others.iter().map(move |other| (call_path, other)));
        pairs
            .map(|(call_path, other)| self.pair(call_path, other, fork))
            .max()
            .unwrap_or(Overlap::Surely)
    }

    fn pair(&self, call_path: &CallPath, other: &CallPath, fork: Option<usize>) -> Overlap {
        let by_task = self.in_one_task(call_path, other);
        let Some(fork) = fork else { return by_task };
        let by_holder = match (call_path.holder(fork), other.holder(fork)) {
            // A lock stored in two different fields is already known to be shared.
            (Some((_, steps)), Some((_, others))) if steps[0] != others[0] => Overlap::Surely,
            (Some((first, steps)), Some((second, others))) => {
                match self.class_of(first, fork).zip(self.class_of(second, fork)) {
                    Some((first, second)) if self.workspace.share_object(&first, &second) => {
                        Overlap::Surely
                    }
                    Some(_) => Overlap::Perhaps,
                    None if steps == others => Overlap::Surely,
                    None => Overlap::Perhaps,
                }
            }
            (None, None) => Overlap::Surely,
            _ => Overlap::Perhaps,
        };
        by_task.min(by_holder)
    }

    /// Returns the field of `self` that the access path of `level` starts with, if that path has
    /// exactly `n_steps` steps.
    fn class_of(&self, level: &Frame, n_steps: usize) -> Option<LockClass> {
        let Root::Param { body, name, .. } = &level.path.root else {
            return None;
        };
        let Some(Projection::Field(field)) = level.path.projections.first() else {
            return None;
        };
        if steps(&level.path).len() != n_steps {
            return None;
        }
        let item = self.workspace.body(*body).item;
        let (owner, _) = item.rsplit_once("::").filter(|_| name.as_str() == "self")?;
        Some(LockClass::Field {
            owner: owner.into(),
            field: *field,
        })
    }

    /// Decides if two call paths can run concurrently. That is uncertain if a single invocation of
    /// one function runs both, one after the other.
    fn in_one_task(&self, call_path: &CallPath, other: &CallPath) -> Overlap {
        let crosses_spawn = |call_path: &CallPath, at: usize| {
            call_path.levels[..=at]
                .iter()
                .any(|level| level.crosses_spawn)
        };
        let common = call_path.levels.iter().enumerate().find_map(|(at, level)| {
            let is_it = |known: &Frame| {
                known.body.function == level.body.function && known.path == level.path
            };
            Some((at, other.levels.iter().position(is_it)?))
        });
        let Some((at, other_at)) = common else {
            return Overlap::Surely;
        };

        let is_joined = || {
            self.workspace
                .are_joined(call_path.levels[0].body, other.levels[0].body)
        };
        if crosses_spawn(call_path, at) || crosses_spawn(other, other_at) || is_joined() {
            return Overlap::Surely;
        }

        let above = &call_path.levels[at..];
        let body = above[0].body;
        let is_new = |root: &Root| match root {
            Root::Local { body, binding, .. } => {
                self.workspace.is_made_new(body.function, *binding)
            }
            _ => false,
        };
        // A newly created object may still point to an existing, shared one.
        if above[1..].iter().all(|level| !level.crosses_spawn)
            && above.last().is_some_and(|top| is_new(&top.path.root))
        {
            return Overlap::Perhaps;
        }
        self.workspace
            .runs_concurrently(body, body)
            .max(Overlap::Perhaps)
    }

    /// Returns the position at which the callers' access paths to `class` diverge. It is counted in
    /// projections (field or index steps) back from the lock.
    fn fork<'b>(
        &self,
        class: &LockClass,
        all: impl Iterator<Item = (BodyId, &'b LockRef)>,
    ) -> Option<usize> {
        if let Some(fork) = self.forks.borrow().get(class) {
            return *fork;
        }
        let call_paths: Vec<CallPaths> = all
            .take(64)
            .map(|(body, lock)| self.call_paths(body, lock))
            .collect();
        let call_paths: Vec<&CallPath> = call_paths
            .iter()
            .flat_map(|call_paths| call_paths.iter().flatten())
            .collect();
        let fork = (2..=MAX_CALL_DEPTH).find(|n| {
            let holders = || {
                call_paths
                    .iter()
                    .filter_map(|call_path| call_path.holder(*n))
            };
            let steps: BTreeSet<Vec<Projection>> = holders().map(|(_, steps)| steps).collect();
            let fields: BTreeSet<LockClass> = holders()
                .filter_map(|(level, _)| self.class_of(level, *n))
                .collect();
            steps.len() > 1 || fields.len() > 1
        });
        self.forks.borrow_mut().insert(class.clone(), fork);
        fork
    }

    fn call_paths(&self, body: BodyId, lock: &LockRef) -> CallPaths {
        let Some(path) = &lock.path else {
            return Rc::new(None);
        };
        let key = (body, path.clone());
        if let Some(known) = self.call_paths.borrow().get(&key) {
            return Rc::clone(known);
        }
        let mut found = Vec::new();
        self.extend_through_callers(
            CallPath { levels: Vec::new() },
            body,
            path.clone(),
            false,
            &mut found,
        );
        let is_whole = may_go_on(
            self.workspace,
            (found.len(), MAX_CALL_PATHS),
            "callers",
            self.workspace.body(body).span,
        );
        let found = Rc::new(is_whole.then_some(found));
        self.call_paths.borrow_mut().insert(key, Rc::clone(&found));
        found
    }

    /// Extends `call_path` through the callers of `body`, and adds each completed call path to
    /// `found`.
    fn extend_through_callers(
        &self,
        mut call_path: CallPath,
        body: BodyId,
        path: AccessPath,
        crosses_spawn: bool,
        found: &mut Vec<CallPath>,
    ) {
        if found.len() >= MAX_CALL_PATHS {
            return;
        }

        let calls = CallGraph::of(self.workspace);
        let crosses_spawn = crosses_spawn || self.is_spawned(body);
        call_path.levels.push(Frame {
            body,
            path: path.clone(),
            crosses_spawn,
        });

        let Root::Param {
            body: declares,
            index,
            ..
        } = &path.root
        else {
            return found.push(call_path);
        };
        let depth = (call_path.levels.len(), MAX_CALL_DEPTH);
        if declares.part != 0
            || !may_go_on(
                self.workspace,
                depth,
                "callers",
                self.workspace.body(call_path.levels[0].body).span,
            )
        {
            return found.push(call_path);
        }

        let n_before = found.len();
        let mut is_open = false;
        let sites = calls.sites_of_function(declares.function, Follow::ThroughSpawns);
        for site in sites.filter(|site| !site.caller.is_test) {
            let caller = site.caller.id;
            if call_path
                .levels
                .iter()
                .any(|level| level.body.function == caller.function)
            {
                continue;
            }
            let given = match site.call() {
                Some(_) => self
                    .workspace
                    .handed(site.caller, site.point_idx, *index)
                    .cloned(),
                None => self.own_receiver(*declares, caller).filter(|_| *index == 0),
            };
            match given.and_then(|given| joined(given, &path.projections)) {
                Some(given) => self.extend_through_callers(
                    call_path.clone(),
                    caller,
                    given,
                    site.call().is_none(),
                    found,
                ),
                None => is_open = true,
            }
        }

        if is_open || found.len() == n_before {
            found.push(call_path);
        }
    }

    /// Returns `self` as the assumed receiver when a method spawns another method of the same type.
    fn own_receiver(&self, started: BodyId, by: BodyId) -> Option<AccessPath> {
        let owner = |body| {
            self.workspace
                .body(body)
                .item
                .rsplit_once("::")
                .map(|(owner, _)| owner.to_owned())
        };
        let body = BodyId { part: 0, ..by };
        let root = Root::Param {
            body,
            index: 0,
            name: Name::from("self"),
        };
        (owner(started) == owner(by)).then(|| AccessPath {
            root,
            projections: Vec::new(),
        })
    }

    /// Returns `true` if the closure or async block runs in a task or thread that its function
    /// spawns.
    fn is_spawned(&self, body: BodyId) -> bool {
        let mut at = Some(body);
        while let Some(body) = at.filter(|body| body.part > 0) {
            if CallGraph::of(self.workspace).is_spawned(body) {
                return true;
            }
            at = self.workspace.body(body).parent;
        }
        false
    }
}

/// Returns the projections (field or index steps) of `path` in reverse, starting at the lock. If
/// the path starts at a static, the static is the last step.
fn steps(path: &AccessPath) -> Vec<Projection> {
    let own = path
        .projections
        .iter()
        .rev()
        .filter(|step| **step != Projection::Guarded)
        .cloned();
    let root = match &path.root {
        Root::Static(name) => Some(Projection::Field(*name)),
        _ => None,
    };
    own.chain(root).collect()
}

impl CallPath {
    /// Returns the first frame whose access path has at least `n_steps` steps, together with the
    /// `n_steps` steps nearest to the lock.
    fn holder(&self, n_steps: usize) -> Option<(&Frame, Vec<Projection>)> {
        self.levels.iter().find_map(|level| {
            let mut steps = steps(&level.path);
            (steps.len() >= n_steps).then(|| {
                steps.truncate(n_steps);
                (level, steps)
            })
        })
    }
}

/// Returns the type that declares the lock.
pub(crate) fn owner(class: &LockClass) -> Option<&Name> {
    match class {
        LockClass::Field { owner, .. } => Some(owner),
        LockClass::Element(of) => owner(of),
        _ => None,
    }
}

/// Appends `steps` to `path`. Returns `None` if they lead to a field that the struct received from
/// elsewhere.
fn joined(mut path: AccessPath, steps: &[Projection]) -> Option<AccessPath> {
    let mut steps = steps;
    if let Some(Projection::Holder(own)) = path.projections.last().cloned() {
        steps = match steps {
            [Projection::Field(name), rest @ ..] if *name == own => rest,
            _ => return None,
        };
        path.projections.pop();
    }
    path.projections.extend_from_slice(steps);
    Some(path)
}
