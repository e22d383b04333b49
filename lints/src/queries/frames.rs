//! Names the objects that a callee uses as its outermost caller names them.

use interlock_source::internal::CallBudget;
use interlock_source::{Node, NodeId, NodeKind, Trees};

use crate::queries::io_calls::lineage;

/// Library methods through which a field is still read or written.
const ACCESSORS: [&str; 14] = [
    "as_mut",
    "as_ref",
    "borrow",
    "borrow_mut",
    "clone",
    "expect",
    "get",
    "is_cancelled",
    "is_some",
    "load",
    "lock",
    "read",
    "unwrap",
    "write",
];

/// A variable and the fields that lead from it to an object.
pub(crate) type Object = (NodeId, Vec<&'static str>);

/// A function that is searched, and the objects of the outermost caller that its parameters are.
pub(crate) struct Frame<'t> {
    params: Vec<(NodeId, Option<Object>)>,
    pub(crate) budget: CallBudget<'t>,
}

impl<'t> Frame<'t> {
    /// Returns the frame of the outermost caller, for a search from `start`.
    pub(crate) fn outermost(trees: &'t Trees<'_>, start: Node<'_>) -> Frame<'t> {
        Frame {
            params: Vec::new(),
            budget: CallBudget::new(trees.workspace(), "arguments", start.span()),
        }
    }

    /// Returns the function that a call runs, and its frame.
    pub(crate) fn enter(
        &self,
        trees: &'t Trees<'_>,
        call: Node<'t>,
    ) -> Option<(Node<'t>, Frame<'t>)> {
        let target = call.point()?.certain_target()?;
        let budget = self.budget.enter(target)?;
        let callee = trees.of(target)?;
        let params = callee.children().zip(call.children());
        let params = params.map(|(param, arg)| (param.id(), self.object(arg)));
        let frame = Frame {
            params: params.collect(),
            budget,
        };
        Some((callee, frame))
    }

    /// Returns the object that an expression reads, as the outermost caller names it.
    pub(crate) fn object(&self, value: Node<'_>) -> Option<Object> {
        let (variable, fields) = object_read_by(value)?;
        match self.params.iter().find(|(param, _)| *param == variable) {
            Some((_, argument)) => argument
                .clone()
                .map(|(root, outer)| (root, [outer, fields].concat())),
            None => Some((variable, fields)),
        }
    }
}

/// Returns the object that an expression reads.
pub(crate) fn object_read_by(value: Node<'_>) -> Option<Object> {
    let is_access = |node: Node<'_>| match node.kind() {
        NodeKind::MethodCall => ACCESSORS.contains(&node.name()),
        NodeKind::Variable | NodeKind::Field | NodeKind::Await => true,
        _ => false,
    };
    let steps: Vec<Node<'_>> = lineage(value).take_while(|node| is_access(*node)).collect();
    let root = steps.iter().rposition(|node| node.binding().is_some())?;
    let variable = steps[root].binding()?.id();
    let fields = steps[..root]
        .iter()
        .rev()
        .filter(|node| node.kind() == NodeKind::Field);
    Some((variable, fields.map(|node| node.name()).collect()))
}
