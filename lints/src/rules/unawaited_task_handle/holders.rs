//! Finds the variable or field behind the target of a store.

use interlock_source::internal::{
    Behaviour, HandleEffect, LibraryCall, NodeFacts, calls_own_function,
};
use interlock_source::{Node, NodeKind};

use super::fields::Field;
use crate::queries::handle_moves::{Move, move_of};

/// The owner of a container of handles.
pub(super) enum Holder<'t> {
    Field(Field),
    /// A local variable, by its binding.
    Variable(Node<'t>),
    /// A function's parameter, by its binding.
    Parameter(Node<'t>),
    Unknown,
}

/// Returns the owner of the container that `target` is or refers to.
pub(super) fn holder_of(target: Node<'_>) -> Holder<'_> {
    let place = place_behind(target);
    let Some(binding) = place.binding() else {
        return Field::read(place).map_or(Holder::Unknown, Holder::Field);
    };
    let declaration = binding.parent().map(Node::kind);
    match binding.definition() {
        None if declaration == Some(NodeKind::Function) => Holder::Parameter(binding),
        None if declaration == Some(NodeKind::Let) => Holder::Variable(binding),
        Some(value) if declaration == Some(NodeKind::Let) && is_new(value) => {
            Holder::Variable(binding)
        }
        _ => Holder::Unknown,
    }
}

/// Returns the variable, field or static to which an expression leads through references, guards,
/// clones and elements.
pub(super) fn place_behind(value: Node<'_>) -> Node<'_> {
    let inner = match value.kind() {
        NodeKind::Variable => value
            .definition()
            .filter(|_| !is_destructured(value))
            .map(place_behind)
            .filter(|place| is_place(*place) && refers(value, *place)),
        NodeKind::Await | NodeKind::Try | NodeKind::Index => value.child(0).map(place_behind),
        NodeKind::MethodCall | NodeKind::Call => {
            let keeps = |operand: &Node<'_>| {
                matches!(
                    move_of(*operand),
                    Move::Library(HandleEffect::Lends | HandleEffect::Passes, _)
                )
            };
            let operand = value
                .child(0)
                .filter(|own| keeps(own) || value.does(Behaviour::Copies));
            operand.map(place_behind)
        }
        _ => None,
    };
    inner.unwrap_or(value)
}

fn is_place(node: Node<'_>) -> bool {
    match node.kind() {
        NodeKind::Variable | NodeKind::Field => true,
        NodeKind::Path => node.stored_in().is_some(),
        _ => false,
    }
}

/// Returns `false` if `variable` was defined as the variable `place` itself, and so took it over.
fn refers(variable: Node<'_>, place: Node<'_>) -> bool {
    variable.definition() != Some(place)
        || place.is_borrowed()
        || place.kind() != NodeKind::Variable
}

/// Returns `true` for a variable that is bound to one field of a struct or tuple.
fn is_destructured(variable: Node<'_>) -> bool {
    let patterns = variable.binding().into_iter().flat_map(Node::ancestors);
    patterns
        .take_while(|outer| outer.kind() == NodeKind::Pattern)
        .any(|outer| !matches!(outer.name(), "Some" | "Ok"))
}

/// Returns `true` for a value that is certainly no reference to another container.
fn is_new(value: Node<'_>) -> bool {
    match value.kind() {
        NodeKind::Call => !calls_own_function(value),
        NodeKind::MethodCall => matches!(
            value.receiver().map(move_of),
            Some(Move::Library(HandleEffect::Collects, _))
        ),
        NodeKind::Macro | NodeKind::Path | NodeKind::Tuple => true,
        _ => false,
    }
}

/// Returns the variable or static at which the path to a field starts.
pub(super) fn root_of(value: Node<'_>) -> Node<'_> {
    let place = place_behind(value);
    match place.child(0).filter(|_| place.kind() == NodeKind::Field) {
        Some(base) => root_of(base),
        None => place,
    }
}

/// Returns the value that an assignment or call stores.
pub(super) fn stored_value(store: Node<'_>) -> Option<Node<'_>> {
    match store.kind() {
        NodeKind::Assign => store.child(0),
        _ if store.does(Behaviour::Stores) => store.last_child(),
        _ => None,
    }
}

/// Returns the use that can move a value on, if its only pattern is a variable.
pub(super) fn last_use<'t>(patterns: &[Node<'t>]) -> Option<Node<'t>> {
    match patterns {
        [binding] if binding.kind() == NodeKind::Binding => binding.uses().last(),
        _ => None,
    }
}
