//! Identifies variables that hold a fresh object, created at their declaration.

use crate::analysis::cuts::CallBudget;
use crate::analysis::exclusive_access::uses::{Uses, is_wrapper};
use crate::analysis::typed::{Node, NodeKind};
use crate::analysis::workspace::Workspace;
use crate::base::ids::position;
use crate::base::locks::BodyId;
use crate::body::facts::Point;
use crate::syntax::ir::Name;

impl Workspace {
    /// Computes the regions in which the object in a variable of `body` is shared. Returns `None`
    /// if the object may be shared from the start.
    pub(super) fn read_uses(&self, body: BodyId, name: Name) -> Option<Uses> {
        let tree = self.tree(body)?;
        let binding = only_declaration(tree.code(body)?.parent()?, name)?;

        let Some(index) = tree.root().children().position(|param| param == binding) else {
            return self.local_uses(
                binding,
                &CallBudget::new(self, "constructors", binding.span()),
            );
        };
        let is_reference = match binding.name() {
            "self" => {
                !self.owns(body, 0)
                    || self
                        .threads
                        .declared()
                        .exclusive_receiver(body.function)
                        .is_some()
            }
            _ => self.is_borrowed(body, position(index)),
        };
        Some(Uses::of(self, binding, is_reference))
    }

    /// Returns `true` if each run of `scope` makes the object in its variable `name`.
    pub(crate) fn makes_object(&self, scope: Node<'_>, name: Name) -> bool {
        only_declaration(scope, name)
            .and_then(Node::definition)
            .is_some_and(|value| self.is_new_object(value))
    }

    /// Returns `true` if each evaluation of `value` makes an object.
    pub(crate) fn is_new_object(&self, value: Node<'_>) -> bool {
        self.is_new(value, &CallBudget::new(self, "constructors", value.span()))
    }

    fn local_uses(&self, binding: Node<'_>, budget: &CallBudget<'_>) -> Option<Uses> {
        let is_new =
            binding.parent()?.kind() == NodeKind::Let && self.is_new(binding.definition()?, budget);
        is_new.then(|| Uses::of(self, binding, false))
    }

    /// Returns `true` if `value` is a fresh object that nothing else refers to.
    fn is_new(&self, value: Node<'_>, budget: &CallBudget<'_>) -> bool {
        if let Some(target) = value.point().and_then(Point::certain_target) {
            return self.returns_fresh_object(target, budget);
        }
        if matches!(value.kind(), NodeKind::Await | NodeKind::Try)
            || value.is_method(&["unwrap", "expect", "unwrap_or_default", "context"])
            || is_wrapper(value)
        {
            return value
                .child(0)
                .is_some_and(|inner| self.is_new(inner, budget));
        }
        match (value.kind(), value.name()) {
            (NodeKind::Struct, _)
            | (NodeKind::Call, "new" | "const_new" | "default" | "from" | "with_capacity") => true,
            (NodeKind::Call, name) => name.starts_with(char::is_uppercase),
            (NodeKind::Variable, _) if budget.depth() > 0 => {
                let uses = value
                    .binding()
                    .and_then(|binding| self.local_uses(binding, budget));
                uses.is_some_and(|uses| uses.has_exclusive_access(value.extent().range))
            }
            _ => false,
        }
    }

    /// Returns `true` if `function` returns a fresh object on every call.
    fn returns_fresh_object(&self, function: BodyId, budget: &CallBudget<'_>) -> bool {
        let id = BodyId::of(function.function);
        let Some(def) = self.function_of(id) else {
            return false;
        };

        let declared = self.threads.declared();
        let mut ty = &def.ret;
        while let ("Result" | "Option" | "Box", [first, ..]) = (&*ty.name(), ty.args()) {
            ty = first;
        }
        if ty.path().is_none_or(|path| def.generics.declares(path)) {
            return false;
        }
        if !declared.points_to_shared(ty) {
            return true;
        }

        let tree = self.tree(id);
        let tail = tree.as_ref().and_then(|tree| tree.code(id)?.last_child());
        tail.zip(budget.enter(id))
            .is_some_and(|(tail, budget)| self.is_new(tail, &budget))
    }
}

/// Returns the binding that gives an object to the variables of `scope` with this name.
fn only_declaration(scope: Node<'_>, name: Name) -> Option<Node<'_>> {
    let named = scope
        .own_descendants()
        .filter(|node| node.kind() == NodeKind::Binding && name.as_written() == node.name());
    // A declaration such as `let x = x.clone()` refers to the same object.
    let mut declared = named.filter(|binding| is_declared(*binding) && !is_alias(*binding));
    declared.next().filter(|_| declared.next().is_none())
}

/// Returns `true` if a binding gets the variable of the same name, or a clone or wrapper of it.
fn is_alias(binding: Node<'_>) -> bool {
    let steps = std::iter::successors(binding.definition(), |value| {
        value
            .child(0)
            .filter(|_| value.name() == "clone" || is_wrapper(*value))
    });
    steps
        .filter_map(Node::binding)
        .any(|source| source.name() == binding.name())
}

/// Returns `true` for a parameter of a function, or the variable of a plain `let`.
fn is_declared(binding: Node<'_>) -> bool {
    matches!(
        binding.parent().map(Node::kind),
        Some(NodeKind::Function | NodeKind::Let)
    )
}
