//! Detects comparisons that code uses to put two objects in order.

use crate::analysis::typed::Node;
use crate::analysis::workspace::Workspace;
use crate::base::locks::BodyId;
use crate::syntax::ir::Name;

/// Methods that compare their receiver with their argument.
const COMPARES: [&str; 9] = [
    "cmp",
    "ge",
    "gt",
    "le",
    "lt",
    "max",
    "min",
    "partial_cmp",
    "total_cmp",
];

impl Workspace {
    /// Returns `true` if the function compares two of its parameters, or values derived from them.
    #[must_use]
    pub fn compares(&self, id: BodyId, first: Name, second: Name) -> bool {
        let uses = |value: Node<'_>, name: Name| {
            value
                .with_definitions()
                .any(|part| part.binding().is_some() && name == part.name())
        };
        self.tree(id).is_some_and(|tree| {
            tree.root()
                .descendants()
                .filter_map(compared)
                .any(|(left, right)| {
                    (uses(left, first) && uses(right, second))
                        || (uses(left, second) && uses(right, first))
                })
        })
    }

    /// Returns `true` if the function compares or sorts anything.
    #[must_use]
    pub fn compares_anything(&self, id: BodyId) -> bool {
        self.tree(id).is_some_and(|tree| {
            tree.root()
                .descendants()
                .any(|node| compared(node).is_some() || is_sort(node))
        })
    }
}

/// Returns `true` for a call that sorts elements or checks that they are sorted.
pub(crate) fn is_sort(node: Node<'_>) -> bool {
    node.receiver().is_some()
        && matches!(
            node.name(),
            "is_sorted"
                | "is_sorted_by"
                | "is_sorted_by_key"
                | "sort"
                | "sort_by"
                | "sort_by_key"
                | "sort_by_cached_key"
                | "sort_unstable"
                | "sort_unstable_by"
                | "sort_unstable_by_key"
                | "sorted"
                | "sorted_by"
                | "sorted_by_key"
                | "sorted_unstable"
                | "par_sort"
                | "par_sort_unstable"
        )
}

fn compared(node: Node<'_>) -> Option<(Node<'_>, Node<'_>)> {
    (node.name() == "<" || node.is_method(&COMPARES)).then(|| node.child(0).zip(node.child(1)))?
}
