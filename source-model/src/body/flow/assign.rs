//! Lowers assignments: the evaluation order of the two sides, and the drop of the old value.

use crate::base::locks::{AccessPath, Projection};
use crate::base::span::TextRange;
use crate::body::flow::build::{Builder, Local, Value};
use crate::body::flow::exprs::{merged, position_name};
use crate::body::flow::graph::{Op, SlotId};
use crate::body::flow::implicit::binary_methods;
use crate::syntax::ir::{BinaryOp, Expr, ExprKind, Name};
use crate::types::Ty;

impl Builder<'_> {
    /// Lowers `left = right`. The right side is evaluated, including its acquisitions, before the
    /// old value of the left side is dropped.
    pub(super) fn assign(&mut self, left: &Expr, right: &Expr) -> Value {
        let value = self.expr(right);
        self.assign_value(left, value, right);
        self.note_assigned(left, Some(right));
        Value::unit()
    }

    /// Assigns `value` to `left`. A destructuring assignment such as `(a, b.c) = value` is lowered
    /// part by part.
    fn assign_value(&mut self, left: &Expr, value: Value, from: &Expr) {
        let value = self.split_guard_tuple(value);
        let name = match &left.kind {
            ExprKind::Path(path) if path.segments.len() == 1 => Some(path.segments[0].name),
            ExprKind::Tuple(parts) | ExprKind::Array(parts) => {
                for (at, part) in parts.iter().enumerate() {
                    let given = self.field(value.clone(), &position_name(at));
                    self.assign_value(part, given, from);
                }
                return;
            }
            ExprKind::Struct { fields, .. } => {
                for (name, part) in fields {
                    let given = self.field(value.clone(), name);
                    self.assign_value(part, given, from);
                }
                return;
            }
            // `_` does not take ownership of the value.
            ExprKind::Opaque => return self.discard_value(&value, from),
            _ => None,
        };

        match name.and_then(|name| self.peek(&name).map(|local| (name, local))) {
            Some((name, local)) => self.assign_local(&name, local, value),
            None => self.assign_place(left, &value, from.is_named("None")),
        }
    }

    /// Assigns to a field, element or dereference. If this function tracks the containing value,
    /// that value takes over the guards, futures and handles in `value`. `clears` is `true` if
    /// `None` is assigned, which suggests that there is an old value to drop.
    fn assign_place(&mut self, left: &Expr, value: &Value, clears: bool) {
        let place = self.expr(left);
        if let ExprKind::Deref(base) | ExprKind::Field { base, .. } = &left.kind {
            self.may_disarm(base);
        }
        self.replaced(&place, Some(&value.place));
        self.note_put(&place.place, value);
        let Some(slot) = place
            .owner
            .or(place.borrowed)
            .filter(|_| self.owns(&place.ty))
        else {
            self.consume(value);
            let glue = self.index.drops.of_type(self.index, &place.ty);
            if clears
                || glue.iter().all(|glue| glue.present) && !matches!(place.ty, Ty::Ref(_))
                || place.place.path.as_ref().is_some_and(is_guarded)
            {
                let span = self.span(left.range);
                self.drop_old(&place, span);
            }
            return;
        };
        if matches!(left.kind, ExprKind::Index { .. }) {
            self.op(Op::Doubt { slot });
        } else {
            self.drop_slots(&Value {
                owner: Some(slot),
                ..place
            });
        }
        self.store(value, slot);
    }

    /// Records that a new state may keep the closure of a scope guard from doing its work.
    fn may_disarm(&mut self, variable: &Expr) {
        if let Some(local) = variable
            .ident()
            .and_then(|name| self.env.iter().rev().find_map(|scope| scope.get(&name)))
            && let Some(slot) = local.value.owner.filter(|_| local.body == self.state().id)
            && local
                .value
                .ty
                .head()
                .is_some_and(|id| self.index.type_data(id).model.on_drop)
        {
            self.op(Op::Doubt { slot });
        }
    }

    fn drop_slots(&mut self, value: &Value) {
        for slot in value.slots() {
            self.state_mut().changed.push(slot);
            self.op(Op::Drop { slot });
        }
    }

    fn assign_local(&mut self, name: &Name, old: Local, new: Value) {
        self.set_flag(name, None);
        self.note_use(*name);
        if old.body != self.state().id {
            let captured = self.view(old.body, old.value);
            self.drop_slots(&captured);
            self.consume(&new);
            return;
        }

        let new = self.lift(new, self.state().scopes.len() - 1);
        self.drop_slots(&old.value);
        let slot = self.slot_for(name, &old, &new);
        if let Some(slot) = slot {
            self.assign_parts(&old.value, &new, slot);
        }

        let Some(local) = self
            .env
            .iter_mut()
            .rev()
            .find_map(|scope| scope.get_mut(name))
        else {
            return;
        };
        local.value.ty = merged(local.value.ty.clone(), new.ty);
        // The variable refers to a different object from here on.
        local.value.place.path = None;
        local.value.place.class = new.place.class.or_else(|| local.value.place.class.take());
        local.value.pending = new.pending;
        local.value.chain = new.chain;
        local.value.within = new.within;
        local.value.borrowed = None;
        if local.value.parts.is_empty() {
            local.value.owner = slot;
        }
    }

    /// Returns the slot (the owner of guards, futures and handles) of an assigned variable,
    /// creating one if needed. The slot lives as long as the variable, which may be declared in an
    /// outer scope.
    fn slot_for(&mut self, name: &Name, old: &Local, new: &Value) -> Option<SlotId> {
        let known = old.value.slots().first().copied();
        known.or_else(|| {
            new.may_own().then(|| {
                old.reserved
                    .unwrap_or_else(|| self.slot_in(old.scope, Some(*name)))
            })
        })
    }

    /// Creates the ownership slot of a variable that is about to receive its first guard, future or
    /// handle. An example is a `Vec` that was declared empty.
    pub(super) fn slot_to_fill(&mut self, receiver: &Expr) -> Option<SlotId> {
        let name = receiver.ident()?;
        let local = self.peek(&name)?;
        if local.body != self.state().id
            || local.value.may_own()
            || matches!(local.value.ty, Ty::Ref(_))
        {
            return None;
        }
        let slot = local
            .reserved
            .unwrap_or_else(|| self.slot_in(local.scope, Some(name)));
        let local = self
            .env
            .iter_mut()
            .rev()
            .find_map(|scope| scope.get_mut(&name))?;
        local.value.owner = Some(slot);
        Some(slot)
    }

    /// Moves each field or element of `new` into the matching part of `old`. Anything without a
    /// matching part moves to `slot`.
    fn assign_parts(&mut self, old: &Value, new: &Value, slot: SlotId) {
        if let Some(from) = new.owner {
            self.op(Op::Move { from, to: slot });
        }
        for (name, part) in &new.parts {
            match old.part(name).map(|known| (known, known.slots())) {
                Some((known, slots)) if !slots.is_empty() => {
                    self.assign_parts(known, part, slots[0])
                }
                _ => self.move_to(part, slot),
            }
        }
    }

    /// Lowers `a += b`. If both operands are primitives, the right side is evaluated first.
    /// Otherwise the left side comes first, as the receiver of a method call.
    pub(super) fn assign_op(
        &mut self,
        op: BinaryOp,
        left: &Expr,
        right: &Expr,
        range: TextRange,
    ) -> Value {
        let entry = self.state().current;
        let left_side = self.side(left);
        let right_side = self.side(right);
        let is_built_in =
            |side: &Side| matches!(side.value.ty.peeled(), Ty::Scalar | Ty::Unknown(_));
        let right_first = is_built_in(&left_side) && is_built_in(&right_side);
        let order = if right_first {
            [&right_side, &left_side]
        } else {
            [&left_side, &right_side]
        };

        self.switch_to(entry);
        for side in order {
            self.edge(side.first);
            self.switch_to(side.last);
        }
        self.continue_in_new();

        if let Some((_, method)) = binary_methods(op) {
            self.run_implicit(method, &[&left_side.value, &right_side.value], range);
        }
        self.note_assigned(left, None);
        Value::unit()
    }

    /// Lowers an operand into separate basic blocks, so that the caller can choose the evaluation
    /// order.
    fn side(&mut self, operand: &Expr) -> Side {
        let first = self.new_block();
        self.switch_to(first);
        let value = self.expr(operand);
        Side {
            first,
            last: self.state().current,
            value,
        }
    }
}

/// Returns `true` if the access path goes through a guard.
fn is_guarded(path: &AccessPath) -> bool {
    path.projections.contains(&Projection::Guarded)
}

/// A lowered operand whose basic blocks are not yet linked into the graph.
struct Side {
    first: u32,
    last: u32,
    value: Value,
}
