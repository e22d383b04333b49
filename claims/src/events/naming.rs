//! Names objects and expressions without their variables, so that renaming a variable or moving
//! code into a helper changes no name.

use std::collections::BTreeMap;

use interlock_source::internal::{Behaviour, NodeFacts, argument, derivation, is_view};
use interlock_source::{Acquisition, LockClass, Node, NodeKind};

use super::parts::Parts;
use super::roles::{Operation, Role, is_workspace_call};
use crate::base::callee::bare_name;
use crate::base::nearest::last_two_segments;
use crate::manifest::EventName;

/// The name of a value or type that is not known.
pub(super) const UNKNOWN: &str = "_";

/// The levels of an expression that its name shows.
const N_LEVELS_MAX: usize = 6;

/// The new name of each field and function that a change renames.
pub(super) type Renames = BTreeMap<String, String>;

/// The context in which the expressions of one function are named.
#[derive(Clone, Copy)]
pub(super) struct Naming<'a, 't> {
    /// The calls that lead to the function, outermost first. Their arguments replace parameters.
    pub(super) calls: &'a [Node<'t>],
    pub(super) renames: &'a Renames,
}

impl<'t> Naming<'_, 't> {
    /// Returns the name of the event that a node is.
    pub(super) fn event(self, node: Node<'t>, operation: Operation<'t>) -> EventName {
        let Operation {
            name,
            subject,
            role,
        } = operation;
        if let Some(acquisition) = node.acquisition() {
            return EventName::on(name, self.lock(acquisition));
        }
        if role == Role::Call && node.kind() != NodeKind::ValueCall && is_workspace_call(node) {
            let function = function_name(node.path().unwrap_or(name));
            return EventName::without_object(self.renamed(function.to_owned()));
        }
        if let Some(subject) = subject {
            return EventName::on(name, self.object(subject));
        }
        match node.segments() {
            [.., ty, _]
                if matches!(role, Role::Library | Role::Create | Role::Suspend)
                    && ty.starts_with(char::is_uppercase) =>
            {
                EventName::without_object(format!("{ty}::{name}"))
            }
            _ => EventName::without_object(name),
        }
    }

    /// Returns the field or static that a value is taken from, or else the value's type.
    pub(super) fn object(self, value: Node<'t>) -> String {
        self.declared_object(value)
            .unwrap_or_else(|| type_name(value))
    }

    /// Returns the field, static or numbered parameter that a value is taken from.
    pub(super) fn declared_object(self, value: Node<'t>) -> Option<String> {
        for part in derivation(value) {
            match part.kind() {
                NodeKind::Field if part.name().parse::<u32>().is_err() => {
                    return Some(self.renamed(field_name(part)));
                }
                NodeKind::Path if !part.name().contains(char::is_lowercase) => {
                    return Some(part.name().to_owned());
                }
                NodeKind::Variable => {
                    if let Some((caller, passed)) = self.passed_for(part) {
                        return caller.declared_object(passed);
                    }
                    if let Some(number @ 2..) = number_among_parameters(part) {
                        return Some(format!("{}#{number}", type_name(value)));
                    }
                }
                NodeKind::Call | NodeKind::MethodCall if makes_new_value(part) => break,
                _ => {}
            }
        }
        Some(self.renamed(class_name(&value.stored_in()?)?))
    }

    pub(super) fn lock(self, acquisition: &Acquisition) -> String {
        match (class_name(&acquisition.lock.class), acquisition.guarded) {
            (Some(declared), _) => self.renamed(declared),
            (None, Some(data)) => format!(
                "{}<{}>",
                bare_name(&acquisition.lock_type),
                bare_name(&data)
            ),
            (None, None) => bare_name(&acquisition.lock_type).to_owned(),
        }
    }

    /// Returns a short form of an expression, without the arguments of its calls.
    pub(super) fn expression(self, node: Node<'t>) -> String {
        self.levels(node, N_LEVELS_MAX)
    }

    fn levels(self, node: Node<'t>, n_levels: usize) -> String {
        let (naming, node) = self.resolved(node);
        let part = |idx: usize| match node.child(idx) {
            Some(child) if n_levels > 0 => naming.levels(child, n_levels - 1),
            _ => UNKNOWN.to_owned(),
        };
        match node.kind() {
            NodeKind::Field if node.name().parse::<u32>().is_err() => {
                self.renamed(field_name(node))
            }
            NodeKind::Field | NodeKind::Index => part(0),
            NodeKind::Path | NodeKind::Struct => node.name().to_owned(),
            NodeKind::Literal => literal(node).unwrap_or(UNKNOWN.to_owned()),
            NodeKind::Operator => match node.operator() {
                Some(operator) => format!("{} {operator} {}", part(0), part(1)),
                None => format!("{}{}", node.name(), part(0)),
            },
            NodeKind::MethodCall if !is_workspace_call(node) => {
                let object = node
                    .receiver()
                    .and_then(|receiver| naming.declared_object(receiver));
                format!("{}.{}()", object.as_deref().unwrap_or(UNKNOWN), node.name())
            }
            NodeKind::Call | NodeKind::MethodCall => {
                format!("{}()", self.renamed(node.name().to_owned()))
            }
            NodeKind::Macro => format!("{}!({})", node.name(), part(0)),
            NodeKind::Tuple => format!(
                "({})",
                Vec::from_iter((0..node.children().count()).map(part)).join(", ")
            ),
            _ => UNKNOWN.to_owned(),
        }
    }

    /// Looks through variables that keep their first value, and through awaits, guards and unwraps.
    pub(super) fn resolved(self, node: Node<'t>) -> (Self, Node<'t>) {
        if let Some((caller, passed)) = self.passed_for(node) {
            return caller.resolved(passed);
        }
        let inner = match node.kind() {
            NodeKind::Variable => fixed_value(node),
            NodeKind::Await | NodeKind::Try => node.operand(),
            NodeKind::Block => node.last_child(),
            NodeKind::MethodCall
                if is_view(node.name())
                    || Behaviour::ViewsContent.has_name(node.name())
                    || Behaviour::Clones.has_name(node.name())
                    || node.acquisition().is_some()
                        && node.args().next().is_none()
                        && !node.name().contains('_') =>
            {
                node.receiver()
            }
            _ => None,
        };
        inner.map_or((self, node), |inner| self.resolved(inner))
    }

    fn passed_for(self, parameter: Node<'t>) -> Option<(Self, Node<'t>)> {
        let (call, calls) = self.calls.split_last()?;
        Some((Naming { calls, ..self }, argument(parameter, *call)?))
    }

    pub(super) fn renamed(self, name: String) -> String {
        self.renames.get(&name).cloned().unwrap_or(name)
    }
}

/// Returns `Type::field` for a field access.
pub(super) fn field_name(access: Node<'_>) -> String {
    format!(
        "{}::{}",
        access.field_owner().map_or(UNKNOWN, bare_name),
        access.name()
    )
}

/// Returns `Type::method`, or the bare name of a free function, which outlasts a move.
pub(super) fn function_name(path: &str) -> &str {
    let name = last_two_segments(path);
    if name.starts_with(char::is_lowercase) {
        bare_name(path)
    } else {
        name
    }
}

impl EventName {
    /// Returns `true` if the event may have the object that `wanted` has, or else is `wanted`.
    pub(super) fn has_subject_of(&self, wanted: &EventName) -> bool {
        match (&self.object, &wanted.object) {
            (Some(own), Some(other)) => may_be_one_object(own, other),
            _ => self == wanted,
        }
    }
}

/// Returns `true` if two names differ at most in a type that inference has not found.
pub(super) fn may_be_one_object(one: &str, other: &str) -> bool {
    let [one, other] = [one, other].map(|name| name.split_once("::").unwrap_or((name, "")));
    one.1 == other.1 && (one.0 == other.0 || one.0 == UNKNOWN || other.0 == UNKNOWN)
}

pub(super) fn literal(node: Node<'_>) -> Option<String> {
    let boolean = node.boolean().map(|value| value.to_string());
    boolean.or_else(|| Some(node.integer()?.to_string()))
}

fn class_name(class: &LockClass) -> Option<String> {
    match class {
        LockClass::Field { owner, field } => Some(format!("{}::{field}", bare_name(owner))),
        LockClass::Static(path) => Some(bare_name(path).to_owned()),
        LockClass::Element(collection) => class_name(collection),
        LockClass::Accessor(function) => Some(format!("{}()", bare_name(function))),
        LockClass::Local { .. } | LockClass::Param { .. } => None,
    }
}

fn type_name(value: Node<'_>) -> String {
    let name = value
        .content_type()
        .map_or_else(|| value.ty().pointee().name(), bare_name);
    if name.is_empty() { UNKNOWN } else { name }.to_owned()
}

/// Returns `false` for a call that only wraps or unwraps its first operand.
fn makes_new_value(call: Node<'_>) -> bool {
    match call.kind() {
        NodeKind::MethodCall => {
            is_workspace_call(call) && !call.ty().is_guard() || call.spawned().is_some()
        }
        _ => {
            !Behaviour::PassesOperand.has_name(call.name())
                && call.name() != "Some"
                && !call.segments().iter().any(|segment| **segment == *"Pin")
        }
    }
}

/// Returns the 1-based position of a parameter among those that have the same kind of primitive.
fn number_among_parameters(variable: Node<'_>) -> Option<usize> {
    let (binding, ty) = (variable.binding()?, variable.content_type()?);
    let function = binding
        .parent()
        .filter(|owner| owner.kind() == NodeKind::Function)?;
    let earlier = function
        .children()
        .take_while(|parameter| *parameter != binding);
    Some(
        1 + earlier
            .filter(|parameter| parameter.uses().any(|used| used.content_type() == Some(ty)))
            .count(),
    )
}

/// Returns the initialiser of a variable that is never assigned.
fn fixed_value(variable: Node<'_>) -> Option<Node<'_>> {
    let binding = variable.binding()?;
    let block = binding
        .parent()
        .filter(|owner| owner.kind() == NodeKind::Let)?
        .parent()?;
    let assignments = block
        .descendants()
        .filter(|node| matches!(node.kind(), NodeKind::Assign | NodeKind::Update));
    let is_assigned = assignments
        .filter_map(Node::last_child)
        .any(|target| target.binding() == Some(binding) && !target.is_dereferenced());
    variable.definition().filter(|_| !is_assigned)
}

/// Returns `true` for the name of a field or a static.
pub(super) fn is_declared(object: &str) -> bool {
    object.contains("::") || !object.contains(char::is_lowercase)
}
