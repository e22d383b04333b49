//! Reads plans: lists of variants, such as `[Step::Stop, Step::Remove]`, that a `match` carries out.
//!
//! The function that makes a plan has no event, yet it decides which waits and signals happen.

use interlock_source::internal::NodeFacts;
use interlock_source::{Node, NodeKind};

use super::outline::{Action, Outlines, own_node};
use crate::events::Role;
use crate::manifest::EventName;

/// Returns `Enum::Variant` for a variant that is put into a list.
pub(super) fn planned_variant(node: Node<'_>) -> Option<EventName> {
    let list = node.parent()?;
    let is_listed = match list.kind() {
        NodeKind::Tuple => list
            .children()
            .all(|other| other.segments().first() == node.segments().first()),
        NodeKind::Macro => list.name() == "vec",
        NodeKind::MethodCall => matches!(list.name(), "push" | "push_back" | "push_front"),
        _ => false,
    };
    let is_value = matches!(
        node.kind(),
        NodeKind::Path | NodeKind::Call | NodeKind::Struct
    );
    (is_listed && is_value).then(|| variant(node))?
}

/// Returns the name of the nearest wait or signal in an arm that carries out an entry of a plan.
pub(super) fn effect(code: &Outlines<'_>, entry: &Action<'_>) -> Option<EventName> {
    code.users(entry).into_iter().find_map(|function| {
        let nodes = code.trees.of(*function.bodies.first()?)?.descendants();
        let patterns = nodes.filter(|node| {
            node.kind() == NodeKind::Pattern && variant(*node).as_ref() == Some(&entry.name)
        });
        let mut arms = patterns
            .filter_map(|pattern| {
                pattern
                    .ancestors()
                    .find(|outer| outer.kind() != NodeKind::Pattern)
            })
            .filter(|outer| outer.kind() == NodeKind::Arm);
        arms.find_map(|arm| {
            let outline = code.get(function)?;
            let signal = outline
                .trace
                .events()
                .find(|event| event.role() > Role::Poll && arm.contains(own_node(*event)))?;
            Some(signal.callers().last().unwrap_or(signal).name().clone())
        })
    })
}

fn variant(node: Node<'_>) -> Option<EventName> {
    match node.segments() {
        [.., ty, name]
            if ty.starts_with(char::is_uppercase) && name.starts_with(char::is_uppercase) =>
        {
            Some(EventName::without_object(format!("{ty}::{name}")))
        }
        _ => None,
    }
}
