//! Tracks the variables that closures and async blocks capture. A guard that moves into a closure
//! or async block is held there, and no longer by the enclosing code.

use std::collections::BTreeSet;

use crate::base::ids::position;
use crate::base::locks::BodyId;
use crate::body::flow::build::{Builder, Capture, Pending, Value};
use crate::body::flow::graph::{Op, RawCall, Resource, SlotId};
use crate::types::{CallableTy, Ty};

/// A value that was moved into a closure or async block, as a capture or an argument.
#[derive(Debug)]
pub(crate) struct MovedIn {
    into: BodyId,
    /// The id of the variable that owns the value inside the closure or async block.
    slot: SlotId,
    from: BodyId,
    origins: Origins,
    /// `true` if the code of `into` holds the guards, and not the owner of the closure.
    is_held: bool,
}

/// The operations of a body from which a slot may have its guards.
#[derive(Clone, Debug)]
struct Origins {
    /// The slots that the guards may have passed through.
    slots: BTreeSet<SlotId>,
    guards: Vec<Resource>,
    /// The guard parameters, and the values with a `Drop` implementation.
    others: Vec<Resource>,
    calls: Vec<RawCall>,
    /// `true` if a guard may have been taken out or replaced on the way.
    is_doubtful: bool,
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
            if capture.is_changed {
                self.state_mut().changed.push(slot);
                // A caller only learns whether its guard is still there, and nothing of a doubt.
                let is_given = !self.is_proving()
                    && self
                        .origins(slot)
                        .others
                        .iter()
                        .any(|made| matches!(made, Resource::Given { .. }));
                self.op(if is_given {
                    Op::Empty { slot }
                } else {
                    Op::Doubt { slot }
                });
            }
            if is_move || capture.moves_out {
                self.move_in(slot, into, capture.own);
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

    /// Returns the guard that `slot` owns, if it has received exactly one so far.
    pub(super) fn only_guard_in(&self, slot: SlotId) -> Option<Resource> {
        let mut guards = self.origins(slot).guards;
        guards.pop().filter(|_| guards.is_empty())
    }

    fn origins(&self, slot: SlotId) -> Origins {
        let state = self.state();
        let ops = || {
            state
                .blocks
                .iter()
                .flat_map(|block| &block.ops)
                .map(|(op, _)| op)
        };
        let (mut slots, mut n_before) = (BTreeSet::from([slot]), 0);
        let mut is_doubtful = false;
        while slots.len() > n_before {
            n_before = slots.len();
            for op in ops().rev() {
                if let Op::Move { from, to }
                | Op::MoveElement { from, to }
                | Op::HandBack { from, to, .. }
                | Op::Share { from, to, .. } = op
                    && slots.contains(to)
                {
                    slots.insert(*from);
                    is_doubtful |= !matches!(op, Op::Move { .. });
                }
            }
        }

        let (mut guards, mut others, mut calls) = (Vec::new(), Vec::new(), Vec::new());
        for op in ops() {
            match op {
                Op::Acquire {
                    resource,
                    slot: Some(slot),
                }
                | Op::Make { resource, slot }
                    if slots.contains(slot) =>
                {
                    match &state.resources[*resource as usize] {
                        made @ Resource::Guard { .. } => guards.push(made.clone()),
                        made @ (Resource::Given { .. } | Resource::Value { .. }) => {
                            others.push(made.clone())
                        }
                        _ => {}
                    }
                }
                Op::Call {
                    call,
                    result: Some(slot),
                } if slots.contains(slot) && call.targets.len() + call.given.yielding.len() > 0 => {
                    calls.push(RawCall::clone(call))
                }
                _ => {}
            }
        }
        is_doubtful |= state
            .changed
            .iter()
            .chain(&state.with_fields)
            .any(|slot| slots.contains(slot));
        Origins {
            slots,
            guards,
            others,
            calls,
            is_doubtful,
        }
    }

    pub(super) fn has_captured_guard(&self, closure: BodyId) -> bool {
        self.moved_in
            .iter()
            .any(|moved| moved.into == closure && !moved.origins.guards.is_empty())
    }

    fn move_in(&mut self, from: SlotId, into: BodyId, slot: SlotId) {
        let origins = self.origins(from);
        self.moved_in.push(MovedIn {
            into,
            slot,
            from: self.state().id,
            origins,
            is_held: false,
        });
    }

    /// Moves the guards of `argument` into the parameter `at` of a closure, which then decides when
    /// they are released. Returns `false` if the closure keeps them to its end, or returns them.
    pub(super) fn pass_to_closure(
        &mut self,
        argument: &Value,
        closure: &CallableTy,
        at: usize,
    ) -> bool {
        let Some((into, &slot)) = closure
            .body
            .and_then(|body| Some((body, self.moved_params.get(&(body, at))?)))
        else {
            return false;
        };
        if self.carries_guard(&closure.ret) {
            return false;
        }
        let n_before = self.moved_in.len();
        argument
            .slots()
            .into_iter()
            .for_each(|from| self.move_in(from, into, slot));
        self.moved_in[n_before..]
            .iter_mut()
            .for_each(|moved| moved.is_held = true);
        self.give_to(into, argument);
        true
    }

    /// Marks the guards that moved into the closure or async block `into` as held from its first
    /// statement. Used if `into` is spawned as a task or releases the guards itself.
    pub(super) fn hold_from_start(&mut self, into: BodyId) {
        self.moved_in
            .iter_mut()
            .for_each(|moved| moved.is_held |= moved.into == into);
    }

    /// Adds the guards that they hold from their start to the finished closures and async blocks.
    pub(super) fn add_moved_guards(&mut self) {
        let follows_values = !self.is_proving();
        let mut all = std::mem::take(&mut self.moved_in);
        all.retain(|moved| moved.is_held);
        // An enclosing body has a lower number, so its own origins are complete first.
        all.sort_by_key(|moved| moved.into);
        for at in 0..all.len() {
            let (
                earlier,
                [
                    MovedIn {
                        into,
                        slot,
                        from,
                        origins,
                        ..
                    },
                    ..,
                ],
            ) = all.split_at_mut(at)
            else {
                break;
            };
            for outer in earlier
                .iter()
                .filter(|outer| outer.into == *from && origins.slots.contains(&outer.slot))
            {
                origins.guards.extend(outer.origins.guards.iter().cloned());
                origins.calls.extend(outer.origins.calls.iter().cloned());
                origins.is_doubtful |= outer.origins.is_doubtful;
            }

            let (body, slot) = (&mut self.done[into.part as usize], *slot);
            let mut ops = Vec::from_iter(origins.calls.iter().map(|call| Op::Inherit {
                call: Box::new(call.clone()),
                slot,
            }));
            let is_sole_owner = |made: &&Resource| {
                follows_values
                    && !origins.is_doubtful
                    && matches!(made, Resource::Value { glue, .. } if glue.iter().all(|glue| !glue.shared))
            };
            for only in only(&origins.guards)
                .into_iter()
                .chain(only(&origins.others).filter(is_sole_owner))
            {
                ops.push(Op::Make {
                    resource: position(body.resources.len()),
                    slot,
                });
                body.resources.push(only.clone());
            }
            ops.extend(origins.is_doubtful.then_some(Op::Doubt { slot }));
            body.blocks[0]
                .ops
                .splice(..0, ops.into_iter().map(|op| (op, false)));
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
            boxed if self.is_box(boxed) => self.closure_in(value).or(of_call),
            _ => of_call,
        };
        if let Some(body) = body.filter(|body| self.once.contains(body)) {
            self.give_to(body, value);
        }
    }

    /// Gives up a value that the closure `into` takes. If the closure forgets what it takes, the
    /// guards may stay held.
    fn give_to(&mut self, into: BodyId, value: &Value) {
        let leaks = |moved: &MovedIn| self.leaked.contains(&(into, moved.slot));
        let mut taken = self
            .moved_in
            .iter()
            .filter(|moved| moved.into == into)
            .peekable();
        if taken.peek().is_some()
            && taken.all(leaks)
            && let Some(slot) = self.forget(std::slice::from_ref(value))
        {
            self.op(Op::Doubt { slot });
        } else {
            self.consume(value);
        }
    }

    /// Records the slots of the current closure whose content may be forgotten.
    pub(super) fn note_leaks(&mut self) {
        let state = self.state();
        let leaked = Vec::from_iter(
            state
                .forgotten
                .iter()
                .flat_map(|slot| self.origins(*slot).slots)
                .map(|slot| (state.id, slot)),
        );
        self.leaked.extend(leaked);
    }
}

fn only(resources: &[Resource]) -> Option<&Resource> {
    resources.first().filter(|_| resources.len() == 1)
}
