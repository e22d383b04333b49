//! Finds code that seems to join a collection of handles, but leaves some or all of them.

use interlock_source::internal::{Behaviour, HandleEffect, LibraryCall, NodeFacts};
use interlock_source::{Node, NodeKind};

use super::fates::{Cause, Fate, Use};
use crate::queries::handle_moves::{Move, move_of};

/// Returns `true` for an iterator's adapter whose closure never runs.
pub(super) fn is_never_consumed(adapter: Node<'_>) -> bool {
    adapter.does(Behaviour::MapsLazily) && is_iterator(adapter) && is_unused(adapter)
}

/// Returns the loss of the other handles in a variable, if it has several and only one is taken out.
pub(super) fn lost_after_one_removal<'t>(binding: Node<'t>, uses: &[Use<'t>]) -> Fate<'t> {
    let releases = Vec::from_iter(uses.iter().filter(|(_, fate)| fate.is_released));
    let [(only, _)] = releases[..] else {
        return Fate::default();
    };
    let is_repeated = |node: Node<'t>| {
        let mut around = node
            .ancestors()
            .take_while(|outer| !outer.contains(binding));
        around.any(|outer| outer.is_loop() || outer.kind() == NodeKind::Closure)
    };
    let removal = match move_of(*only) {
        Move::Library(HandleEffect::Takes, call)
            if call.does(Behaviour::RemovesOne) && !is_repeated(call) =>
        {
            call
        }
        _ => return Fate::default(),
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
        true => Fate::lost(Cause::Rest, removal),
        false => Fate::default(),
    }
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
