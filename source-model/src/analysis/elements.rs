//! Detects whether code that uses two elements of a collection has checked if they are the same
//! element.
//!
//! Two elements count as distinct if the function compares their keys with `==`, `!=` or `cmp`.
//! Comparing the values from which the keys are built counts too.

use std::collections::{BTreeMap, BTreeSet};

use crate::analysis::typed::{Node, NodeKind};
use crate::analysis::workspace::Workspace;
use crate::base::locks::BodyId;
use crate::base::span::Span;
use crate::syntax::ir::Name;

/// The comparisons in one body, prepared for many queries about its collection elements.
#[derive(Debug)]
pub struct KeyComparisons {
    /// The pairs of variables that are tested for equality.
    pairs: BTreeSet<(Name, Name)>,
    /// The variables that each call's key is derived from.
    keys: BTreeMap<Span, BTreeSet<Name>>,
}

impl Workspace {
    /// Reads the comparisons of `body` once, for repeated queries.
    #[must_use]
    pub fn key_comparisons(&self, body: BodyId) -> KeyComparisons {
        let tree = self.tree(body);
        let nodes = || {
            tree.iter()
                .filter_map(|tree| tree.code(body))
                .flat_map(Node::descendants)
        };
        let pairs = BTreeSet::from_iter(nodes().filter_map(compared));
        let keys = nodes()
            .take_while(|_| !pairs.is_empty())
            .filter_map(|call| {
                let sources = key_of(call.receiver()?)?.with_definitions();
                Some((call.span(), sources.filter_map(variable).collect()))
            });
        KeyComparisons {
            keys: keys.collect(),
            pairs,
        }
    }
}

impl KeyComparisons {
    /// Returns `true` if the body compares the keys of the receivers at `first` and `second`.
    pub fn compares(&mut self, first: Span, second: Span) -> bool {
        let Some((one, other)) = self.keys.get(&first).zip(self.keys.get(&second)) else {
            return false;
        };
        self.pairs.iter().any(|(left, right)| {
            (one.contains(left) && other.contains(right))
                || (one.contains(right) && other.contains(left))
        })
    }
}

/// Returns the key in `all[key]` or `all.get(key)..`, also through variables.
fn key_of(element: Node<'_>) -> Option<Node<'_>> {
    let mut steps = std::iter::successors(Some(element), |node| match node.kind() {
        NodeKind::Variable => node.definition(),
        NodeKind::Call if node.child(1).is_none() => node.child(0),
        NodeKind::MethodCall | NodeKind::Field | NodeKind::Try => node.child(0),
        _ => None,
    });
    steps
        .find(|node| {
            node.kind() == NodeKind::Index || node.is_method(&["get", "get_mut", "entry"])
        })?
        .child(1)
}

/// Returns the two different variables that a node tests for equality.
fn compared(node: Node<'_>) -> Option<(Name, Name)> {
    let is_test = matches!(node.name(), "==" | "!=" | "assert_ne" | "debug_assert_ne")
        || node.is_method(&["cmp"]);
    let (left, right) = (
        variable(node.child(0).filter(|_| is_test)?)?,
        variable(node.child(1)?)?,
    );
    (left != right).then_some((left, right))
}

/// Returns the name of a variable or constant, or of its field such as `request.id`.
fn variable(node: Node<'_>) -> Option<Name> {
    match node.kind() {
        NodeKind::Variable | NodeKind::Path => Some(node.name().into()),
        NodeKind::Field => Some(format!("{}.{}", variable(node.child(0)?)?, node.name()).into()),
        _ => None,
    }
}
