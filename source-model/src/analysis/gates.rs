//! Finds gates: outer locks that are held around a piece of code. Two threads that hold the same
//! gate cannot deadlock on the locks that they acquire under it.
//!
//! A gate may be a sibling field (`self.big` in the callers of `self.ab()`), an enclosing lock
//! (`ab()` is called on the guard of `self.engine.lock()`), or a permit of a single-permit
//! semaphore. Through an `Arc` or reference, two different gates may lead to one lock; the cycle is
//! then reported as `assumed`. A common gate also excludes the second thread that a guard across an
//! await, or a recursive read, needs to deadlock.

use std::sync::OnceLock;

use rustc_hash::FxHashSet as HashSet;

use crate::analysis::call_graph::Follow;
use crate::analysis::objects::Aliasing;
use crate::analysis::substitution::as_called;
use crate::analysis::workspace::Workspace;
use crate::base::ids::position;
use crate::base::locks::{
    AccessPath, BodyId, LockClass, LockFamily, LockRef, Mode, Projection, Root,
};
use crate::body::built::BuiltBody;
use crate::body::constructions::Construction;
use crate::body::facts::{Held, PointKind};
use crate::body::flow::graph::Place;
use crate::syntax::ir::Name;
use crate::types::Ty;
use crate::types::index::Index;
use crate::types::infer::TypeScope;

/// The maximum number of gates (locks held by every caller) stored for one body.
const MAX_GATES: usize = 8;
/// The maximum length of the access path that links a variable of the protected code to a gate (a
/// lock held around that code). More distant gates are not tracked.
const MAX_STEPS: usize = 8;

/// A lock that is held while a piece of code runs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Gate {
    /// The class of the held lock.
    pub class: LockClass,
    /// The mode in which the lock is held.
    pub mode: Mode,
    /// The parameter, variable or static of the protected code relative to which the held lock is
    /// located.
    base: Root,
    /// The projections (such as field accesses) that lead to `base`, starting at the innermost
    /// object that contains both `base` and the held lock.
    up: Vec<Projection>,
    /// The projections that lead to the held lock, starting at the same object as `up`.
    down: Vec<Projection>,
}

/// The locks that are held whenever each body runs (its gates), and the information needed to
/// compute them.
#[derive(Debug, Default)]
pub(crate) struct Gates {
    /// Semaphores with one permit.
    single: HashSet<LockClass>,
    /// The thread-local statics that are locks.
    thread_locals: HashSet<Name>,
    /// The locks that are held whenever a body runs, indexed by the body's position and computed
    /// lazily. `None` for a body that never runs.
    around: OnceLock<Vec<Option<Vec<Gate>>>>,
}

impl Gates {
    pub(crate) fn of(index: &Index, bodies: &[BuiltBody]) -> Gates {
        let statics = index.statics.iter().filter(|data| {
            let written = &data.def.ty;
            let key = written
                .args()
                .first()
                .filter(|_| written.name() == "LocalKey");
            key.is_some_and(|ty| {
                let ty = index.lower(ty, &TypeScope::of_module(data.module));
                matches!(ty, Ty::Adt(id, _) if index.type_data(id).model.family.is_some())
            })
        });

        Gates {
            single: single(bodies),
            thread_locals: statics.map(|data| data.path).collect(),
            around: OnceLock::new(),
        }
    }
}

/// Returns the semaphores that are always constructed with one permit.
fn single(bodies: &[BuiltBody]) -> HashSet<LockClass> {
    let (mut single, mut others) = (HashSet::default(), HashSet::default());
    for construction in bodies.iter().flat_map(|body| &body.made) {
        if let Construction::Permits { field, is_one } = construction {
            if *is_one { &mut single } else { &mut others }.insert(field.clone());
        }
    }
    single.retain(|class| !others.contains(class));
    single
}

impl Gate {
    /// Expresses this held lock relative to the callee's parameters. Yields one result for each
    /// argument that is related to the lock.
    fn seen_by<'a>(
        &'a self,
        from: BodyId,
        callee: BodyId,
        args: &'a [Place],
    ) -> impl Iterator<Item = Gate> + 'a {
        let is_static = matches!(self.base, Root::Static(_));
        let is_kept = is_static || from.function == callee.function;
        let callee = as_called(from, callee);

        let given = args
            .iter()
            .enumerate()
            .filter(move |_| !is_static)
            .filter_map(move |(at, place)| {
                let (up, down) = self.seen_from(place.path.as_ref()?)?;
                let base = Root::Param {
                    body: callee,
                    index: position(at),
                    name: Name::default(),
                };
                Some(Gate {
                    base,
                    up,
                    down,
                    ..self.clone()
                })
            });

        is_kept.then(|| self.clone()).into_iter().chain(given)
    }

    /// Finds the innermost object that contains both `place` and this held lock. Returns the
    /// projections from that object to `place`, and those from that object to the lock.
    fn seen_from(&self, place: &AccessPath) -> Option<(Vec<Projection>, Vec<Projection>)> {
        if !is_one_root(&self.base, &place.root) {
            return None;
        }
        let mut up = [self.up.as_slice(), &place.projections].concat();
        let mut down = self.down.clone();
        let n_common = up
            .iter()
            .zip(&down)
            .take_while(|(one, other)| one == other)
            .count();
        let common: Vec<Projection> = up.drain(..n_common).collect();
        down.drain(..n_common);
        // Data behind a guard is always protected by that guard's lock, even if it is unknown which
        // element of a collection the lock is.
        let is_one = is_within(&up, &down) || common.iter().all(is_exact);
        (is_one && up.len() <= MAX_STEPS).then_some((up, down))
    }

    /// Finds this gate in `others`, ignoring the mode, and returns it with the less exclusive of
    /// the two modes.
    fn common(&self, others: &[Gate]) -> Option<Gate> {
        let same = others.iter().find(|other| {
            Gate {
                mode: self.mode,
                ..(*other).clone()
            } == *self
        })?;
        Some(if same.mode == Mode::Shared {
            same.clone()
        } else {
            self.clone()
        })
    }
}

/// Returns `true` if two gates are one object provided that the data behind one of them refers back
/// to its owner, as a listener in `shop.journal` does with its own `shop`. Each gate comes with a
/// lock that is acquired under it, and those are assumed to be one object.
#[must_use]
pub fn are_one_gate_by_back_reference(sides: [(&Gate, &LockRef); 2]) -> bool {
    let class = &sides[0].0.class;
    let [Some(one), Some(other)] = sides.map(|(gate, lock)| gate.seen_from(lock.path.as_ref()?))
    else {
        return false;
    };
    // The elements of a collection are many gates, whatever their data refers to.
    *class == sides[1].0.class
        && class.is_declaration()
        && one.1.iter().chain(&other.1).all(is_exact)
        && (is_within(&one.0, &one.1) || is_within(&other.0, &other.1))
}

/// Returns `true` if two roots are equal, ignoring parameter names, which are only for display.
fn is_one_root(first: &Root, second: &Root) -> bool {
    match (first, second) {
        (
            Root::Param { body, index, .. },
            Root::Param {
                body: other,
                index: at,
                ..
            },
        ) => body == other && index == at,
        _ => first == second,
    }
}

/// Returns `true` if these are the paths of a gate that guards the data at the end of `up`.
fn is_within(up: &[Projection], down: &[Projection]) -> bool {
    down.is_empty() && up.first() == Some(&Projection::Guarded)
}

fn is_exact(step: &Projection) -> bool {
    matches!(
        step,
        Projection::Field(_) | Projection::Guarded | Projection::Getter(_)
    )
}

impl Workspace {
    /// Converts a held guard to a [`Gate`]. Returns `None` unless the guard is held on every path,
    /// its lock has an access path, and the lock is not a cell such as `RefCell`.
    #[must_use]
    pub fn gate(&self, held: &Held) -> Option<Gate> {
        let acquisition = &held.acquisition;
        let path = acquisition
            .lock
            .path
            .as_ref()
            .filter(|_| held.must && acquisition.family != LockFamily::Cell)?;
        let class = acquisition.lock.class.clone();
        let mode = if self.gates.single.contains(&class) {
            Mode::Exclusive
        } else {
            acquisition.mode
        };
        Some(Gate {
            class,
            mode,
            base: path.root.clone(),
            up: Vec::new(),
            down: path.projections.clone(),
        })
    }

    /// Returns the locks that are held whenever `body` runs.
    #[must_use]
    pub fn gates_around(&self, body: BodyId) -> &[Gate] {
        let around = self.gates.around.get_or_init(|| around(self));
        let start = self.summaries.positions.get(body);
        let found = start
            .and_then(|at| around.get(at))
            .and_then(Option::as_deref);
        found.unwrap_or_default()
    }

    /// Determines whether the held locks `gate` and `other` are the same object. Assumes that
    /// `lock` and `wanted`, which are acquired under them, are the same object.
    #[must_use]
    pub fn are_one_gate(
        &self,
        (gate, lock): (&Gate, &LockRef),
        (other, wanted): (&Gate, &LockRef),
    ) -> Option<Aliasing> {
        if gate.class != other.class {
            return None;
        }
        if matches!(gate.class, LockClass::Static(_)) {
            return Some(Aliasing::Certain);
        }

        let (up, down) = gate.seen_from(lock.path.as_ref()?)?;
        if other.seen_from(wanted.path.as_ref()?)? != (up.clone(), down) {
            return None;
        }

        // Two objects that point to the same inner lock may each have their own outer lock.
        let is_owned = |step: &Projection| match step {
            Projection::Field(name) => !self.threads.may_point(*name),
            Projection::Guarded | Projection::Element => true,
            _ => false,
        };
        let (last, way) = up.split_last()?;
        let is_part = matches!(
            (last, &lock.class),
            (Projection::Field(_), LockClass::Field { .. })
        );
        let ends_within = if is_part {
            !self.is_pointed_to(&lock.class)
        } else {
            is_owned(last)
        };

        let assumed = || {
            Aliasing::Assumed("both places hold the same instance of their outer lock".to_owned())
        };
        Some(if ends_within && way.iter().all(is_owned) {
            Aliasing::Certain
        } else {
            assumed()
        })
    }

    /// Returns `true` if each thread has its own lock of this class.
    #[must_use]
    pub fn is_thread_local(&self, class: &LockClass) -> bool {
        matches!(class, LockClass::Static(path) if self.gates.thread_locals.contains(path))
    }
}

/// Computes, for each body, the locks that all of its callers hold. Propagates held guards from
/// callers to callees until a fixpoint is reached.
fn around(workspace: &Workspace) -> Vec<Option<Vec<Gate>>> {
    let bodies = workspace.bodies();
    let mut around: Vec<Option<Vec<Gate>>> = vec![None; bodies.len()];
    let mut open: Vec<usize> = (0..bodies.len())
        .filter(|at| may_start_unlocked(workspace, bodies[*at].id))
        .collect();
    open.iter().for_each(|at| around[*at] = Some(Vec::new()));

    while let Some(at) = open.pop() {
        let own = around[at].clone().unwrap_or_default();
        for (position_of_point, point) in bodies[at].points.iter().enumerate() {
            let PointKind::Call(call) = &point.kind else {
                continue;
            };
            for target in &call.targets {
                let Some(to) = workspace.summaries.positions.get(*target) else {
                    continue;
                };
                if around[to].as_ref().is_some_and(Vec::is_empty) {
                    continue;
                }

                let args = workspace
                    .summaries
                    .call_args(bodies[at].id, position(position_of_point));
                let held = own
                    .iter()
                    .cloned()
                    .chain(point.held.iter().filter_map(|held| workspace.gate(held)));
                let seen = held.flat_map(|gate| {
                    gate.seen_by(bodies[at].id, *target, args)
                        .collect::<Vec<_>>()
                });
                let seen: Vec<Gate> = seen.take(MAX_GATES).collect();

                let now = match &around[to] {
                    None => seen,
                    Some(known) => known.iter().filter_map(|gate| gate.common(&seen)).collect(),
                };
                if around[to].as_ref() != Some(&now) {
                    around[to] = Some(now);
                    open.push(to);
                }
            }
        }
    }
    around
}

/// Returns `true` unless calls in the workspace's programs are all that runs `body`.
fn may_start_unlocked(workspace: &Workspace, body: BodyId) -> bool {
    let (calls, krate) = (
        workspace.calls(),
        workspace.body(body).item.as_str().split(':').next(),
    );
    // A gate silences a cycle, so a namesake anywhere in the crate is doubt enough.
    let mut unresolved = calls.unresolved_sites(body).map(|site| site.caller);
    unresolved.any(|caller| !caller.is_test && caller.item.split(':').next() == krate)
        || calls
            .sites(body, Follow::Possible)
            .all(|site| site.caller.is_test)
        || !calls.are_all_callers_known(body)
}
