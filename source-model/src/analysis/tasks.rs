//! Analyses how each spawned task ends, and whether any code would notice.
//!
//! A loop is endless only if it has no exit. `for` and `while` conditions, `break`, `return`, `?`,
//! `bail!`, a jump to an outer loop, `process::exit` and `recv().unwrap()` are exits.
//!
//! Dropping a task's handle is only reported at level `note` in these cases:
//!
//! - The task's error is harmless: it is logged, is passed to a closure, has type `()`, or only
//!   says that a channel was closed.
//! - The task serves one connection and ends with its peer.
//! - A program spawns the task once, and only a stream `read` or a process `wait` can fail.
//! - An endless task uses only statics, or panics only on a poisoned lock or closed channel.
//! - The sender of the task's channel is stored elsewhere, or a message ends the loop.
//! - The task writes one file and ends.

mod endings;
mod owners;
mod stored_handles;

use crate::analysis::cuts::CallBudget;
use crate::analysis::positions::Positions;
use crate::analysis::workspace::Workspace;
use crate::base::locks::BodyId;
use crate::body::built::BuiltBody;
use crate::body::facts::{Body, Point, PointKind, Spawn, TaskOutput};
use crate::syntax::ir::{FnDef, Name, TypeRef};

/// The problem that goes unnoticed when a task's handle is dropped.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum UnnoticedProblem {
    /// The task can return an error that it has not logged, so the error is lost.
    Error,
    /// The task never ends, and the type that spawns it stores the handles of its other tasks.
    Endless,
    /// The task is meant to run forever but can panic, and it uses data from the object or caller
    /// that spawns it.
    Panic,
    /// The task would end when its channel closes, but holds a sender of that channel itself. Only
    /// a message can end it.
    OwnChannel,
    /// The task writes files on requests from a channel. Requests still queued when the process
    /// exits are lost.
    Writes,
}

/// Directories of examples, benchmarks and tests, whose programs are short-lived.
const NON_PRODUCTION_DIRS: [&str; 5] = ["examples", "benches", "benchmarks", "tests", "fuzz"];

impl Workspace {
    /// Returns the problem that goes unnoticed if `spawner` drops the task's handle. Returns `None`
    /// if the task finishes successfully by itself, or is meant to live as long as the process.
    #[must_use]
    pub fn unnoticed_problem(&self, spawner: &Body, spawn: &Spawn) -> Option<UnnoticedProblem> {
        if self.is_non_production(spawner) {
            return None;
        }

        let task_id = spawn.body?;
        let tree = self.tree(task_id);
        let task = tree.as_ref().and_then(|tree| tree.code(task_id));
        let function = || (task_id.part == 0).then(|| self.function_of(task_id))?;
        let yields_result = match spawn.output {
            TaskOutput::Unit => false,
            TaskOutput::Result => true,
            // An alias such as `anyhow::Result` is not recognised by its type, so check the code.
            TaskOutput::Value | TaskOutput::Unknown => {
                task.is_some_and(endings::yields_ok)
                    || function().is_some_and(|def| def.ret.name() == "Result")
            }
        };

        let is_passed = || function().is_some_and(|def| passes_error(&def));
        // A command-line program that is about to exit need not report that its terminal has
        // closed.
        let is_expected =
            |task| endings::fails_only_with_peer(task) && self.starts_with_process(spawner.id);
        let loses_error = |task| endings::loses_error(task) && !is_expected(task);
        if yields_result && !is_passed() && task.is_some_and(loses_error) {
            return Some(UnnoticedProblem::Error);
        }

        if spawn.loops
            && self
                .run_by(task_id)
                .into_iter()
                .any(|body| self.reads_own_channel(body))
        {
            return Some(UnnoticedProblem::OwnChannel);
        }
        if spawn.loops
            && task.is_some_and(|task| endings::receives(task))
            && self.writes_files(task_id)
        {
            return Some(UnnoticedProblem::Writes);
        }
        if spawn.runs_forever && self.owner_stores_handles(spawner) {
            return Some(UnnoticedProblem::Endless);
        }

        let is_missed = || self.has_owner(spawner, task_id) && self.may_panic(task_id);
        (spawn.runs_forever && is_missed()).then_some(UnnoticedProblem::Panic)
    }

    /// Returns `true` if the task, or a function that it calls directly, can panic on an unexpected
    /// value.
    fn may_panic(&self, task: BodyId) -> bool {
        self.run_by(task).into_iter().any(|body| {
            self.tree(body)
                .is_some_and(|tree| tree.code(body).is_some_and(endings::may_panic))
        })
    }

    /// Returns `true` if the type that spawns the task stores task handles in a field.
    fn owner_stores_handles(&self, spawner: &Body) -> bool {
        let items = self.sources.file(spawner.span.file).items();
        owner_of(spawner)
            .is_some_and(|owner| !stored_handles::handle_fields(&items, owner).is_empty())
    }

    /// Returns the name of the type that stores the handle of a never-ending task, if dropping a
    /// value of that type leaves the task running.
    #[must_use]
    pub fn detached_by(&self, spawner: &Body, spawn: &Spawn) -> Option<Name> {
        let owner = owner_of(spawner)?;
        if !spawn.runs_forever
            || self.is_non_production(spawner)
            || stored_handles::names_handle(&self.function_of(spawner.id)?.ret)
        {
            return None;
        }
        stored_handles::detaches(&self.sources.file(spawner.span.file).items(), owner)
            .then(|| owner.into())
    }

    /// Returns `true` if the body writes files, itself or through directly dispatched calls.
    fn writes_files(&self, task: BodyId) -> bool {
        let is_write = |path: &Name| {
            let (head, last) = path.rsplit_once("::").unwrap_or_default();
            matches!(
                head.trim_start_matches("std::")
                    .trim_start_matches("tokio::"),
                "fs" | "fs::File"
            ) && matches!(last, "write" | "create" | "create_new" | "copy" | "rename")
        };

        let budget = CallBudget::new(self, "callees", self.body(task).span);
        let bodies = budget.explore(&[task], |body| self.run_by(body));
        let mut points = bodies.iter().flat_map(|body| &self.body(*body).points);
        points.any(|point| matches!(&point.kind, PointKind::Call(call) if call.path.as_ref().is_some_and(is_write)))
    }

    /// Returns `true` if the body belongs to a test, example or benchmark.
    #[must_use]
    pub fn is_non_production(&self, body: &Body) -> bool {
        let path = &self.file(body.span.file).path;
        body.is_test
            || path
                .split('/')
                .any(|folder| NON_PRODUCTION_DIRS.contains(&folder))
    }

    /// Returns the task's body and the functions that it calls directly.
    fn run_by(&self, task: BodyId) -> Vec<BodyId> {
        let callees = self
            .body(task)
            .points
            .iter()
            .filter_map(Point::certain_target);
        [task].into_iter().chain(callees).collect()
    }
}

/// Returns `true` if the function's error type is one of its type parameters, so that the error
/// comes from code passed to it.
fn passes_error(function: &FnDef) -> bool {
    let error = function.ret.args().get(1).and_then(TypeRef::path);
    error.is_some_and(|path| function.generics.declares(path))
}

/// Returns the name of the type whose method contains `body`.
fn owner_of(body: &Body) -> Option<&str> {
    let owner = body.item.rsplit("::").nth(1);
    owner.filter(|owner| owner.starts_with(char::is_uppercase))
}

/// Records for each spawn whether its task loops, in its own body or in a function that the body
/// calls.
pub(crate) fn mark_looping_spawns(bodies: &mut [Body], raw: &[BuiltBody], positions: &Positions) {
    for body_idx in 0..bodies.len() {
        for point_idx in 0..bodies[body_idx].points.len() {
            let spawn = spawn_of(&mut bodies[body_idx].points[point_idx]);
            let Some(task) = spawn.and_then(|spawn| positions.get(spawn.body?)) else {
                continue;
            };
            let callees = bodies[task]
                .points
                .iter()
                .filter_map(|point| positions.get(point.certain_target()?));
            let reached = Vec::from_iter(callees.chain([task]).map(|idx| &raw[idx]));
            if let Some(spawn) = spawn_of(&mut bodies[body_idx].points[point_idx]) {
                spawn.loops = reached.iter().any(|body| body.has_loop);
                spawn.runs_forever = reached.iter().any(|body| body.runs_forever);
            }
        }
    }
}

fn spawn_of(point: &mut Point) -> Option<&mut Spawn> {
    match &mut point.kind {
        PointKind::Spawn(spawn) | PointKind::HandleDropped { spawn, .. } => Some(spawn),
        _ => None,
    }
}
