//! Tuples that one slot owns as a whole: each guard remembers its position, and comes out there again.

use serde::{Deserialize, Serialize};

use crate::flow::build::{Builder, Value};
use crate::flow::exprs::position_name;
use crate::flow::graph::{Op, SlotId};
use crate::flow::owned::Owned;
use crate::ir::Name;
use crate::types::Ty;

/// One element of a tuple of some length.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Position {
    at: u8,
    len: u8,
}

/// The positions that lead to a token in nested tuples, the outermost first, as far as they are known.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Part([Option<Position>; 2]);

impl Part {
    pub(crate) const UNKNOWN: Part = Part([None; 2]);

    /// The same as seen from a tuple around it.
    pub(super) fn within(self, position: Option<Position>) -> Part {
        Part([position, position.and(self.0[0])])
    }

    /// The same as seen from the element that it is in.
    pub(super) fn inner(self) -> Part {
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

/// Gives a part of a value what is known to lie there, and what may.
pub(super) fn share(state: &mut Owned, from: SlotId, to: SlotId, position: Option<Position>) {
    for (token, hold) in state.holds(from).collect::<Vec<_>>() {
        match hold.part.0[0]
            .zip(position)
            .filter(|(own, asked)| own.len == asked.len)
        {
            Some((own, asked)) if own == asked => state.add(to, token, hold.at(hold.part.inner())),
            Some(_) => {}
            None => state.add(to, token, hold.unsure().at(Part::UNKNOWN)),
        }
    }
}

impl Builder<'_> {
    /// Notes the positions of a value's parts, before one slot owns them all.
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

    /// A value whose parts own what it owned as one: what has no known position, any of them may own.
    pub(super) fn unbundled(&mut self, value: &Value, parts: Vec<(Name, Ty)>) -> Value {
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

    /// A tuple of several guards with a slot for each; any other value as it is.
    pub(super) fn guards_apart(&mut self, value: Value) -> Value {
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
        self.unbundled(&value, named)
    }
}
