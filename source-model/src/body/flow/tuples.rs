//! Tracks guards inside a tuple that one variable or temporary owns as a whole. Each guard's
//! position is recorded, so that destructuring finds the guard again.

use serde::{Deserialize, Serialize};

use crate::body::flow::build::{Builder, Value};
use crate::body::flow::exprs::position_name;
use crate::body::flow::graph::Op;
use crate::syntax::ir::Name;
use crate::types::Ty;

/// An index into a tuple, with the tuple's length.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Position {
    at: u8,
    pub(crate) len: u8,
}

/// The position of a guard or other tracked value in nested tuples, outermost tuple first. An
/// unknown level is `None`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Part([Option<Position>; 2]);

impl Part {
    pub(crate) const UNKNOWN: Part = Part([None; 2]);

    /// Returns the position after the value is placed at `position` of an enclosing tuple.
    pub(crate) fn within(self, position: Option<Position>) -> Part {
        Part([position, position.and(self.0[0])])
    }

    /// Returns the position in the outermost tuple.
    pub(crate) fn outermost(self) -> Option<Position> {
        self.0[0]
    }

    /// Returns the position after the outermost tuple is destructured.
    pub(crate) fn inner(self) -> Part {
        Part([self.0[1], None])
    }
}

impl Position {
    fn of(whole: &Ty, name: &Name) -> Option<Position> {
        let Ty::Tuple(parts) = whole else { return None };
        Some(Position {
            at: name.as_str().parse().ok()?,
            len: parts.len().try_into().ok()?,
        })
    }
}

impl Builder<'_> {
    /// Records the tuple positions of a value's parts, before they all move into one slot.
    pub(super) fn pack(&mut self, value: &Value) {
        for (name, part) in &value.parts {
            self.pack(part);
            let position = Position::of(&value.ty, name);
            if position.is_some() && self.index.may_hold_guard(&part.ty) {
                part.slots()
                    .into_iter()
                    .for_each(|slot| self.op(Op::Pack { slot, position }));
            }
        }
    }

    /// Splits a tuple or struct with a single owner into separately owned fields. A guard whose
    /// position is unknown may be owned by any field.
    pub(super) fn split_into_parts(&mut self, value: &Value, parts: Vec<(Name, Ty)>) -> Value {
        let is_open = |builder: &Self, (name, ty): &(Name, Ty)| {
            value.part(name).is_none() && builder.owns(ty)
        };
        let open: Vec<(Name, Ty)> = parts
            .into_iter()
            .filter(|part| is_open(self, part))
            .collect();
        let Some(bundle) = value
            .owner
            .filter(|_| !open.is_empty() && !matches!(value.ty, Ty::Ref(_)))
        else {
            return value.clone();
        };

        if open.len() == 1 {
            if matches!(value.ty, Ty::Tuple(_)) {
                self.op(Op::Unpack { slot: bundle });
            }
            return value.clone();
        }

        let mut value = Value {
            owner: None,
            ..value.clone()
        };
        for (name, ty) in open {
            let to = self.new_temporary();
            self.op(Op::Share {
                from: bundle,
                to,
                position: Position::of(&value.ty, &name),
            });
            value.parts.push((
                name,
                Value {
                    owner: Some(to),
                    ..Value::of(ty)
                },
            ));
        }

        self.op(Op::Consume { slot: bundle });
        value
    }

    /// Splits a tuple of several guards into one slot per guard. Other values are returned
    /// unchanged.
    pub(super) fn split_guard_tuple(&mut self, value: Value) -> Value {
        let Ty::Tuple(types) = &value.ty else {
            return value;
        };
        if types
            .iter()
            .filter(|ty| self.guard_model(ty).is_some())
            .count()
            < 2
        {
            return value;
        }
        let named = types
            .iter()
            .enumerate()
            .map(|(at, ty)| (position_name(at), ty.clone()))
            .collect();
        self.split_into_parts(&value, named)
    }
}
