//! Finds a handle that is lost because a new struct overwrites the one that holds it.

use interlock_source::internal::{CallBudget, HandleEffect, NodeFacts};
use interlock_source::{Node, NodeKind};

use super::dispositions::Disposition;
use super::holders::{Holder, holder_of, last_use, place_behind};
use super::ownership::{Ownership, overwritten_by};
use crate::queries::handle_moves::{Move, move_of};

impl<'t> Ownership<'t> {
    /// Follows a new struct to the fields that store it, and returns the losses of its predecessors.
    pub(super) fn lost_with_object(
        &self,
        object: Node<'t>,
        budget: &CallBudget<'_>,
    ) -> Disposition<'t> {
        let follow = |next: Node<'t>| self.lost_with_object(next, budget);
        let disposition = match move_of(object) {
            _ if object.is_borrowed() || is_shared(object) => None,
            Move::Yielded(next) | Move::Library(HandleEffect::Passes, next) => Some(follow(next)),
            Move::Library(_, result) if result.kind() == NodeKind::Await => Some(follow(result)),
            Move::Matched(patterns) => last_use(&patterns).map(follow),
            Move::Returned(body) if body.kind() == NodeKind::Function => {
                self.lost_in_callers(body, budget)
            }
            Move::Assigned(target) => object.parent().and_then(|own| self.lost_at(own, target)),
            Move::Library(HandleEffect::Stores, store) if move_of(store) == Move::Discarded => {
                store
                    .receiver()
                    .filter(|own| move_of(*own) == Move::Library(HandleEffect::Replaces, store))
                    .filter(|_| store.ty().name() == "Option")
                    .and_then(|target| self.lost_at(store, target))
            }
            _ => None,
        };
        disposition.unwrap_or_default()
    }

    fn lost_in_callers(
        &self,
        function: Node<'t>,
        budget: &CallBudget<'_>,
    ) -> Option<Disposition<'t>> {
        let id = function.starts()?;
        let budget = budget.enter(id)?;
        let calls = self.calls_of(id).into_iter();
        calls
            .map(|call| self.lost_with_object(call, &budget))
            .reduce(Disposition::and)
    }

    /// Returns the loss of the struct that `store` may overwrite, if `target` is a field.
    fn lost_at(&self, store: Node<'t>, target: Node<'t>) -> Option<Disposition<'t>> {
        let Holder::Field(field) = holder_of(target) else {
            return None;
        };
        let place = place_behind(target);
        let uses = self
            .field_uses
            .of(&field)
            .into_iter()
            .map(|used| match used == place {
                true => (used, overwritten_by(store)),
                false => (used, Disposition::default()),
            });
        Some(self.lost_by_overwrites(&Vec::from_iter(uses)))
    }
}

/// Returns `true` for a pointer whose clones can keep the handle.
pub(super) fn is_shared(value: Node<'_>) -> bool {
    matches!(value.ty().name(), "Arc" | "Rc")
}
