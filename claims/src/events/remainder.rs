//! Finds the changed code of a function that no rule keeps in place. The bug could come back there
//! unseen, so a fix with such code is only partly guarded.

use interlock_source::internal::{NodeFacts, inputs};
use interlock_source::{Node, NodeKind};

use super::Event;
use super::alignment::{Alignment, Edit, statement_of};
use super::roles::{Role, is_dropped, result_of};

impl<'a, 't> Alignment<'a, 't> {
    /// Returns the events of `loose` edits that do more than serve a `pinned` one, and the events
    /// whose operands have changed.
    pub(super) fn remainder(
        &self,
        pinned: &[Edit<'a, 't>],
        loose: &[Edit<'a, 't>],
    ) -> Vec<Event<'a, 't>> {
        let (mut old_parts, mut new_parts) = (Vec::new(), Vec::new());
        for edit in pinned {
            match edit {
                Edit::Added(event) => new_parts.extend(parts(*event)),
                Edit::Removed(event) => old_parts.extend(parts(*event)),
                Edit::Gained(_, gained) => new_parts.extend(
                    gained
                        .condition
                        .iter()
                        .flat_map(|test| inputs(statement_of(test.node))),
                ),
                Edit::Lost(_, lost) => old_parts.extend(
                    lost.condition
                        .iter()
                        .flat_map(|test| inputs(statement_of(test.node))),
                ),
                Edit::Swapped(..) => {}
            }
        }
        let new_fields = self
            .added
            .iter()
            .map(|event| event.node())
            .filter(|node| node.kind() == NodeKind::FieldValue);
        new_parts.extend(new_fields.flat_map(inputs));
        let old_fields = self
            .removed
            .iter()
            .map(|event| event.node())
            .filter(|node| node.kind() == NodeKind::FieldValue);
        old_parts.extend(old_fields.flat_map(inputs));

        let matters = |edit: &&Edit<'a, 't>| match **edit {
            _ if self.changes_synchronisation(**edit) => true,
            Edit::Added(event) => !is_inert(event) && !new_parts.contains(&event.node()),
            Edit::Removed(event) => !is_inert(event) && !old_parts.contains(&event.node()),
            Edit::Swapped(first, second) => first.role().min(second.role()) >= Role::Call,
            // The other branch of a pinned test changes with it.
            Edit::Gained(_, gained) => gained.condition.is_none()
                || !pinned.iter().any(
                    |other| matches!(other, Edit::Gained(_, same) if same.cause == gained.cause),
                ),
            Edit::Lost(_, lost) => {
                lost.condition.is_none()
                    || !pinned.iter().any(
                        |other| matches!(other, Edit::Lost(_, same) if same.cause == lost.cause),
                    )
            }
        };
        let mut events = Vec::from_iter(loose.iter().filter(matters).map(|edit| edit.event()));

        for (old, new) in &self.pairs {
            let (then, now) = (operand_names(*old), operand_names(*new));
            // A further argument only hands something to the callee, whose change is judged there.
            let is_changed = then.len() == now.len() && then != now;
            let is_pinned =
                pinned.iter().any(|edit| edit.event() == *new) || new_parts.contains(&new.node());
            events.extend((is_changed && !is_pinned && !is_inert(*new)).then_some(*new));
        }
        events
    }
}

/// Returns the names of the values that an event takes or computes.
pub(super) fn operand_names(event: Event<'_, '_>) -> Vec<String> {
    let operands = match event.node().kind() {
        NodeKind::Operator | NodeKind::Literal | NodeKind::Path => vec![event.node()],
        _ => event.operands(),
    };
    operands
        .into_iter()
        .map(|operand| event.naming().expression(operand))
        .collect()
}

/// Returns the nodes that compute the object, arguments and nearest test of an event.
fn parts<'t>(event: Event<'_, 't>) -> Vec<Node<'t>> {
    let statements = event
        .callers()
        .chain([event])
        .map(|step| statement_of(step.node()));
    let test = event
        .circumstances()
        .iter()
        .find_map(|own| Some(statement_of(own.condition.as_ref()?.node)));
    statements.chain(test).flat_map(inputs).collect()
}

/// Returns `true` for an event that only builds a value for another, or ends a broken program.
fn is_inert(event: Event<'_, '_>) -> bool {
    let node = event.node();
    let is_assertion =
        |node: Node<'_>| node.kind() == NodeKind::Macro && node.name().contains("assert");
    match event.role() {
        _ if node.ancestors().any(is_assertion) => true,
        Role::Value if matches!(node.name(), "pin" | "pin_mut") => true,
        Role::Value => {
            node.kind() == NodeKind::Call
                && node.name().starts_with(char::is_uppercase)
                && node.args().all(|value| value.boolean().is_none())
                || is_assertion(node)
        }
        Role::Create | Role::Release | Role::Acquire => true,
        Role::Library => {
            matches!(
                node.name(),
                "new" | "default" | "from" | "iter" | "into_iter" | "iter_mut" | "pin"
            ) && !is_dropped(result_of(node))
        }
        _ => false,
    }
}
