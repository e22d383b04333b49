//! Reasons from a query's goal outwards: finds the functions that can acquire the lock or make the
//! call. Code that the prover cannot follow matters only if it may run one of them.

use rustc_hash::FxHashSet as HashSet;

use crate::analysis::call_graph::{Follow, close_over};
use crate::analysis::workspace::Workspace;
use crate::base::ids::FnId;
use crate::base::locks::{Acquisition, BodyId};
use crate::base::span::FileId;
use crate::base::tokens::is_word;
use crate::body::facts::{Body, Dispatch, Point, PointKind};
use crate::syntax::ir::Name;
use crate::verify::prover::calls::is_scoped;
use crate::verify::prover::effects::{Effect, Node};
use crate::verify::prover::identity::Lock;
use crate::verify::prover::lowered::last_segment;
use crate::verify::prover::waits::may_wait;
use crate::verify::prover::{Goal, Prover, Subject};

/// The code from which a query's goal can be reached.
pub(super) struct Reaching {
    /// The bodies that reach the goal through resolved calls.
    certain: HashSet<BodyId>,
    /// These, and the bodies that reach it through one unresolved call.
    possible: HashSet<BodyId>,
    /// The names of the functions in `certain`.
    names: HashSet<Name>,
    /// The files that contain the goal itself. Privacy lets the code in them name a lock.
    files: HashSet<FileId>,
    /// `true` if the goal can be reached without a name, through a trait such as `Drop`.
    is_implicit: bool,
    /// `true` if a closure, a function value or the initialiser of a static can reach the goal.
    is_stored: bool,
}

/// Returns the bodies that may call `body`, or that contain it and do not detach it.
pub(super) fn possible_callers(
    workspace: &Workspace,
    body: BodyId,
) -> impl Iterator<Item = BodyId> {
    let mut spawns = workspace.calls().sites(body, Follow::Spawns);
    let is_detached = spawns.any(
        |site| matches!(&site.point.kind, PointKind::Spawn(spawn) if !is_scoped(&spawn.function)),
    );
    let parent = (body.part > 0 && !is_detached).then(|| workspace.body(body).parent);
    let sites = workspace.calls().sites(body, Follow::Handed);
    sites.map(|site| site.caller.id).chain(parent.flatten())
}

/// Returns `true` if a field, variable or accessor in the function of `body` is named after the
/// lock.
fn names_lock(workspace: &Workspace, body: BodyId, acquisition: &Acquisition) -> bool {
    let class = acquisition.lock.class.to_string();
    let name = last_segment(&class)
        .split(|char| !is_word(char))
        .next()
        .unwrap_or_default();
    workspace.tree(body).is_some_and(|tree| {
        tree.root()
            .descendants()
            .any(|node| node.name().contains(name))
    })
}

impl Reaching {
    /// Finds the code that reaches `goal`, or acquires one of `locks`.
    pub(super) fn of(prover: &Prover<'_>, goal: Goal<'_>, locks: &[&Lock<'_>]) -> Reaching {
        let is_goal = |point: &Point| match (&point.kind, goal) {
            (PointKind::Acquire(_), Goal::HiddenOrder) => true,
            (PointKind::Acquire(own), _) => locks.iter().any(|lock| lock.is_like(own)),
            (PointKind::Call(call), Goal::Suspension) => call.name.starts_with("block_on"),
            (
                PointKind::Call(call),
                Goal::Call(fits) | Goal::CallInAnyTask(fits) | Goal::CallUnderOwnGuard(fits),
            ) => fits(&Subject::Call {
                name: call.name,
                path: call.path,
            }),
            _ => false,
        };
        // A callee's parameter is the lock only for the caller that passes it.
        let passes_lock = |body: &Body| {
            let is_lock = |acquisition: &Acquisition, _| {
                let mut classes = locks.iter().map(|lock| &lock.acquisition.lock.class);
                classes.any(|class| *class == acquisition.lock.class)
            };
            let mut points = body.points.iter();
            points.any(|point| {
                !prover
                    .workspace
                    .effects_where(body, point, is_lock)
                    .is_empty()
            })
        };
        // Many types have a `read` or a `get`, so an unresolved one counts only near the lock's name.
        let may_acquire = |body: &&Body| {
            locks.iter().any(|lock| {
                let is_operation = |point: &Point| {
                    matches!(&point.kind, PointKind::Call(call)
                        if call.dispatch == Dispatch::Unknown && lock.has_operation(call.name))
                };
                body.points.iter().any(is_operation)
                    && names_lock(prover.workspace, body.id, lock.acquisition)
            })
        };
        let is_callee = |body: &Body| match goal {
            Goal::Call(fits) | Goal::CallInAnyTask(fits) | Goal::CallUnderOwnGuard(fits) => {
                fits(&prover.function_step(FnId(body.id.function)).subject)
            }
            _ => false,
        };

        let callers = |body| possible_callers(prover.workspace, body);
        let bodies = prover.workspace.bodies();
        let goals = bodies
            .iter()
            .filter(|body| is_callee(body) || body.points.iter().any(is_goal));
        let goals: Vec<&Body> = goals.collect();
        let mut certain = HashSet::default();
        close_over(&mut certain, goals.iter().map(|body| body.id), callers);
        let others = bodies.iter().filter(|body| !certain.contains(&body.id));
        let passing = others.filter(|body| passes_lock(body)).map(|body| body.id);
        let passing = Vec::from_iter(passing);
        close_over(&mut certain, passing, callers);

        let functions = certain.iter().filter(|body| body.part == 0);
        let functions: Vec<FnId> = functions.map(|body| FnId(body.function)).collect();
        let name = |function: &FnId| prover.index.fn_data(*function).name;
        let by_name = functions
            .iter()
            .flat_map(|function| prover.workspace.calls().external_calls(&name(function)));
        let unknown = bodies.iter().filter(may_acquire);
        let guessed = by_name
            .map(|site| site.caller.id)
            .chain(unknown.map(|body| body.id));
        let mut possible = certain.clone();
        close_over(&mut possible, guessed, callers);

        let is_implicit = |function: &FnId| {
            let own = prover.index.trait_impl_of(*function);
            own.is_some_and(|of_impl| {
                of_impl
                    .of_trait
                    .is_none_or(|id| !prover.index.is_own_trait(id))
            })
        };
        Reaching {
            names: functions.iter().map(name).collect(),
            files: goals.iter().map(|body| body.span.file).collect(),
            is_implicit: functions.iter().any(is_implicit),
            is_stored: prover.values().iter().any(|body| possible.contains(body))
                || prover.has_initialiser(|effect| match effect {
                    Effect::Calls(body) | Effect::Named(body) | Effect::May(Node::Body(body)) => {
                        possible.contains(body)
                    }
                    Effect::Acquires(own) => locks.iter().any(|lock| lock.is_like(own)),
                    _ => false,
                }),
            certain,
            possible,
        }
    }

    pub(super) fn may_include(&self, body: BodyId) -> bool {
        self.possible.contains(&body)
    }

    pub(super) fn includes(&self, body: BodyId) -> bool {
        self.certain.contains(&body)
    }

    /// Returns `true` if generated code in `file` could name the lock or the callee.
    pub(super) fn is_visible_in(&self, file: FileId) -> bool {
        self.files.contains(&file)
    }

    /// Returns `true` if code that `may_include` rejects can still reach the goal, through a trait
    /// such as `Display` or through a stored function.
    pub(super) fn is_open(&self) -> bool {
        self.is_implicit || self.is_stored
    }

    /// Returns `true` unless the unanalysed code in `text` can neither reach the goal nor wait.
    /// Nothing but its words is known of it.
    pub(super) fn may_be_run_by(
        &self,
        prover: &Prover<'_>,
        text: &str,
        is_goal: impl Fn(Name) -> bool,
    ) -> bool {
        let matters = |word: Name| {
            self.names.contains(&word)
                || is_goal(word)
                || may_wait(&word)
                || prover.code_fields().contains(&word)
                || prover.is_function_constant(word)
        };
        self.is_implicit || prover.has_word(text, matters)
    }
}
