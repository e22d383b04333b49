//! The control-flow graph of one body: operations on guards, futures and handles, in evaluation order.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::drops::Glue;
use crate::facts::{BodyKind, Branch, Dispatch, Spawn};
use crate::flow::extensions::Extension;
use crate::flow::given::{Claim, Fact, Given};
use crate::flow::tuples::Position;
use crate::ir::Name;
use crate::locks::{AccessPath, Acquisition, BodyId, LockClass};
use crate::objects::Construction;
use crate::span::Span;

/// A place that can own guards, futures or handles: a variable or a temporary.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct SlotId(pub(crate) u32);

/// The slot that a body's result is moved to.
pub(crate) const RESULT: SlotId = SlotId(0);

/// What an expression denotes, as far as lock identity goes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Place {
    pub(crate) path: Option<AccessPath>,
    pub(crate) class: Option<LockClass>,
}

/// Something whose drop matters.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Token {
    /// A guard. `fallible`: it may be absent (`Option<Guard>`), until a pattern or `unwrap` has shown it.
    Guard {
        acquisition: Arc<Acquisition>,
        fallible: bool,
    },
    /// A future that nobody has polled.
    Future { callee: Name, made: Span },
    /// A guard that the function is given by a parameter.
    Given { param: u32 },
    /// The handle of a task.
    Handle { spawn: Spawn, spawned: Span },
    /// A value whose `Drop` implementations run when it goes, and where it was made. What is not known to be there is
    /// there if one of the bodies that it came `out_of` hands it out.
    Value {
        glue: Vec<Glue>,
        out_of: Vec<BodyId>,
        made: Span,
    },
}

impl Token {
    /// The `Drop` implementations that run when it goes.
    pub(crate) fn glue(&self) -> &[Glue] {
        match self {
            Token::Value { glue, .. } => glue,
            _ => &[],
        }
    }
}

/// A call: what may run, and on which places.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct RawCall {
    pub(crate) span: Span,
    pub(crate) name: Name,
    pub(crate) path: Option<Name>,
    pub(crate) targets: Vec<BodyId>,
    pub(crate) dispatch: Dispatch,
    /// Whether a timeout ends the call.
    pub(crate) is_bounded: bool,
    /// Whether something else than the targets may run: an implementation that is not in the workspace.
    pub(crate) is_open: bool,
    /// The branch of a `join!` or the like that it is.
    pub(crate) branch: Option<Branch>,
    /// Places of the receiver and arguments, in order of the callee's parameters.
    pub(crate) args: Vec<Place>,
    /// Arguments that the callee may call or poll, by position.
    pub(crate) passed: Vec<(u32, Runnable)>,
    /// The callee is a parameter: whoever calls this function says what runs.
    pub(crate) through: Option<Through>,
    /// What is known of the arguments.
    pub(crate) given: Given,
}

/// Something that runs when someone calls or polls it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Runnable {
    /// A closure or function, and the future that calling it makes.
    Body {
        call: Option<BodyId>,
        poll: Option<BodyId>,
    },
    /// A future, as the call that polling it is.
    Future(Box<RawCall>),
    /// A parameter, handed on.
    Param(ParamRef),
}

/// A parameter of a body.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct ParamRef {
    pub(crate) body: BodyId,
    pub(crate) index: u32,
}

/// A call or poll of a parameter.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct Through {
    pub(crate) param: ParamRef,
    /// The future is polled; else the parameter is called.
    pub(crate) polls: bool,
}

/// An operation.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Op {
    /// A lock is acquired. Without a slot it is released when the call returns.
    Acquire { token: u32, slot: Option<SlotId> },
    /// A call runs; guards that it returns go to `result`.
    Call {
        call: Box<RawCall>,
        result: Option<SlotId>,
    },
    /// The task may suspend: where `polls` are all that it runs here, only if one of them does.
    Await {
        span: Span,
        at: Span,
        polls: Box<[BodyId]>,
    },
    /// Code that was not read: it may suspend the task.
    Unread,
    /// An expression of the trace begins; or it ends, with the slots that own its value.
    Mark {
        expr: usize,
        owners: Option<Box<[SlotId]>>,
    },
    /// A task starts.
    Spawn { spawn: Box<Spawn>, span: Span },
    /// A future or handle comes to be in a slot.
    Make { token: u32, slot: SlotId },
    /// The content of `from` moves to `to`, which owned nothing that survives.
    Move { from: SlotId, to: SlotId },
    /// One element of the content of `from` moves to `to`: which one is not known.
    MoveElement { from: SlotId, to: SlotId },
    /// `to` owns what `from` has at a position of a tuple, and may own whatever has no known position.
    Share {
        from: SlotId,
        to: SlotId,
        position: Option<Position>,
    },
    /// The content lies at a position of a tuple from here on; without one, anywhere in its value.
    Pack {
        slot: SlotId,
        position: Option<Position>,
    },
    /// The slot stands for the only element of its tuple that owns anything.
    Unpack { slot: SlotId },
    /// A guard that a call was given moves to its result: `given` is the only callee, and which argument it was.
    HandBack {
        from: SlotId,
        to: SlotId,
        given: Option<(BodyId, u32)>,
    },
    /// Values with a `Drop` have stayed with a callee: its result has room for their guards alone.
    Shed { slot: SlotId },
    /// A flag gets a value, or one that is not known.
    SetFlag { flag: u32, value: Option<bool> },
    /// A branch was taken that shows the value of a flag.
    LearnFlag { flag: u32, value: bool },
    /// The slot owns nothing on this path: the pattern or condition says so.
    Absent { slot: SlotId },
    /// What the slot owns was cloned: from here on an `Arc` in it is not the last one. `is_shared`: the slot is one.
    Cloned { slot: SlotId, is_shared: bool },
    /// The slot owns nothing on this path, which can be taken whatever is known of it: a result is an error.
    Empty { slot: SlotId },
    /// The slot goes out of scope.
    Drop { slot: SlotId },
    /// What was put elsewhere into a place, or into what a call works on, goes: unless it is known to be empty.
    DropOld {
        token: u32,
        place: Option<Box<AccessPath>>,
    },
    /// The content is what `_` was given: nobody names it, and the end of the statement drops it. It came of `calls`.
    Discard { slot: SlotId, calls: Vec<Span> },
    /// The content is handed to someone else: released here, and not lost.
    Consume { slot: SlotId },
    /// A future or handle was polled, joined or lent; its drop means nothing.
    Use { slot: SlotId },
    /// A branch was taken that shows something of a value.
    Learn { fact: Box<Fact> },
    /// A place was assigned to, and what it is now, if the right side says it.
    Assigned {
        place: Box<AccessPath>,
        becomes: Option<Claim>,
    },
    /// The guard in the slot is there (a pattern matched, `unwrap` returned).
    Confirm { slot: SlotId },
    /// A fallible guard in the slot is not there (the pattern did not match).
    Refute { slot: SlotId },
}

/// A straight run of operations.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct BasicBlock {
    pub(crate) ops: Vec<(Op, bool)>,
    pub(crate) successors: Vec<u32>,
}

/// A body, lowered.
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
    /// Names of slots that are variables.
    pub(crate) slot_names: Vec<Option<Name>>,
    pub(crate) tokens: Vec<Token>,
    /// Temporaries that outlive their purpose.
    pub(crate) extensions: Vec<Extension>,
    pub(crate) has_loop: bool,
    pub(crate) runs_forever: bool,
    /// What polling the future that it returns runs.
    pub(crate) yields: Option<BodyId>,
    /// Whether its declared type has no room for a guard: what it holds ends with it.
    pub(crate) keeps_guards: bool,
    /// What is constructed in it.
    pub(crate) made: Vec<Construction>,
}

/// The blocks that the first one leads to, each before its successors but for loops.
pub(super) fn reverse_postorder(body: &RawBody) -> Vec<u32> {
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
