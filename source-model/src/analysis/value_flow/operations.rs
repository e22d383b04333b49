//! Lists the operations on primitives in a workspace, so that a lint finds the other end of a
//! channel or the task behind a handle without building every tree.

use super::library::polls_arguments;
use super::origins::Origin;
use crate::analysis::typed::{Node, NodeId, NodeKind, Trees};
use crate::base::locks::BodyId;
use crate::syntax::ir::Name;
use crate::types::primitives::Primitive;

/// An operation on a primitive.
#[derive(Clone, Debug)]
pub struct Operation {
    /// The method call, `.await`, `for` loop, `select!` arm or polling call.
    pub node: NodeId,
    /// The expression that yields the primitive.
    pub subject: NodeId,
    /// The body that performs the operation.
    pub body: BodyId,
    /// The method's name. It is `await` where a handle or receiver is polled in any way, `for` for
    /// a loop over a receiver, and `select_recv` or `select_send` in a `select!` of channels.
    pub name: Name,
    /// The kind of primitive.
    pub primitive: Primitive,
    /// The path of the primitive's type, such as `tokio::sync::mpsc::Sender`.
    pub ty: Name,
    /// The path of the type's first argument, such as a channel's message. Empty if it is unknown.
    pub item: Name,
    /// The origins of the primitive, as [`Trees::origins`] returns them.
    pub origins: Vec<Origin>,
}

impl Operation {
    /// Returns the operation that is performed on `subject`, without its origins.
    pub(super) fn on(subject: Node<'_>) -> Option<Operation> {
        let (value, parent) = (subject.value()?, subject.parent()?);
        let is_first = parent.child(0) == Some(subject);
        let is_in_select = parent
            .parent()
            .is_some_and(|arm| arm.kind() == NodeKind::SelectArm);
        let name = match parent.kind() {
            NodeKind::Call | NodeKind::Macro if polls_arguments(parent.name()) => {
                let is_future = matches!(value.primitive, Primitive::Task | Primitive::Receiver);
                (is_future && (value.is_direct || parent.name().ends_with("_all")))
                    .then_some("await")?
            }
            _ if !is_first => return None,
            NodeKind::MethodCall if value.is_direct || is_cell_method(subject, parent) => {
                parent.name()
            }
            _ if !value.is_direct => return None,
            NodeKind::Await | NodeKind::SelectArm => "await",
            NodeKind::For => "for",
            NodeKind::Call if is_in_select && parent.name() == "recv" => "select_recv",
            NodeKind::Call if is_in_select && parent.name() == "send" => "select_send",
            _ => return None,
        };

        let is_cell = is_cell_method(subject, parent);
        (name != "clone").then(|| Operation {
            node: parent.id(),
            subject: subject.id(),
            body: parent.body().id,
            name: name.into(),
            primitive: if is_cell {
                Primitive::Once
            } else {
                value.primitive
            },
            ty: value.ty,
            item: value.item,
            origins: Vec::new(),
        })
    }

    /// Returns `true` if the two operations may act on one primitive, or on the two ends of one
    /// channel.
    #[must_use]
    pub fn shares_object_with(&self, other: &Operation) -> bool {
        let is_end = |kind| matches!(kind, Primitive::Sender | Primitive::Receiver);
        let are_ends = is_end(self.primitive) && is_end(other.primitive);
        let is_same_item = self.item == other.item || self.item.is_empty() || other.item.is_empty();
        (are_ends || self.primitive == other.primitive)
            && is_same_item
            && self
                .origins
                .iter()
                .any(|origin| other.origins.contains(origin))
    }
}

/// Returns `true` if `call` initialises the cell `subject`, which may hold another primitive.
fn is_cell_method(subject: Node<'_>, call: Node<'_>) -> bool {
    call.receiver() == Some(subject) && matches!(call.name(), "get_or_init" | "get_or_try_init")
}

impl<'w> Trees<'w> {
    /// Returns all operations on primitives outside tests, sorted by node.
    #[must_use]
    pub fn operations(&self) -> &'w [Operation] {
        &self.flows().operations
    }

    /// Returns the operations that a node performs. A `join!` may perform several.
    #[must_use]
    pub fn operations_at(&self, node: Node<'_>) -> &'w [Operation] {
        let all = self.operations();
        let rest = &all[all.partition_point(|operation| operation.node < node.id())..];
        &rest[..rest.partition_point(|operation| operation.node == node.id())]
    }

    /// Returns the operations in a function, including those in its closures and async blocks.
    #[must_use]
    pub fn operations_in(&self, function: BodyId) -> &'w [Operation] {
        let all = self.operations();
        let rest =
            &all[all.partition_point(|operation| operation.body.function < function.function)..];
        &rest[..rest.partition_point(|operation| operation.body.function == function.function)]
    }

    /// Returns the operations that may act on the same object as `operation`, itself included.
    #[must_use]
    pub fn related(&self, operation: &Operation) -> Vec<&'w Operation> {
        let mut related = self.operations_on(&operation.origins);
        related.retain(|other| other.shares_object_with(operation));
        related
    }

    /// Returns the operations on primitives that have one of these origins, sorted by node.
    #[must_use]
    pub fn operations_on(&self, origins: &[Origin]) -> Vec<&'w Operation> {
        let flows = self.flows();
        let lists = origins
            .iter()
            .filter_map(|origin| flows.operations_by_origin.get(origin));
        let mut found: Vec<u32> = lists.flatten().copied().collect();
        found.sort_unstable();
        found.dedup();
        found
            .iter()
            .map(|at| &flows.operations[*at as usize])
            .collect()
    }
}
