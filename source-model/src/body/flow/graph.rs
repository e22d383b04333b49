//! The control-flow graph of one body: operations on guards, futures and handles, in evaluation
//! order.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::base::locks::{AccessPath, Acquisition, BodyId, LockClass, Projection};
use crate::base::span::Span;
use crate::body::constructions::Construction;
use crate::body::facts::{BodyKind, Branch, Dispatch, Spawn};
use crate::body::flow::extensions::Extension;
use crate::body::flow::tuples::Position;
use crate::body::flow::value_facts::{Claim, Fact, Given};
use crate::body::typed::ExprId;
use crate::syntax::ir::Name;
use crate::types::drops::Glue;

/// A variable or temporary that can own guards, futures or task handles.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct SlotId(pub(crate) u32);

/// The slot that a body's result is moved to.
pub(crate) const RESULT: SlotId = SlotId(0);

/// The location that an expression denotes, in enough detail to identify a lock.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Place {
    pub(crate) path: Option<AccessPath>,
    pub(crate) class: Option<LockClass>,
}

/// A resource: a tracked value whose drop matters.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Resource {
    /// A lock guard. If `fallible`, as for `try_lock`, the guard may be absent until a pattern or
    /// `unwrap` shows that it is present.
    Guard {
        acquisition: Arc<Acquisition>,
        fallible: bool,
    },
    /// A future that has not been polled. It is ignored if any function or closure in `made_by`
    /// does more than create the future, because the work may already have started.
    Future {
        callee: Name,
        made: Span,
        made_by: Vec<BodyId>,
    },
    /// A suspended `lock()` future that keeps its position in the queue of an async lock.
    Queued { acquisition: Arc<Acquisition> },
    /// A guard that the function receives as a parameter.
    Given { param: u32 },
    /// A value whose drop runs a closure. If that `takes_guards`, it releases those in the value.
    Deferred {
        closure: BodyId,
        made: Span,
        takes_guards: bool,
    },
    /// The handle of a task.
    Handle { spawn: Spawn, spawned: Span },
    /// A value whose drop runs the `Drop` implementations in `glue`. An implementation that is not
    /// marked `present` only runs if a function in `out_of` returns a value that has it. `made` is
    /// where the value was created.
    Value {
        glue: Vec<Glue>,
        out_of: Vec<BodyId>,
        made: Span,
    },
}

impl Resource {
    /// Returns the `Drop` implementations that run when the resource is dropped.
    pub(crate) fn glue(&self) -> &[Glue] {
        match self {
            Resource::Value { glue, .. } => glue,
            _ => &[],
        }
    }
}

/// A call in the control-flow graph, with its possible callees and the locations of its arguments.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct RawCall {
    pub(crate) span: Span,
    pub(crate) name: Name,
    pub(crate) path: Option<Name>,
    pub(crate) targets: Vec<BodyId>,
    pub(crate) dispatch: Dispatch,
    /// `true` if the call runs under a timeout.
    pub(crate) is_bounded: bool,
    /// `true` if code other than `targets` may run, such as an implementation outside the
    /// workspace.
    pub(crate) is_open: bool,
    /// The branch of a `join!` or similar combinator that the call runs in.
    pub(crate) branch: Option<Branch>,
    /// The locations of the receiver and the arguments, in the order of the callee's parameters.
    pub(crate) args: Vec<Place>,
    /// Arguments that the callee may call or poll, by position.
    pub(crate) passed: Vec<(u32, Runnable)>,
    /// Set if the callee is a parameter, in which case the caller of this function decides what
    /// runs.
    pub(crate) through: Option<ParamCall>,
    /// Statically known properties of the arguments, such as "the second is `None`".
    pub(crate) given: Given,
}

/// A value that runs code when it is called or polled.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Runnable {
    /// A closure or function, with the body of the future that it returns.
    Body {
        call: Option<BodyId>,
        poll: Option<BodyId>,
    },
    /// A future, represented by the call that polling it performs.
    Future(Box<RawCall>),
    /// A closure or future that the current function received as a parameter and passes on.
    Param(ParamRef),
    /// A struct whose field of this name holds a closure or function.
    Field(Name, BodyId),
}

/// A parameter of a body.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct ParamRef {
    pub(crate) body: BodyId,
    pub(crate) index: u32,
}

/// A call or poll of a parameter.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct ParamCall {
    pub(crate) param: ParamRef,
    /// `true` if the parameter is polled as a future, `false` if it is called.
    pub(crate) polls: bool,
    /// The field of the parameter that is called, if it is a struct.
    pub(crate) field: Option<Name>,
}

/// An operation in a basic block.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Op {
    /// A lock is acquired, and `slot` owns the guard. If `slot` is `None`, the lock is released
    /// when the call returns.
    Acquire { resource: u32, slot: Option<SlotId> },
    /// A call. Guards that it returns move to `result`.
    Call {
        call: Box<RawCall>,
        result: Option<SlotId>,
    },
    /// An await. If `polls` is not empty, it lists all the async code that is polled here. The task
    /// then only suspends if some of that code suspends.
    Await {
        span: Span,
        at: Span,
        polls: Box<[BodyId]>,
    },
    /// The future of `call` stays suspended. The locks that it holds or is queued for move to
    /// `slot`.
    Park { call: Box<RawCall>, slot: SlotId },
    /// The guards that `call` has returned to an enclosing body move into this one.
    Inherit { call: Box<RawCall>, slot: SlotId },
    /// The guards that `call` has stored through its `&mut` argument move to `slot`.
    Stored {
        call: Box<RawCall>,
        argument: u32,
        slot: SlotId,
    },
    /// The content of the slot enters or leaves a `ManuallyDrop`.
    Manual { slot: SlotId, is_manual: bool },
    /// The slot may or may not own its content.
    Doubt { slot: SlotId },
    /// Unanalysed code, which may suspend the task.
    Unread,
    /// A moment of an expression of the typed body. After it, `owners` lists the variables and
    /// temporaries that own its value.
    Mark {
        expr: ExprId,
        moment: Moment,
        owners: Box<[SlotId]>,
    },
    /// A task starts.
    Spawn { spawn: Box<Spawn>, span: Span },
    /// The variable or temporary `slot` receives a tracked value, such as a future or task handle.
    /// No lock is acquired.
    Make { resource: u32, slot: SlotId },
    /// The content of `from` moves to `to`.
    Move { from: SlotId, to: SlotId },
    /// One unknown element of the content of `from` moves to `to`.
    MoveElement { from: SlotId, to: SlotId },
    /// A tuple element is split off. `to` receives the tracked values at `position` in `from`. It
    /// may also own any value in `from` whose position is unknown.
    Share {
        from: SlotId,
        to: SlotId,
        position: Option<Position>,
    },
    /// The slot's content is now at `position` of a tuple, or at an unknown position if that is
    /// `None`.
    Pack {
        slot: SlotId,
        position: Option<Position>,
    },
    /// The tuple in `slot` is destructured, and only one element owns a tracked value. From now on,
    /// `slot` stands for that element.
    Unpack { slot: SlotId },
    /// A guard that was passed to a call moves to the call's result. `given` holds the callee and
    /// the guard's argument position, if there is only one possible callee.
    HandBack {
        from: SlotId,
        to: SlotId,
        given: Option<(BodyId, u32)>,
    },
    /// Removes the values with a `Drop` implementation from `slot`, which holds a call's result.
    /// That result can only hold guards, so the callee must have kept the other values.
    KeepOnlyGuards { slot: SlotId },
    /// A tracked `bool` variable is assigned. `None` means an unknown value.
    SetFlag { flag: u32, value: Option<bool> },
    /// The branch taken implies the value of a tracked `bool` variable.
    LearnFlag { flag: u32, value: bool },
    /// A pattern or condition shows that the variable or temporary `slot` is `None`. If `slot` is
    /// certain to own a guard, this path cannot be taken.
    Absent { slot: SlotId },
    /// The slot's content was cloned, so an `Arc` in it is no longer the last reference.
    /// `is_shared` is `true` if the slot itself is an `Arc` or `Rc`.
    Cloned { slot: SlotId, is_shared: bool },
    /// The slot owns nothing on this path, for example because a `Result` is `Err`. Unlike
    /// `Absent`, this never makes the path infeasible.
    Empty { slot: SlotId },
    /// The slot goes out of scope.
    Drop { slot: SlotId },
    /// A value that other code stored is dropped, because its location is overwritten or its
    /// container is cleared. Nothing is dropped if `place` is known to be empty.
    DropOld {
        resource: u32,
        place: Option<Box<AccessPath>>,
    },
    /// The slot's content is bound to `_`, so it is dropped unused at the end of the statement.
    /// `calls` are the calls that produced it.
    Discard { slot: SlotId, calls: Vec<Span> },
    /// Ownership of the content passes to other code. It is no longer held here, but does not count
    /// as dropped.
    Consume { slot: SlotId },
    /// A future or handle was polled, joined or borrowed, so its drop is not reported.
    Use { slot: SlotId },
    /// The branch taken implies a fact about a value.
    Learn { fact: Box<Fact> },
    /// The location `place` is assigned. `becomes` describes the new value, such as "is `None`", if
    /// the right side reveals it.
    Assigned {
        place: Box<AccessPath>,
        becomes: Option<Claim>,
    },
    /// The guard in the slot is present, because a pattern matched or `unwrap` returned.
    Confirm { slot: SlotId },
    /// A pattern did not match, so an optional guard in `slot`, such as one from `try_lock`, is
    /// absent.
    Refute { slot: SlotId },
    /// The future parked in `slot` was never polled, and so holds nothing, if the async code in
    /// `ahead` completes without suspending.
    Overtaken { slot: SlotId, ahead: Box<[BodyId]> },
}

/// A moment in the evaluation of an expression.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Moment {
    Before,
    /// The end of a block's code, where its variables still live.
    BeforeDrops,
    After,
}

/// A straight-line sequence of operations.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct BasicBlock {
    pub(crate) ops: Vec<(Op, bool)>,
    pub(crate) successors: Vec<u32>,
}

/// The control-flow graph of a function, closure or async block, before the held guards are
/// computed.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct RawBody {
    pub(crate) id: BodyId,
    pub(crate) item: Name,
    pub(crate) kind: BodyKind,
    pub(crate) parent: Option<BodyId>,
    pub(crate) span: Span,
    pub(crate) is_test: bool,
    pub(crate) is_to_panic: bool,
    pub(crate) blocks: Vec<BasicBlock>,
    /// The variable name of each slot, or `None` for a temporary.
    pub(crate) slot_names: Vec<Option<Name>>,
    /// The first slot of each variable that hides another.
    pub(crate) shadows: Vec<SlotId>,
    pub(crate) resources: Vec<Resource>,
    /// Expressions whose temporaries an enclosing construct keeps alive.
    pub(crate) extensions: Vec<Extension>,
    pub(crate) has_loop: bool,
    pub(crate) runs_forever: bool,
    /// The calls and acquisitions whose futures a `block_on` runs.
    pub(crate) blocked_on: Vec<Span>,
    /// The body that runs when the returned future is polled, or the closure called.
    pub(crate) yields: Option<BodyId>,
    /// `true` if the declared return type cannot hold a guard, so no guard escapes the body.
    pub(crate) keeps_guards: bool,
    /// The slots of the guards that are stored through `&mut` parameters, by parameter.
    pub(crate) borrowed_params: Vec<(u32, SlotId)>,
    /// `true` if the body does nothing but create the future that it returns.
    pub(crate) only_creates_future: bool,
    /// The objects that the body constructs.
    pub(crate) made: Vec<Construction>,
}

/// Returns the reachable blocks in reverse postorder: each block precedes its successors, except
/// along loop back edges.
pub(crate) fn reverse_postorder(body: &RawBody) -> Vec<u32> {
    let mut seen = vec![false; body.blocks.len()];
    let mut order = Vec::with_capacity(body.blocks.len());
    // Each entry: a block, and how many of its successors have been visited.
    let mut stack: Vec<(u32, usize)> = vec![(0, 0)];
    seen[0] = true;

    while let Some((block, visited)) = stack.pop() {
        match body.blocks[block as usize]
            .successors
            .iter()
            .rev()
            .nth(visited)
        {
            Some(next) => {
                stack.push((block, visited + 1));
                if !std::mem::replace(&mut seen[*next as usize], true) {
                    stack.push((*next, 0));
                }
            }
            None => order.push(block),
        }
    }

    order.reverse();
    order
}

impl Runnable {
    /// Returns the bodies that calling or polling this value may run.
    pub(crate) fn bodies(&self) -> Vec<BodyId> {
        match self {
            Runnable::Body { call, poll } => call.iter().chain(poll).copied().collect(),
            Runnable::Future(call) => call.targets.clone(),
            Runnable::Param(_) | Runnable::Field(..) => Vec::new(),
        }
    }
}

/// Returns `true` if the path is a variable followed only by field accesses. The analysis sees
/// every change to such a location.
pub(crate) fn is_plain(path: &AccessPath) -> bool {
    path.projections
        .iter()
        .all(|step| matches!(step, Projection::Field(_)))
}
