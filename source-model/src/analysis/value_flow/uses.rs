//! Follows a value forwards, to the variables and places that receive it.

use std::collections::{BTreeSet, VecDeque};

use super::library::{is_copy, is_store};
use crate::analysis::cuts::CallBudget;
use crate::analysis::library_calls::LibraryCall;
use crate::analysis::typed::facts::NodeFacts;
use crate::analysis::typed::{Node, NodeKind, Trees};
use crate::project::behaviours::Behaviour;

/// Returns the struct fields, assignment targets, collections and channels into which a value is
/// put, alone or inside another value, here or in a callee.
#[must_use]
pub fn stores<'t>(trees: &'t Trees<'_>, value: Node<'t>) -> Vec<Node<'t>> {
    let budget = CallBudget::new(trees.workspace(), "stored values", value.span());
    let (mut found, mut seen) = (Vec::new(), BTreeSet::new());
    let mut open = VecDeque::from([value]);
    while let Some(value) = open.pop_front() {
        let Some(user) = value.parent().filter(|_| seen.insert(value.id())) else {
            continue;
        };
        let callee = || trees.of(*user.targets().first().filter(|target| target.part == 0)?);
        match user.kind() {
            _ if value.kind() == NodeKind::Binding => open.extend(value.uses()),
            _ if user.spawned().is_some() => {}
            _ if let Some(callee) = callee() => {
                let pair = user
                    .children()
                    .zip(callee.children())
                    .find(|(given, _)| *given == value);
                open.extend(
                    pair.map(|(_, parameter)| parameter)
                        .filter(|_| budget.spend()),
                );
            }
            NodeKind::Let => {
                let pattern = user.child(1).into_iter().flat_map(Node::descendants);
                open.extend(pattern.filter(|part| part.kind() == NodeKind::Binding));
            }
            NodeKind::Assign => found.extend(user.child(1).filter(|target| *target != value)),
            NodeKind::MethodCall if is_store(user.name()) || user.name() == "send" => {
                found.extend(user.receiver().filter(|target| *target != value));
            }
            NodeKind::MethodCall if is_copy(user.name()) || user.name() == "abort_handle" => {
                open.push_front(user)
            }
            NodeKind::FieldValue => {
                found.push(user);
                open.push_front(user);
            }
            NodeKind::Block | NodeKind::Call | NodeKind::Struct | NodeKind::Tuple => {
                open.push_front(user)
            }
            _ => {}
        }
    }
    found
}

/// Returns `value`, then the uses of the local variables that are computed from it or collect it.
#[must_use]
pub fn dependent_uses(value: Node<'_>) -> Vec<Node<'_>> {
    let code = value.scope().last_child().unwrap_or(value);
    let (mut found, mut seen) = (vec![value], BTreeSet::new());
    for node in code.descendants() {
        let (variable, given) = match node.kind() {
            NodeKind::Binding => (Some(node), node.definition()),
            NodeKind::MethodCall => (node.receiver().and_then(Node::binding), node.args().last()),
            _ => continue,
        };
        if let (Some(variable), Some(given)) = (variable, given)
            && code.contains(variable)
            && found.iter().any(|used| given.contains(*used))
            && (node.kind() == NodeKind::Binding || node.does_or_wraps(Behaviour::Stores))
            && seen.insert(variable.id())
        {
            found.extend(variable.uses());
        }
    }
    found
}
