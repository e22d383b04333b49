//! Moves guards, futures and task handles between slots, which are the variables and temporaries
//! that own them.
//!
//! Guards move between slots as follows:
//!
//! - `Some(g)`, `Box::new(g)`, `vec![g]` and a generic `Wrapper::new(g)` own the guard.
//! - Each part of a tuple, array or struct literal has its own slot, so `drop(holder.guard)`
//!   releases only that guard. Assigning to a field drops its old guard.
//! - `push` and `insert` move a guard into a collection, and `clear` drops it. `take`,
//!   `mem::replace` and `pop` move a guard out. If a collection had several, others may remain.
//! - A call's result receives the guards that the callee returns, and possibly guards passed to it.
//!   A passed guard is held until the callee drops it.
//! - A returned guard keeps its position in up to two nested tuples, even inside a `Result`,
//!   `Option` or future. In a struct, or at an unknown position, any part may own the guard.
//! - A generic workspace function that returns its closure's result returns the closure's guard.
//! - `ticket.into_permit()` may return the guards of `ticket`. The callee is responsible for
//!   running the `Drop` of `ticket`.
//! - A match arm holds no guard if its variants cannot contain one, as with `Poll::Ready(None)`.
//! - A `move` closure or async block takes the variable, or from edition 2021 only the named field.
//!   Passing the closure on, or awaiting the block, releases the guard.
//! - An optional guard exists in the branch that matched it (`if let Ok(g)`, `is_some()`), and
//!   after `unwrap`, `expect` or `?`.
//!
//! A type can own a guard if it is a known guard type, or has one in a field or type argument. A
//! reference owns nothing.

use crate::base::ids::{TypeId, position};
use crate::base::locks::BodyId;
use crate::body::flow::build::{Builder, Value};
use crate::body::flow::graph::{Op, Place, SlotId};
use crate::body::places::holder_of;
use crate::project::library_models::FnModel;
use crate::syntax::ir::{Expr, ExprKind, Name};
use crate::types::Ty;
use crate::types::index::FnData;

/// The owners that a variable consists of: one for the whole value, and one for each separately
/// tracked field or element.
type Owned = (Option<SlotId>, Vec<(Name, Value)>);

impl Value {
    /// Returns the separately tracked part with this name.
    pub(crate) fn part(&self, name: &Name) -> Option<&Value> {
        self.parts
            .iter()
            .find(|(known, _)| known == name)
            .map(|(_, part)| part)
    }

    /// Returns the value without ownership of its guards, futures and handles. Used for a
    /// reference, or where only the type matters.
    pub(crate) fn unowned(self) -> Value {
        Value {
            owner: None,
            parts: Vec::new(),
            ..self
        }
    }

    pub(crate) fn may_own(&self) -> bool {
        self.owner.is_some() || !self.parts.is_empty()
    }

    /// Returns every variable or temporary that owns the value or one of its parts.
    pub(crate) fn slots(&self) -> Vec<SlotId> {
        let parts = self.parts.iter().flat_map(|(_, part)| part.slots());
        self.owner.into_iter().chain(parts).collect()
    }
}

impl Builder<'_> {
    /// Returns the location of a new struct, derived from its only field through which a lock may
    /// be reachable. With several such fields, the location is unknown.
    pub(super) fn held_in<'v>(&self, fields: impl Iterator<Item = (Name, &'v Value)>) -> Place {
        let leads = |value: &Value| {
            let mut behind = self.index.derefs(&value.ty);
            behind.any(|at| matches!(&at, Ty::Adt(id, _) if !self.index.is_model_type(*id) || self.is_lock(*id)))
        };
        holder_of(
            fields
                .filter(|(_, value)| leads(value))
                .map(|(name, value)| (name, &value.place)),
        )
    }

    fn is_lock(&self, id: TypeId) -> bool {
        self.index.type_data(id).model.family.is_some()
    }

    /// Moves the guards, futures and handles in `value` to the variable or temporary `to`.
    pub(crate) fn move_to(&mut self, value: &Value, to: SlotId) {
        self.pack(value);
        for from in value.slots() {
            if from != to {
                self.op(Op::Move { from, to });
            }
        }
    }

    /// Passes ownership of the guards, futures and handles in `value` to code that is not tracked.
    pub(crate) fn consume(&mut self, value: &Value) {
        for slot in value.slots() {
            self.op(Op::Consume { slot });
        }
    }

    /// Drops a value that was passed to a function.
    pub(super) fn drop_argument(&mut self, value: &Value) {
        for slot in value.slots() {
            self.op(Op::Drop { slot });
            // Only the content of a `ManuallyDrop` is left.
            let to = self.slot_in(0, None);
            self.op(Op::Move { from: slot, to });
        }
    }

    /// Marks a value's futures and handles as used, because a borrower may poll or join them.
    pub(crate) fn lend(&mut self, value: &Value) {
        for slot in value.slots() {
            self.op(Op::Use { slot });
        }
    }

    /// Stores a value in the container `to`. The value's guards stay held, and its futures and
    /// handles count as used.
    pub(crate) fn store(&mut self, value: &Value, to: SlotId) {
        self.lend(value);
        self.move_to(value, to);
    }

    /// Moves the guards, futures and handles in `value` to new temporaries in the outer scope
    /// `scope`, so that they outlive the inner scopes.
    pub(crate) fn lift(&mut self, value: Value, scope: usize) -> Value {
        let mut scope = scope;
        while let Some(outer) = self.state().scopes[scope].redirect {
            scope = outer;
        }
        // Parts are dropped in order, but slots in reverse order.
        let mut parts = Vec::from_iter(
            value
                .parts
                .iter()
                .rev()
                .map(|(name, part)| (*name, self.lift(part.clone(), scope))),
        );
        parts.reverse();
        let Some(from) = value.owner else {
            return Value { parts, ..value };
        };
        let to = self.slot_in(scope, None);
        self.op(Op::Move { from, to });
        Value {
            owner: Some(to),
            parts,
            ..value
        }
    }

    /// Moves the guards, futures and handles in `value` into the variable `name`. Each separately
    /// tracked field gets its own owner, so that it can be moved out alone.
    pub(crate) fn move_into_variable(
        &mut self,
        name: &Name,
        value: &Value,
        ty: &Ty,
        is_mutable: bool,
    ) -> Owned {
        let mut parts = Vec::new();
        // Fields are dropped in order but slots in reverse order, so create the slots in reverse.
        for (part, inner) in value.parts.iter().rev() {
            let (owner, inner_parts) = self.move_into_variable(name, inner, &inner.ty, is_mutable);
            if owner.is_some() || !inner_parts.is_empty() {
                parts.push((
                    *part,
                    Value {
                        owner,
                        parts: inner_parts,
                        ..Value::of(inner.ty.clone())
                    },
                ));
            }
        }
        parts.reverse();

        if value.owner.is_none() && !parts.is_empty() {
            return (None, parts);
        }
        // `let mut slot = None;` may own a guard later.
        let may_own = self.owns(ty)
            || (is_mutable && self.is_optional(ty))
            || (value.owner.is_some() && is_open(ty));
        if !may_own || (value.owner.is_none() && matches!(ty, Ty::Ref(_))) {
            return (None, parts);
        }

        let slot = self.new_slot(Some(*name));
        if let Some(from) = value.owner {
            self.op(Op::Move { from, to: slot });
        }
        if self.surely_owns(ty) {
            self.op(Op::Confirm { slot });
        }
        (Some(slot), parts)
    }

    /// Returns the value of a variable declared in `body`, for use in the current closure or
    /// function. A variable from outside is captured. It then gets new ids in the closure, so that
    /// moves out of it are detected.
    pub(crate) fn view(&mut self, body: BodyId, value: Value) -> Value {
        if body == self.state().id {
            return value;
        }
        let owner = value.owner.map(|slot| self.captured(body, slot));
        let parts = value
            .parts
            .into_iter()
            .map(|(name, part)| (name, self.view(body, part)))
            .collect();
        Value {
            owner,
            parts,
            borrowed: None,
            ..value
        }
    }

    /// Captures the variable `slot` of the enclosing function or closure `body`, and returns its id
    /// in the current closure. All closures in between capture it too.
    pub(crate) fn captured(&mut self, body: BodyId, slot: SlotId) -> SlotId {
        if body == self.state().id {
            return slot;
        }
        for state in self
            .states
            .iter_mut()
            .rev()
            .take_while(|state| state.id != body)
        {
            if !state
                .captures
                .iter()
                .any(|(known, _)| *known == (body, slot))
            {
                // No scope drops this entry, because the closure value owns its captures.
                state.slot_names.push(None);
                state
                    .captures
                    .push(((body, slot), SlotId(position(state.slot_names.len() - 1))));
            }
        }
        let known = self
            .state()
            .captures
            .iter()
            .find(|(known, _)| *known == (body, slot));
        known.map_or(slot, |(_, captured)| *captured)
    }

    /// Lowers a library function that takes, stores or drops the content behind a reference
    /// argument, such as `Option::take` or `Vec::push`. Returns `None` for any other function. The
    /// inner `Option` is the owner of the result.
    pub(super) fn through_reference(
        &mut self,
        model: FnModel,
        values: &[Value],
    ) -> Option<Option<SlotId>> {
        if model.forget {
            return Some(self.forget(values));
        }

        let [first, rest @ ..] = values else {
            return None;
        };
        if model.put && model.replaces && !first.may_own() && first.borrowed.is_none() {
            // The destination is not tracked in this function, so the stored value counts as given
            // away.
            for value in rest {
                self.lend(value);
                self.consume(value);
            }
            return Some(None);
        }

        let content = first
            .borrowed
            .filter(|_| model.take || model.put || model.clear)?;
        let mut owner = None;
        if model.take || model.clear {
            self.state_mut().changed.push(content);
        }
        if model.take {
            let to = self.new_temporary();
            self.op(if model.element {
                Op::MoveElement { from: content, to }
            } else {
                Op::Move { from: content, to }
            });
            owner = Some(to);
        }
        if model.clear {
            self.op(Op::Drop { slot: content });
        }

        for value in rest {
            if model.put {
                self.store(value, content)
            } else {
                self.consume(value)
            }
        }
        Some(owner)
    }

    /// Records that `drain(..)` leaves a collection empty, and that `pop()` only fails if it is.
    pub(super) fn note_exhausted(
        &mut self,
        args: &[Expr],
        result: &Ty,
        collection: SlotId,
        taken: SlotId,
    ) {
        let is_unbounded =
            |arg: &Expr| matches!(&arg.kind, ExprKind::Range(ends, _) if ends.is_empty());
        if self.is_proving() || !args.iter().all(is_unbounded) {
            return;
        }
        if self.is_optional(result) {
            self.state_mut().popped.push((taken, collection));
        } else if self.is_iterator(result) {
            self.op(Op::Empty { slot: collection });
        }
    }

    /// Records that what `value` owns or borrows enters or leaves a `ManuallyDrop`.
    pub(super) fn set_manual(&mut self, value: &Value, is_manual: bool) {
        for slot in value
            .slots()
            .into_iter()
            .chain(value.borrowed.filter(|_| !is_manual))
        {
            self.op(Op::Manual { slot, is_manual });
        }
    }

    /// Lowers the clone of a shared pointer to a guard, and the swap of two owners. Returns the owner
    /// of the result, or `None` for any other call.
    pub(super) fn copy_or_swap(
        &mut self,
        data: &FnData,
        values: &[Value],
        result: &Ty,
    ) -> Option<Option<SlotId>> {
        let from = values.first()?.borrowed?;
        match values {
            [pointer]
                if data.is_model
                    && pointer.ty.peeled() == result
                    && self.index.well_known.shares(result.head()?)
                    && self.carries_guard(result) =>
            {
                let to = self.new_temporary();
                self.op(Op::Share {
                    from,
                    to,
                    position: None,
                });
                Some(Some(to))
            }
            [first, second] if data.model.replaces && !data.model.put && !data.model.take => {
                let (other, spare) = (second.borrowed?, self.new_temporary());
                for (from, to) in [(from, spare), (other, from), (spare, other)] {
                    self.op(Op::Move { from, to });
                }
                self.state_mut().changed.extend([from, other]);
                self.refine_variable(first, &second.ty);
                self.refine_variable(second, &first.ty);
                Some(None)
            }
            _ => None,
        }
    }

    /// Moves the values into a slot that is never dropped, as `mem::forget` does.
    pub(super) fn forget(&mut self, values: &[Value]) -> Option<SlotId> {
        let slot = self.undropped_slot(None);
        self.state_mut().forgotten.push(slot);
        for value in values {
            self.lend(value);
            self.move_to(value, slot);
        }
        Some(slot)
    }
}

/// Returns `true` if part of the type is unknown or generic, so that it may own guards.
fn is_open(ty: &Ty) -> bool {
    matches!(ty, Ty::Unknown(_) | Ty::Param(..)) || ty.args().iter().any(is_open)
}
