//! Names for the children of a node.

use interlock_source::{Node, NodeKind};

/// The children of a node, by the part that they play. Each is `None` for a node without that part.
pub(super) trait Parts<'t> {
    /// Returns the expression that is evaluated first: a receiver, first argument, condition,
    /// scrutinee, initialiser, assigned or iterated value, or the operand of `?` or `.await`.
    fn operand(self) -> Option<Node<'t>>;
    /// Returns the pattern that a `let`, `for` or arm matches against a value.
    fn pattern(self) -> Option<Node<'t>>;
    /// Returns the block that an `if` or `while` runs if its condition holds.
    fn then_branch(self) -> Option<Node<'t>>;
    /// Returns the `else` branch of an `if` or `let`.
    fn else_branch(self) -> Option<Node<'t>>;
}

impl<'t> Parts<'t> for Node<'t> {
    fn operand(self) -> Option<Node<'t>> {
        self.children().next()
    }

    fn pattern(self) -> Option<Node<'t>> {
        match self.kind() {
            NodeKind::Arm => self.child(0),
            NodeKind::Let | NodeKind::Matches | NodeKind::For => self.child(1),
            _ => None,
        }
    }

    fn then_branch(self) -> Option<Node<'t>> {
        self.child(1)
            .filter(|_| matches!(self.kind(), NodeKind::If | NodeKind::While))
    }

    fn else_branch(self) -> Option<Node<'t>> {
        self.child(2)
            .filter(|_| matches!(self.kind(), NodeKind::If | NodeKind::Let))
    }
}
