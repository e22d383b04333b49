//! Names the objects that a callee uses as its outermost caller names them.

use interlock_source::internal::may_go_on;
use interlock_source::{Node, NodeId, NodeKind, Trees};

use crate::queries::io_calls::lineage;

/// The maximum depth of calls that are entered, below the first.
const MAX_CALLS: usize = 2;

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
#[derive(Default)]
pub(crate) struct Frame {
    params: Vec<(NodeId, Option<Object>)>,
    /// The number of calls from the outermost caller.
    pub(crate) depth: usize,
}

impl Frame {
    /// Returns the function that a call runs, and its frame.
    pub(crate) fn enter<'t>(
        &self,
        trees: &'t Trees<'_>,
        call: Node<'t>,
    ) -> Option<(Node<'t>, Frame)> {
        let target = call.point()?.certain_target();
        let callee = trees.of(target.filter(|_| {
            may_go_on(
                trees.workspace(),
                (self.depth, MAX_CALLS + 1),
                "arguments",
                call.span(),
            )
        })?)?;
        let params = callee.children().zip(call.children());
        let params = params.map(|(param, arg)| (param.id(), self.object(arg)));
        let frame = Frame {
            params: params.collect(),
            depth: self.depth + 1,
        };
        Some((callee, frame))
    }

    /// Returns the object that an expression reads, as the outermost caller names it.
    pub(crate) fn object(&self, value: Node<'_>) -> Option<Object> {
        let is_access = |node: Node<'_>| match node.kind() {
            NodeKind::MethodCall => ACCESSORS.contains(&node.name()),
            NodeKind::Variable | NodeKind::Field | NodeKind::Await => true,
            _ => false,
        };
        let steps: Vec<Node<'_>> = lineage(value).take_while(|node| is_access(*node)).collect();
        let root = steps.iter().rposition(|node| node.binding().is_some())?;
        let variable = steps[root].binding()?.id();
        let param = self.params.iter().find(|(param, _)| *param == variable);
        let (variable, mut fields) =
            param.map_or(Some((variable, Vec::new())), |(_, object)| object.clone())?;

        let own = steps[..root].iter().rev();
        fields.extend(
            own.filter(|node| node.kind() == NodeKind::Field)
                .map(|node| node.name()),
        );
        Some((variable, fields))
    }
}
