//! The value flow, which answers "which object is this?" for an expression.
//!
//! Every question about where a value comes from repeats one step, [`source`]. Along one chain of
//! calls, that leads to a variable and its fields. Code that runs independently has no variable in
//! common, so there a lock is known by its class, and a channel end, handle or flag by its
//! [`origins`].

pub(crate) mod handles;
pub(crate) mod library;
pub(crate) mod operations;
pub(crate) mod origins;
pub(crate) mod parts;
pub(crate) mod uses;

use std::fmt;

use crate::analysis::library_calls::LibraryCall;
use crate::analysis::typed::{Node, NodeKind, Trees};
use crate::base::locks::LockRef;
use crate::project::behaviours::Behaviour;
use crate::types::primitives::Primitive;

/// The most variables between a value and its [`inputs`]. Beyond that, most values of a function
/// depend on each other.
const MAX_VARIABLES: usize = 3;

/// The object that an expression stands for. Clones, references and guards make no difference.
///
/// Two objects are equal if one run of the outermost function reaches them by the same path.
#[derive(Clone)]
pub struct Object<'t> {
    /// The `Binding` at which the path starts, or `None` for a static or a field in a literal.
    pub variable: Option<Node<'t>>,
    /// The class and access path, if the object is a lock and the expression acquires it.
    pub lock: Option<&'t LockRef>,
    /// The names of the variable or static, and of the fields.
    names: Vec<&'static str>,
    value: Node<'t>,
}

/// The relation of a value to its source.
#[derive(Clone, Copy)]
enum Step {
    Same,
    /// Another object with the same content.
    Equal,
    Guard,
    Field,
    /// An element, or the result of any other call.
    Derived,
}

impl<'t> Object<'t> {
    /// Returns the object that `value` names, or `None` for a temporary. `calls` lead to the
    /// function of `value`, outermost first, and their arguments replace its parameters.
    #[must_use]
    pub fn of(value: Node<'t>, calls: &[Node<'t>]) -> Option<Object<'t>> {
        let through_source = match source(value) {
            Some((base, Step::Same | Step::Guard)) => Object::of(base, calls),
            Some((base, Step::Field)) => Object::of(base, calls).map(|mut object| {
                object.names.push(value.name());
                Object {
                    lock: None,
                    ..object
                }
            }),
            Some((_, Step::Equal | Step::Derived)) => None,
            None => calls
                .split_last()
                .and_then(|(call, outer)| Object::of(argument(value, *call)?, outer)),
        };
        let is_root = matches!(
            value.kind(),
            NodeKind::Variable | NodeKind::Path | NodeKind::FieldValue
        );
        let object = through_source.or_else(|| is_root.then(|| Object::starting_at(value)))?;

        let user = value.parent().filter(|user| user.receiver() == Some(value));
        let acquired = user
            .and_then(Node::acquisition)
            .map(|acquisition| &acquisition.lock);
        Some(Object {
            lock: acquired.or(object.lock),
            value,
            ..object
        })
    }

    /// Returns the named field that `value` is or is taken out of, such as the list of a stored
    /// closure. The first variable or static stands in if there is none.
    #[must_use]
    pub fn containing(value: Node<'t>) -> Option<Object<'t>> {
        let field = derivation(value)
            .find(|node| node.kind() == NodeKind::Field && node.name().parse::<u32>().is_err());
        match field {
            Some(field) => Object::of(field, &[]).or_else(|| Some(Object::starting_at(field))),
            None => derivation(value)
                .filter_map(|node| Object::of(node, &[]))
                .last(),
        }
    }

    /// Returns the name of the last field, or else of the variable or static.
    #[must_use]
    pub fn name(&self) -> &'static str {
        self.names.last().copied().unwrap_or_default()
    }

    /// Returns `true` if two objects that independent code names are seen to be one at times.
    #[must_use]
    pub fn may_alias(&self, trees: &Trees<'_>, other: &Object<'_>) -> bool {
        if self == other {
            return true;
        }
        if let Some((lock, other)) = self.lock.zip(other.lock)
            && trees.workspace().may_be_one_lock(lock, other)
        {
            return true;
        }
        let origins = trees.origins(self.value);
        !origins.is_empty()
            && trees
                .origins(other.value)
                .iter()
                .any(|origin| origins.contains(origin))
    }

    fn starting_at(value: Node<'t>) -> Object<'t> {
        Object {
            variable: value.binding(),
            lock: None,
            names: vec![value.name()],
            value,
        }
    }
}

impl PartialEq<Object<'_>> for Object<'_> {
    fn eq(&self, other: &Object<'_>) -> bool {
        self.variable.map(Node::id) == other.variable.map(Node::id) && self.names == other.names
    }
}

impl fmt::Display for Object<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.names.join("."))
    }
}

/// Returns an expression and those through which its value is reached, nearest first.
pub fn derivation(value: Node<'_>) -> impl Iterator<Item = Node<'_>> {
    std::iter::successors(Some(value), |node| Some(source(*node)?.0))
}

/// Returns the expression of which `value` is a copy.
#[must_use]
pub fn original(value: Node<'_>) -> Node<'_> {
    let Some((copied, Step::Same | Step::Equal)) = source(value) else {
        return value;
    };
    let first = original(copied);
    // A variable fixes the result of a call, which may differ the next time.
    let is_place = matches!(first.kind(), NodeKind::Variable | NodeKind::Field);
    if is_place || value.binding().is_none() {
        first
    } else {
        value
    }
}

/// Returns the nodes of an expression, and those of the definitions of its variables.
#[must_use]
pub fn inputs(value: Node<'_>) -> Vec<Node<'_>> {
    let mut found = Vec::from_iter(value.own_descendants());
    let mut n_done = 0;
    for _ in 0..MAX_VARIABLES {
        let mut defined = Vec::from_iter(
            found[n_done..]
                .iter()
                .filter_map(|node| node.binding()?.definition()),
        );
        defined.sort_by_key(|node| node.id());
        defined.dedup();
        n_done = found.len();
        found.extend(defined.into_iter().flat_map(Node::own_descendants));
    }
    found
}

/// Returns the argument that `call` passes for a use of its callee's parameter.
#[must_use]
pub fn argument<'t>(parameter: Node<'t>, call: Node<'t>) -> Option<Node<'t>> {
    let binding = parameter.binding()?;
    let function = binding
        .parent()
        .filter(|owner| owner.kind() == NodeKind::Function)?;
    let position = function.children().position(|child| child == binding)?;
    call.child(position)
        .filter(|_| call.targets().contains(&function.body().id))
}

/// Returns the expression from which a value directly comes, within its function.
fn source(value: Node<'_>) -> Option<(Node<'_>, Step)> {
    let step = match value.kind() {
        NodeKind::Variable => {
            let binding = value.binding()?;
            let owner = binding.parent()?;
            let is_whole = owner.kind() == NodeKind::Let || matches!(owner.name(), "Some" | "Ok");
            return Some((
                matched_value(binding)?,
                if is_whole { Step::Same } else { Step::Derived },
            ));
        }
        NodeKind::Block => return Some((value.last_child()?, Step::Derived)),
        NodeKind::Call | NodeKind::MethodCall => match value.name() {
            "with_capacity" => return Some((value.last_child()?, Step::Derived)),
            "to_owned" | "to_string" if value.does(Behaviour::Copies) => Step::Equal,
            "get" if owner(value) == Some(Primitive::Once) => Step::Same,
            _ if value.does(Behaviour::Unwraps)
                || value.does(Behaviour::Views)
                || value.does(Behaviour::Copies) =>
            {
                Step::Same
            }
            _ if value.does(Behaviour::Locks) => Step::Guard,
            _ => Step::Derived,
        },
        NodeKind::Await | NodeKind::Try => Step::Same,
        NodeKind::Field => Step::Field,
        NodeKind::Index | NodeKind::Match => Step::Derived,
        _ => return None,
    };
    Some((value.child(0)?, step))
}

/// Returns the value from which a `Binding` is taken. The parameter of a closure that a library
/// method calls comes from the method's receiver.
fn matched_value(binding: Node<'_>) -> Option<Node<'_>> {
    binding.definition().or_else(|| {
        let owner = binding
            .ancestors()
            .find(|node| node.kind() != NodeKind::Pattern)?;
        let call = owner
            .parent()
            .filter(|_| owner.kind() == NodeKind::Closure)?;
        call.receiver().filter(|_| call.targets().is_empty())
    })
}

/// Returns the kind of primitive whose method a call runs.
fn owner(call: Node<'_>) -> Option<Primitive> {
    Primitive::of(call.path()?.rsplit_once("::")?.0.trim_matches(['<', '>']))
}
