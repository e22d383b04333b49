//! The results of the analysis, which the lints, the lock graph and audits query. For each
//! function, closure and async block, they list its events and the guards held at each event.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::base::locks::{Acquisition, BodyId};
use crate::base::span::Span;
use crate::syntax::ir::Name;

/// The kind of a body: a function, closure or async block.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize,
)]
pub enum BodyKind {
    /// A function or method.
    #[default]
    Function,
    /// An `async fn`, whose code runs when its future is polled.
    AsyncFunction,
    /// A closure.
    Closure,
    /// An async block or async closure.
    AsyncBlock,
}

/// The analysis results for one function, closure or async block.
#[derive(Clone, Debug)]
pub struct Body {
    /// The body's id.
    pub id: BodyId,
    /// The path of the function that is or contains this body, such as
    /// `crate_name::module::Type::function`.
    pub item: Name,
    /// The kind of body.
    pub kind: BodyKind,
    /// The enclosing body, for closures and async blocks.
    pub parent: Option<BodyId>,
    /// The span of the function including its signature, or of the closure or block.
    pub span: Span,
    /// `true` if the body is test code.
    pub is_test: bool,
    /// `true` if the body is in a `#[should_panic]` test, where the expected panic may come from
    /// the very call under test.
    pub is_to_panic: bool,
    /// The body's events in evaluation order: lock acquisitions, calls, awaits, spawns, and drops
    /// of futures and task handles.
    pub points: Vec<Point>,
}

/// A program point of interest and the guards held there.
#[derive(Clone, Debug)]
pub struct Point {
    /// The source location of the point.
    pub span: Span,
    /// The event at the point.
    pub kind: PointKind,
    /// The guards held just before the event, in order of acquisition.
    pub held: Vec<Held>,
    /// `true` if the point is inside a loop, so that it can be reached repeatedly.
    pub in_loop: bool,
}

/// A guard that is held at a point.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Held {
    /// The call that acquired the guard. The lock is named as this function sees it, with arguments
    /// in place of a callee's parameters.
    pub acquisition: Arc<Acquisition>,
    /// `true` if the guard is held on every path to the point.
    pub must: bool,
    /// The variable that owns the guard; `None` for a temporary.
    pub variable: Option<Name>,
    /// The calls that returned the guard to this function, outermost first. Empty if this function
    /// acquired the lock itself.
    pub chain: Vec<ChainStep>,
    /// The construct, such as a `match`, that keeps this temporary guard alive although no usable
    /// value borrows from the guard.
    pub extended_by: Option<Construct>,
    /// The construct that keeps this temporary guard alive, whether or not the guard is needed.
    pub kept_by: Option<Kept>,
    /// The guard's argument position, if it is moved into the call at the point.
    pub argument: Option<u32>,
    /// `true` if `variable` is a suspended future that nothing polls here, and that holds the lock
    /// or is queued for it. Such an entry only appears where the same lock is acquired again.
    pub is_parked: bool,
}

/// A construct that keeps a temporary alive, and for how long.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Kept {
    /// The construct.
    pub construct: Construct,
    /// The line on which the construct ends.
    pub until_line: u32,
}

/// A construct that keeps the temporaries of one of its operands alive.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Construct {
    /// A `match` keeps its scrutinee's temporaries alive through all arms.
    Match,
    /// A `match` keeps its scrutinee's temporaries alive through an arm that binds no borrow of
    /// them.
    Arm,
    /// An `if let`, or a `let` in a match guard, keeps its scrutinee's temporaries alive through
    /// the branches.
    IfLet,
    /// Before edition 2024, an `if let` keeps its scrutinee's temporaries alive through the `else`
    /// block, although nothing is bound there.
    Else,
    /// A `while let` keeps its scrutinee's temporaries alive through the loop body.
    WhileLet,
    /// A `for` loop keeps the iterated expression's temporaries alive until it ends.
    For,
    /// A call keeps an argument's temporaries alive while the function runs.
    Argument,
    /// A method call keeps the receiver's temporaries alive while the method runs.
    Receiver,
    /// A block keeps its tail expression's temporaries alive while its variables are dropped.
    Tail,
}

/// One call on the way from a function to a lock acquisition in one of its callees.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ChainStep {
    /// The source location of the call.
    pub span: Span,
    /// Path of the function that contains the call.
    pub item: Name,
    /// Path of the function called.
    pub callee: Name,
}

/// The event that happens at a point.
#[derive(Clone, Debug)]
pub enum PointKind {
    /// A lock is acquired here.
    Acquire(Arc<Acquisition>),
    /// A call runs here: of a function, a closure or a polled future. The callee may be in the
    /// workspace or in another crate.
    Call(Call),
    /// The task may suspend here. The span covers the whole awaited expression. An `.await` that is
    /// known to be ready immediately is not recorded.
    Await {
        /// The location of the `await` keyword or the polling macro. A long method chain may start
        /// several lines earlier.
        at: Span,
    },
    /// A task or thread starts here.
    Spawn(Spawn),
    /// A guard is acquired here and bound to `_`, so it is dropped at the end of the statement.
    GuardDiscarded(Held),
    /// A future created by an `async fn` is dropped here without having been polled.
    FutureDropped {
        /// The path of the function that created the future.
        callee: Name,
        /// The location where the future was created.
        made: Span,
    },
    /// A task handle is dropped here and was never joined, awaited, aborted or stored.
    HandleDropped {
        /// The spawn that returned the handle.
        spawn: Spawn,
        /// The location where the task was spawned.
        spawned: Span,
        /// The variable that held the handle, such as `_task`.
        variable: Option<Name>,
    },
}

/// A call and its possible targets.
#[derive(Clone, Debug)]
pub struct Call {
    /// The callee's name as written, for display.
    pub name: Name,
    /// Canonical path of the callee where it is known, also outside the workspace
    /// (`tokio::time::sleep`).
    pub path: Option<Name>,
    /// Bodies of the workspace that may run.
    pub targets: Vec<BodyId>,
    /// The way in which the target was resolved.
    pub dispatch: Dispatch,
    /// `true` if the call runs under a timeout, so none of its waits lasts forever.
    pub is_bounded: bool,
    /// The branch of a `join!` or similar combinator that the call runs in.
    pub branch: Option<Branch>,
    /// The workspace's closures and functions that are passed to an unknown callee. The callee may
    /// run them at any time and on any thread.
    pub handed: Box<[BodyId]>,
}

/// One of several futures that a task polls concurrently. Each can make progress while the others
/// wait.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Branch {
    /// The number of the `join!` or similar combinator within its function, closure or async block.
    pub join: u16,
    /// The index of the branch within the join.
    pub at: u16,
}

impl Branch {
    /// The value of `at` that stands for any number of concurrent futures, as in `join_all`.
    pub(crate) const MANY: u16 = u16::MAX;

    /// Returns `true` if the two branches are polled concurrently.
    pub(crate) fn is_concurrent_with(self, other: Branch) -> bool {
        self.join == other.join && (self.at != other.at || self.at == Branch::MANY)
    }
}

/// The way in which a call's target was resolved.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Dispatch {
    /// One function of the workspace.
    Direct,
    /// One of several implementations of a trait method. Also used for a closure that an unknown
    /// external function is assumed to call.
    Trait,
    /// The `Drop` implementation of a value that is dropped here.
    Drop,
    /// A function outside the workspace.
    Outside,
    /// The target is unknown.
    Unknown,
}

/// A started task or thread.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Spawn {
    /// The spawning function, such as `tokio::spawn`.
    pub function: Name,
    /// The body that runs, when it is known.
    pub body: Option<BodyId>,
    /// The kind of value that the task's handle yields.
    pub output: TaskOutput,
    /// `true` if the body contains an infinite loop: a `loop` without `break` or `return`.
    pub runs_forever: bool,
    /// `true` if the body contains any loop.
    pub loops: bool,
}

/// The kind of a task's output, which determines what is lost if its handle is dropped.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum TaskOutput {
    /// `()` or `!`.
    Unit,
    /// A `Result`: an error would be lost.
    Result,
    /// Any other value.
    Value,
    /// The output type is unknown.
    Unknown,
}

/// A lock acquisition that happens at one point of a function, either directly or inside a call.
#[derive(Clone, Debug)]
pub struct Effect {
    /// The lock acquisition. The lock is named as the outermost caller sees it, with its arguments
    /// in place of the callees' parameters.
    pub acquisition: Arc<Acquisition>,
    /// The calls that lead to the lock acquisition, outermost first. Empty if no call is involved.
    pub chain: Vec<ChainStep>,
    /// The assumption under which the lock is acquired, for example that a trait call runs this
    /// particular implementation.
    pub assumed: Option<Assumption>,
    /// Path of the function that contains the acquisition.
    pub item: Name,
    /// One bit for each guard argument that the callee releases before it acquires the lock.
    pub ended: u32,
}

impl Effect {
    /// Returns `true` if the caller's guard `held` is still held when this lock is acquired. It is
    /// not if the guard was passed to the callee and dropped there.
    #[must_use]
    pub fn is_under(&self, held: &Held) -> bool {
        held.argument
            .is_none_or(|argument| self.ended & bit(argument) == 0)
    }

    /// Returns the source location in the outermost function: the lock call itself, or the call
    /// that leads to it.
    #[must_use]
    pub fn begins_at(&self) -> Span {
        self.chain
            .first()
            .map_or(self.acquisition.span, |step| step.span)
    }
}

/// An assumption that a result depends on, because the source code alone does not prove it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Assumption {
    /// A trait method call runs this particular implementation, out of several
    /// ([`Dispatch::Trait`]).
    TraitDispatch,
    /// A `Drop` implementation locks the same object that the caller uses. If the dropped value is
    /// shared, it is also assumed to be the last reference.
    Dropped,
    /// A trait has a method that returns a guard, and the type that implements the trait is assumed
    /// to be a lock.
    TraitLock,
}

impl Assumption {
    /// Returns a description of the assumption, as a lower-case fragment.
    #[must_use]
    pub fn text(self) -> &'static str {
        match self {
            Assumption::TraitDispatch => "this implementation of the trait is the one that runs",
            Assumption::Dropped => {
                "the dropped value refers to the same lock, and no other `Arc` or `Rc` keeps \
                 it alive"
            }
            Assumption::TraitLock => "the type that implements the trait is a lock",
        }
    }
}

impl Acquisition {
    /// Returns the assumption that the acquisition depends on, if any.
    #[must_use]
    pub fn assumption(&self) -> Option<Assumption> {
        self.assumed.then_some(Assumption::TraitLock)
    }
}

/// The number of parameters that fit in the bit sets. Real functions have fewer.
pub(crate) const MAX_PARAMS: u32 = 32;

/// Returns the bit for a parameter or argument position, or 0 if it is out of range.
pub(crate) fn bit(at: u32) -> u32 {
    if at < MAX_PARAMS { 1 << at } else { 0 }
}

impl Body {
    /// Returns `true` if the point at `first_idx` is evaluated before that at `second_idx`, in the
    /// first turn of any loop. The indices alone do not tell, because the points of a loop may be
    /// listed after those that follow it.
    pub(crate) fn is_before(&self, first_idx: usize, second_idx: usize) -> bool {
        match (self.points.get(first_idx), self.points.get(second_idx)) {
            (Some(first), Some(second)) if first.in_loop || second.in_loop => {
                (first.span.range.end, first_idx) < (second.span.range.end, second_idx)
            }
            _ => first_idx < second_idx,
        }
    }
}

impl Point {
    /// Returns the only body that the call at this point can run.
    #[must_use]
    pub fn certain_target(&self) -> Option<BodyId> {
        match &self.kind {
            PointKind::Call(call) if call.dispatch == Dispatch::Direct => match call.targets[..] {
                [only] => Some(only),
                _ => None,
            },
            _ => None,
        }
    }
}
