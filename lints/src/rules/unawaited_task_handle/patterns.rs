//! Finds the variables of a pattern that receive a handle.

use interlock_source::internal::NodeFacts;
use interlock_source::{Node, NodeKind};

use crate::queries::handle_moves::owns_handle;

/// The position of an element in a tuple or struct.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Position {
    pub(super) idx: usize,
    n_elements: usize,
    /// `false` in an array, whose positions are lost when it is iterated.
    pub(super) is_in_tuple: bool,
    /// The name of the field, in a struct that has such.
    pub(super) field: Option<&'static str>,
}

/// A binding, and the positions of the handle in its value.
type Receiver<'t> = (Node<'t>, Vec<Position>);

impl Position {
    pub(super) const LAST_OF_THREE: Position = Position {
        idx: 2,
        n_elements: 3,
        is_in_tuple: true,
        field: None,
    };

    pub(super) fn of(element: Node<'_>, tuple: Node<'_>) -> Position {
        Position {
            idx: tuple
                .children()
                .take_while(|own| own.id() != element.id())
                .count(),
            n_elements: tuple.children().count(),
            is_in_tuple: tuple.ty().is_tuple(),
            field: (element
                .parent()
                .filter(|it| it.kind() == NodeKind::FieldValue))
            .map(Node::name),
        }
    }
}

/// Returns the bindings of `pattern` that receive the handle at `positions` in the matched value.
/// Returns `None` if neither the positions nor the types tell.
pub(super) fn receivers<'t>(
    pattern: Node<'t>,
    positions: &[Position],
) -> Option<Vec<Receiver<'t>>> {
    let in_parts = || {
        let parts = pattern.children().map(|part| receivers(part, positions));
        Some(parts.collect::<Option<Vec<_>>>()?.concat())
    };
    match (pattern.kind(), pattern.name(), positions) {
        (NodeKind::Binding, ..) => Some(vec![(pattern, positions.to_vec())]),
        (NodeKind::Pattern, "Some" | "Ok" | "|", _) => in_parts(),
        (NodeKind::Pattern, "", [inner @ .., outer])
            if outer.n_elements == pattern.children().count() =>
        {
            receivers(pattern.child(outer.idx)?, inner)
        }
        (NodeKind::Pattern, name, _) if name != "Err" => by_type(pattern),
        _ => Some(Vec::new()),
    }
}

fn by_type(pattern: Node<'_>) -> Option<Vec<Receiver<'_>>> {
    let holders = pattern.descendants();
    let holders = holders.filter(|binding| binding.uses().any(owns_handle));
    let found = Vec::from_iter(holders.map(|binding| (binding, Vec::new())));
    let mut uses = pattern.descendants().flat_map(Node::uses);
    (!found.is_empty() || !uses.any(|used| used.ty().has_unknown())).then_some(found)
}
