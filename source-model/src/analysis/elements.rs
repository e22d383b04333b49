//! Detects whether code that uses two elements of a collection has checked if they are the same
//! element.
//!
//! Two elements count as distinct if the function compares their keys with `==`, `!=` or `cmp`.
//! Comparing the values from which the keys are built counts too. `at` and `at + 1` are distinct without a check.

use std::collections::{BTreeMap, BTreeSet};

use crate::analysis::typed::facts::NodeFacts;
use crate::analysis::typed::{Node, NodeKind, Trees};
use crate::analysis::value_flow::parts::is_fixed;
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
    offsets: BTreeMap<Span, Offset>,
}

/// A key that is a constant distance from a variable.
#[derive(Clone, Copy, Debug)]
struct Offset {
    binding: Span,
    /// The number of assignments to the variable that come before its use, if it has any.
    version: Option<usize>,
    added: i64,
}

impl Workspace {
    /// Reads the comparisons of `body` once, for repeated queries.
    #[must_use]
    pub fn key_comparisons(&self, body: BodyId) -> KeyComparisons {
        let trees = self.trees();
        let nodes = || trees.of(body).into_iter().flat_map(Node::descendants);
        let offsets = nodes()
            .filter_map(|call| Some((call.span(), offset(&trees, key_of(call.receiver()?)?)?)));
        let pairs = BTreeSet::from_iter(nodes().filter_map(compared));
        let keys = nodes()
            .take_while(|_| !pairs.is_empty())
            .filter_map(|call| {
                let sources = key_of(call.receiver()?)?.with_definitions();
                Some((call.span(), sources.filter_map(variable).collect()))
            });
        KeyComparisons {
            keys: keys.collect(),
            offsets: offsets.collect(),
            pairs,
        }
    }
}

impl KeyComparisons {
    /// Returns the number by which the key of the receiver at `second` always exceeds that at `first`.
    #[must_use]
    #[doc(hidden)]
    pub fn distance(&self, first: Span, second: Span) -> Option<i64> {
        let (one, other) = self.offsets.get(&first).zip(self.offsets.get(&second))?;
        // A guard from an earlier round of a loop belongs to another value of a variable that changes.
        let is_one_value =
            one.version == other.version && (one.version.is_none() || first < second);
        (one.binding == other.binding && is_one_value).then_some(other.added - one.added)
    }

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

/// Reads a key such as `at`, `at + 1` or `at - 1`.
fn offset(trees: &Trees<'_>, key: Node<'_>) -> Option<Offset> {
    if let Some(binding) = key.binding() {
        let is_fixed = is_fixed(trees, binding);
        let is_copy = is_fixed
            && binding
                .parent()
                .is_some_and(|it| it.kind() == NodeKind::Let);
        let defined = key.definition().filter(|_| is_copy);
        let is_changed = |used: &Node<'_>| {
            let is_target = |it: Node<'_>| matches!(it.kind(), NodeKind::Assign | NodeKind::Update);
            used.id() < key.id() && (used.is_borrowed() || used.parent().is_some_and(is_target))
        };
        return (defined.and_then(|value| offset(trees, value))).or(Some(Offset {
            binding: binding.span(),
            version: (!is_fixed).then(|| binding.uses().filter(is_changed).count()),
            added: 0,
        }));
    }
    let (left, right) = (key.child(0)?, key.child(1)?);
    let (base, added) = match (key.operator()?, left.integer()) {
        ("+", Some(added)) => (right, i64::from(added)),
        ("+", None) => (left, i64::from(right.integer()?)),
        ("-", None) => (left, -i64::from(right.integer()?)),
        _ => return None,
    };
    offset(trees, base).map(|base| Offset {
        added: base.added + added,
        ..base
    })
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
