//! Queries by span, as views of the typed trees.

use crate::analysis::typed::facts::NodeFacts;
use crate::analysis::typed::node_around;
use crate::{Body, Node, NodeKind, Point, Span, Workspace};

impl Workspace {
    /// Returns `true` if `at` is in the last statement of its block.
    #[deprecated(note = "ask the node of `Workspace::trees`")]
    #[must_use]
    pub fn ends_block(&self, at: Span) -> bool {
        self.holds_around(at, |node| node.is_in_last_statement())
    }

    /// Returns `true` if the expression at `at` is the operand of a `?`.
    #[deprecated(note = "ask the node of `Workspace::trees`")]
    #[must_use]
    pub fn is_tried(&self, at: Span) -> bool {
        self.holds_around(at, |node| {
            node.parent().map(Node::kind) == Some(NodeKind::Try)
        })
    }

    /// Returns the path of the type that an `.await` awaits, such as `tokio::task::JoinHandle`.
    /// Returns `None` for other points and for unknown types.
    #[deprecated(note = "ask the node of `Workspace::trees`")]
    #[must_use]
    pub fn awaited_type(&self, body: &Body, point: &Point) -> Option<String> {
        let tree = self.tree(body.id)?;
        let mut nodes = tree.root().descendants();
        let ty = nodes
            .find(|node| node.kind() == NodeKind::Await && node.span() == point.span)?
            .child(0)?
            .ty()
            .ty;
        (!ty.is_unknown()).then(|| self.definitions().show(&ty))
    }

    fn holds_around(&self, at: Span, holds: impl Fn(Node<'_>) -> bool) -> bool {
        let trees = self.trees();
        let mut bodies = self.bodies().iter().filter(|body| body.span.contains(at));
        bodies.any(|body| node_around(&trees, body.id, at).is_some_and(&holds))
    }
}
