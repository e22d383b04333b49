//! Tracks the variables that closures and async blocks capture. A guard that moves into a closure
//! or async block is held there, and no longer by the enclosing code.

use std::collections::BTreeSet;

use crate::base::ids::position;
use crate::base::locks::BodyId;
use crate::body::flow::build::{Builder, Capture, Pending, Value};
use crate::body::flow::graph::{Op, Resource, SlotId};
use crate::types::Ty;

/// A guard that was moved into a closure or async block.
#[derive(Debug)]
pub(crate) struct MovedIn {
    into: BodyId,
    /// The id of the variable that owns the guard inside the closure or async block.
    slot: SlotId,
    guard: Resource,
}

impl Builder<'_> {
    /// Moves or lends the captured variables to the closure or async block `into`. Returns a new
    /// temporary that owns the moved variables, if there are any.
    pub(super) fn capture_into(
        &mut self,
        into: BodyId,
        captures: &[Capture],
        is_move: bool,
    ) -> Option<SlotId> {
        let mut moved = Vec::new();
        for capture in captures {
            let slot = self.captured(capture.body, capture.slot);
            self.op(Op::Use { slot });
            if is_move || capture.moves_out {
                let guard = self.only_guard_in(slot);
                self.moved_in.extend(guard.map(|guard| MovedIn {
                    into,
                    slot: capture.own,
                    guard,
                }));
                moved.push(slot);
            }
        }

        if self.once.contains(&into) {
            self.hold_from_start(into);
        }

        if moved.is_empty() {
            return None;
        }
        let owner = self.new_temporary();
        for from in moved {
            self.op(Op::Move { from, to: owner });
        }
        Some(owner)
    }

    /// Returns the guard that `slot` owns. Returns `None` unless the slot has received exactly one
    /// tracked value so far, and that value is a guard.
    pub(super) fn only_guard_in(&self, slot: SlotId) -> Option<Resource> {
        let ops = || {
            self.state()
                .blocks
                .iter()
                .flat_map(|block| &block.ops)
                .map(|(op, _)| op)
        };

        let mut slots = BTreeSet::from([slot]);
        loop {
            let sources = ops().filter_map(|op| match op {
                Op::Move { from, to } if slots.contains(to) => Some(*from),
                _ => None,
            });
            let more: Vec<SlotId> = sources.filter(|from| !slots.contains(from)).collect();
            if more.is_empty() {
                break;
            }
            slots.extend(more);
        }

        let mut acquired = ops().filter_map(|op| match op {
            Op::Acquire {
                resource,
                slot: Some(slot),
            }
            | Op::Make { resource, slot }
                if slots.contains(slot) =>
            {
                Some(*resource)
            }
            _ => None,
        });
        let only = acquired.next().filter(|_| acquired.next().is_none())?;
        let resource = &self.state().resources[only as usize];
        matches!(resource, Resource::Guard { .. }).then(|| resource.clone())
    }

    /// Marks the guards that moved into the closure or async block `into` as held from its first
    /// statement. Used if `into` is spawned as a task or releases the guards itself.
    pub(super) fn hold_from_start(&mut self, into: BodyId) {
        let (here, others) = std::mem::take(&mut self.moved_in)
            .into_iter()
            .partition(|moved| moved.into == into);
        self.moved_in = others;
        let Some(body) = self.done.iter_mut().find(|body| body.id == into) else {
            return;
        };
        let here: Vec<MovedIn> = here;
        for MovedIn { slot, guard, .. } in here {
            body.resources.push(guard);
            let resource = position(body.resources.len() - 1);
            body.blocks[0]
                .ops
                .insert(0, (Op::Make { resource, slot }, false));
        }
    }

    /// Marks `value` as consumed by the current call or await, if it is a closure or async block
    /// that moves out of its captures.
    pub(super) fn consume_if_once(&mut self, value: &Value) {
        let of_call = match value.pending.as_deref() {
            Some(Pending::Call(call)) if call.targets.len() == 1 => Some(call.targets[0]),
            _ => None,
        };
        let body = match &value.ty {
            Ty::Callable(callable) => callable.body,
            Ty::Future(future) => future.runs.or(of_call),
            _ => of_call,
        };
        if body.is_some_and(|body| self.once.contains(&body)) {
            self.consume(value);
        }
    }
}
