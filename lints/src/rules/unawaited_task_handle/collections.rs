//! Finds code that seems to join a collection of handles, but leaves some or all of them.

use interlock_source::internal::{Behaviour, LibraryCall, NodeFacts};
use interlock_source::{Node, NodeKind, Trees};

use super::dispositions::{Cause, Disposition, Use};
use super::holders::{place_behind, root_of};
use super::panics::{has_other_errors, is_join_result};
use crate::queries::handle_moves::{Move, has_handle, move_of};
use crate::queries::looping_tasks::exits;

/// Returns `true` for an iterator's adapter whose closure never runs.
pub(super) fn is_never_consumed(adapter: Node<'_>) -> bool {
    adapter.does(Behaviour::MapsLazily) && is_iterator(adapter) && is_unused(adapter)
}

/// Returns the loss of the other handles in a variable, if it has several and only one is taken out.
pub(super) fn lost_after_one_removal<'t>(binding: Node<'t>, uses: &[Use<'t>]) -> Disposition<'t> {
    let releases = Vec::from_iter(
        uses.iter()
            .filter(|(_, disposition)| disposition.is_released),
    );
    let [(only, _)] = releases[..] else {
        return Disposition::default();
    };
    let is_repeated = |node: Node<'t>| {
        let mut around = node
            .ancestors()
            .take_while(|outer| !outer.contains(binding));
        around.any(|outer| outer.is_loop() || outer.kind() == NodeKind::Closure)
    };
    let takes_one =
        |call: &Node<'t>| call.does(Behaviour::RemovesOne) || call.does(Behaviour::PollsNext);
    let user = only
        .ancestors()
        .find(|call| !call.does(Behaviour::Iterates));
    let Some(removal) = user.filter(|call| takes_one(call) && !is_repeated(*call)) else {
        return Disposition::default();
    };

    let calls = uses.iter().filter_map(|(used, _)| used.parent());
    let adds = Vec::from_iter(calls.filter(|call| call.does(Behaviour::Stores)));
    let list = binding
        .definition()
        .filter(|value| value.does(Behaviour::Regroups));
    let has_several = list.is_some_and(|list| match list.kind() {
        NodeKind::Macro => list.args().count() + adds.len().min(1) > 1,
        _ => true,
    }) || adds
        .iter()
        .any(|add| is_repeated(*add) || adds.iter().any(|other| add.precedes(*other)));
    match has_several {
        true => Disposition::lost(Cause::Rest, removal),
        false => Disposition::default(),
    }
}

/// Returns the loss of the handles that a loop of joins leaves in their variable.
pub(super) fn left_in_variable<'t>(binding: Node<'t>, uses: &[Use<'t>]) -> Disposition<'t> {
    let loss = |(used, disposition): &Use<'t>| {
        let exit = disposition.exit?;
        let ends_scope = exit.scope() == binding.scope()
            && matches!(
                exit.kind(),
                NodeKind::Macro | NodeKind::Return | NodeKind::Try
            );
        let is_joined_later = uses.iter().any(|(wait, disposition)| {
            disposition.is_released && used.precedes(*wait) && (!ends_scope || wait.precedes(exit))
        });
        let may_resume = !ends_scope
            && used.ancestors().any(|outer| {
                outer.is_loop()
                    && !outer.contains(binding)
                    && outer.last_child().is_some_and(|body| body.contains(*used))
            });
        let cause = if may_resume {
            Cause::MaybeSkipped
        } else {
            Cause::Skipped
        };
        (!is_joined_later).then(|| Disposition::lost(cause, exit))
    };
    uses.iter().find_map(loss).unwrap_or_default()
}

/// Returns the loss of the handles that a loop of joins leaves in a field. If their owner lives on,
/// it may join them later.
pub(super) fn left_in_field<'t>(uses: &[Use<'t>]) -> Disposition<'t> {
    let has_full_join = uses
        .iter()
        .any(|(_, disposition)| disposition.is_released && disposition.exit.is_none());
    let loss = |(used, disposition): &Use<'t>| {
        let exit = disposition.exit?;
        let is_moved = !used.is_borrowed()
            && used
                .parent()
                .is_some_and(|user| user.kind() == NodeKind::For || user.does(Behaviour::Regroups));
        let owner = root_of(used.definition().unwrap_or(*used));
        match is_moved || !has_full_join && owner.is_consumed_receiver() {
            true => Some(Disposition::lost(Cause::Skipped, exit)),
            false => (!has_full_join).then(|| Disposition::lost(Cause::MaybeSkipped, exit)),
        }
    };
    uses.iter()
        .filter_map(loss)
        .fold(Disposition::default(), Disposition::and)
}

/// Returns the call that ends an iteration at the first error, if the closure of `adapter` joins
/// a task and may then fail.
pub(super) fn stop_at_error<'t>(trees: &'t Trees<'_>, adapter: Node<'t>) -> Option<Node<'t>> {
    let gathers_results = |call: &Node<'t>| {
        call.does(Behaviour::Exhausts)
            && (call.ty().name() == "Result"
                || call.parent().map(Node::kind) == Some(NodeKind::Try))
    };
    let stop = Some(adapter)
        .filter(|own| own.does(Behaviour::StopsAtError))
        .or_else(|| adapter.parent().filter(gathers_results))?;
    let closure = adapter.last_child()?;
    let joins = closure
        .last_child()?
        .own_descendants()
        .any(|value| is_join_result(trees, value));
    (joins && has_other_errors(trees, closure)).then_some(stop)
}

/// Returns `true` if a call removes the handle that a `select_all` of its collection has joined.
pub(super) fn is_winner(removal: Node<'_>) -> bool {
    let result = removal.args().next().and_then(Node::definition);
    let race = result
        .and_then(|own| own.child(0))
        .filter(|call| call.does(Behaviour::ReturnsRest));
    race.and_then(|call| call.child(0))
        .zip(removal.receiver())
        .is_some_and(|(raced, own)| place_behind(raced).is_same_expression(place_behind(own)))
}

/// Returns `true` for a test of `retain` that rejects no handle, or only those of finished tasks.
pub(super) fn keeps_running_tasks(test: Node<'_>) -> bool {
    let is_true_while_running = |result: Node<'_>| match result.child(0).and_then(Node::receiver) {
        Some(tested) => result.name() == "!" && has_handle(tested),
        None => result.boolean() == Some(true),
    };
    exits(test).next().is_none() && test.last_child().is_some_and(is_true_while_running)
}

fn is_iterator(value: Node<'_>) -> bool {
    value.does(Behaviour::Iterates)
        || is_adapter(value) && value.receiver().is_some_and(is_iterator)
}

fn is_adapter(call: Node<'_>) -> bool {
    call.does(Behaviour::Adapts) || call.does(Behaviour::MapsLazily)
}

fn is_unused(iterator: Node<'_>) -> bool {
    let is_used = |binding: Node<'_>| {
        binding.uses().next().is_some()
            || binding
                .scope()
                .descendants()
                .any(|code| code.may_use(binding.name()))
    };
    match move_of(iterator) {
        Move::Discarded => true,
        Move::Matched(patterns) => !patterns.into_iter().any(is_used),
        _ => iterator
            .parent()
            .is_some_and(|next| is_adapter(next) && is_unused(next)),
    }
}
