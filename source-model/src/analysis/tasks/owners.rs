//! Finds the data that a task shares with the code that spawns it: captured variables, and channels
//! whose sender the task itself holds.

use crate::analysis::tasks::endings::ends_by_message;
use crate::analysis::typed::{Node, NodeKind};
use crate::analysis::workspace::Workspace;
use crate::base::locks::{BodyId, LockClass};
use crate::body::facts::Body;
use crate::types::primitives::Primitive;

impl Workspace {
    /// Returns `true` if a body loops over the messages of a channel whose sender is stored in the
    /// same object. The channel then stays open as long as the object exists.
    pub(super) fn reads_own_channel(&self, body: BodyId) -> bool {
        let field = self
            .tree(body)
            .and_then(|tree| tree.code(body)?.descendants().find_map(drained_field));
        let Some(LockClass::Field { owner, field }) = field else {
            return false;
        };
        self.makers(owner)
            .filter_map(|maker| self.tree(maker))
            .any(|tree| {
                let mut values = tree
                    .root()
                    .descendants()
                    .filter(|node| node.kind() == NodeKind::FieldValue && field == node.name());
                values.any(|receiver| sender_beside(receiver).is_some())
            })
    }

    /// Returns `true` if the task uses data that belongs to an object, or that was passed to the
    /// spawning function. Any other task uses only statics or local data, and is taken to live as
    /// long as the process.
    pub(super) fn has_owner(&self, spawner: &Body, task: BodyId) -> bool {
        let is_of_type = super::owner_of(spawner).is_some();
        let Some((def, tree)) = self.function_of(spawner.id).zip(self.tree(spawner.id)) else {
            return false;
        };
        let params = def.params.iter().zip(tree.root().children());
        let objects = Vec::from_iter(
            params
                .filter(|(param, _)| !param.ty.is_primitive())
                .map(|(_, binding)| binding),
        );

        let Some(code) = tree.code(task) else {
            // `spawn(run(queue))`: the arguments were created here or passed in by the caller.
            return is_of_type || !objects.is_empty();
        };
        let mut bindings = code.with_definitions().filter_map(Node::binding);
        bindings
            .any(|binding| objects.contains(&binding) || (is_of_type && !code.contains(binding)))
    }
}

/// Returns the field of `self` that a loop receives messages from, if no message can end that loop:
/// `for message in &self.inbox`, `while let Some(message) = self.inbox.recv().await`.
fn drained_field(repeat: Node<'_>) -> Option<LockClass> {
    let head = repeat.child(0).filter(|_| repeat.is_loop());
    let field = std::iter::successors(head, |link| link.child(0)).find(|link| {
        !matches!(link.kind(), NodeKind::Matches | NodeKind::Await)
            && !link.is_method(&[
                "iter",
                "recv",
                "recv_async",
                "blocking_recv",
                "next",
                "into_iter",
            ])
    })?;
    let is_own_receiver =
        field.child(0)?.name() == "self" && field.primitive() == Some(Primitive::Receiver);
    field
        .stored_in()
        .filter(|_| is_own_receiver && !ends_by_message(repeat))
}

/// Returns the value of the same struct expression that is the other half of a `let (tx, rx)`.
fn sender_beside(receiver: Node<'_>) -> Option<Node<'_>> {
    let binding = receiver.child(0)?.binding()?;
    let sender = binding
        .parent()
        .filter(|pair| pair.is_pattern() && pair.child(1) == Some(binding))?
        .child(0)?;
    receiver
        .parent()?
        .children()
        .flat_map(Node::children)
        .find(|value| value.binding() == Some(sender))
}
