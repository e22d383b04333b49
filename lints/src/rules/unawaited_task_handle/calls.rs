//! Follows a handle into callees, and back to callers.

use interlock_source::internal::{
    Behaviour, CallGraph, Follow, HandleEffect, LibraryCall, NodeFacts,
};
use interlock_source::{BodyId, Node, NodeId, NodeKind};

use super::dispositions::{Cause, Disposition};
use super::ownership::{Handle, Ownership, is_in_drop};
use super::paths::Start;
use crate::queries::calls::{N_NEAR_CALLS, function_of};
use crate::queries::handle_moves::{Move, move_of, parameters_for};

/// The facts about its callers on which the disposition of an argument depends. All calls that agree in
/// them share one search of the callee.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Entry {
    /// The function that got the handle as an argument.
    function: Option<BodyId>,
    /// `true` if only a `Drop` runs one of the calls that have passed the handle down.
    is_from_drop: bool,
    /// The race that can drop the function's future.
    race: Option<NodeId>,
}

impl Entry {
    /// Returns the race that can cancel `code`, if that is the function that got the handle.
    pub(super) fn race_of(self, code: Node<'_>) -> Option<NodeId> {
        self.race.filter(|_| self.function == code.starts())
    }
}

impl<'t> Ownership<'t> {
    /// Returns the disposition of an argument of `call`, which runs a function of the workspace.
    pub(super) fn given(&mut self, handle: &Handle<'t>, call: Node<'t>) -> Disposition<'t> {
        let Some(parameters) = parameters_for(self.trees, call, handle.value) else {
            return Disposition::lost(Cause::Unfollowed, call);
        };
        // A receiver may be borrowed without a `&`.
        let is_owned = handle.is_owned && call.receiver() != Some(handle.value);
        parameters
            .into_iter()
            .fold(Disposition::default(), |disposition, parameter| {
                disposition.and(if handle.value.binding() == Some(parameter) {
                    // The other uses of the parameter say what the recursive call does.
                    Disposition {
                        is_released: is_owned,
                        ..Disposition::default()
                    }
                } else if self.entered.contains(&parameter) {
                    Disposition::lost(Cause::Unfollowed, call)
                } else {
                    self.in_parameter(
                        &Handle {
                            is_owned,
                            ..handle.moved_to(parameter)
                        },
                        call,
                    )
                })
            })
    }

    fn in_parameter(&mut self, handle: &Handle<'t>, call: Node<'t>) -> Disposition<'t> {
        let function = handle.value.scope();
        let entry = Entry {
            function: function.starts(),
            is_from_drop: self.is_reached_from_drop(call),
            race: self.race_of(call).map(Node::id),
        };
        let outer = std::mem::replace(&mut self.entry, entry);
        self.entered.push(handle.value);
        let mut disposition = self.in_variable(handle, Start::Bound);
        self.entered.pop();
        self.entry = outer;

        for result in std::mem::take(&mut disposition.returned) {
            disposition = disposition.and(self.in_results(&result, function, vec![call]));
        }
        disposition
    }

    /// Returns the disposition of a handle that is stored in a parameter, which may be the caller's.
    pub(super) fn in_callers(
        &mut self,
        handle: &Handle<'t>,
        parameter: Node<'t>,
    ) -> Disposition<'t> {
        let own = self.in_variable(&Handle::borrowed(parameter), Start::Shared);
        let position = parameter
            .scope()
            .children()
            .position(|own| own == parameter);
        let calls = self.calls_of(parameter.body().id);
        if own.is_released || !own.returned.is_empty() || calls.is_empty() {
            return Disposition::released().and(own);
        }

        self.remembered(&handle.moved_to(parameter), |search| {
            calls
                .into_iter()
                .fold(Disposition::default(), |disposition, call| {
                    match position.and_then(|position| call.child(position)) {
                        Some(argument) => {
                            let own = search.stored(handle, argument, once_successful(call));
                            disposition.and(own.reported_at(call))
                        }
                        None => disposition.and(Disposition::lost(Cause::Unfollowed, call)),
                    }
                })
        })
    }

    /// Returns the disposition of a handle that a function, closure or async block returns.
    pub(super) fn returned(&mut self, handle: &Handle<'t>, body: Node<'t>) -> Disposition<'t> {
        let Some(id) = body.starts().filter(|_| body.kind() == NodeKind::Function) else {
            let awaited = body.parent().filter(|user| user.kind() == NodeKind::Await);
            return match (awaited, move_of(body)) {
                (Some(result), _) => self.follow(&handle.moved_to(result)),
                (None, Move::Library(HandleEffect::Collects | HandleEffect::Stores, _)) => {
                    self.follow(&handle.moved_to(body))
                }
                _ => Disposition::lost(Cause::Unfollowed, handle.value),
            };
        };

        // An argument that is returned goes back only to the call that passed it.
        if self.entry.function == Some(id) {
            return Disposition {
                is_released: handle.is_owned,
                returned: vec![handle.moved_to(body)],
                ..Disposition::default()
            };
        }

        let calls = self.calls_of(id);
        if calls.is_empty() {
            let unknown = self.unknown_caller(body);
            return unknown.map_or_else(Disposition::released, |at| {
                Disposition::lost(Cause::Unfollowed, at)
            });
        }
        self.in_results(handle, body, calls)
    }

    /// Returns the disposition of a handle that the function `body` returns to these calls.
    fn in_results(
        &mut self,
        handle: &Handle<'t>,
        body: Node<'t>,
        calls: Vec<Node<'t>>,
    ) -> Disposition<'t> {
        calls
            .into_iter()
            .fold(Disposition::default(), |disposition, call| {
                // The future of an `async fn` may be spawned or raced before it yields the handle.
                let result = match call.parent().filter(|user| user.kind() == NodeKind::Await) {
                    Some(result) if body.is_in_async_function() => result,
                    _ if call.is_future() => {
                        return disposition.and(Disposition::lost(Cause::Unfollowed, call));
                    }
                    _ => call,
                };
                let own = self.follow(&handle.moved_to(result));
                disposition.and(match handle.is_owned {
                    true => own.ended(Cause::Discarded, call).reported_at(call),
                    false => own,
                })
            })
    }

    /// Returns an unresolved call that may run a function, or the function if it is used as a value.
    fn unknown_caller(&self, function: Node<'t>) -> Option<Node<'t>> {
        let workspace = self.trees.workspace();
        let (graph, id) = (CallGraph::of(workspace), function.starts()?);
        // The function's last child is its block.
        let n_parameters = function.children().count() - 1;
        let is_method = function.child(0)?.name() == "self";
        graph
            .unresolved_sites(id)
            .filter(|site| !workspace.is_non_production(site.caller))
            .filter_map(|site| self.trees.at(site.caller.id, site.point))
            .find(|call| {
                call.children().count() == n_parameters && call.receiver().is_some() == is_method
            })
            .or_else(|| graph.is_stored(id).then_some(function))
    }

    /// Returns the calls outside tests and examples that may run a function.
    pub(super) fn calls_of(&self, function: BodyId) -> Vec<Node<'t>> {
        let workspace = self.trees.workspace();
        let sites = CallGraph::of(workspace).sites(function, Follow::Possible);
        sites
            .filter(|site| !workspace.is_non_production(site.caller))
            .filter_map(|site| self.trees.at(site.caller.id, site.point))
            .filter(|call| call.targets().contains(&function))
            .collect()
    }

    /// Returns `true` if only a `Drop` runs a node, or a call that has passed the handle down to it.
    pub(super) fn is_reached_from_drop(&self, node: Node<'t>) -> bool {
        self.entry.is_from_drop || self.only_drop_runs(node, N_NEAR_CALLS)
    }

    /// Returns `true` if a node is in a `Drop`, or in a function that only these call.
    fn only_drop_runs(&self, node: Node<'t>, n_calls: usize) -> bool {
        is_in_drop(node)
            || n_calls.checked_sub(1).is_some_and(|n_calls| {
                let calls = self.calls_of(function_of(node.body().id));
                !calls.is_empty() && calls.iter().all(|call| self.only_drop_runs(*call, n_calls))
            })
    }
}

/// Returns the `?` on the result of a call, or else the call. A callee that fails is taken to have
/// stored nothing.
fn once_successful(call: Node<'_>) -> Node<'_> {
    let passes = |user: &Node<'_>| match user.kind() {
        NodeKind::MethodCall => user.does(Behaviour::Unwraps),
        kind => matches!(kind, NodeKind::Await | NodeKind::Try),
    };
    call.ancestors().take_while(passes).last().unwrap_or(call)
}
