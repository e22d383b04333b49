//! Decides whether a field may hold a running task when it is overwritten or cleared.

use interlock_source::internal::{CallBudget, NodeFacts, derivation};
use interlock_source::{BodyId, Node, NodeKind};

use super::dispositions::{Cause, Disposition, Use};
use super::holders::{root_of, stored_value};
use super::ownership::{Ownership, is_in_drop};
use super::state_tests::{is_guarded_by_state, is_test_without_effect};
use crate::queries::calls::{function_of, run_by};
use crate::queries::handle_moves::{has_handle, has_type};
use crate::queries::recurrence::Recurrence;

impl<'t> Ownership<'t> {
    /// Returns the losses of the handles that the uses of a field overwrite or clear.
    pub(super) fn lost_by_overwrites(&self, uses: &[Use<'t>]) -> Disposition<'t> {
        let mut all = Disposition::default();
        for (used, disposition) in uses.iter().filter(|(used, _)| !has_type(*used, "JoinSet")) {
            for overwrite in &disposition.overwrites {
                let mut aborts = uses
                    .iter()
                    .filter(|(_, disposition)| !disposition.is_released);
                let abort = aborts.find_map(|(_, disposition)| {
                    disposition.abort.filter(|own| own.precedes(*overwrite))
                });
                let is_joined = |abort: Node<'t>| {
                    let mut joins = uses
                        .iter()
                        .filter(|(_, disposition)| disposition.is_released);
                    joins.any(|(join, _)| abort.precedes(*join))
                };
                let budget = CallBudget::new(self.trees.workspace(), "callers", used.span());
                let loss = match abort {
                    Some(abort) if !is_joined(abort) => Disposition::lost(Cause::Aborted, abort),
                    None if may_repeat_key(*overwrite)
                        && self.may_be_occupied(uses, (*used, *overwrite), &budget)
                        && Recurrence::of(self.trees, *overwrite) != Recurrence::Once =>
                    {
                        Disposition::lost(Cause::Overwritten, *overwrite)
                    }
                    _ => continue,
                };
                all.losses.extend(loss.losses);
            }
        }
        all
    }

    /// Returns `true` if nothing empties or tests the field of `object` before `at`, in its own
    /// function and in some chain of callers.
    fn may_be_occupied(
        &self,
        uses: &[Use<'t>],
        (object, at): (Node<'t>, Node<'t>),
        budget: &CallBudget<'_>,
    ) -> bool {
        let root = root_of(object);
        if self.is_prepared(uses, object, at) || is_guarded_by_state(self.trees, root, at) {
            return false;
        }
        let Some(binding) = root.binding() else {
            return root.kind() == NodeKind::Path;
        };
        // The one `start` of a typestate cannot be called again.
        let stores = uses
            .iter()
            .flat_map(|(_, disposition)| &disposition.overwrites);
        if root.is_consumed_receiver()
            && stores.map(|store| is_fill(*store)).eq([true])
            && !at.ancestors().any(Node::is_loop)
        {
            return false;
        }
        // A local object may be new.
        let function = binding
            .parent()
            .filter(|own| own.kind() == NodeKind::Function);
        let Some(position) = function.and_then(|own| own.children().position(|own| own == binding))
        else {
            return false;
        };

        let id = function_of(at.body().id);
        let calls = self.calls_of(id);
        if calls.is_empty() {
            return at.is_in_public_function() || is_in_drop(at);
        }
        budget.enter(id).is_some_and(|budget| {
            calls.into_iter().any(|call| {
                let argument = call.child(position);
                argument.is_some_and(|own| self.may_be_occupied(uses, (own, call), &budget))
            })
        })
    }

    /// Returns `true` if the code before `at` looks at the field, itself or in a callee.
    fn is_prepared(&self, uses: &[Use<'t>], object: Node<'t>, at: Node<'t>) -> bool {
        let looks = uses.iter().filter(|(used, disposition)| {
            *used != object
                && (disposition.is_released
                    || disposition.overwrites.is_empty() && !is_test_without_effect(*used, at))
        });
        let looks = Vec::from_iter(looks.map(|(used, _)| *used));
        let does_look = |callee: BodyId| {
            let bodies = run_by(self.trees.workspace(), callee);
            let mut functions = looks.iter().map(|used| function_of(used.body().id));
            functions.any(|function| bodies.contains(&function))
        };
        // A guard of the field is one use, whose own uses may test the field first.
        let target = at
            .receiver()
            .or(at.child(1))
            .filter(|_| !at.contains(object));
        let guard = target.into_iter().flat_map(Node::descendants);
        let guard = Vec::from_iter(guard.filter_map(Node::binding));

        let function = at.ancestors().last().unwrap_or(at);
        let mut earlier = function.descendants().filter(|node| node.precedes(at));
        earlier.any(|node| {
            looks.contains(&node)
                || !at.contains(node)
                    && (node.binding().is_some_and(|own| guard.contains(&own))
                        || node.targets().into_iter().any(does_look))
        })
    }
}

/// Returns `false` for an insertion whose key may be new each time, because no caller chooses it.
fn may_repeat_key(overwrite: Node<'_>) -> bool {
    let arguments = Vec::from_iter(overwrite.args());
    let (NodeKind::MethodCall, [key, _]) = (overwrite.kind(), &arguments[..]) else {
        return true;
    };
    derivation(*key).any(|source| {
        let declaration = source.binding().and_then(Node::parent);
        source.name() != "self" && declaration.map(Node::kind) == Some(NodeKind::Function)
    })
}

/// Returns `true` for an overwrite that puts a new handle in place of the old one.
fn is_fill(overwrite: Node<'_>) -> bool {
    stored_value(overwrite)
        .is_some_and(|value| value.descendants().any(has_handle) && value.name() != "None")
}
