//! Recognises code that an atomic flag admits only after other code has run for the only time.

use interlock_lockgraph::Witness;
use interlock_source::internal::{creations, node_around, path_conditions};
use interlock_source::{Condition, Node, Operation, Trees};

/// Returns `true` if `earlier` runs once, and `later` needs a flag that is only set after it.
pub(super) fn follows_by_flag(trees: &Trees<'_>, later: &Witness, earlier: &Witness) -> bool {
    let has = |witness: &Witness, name: &str| {
        trees
            .operations_in(witness.body)
            .iter()
            .any(|operation| operation.name == name)
    };
    if !has(earlier, "swap")
        || !has(later, "load")
        || !trees.workspace().is_enabled(Condition::Threads)
    {
        return false;
    }
    let [Some(later), Some(earlier)] = [later, earlier]
        .map(|witness| node_around(trees, witness.body, witness.acquired.begins_at()))
    else {
        return false;
    };

    let is_once = !earlier.enclosing().any(Node::is_loop)
        && tested(trees, earlier, "swap", "true").any(|claim| {
            writes(trees, claim)
                .all(|write| write.child(1).is_some_and(|value| value.name() == "true"))
        });
    is_once
        && tested(trees, later, "load", "false").any(|read| {
            let starts_set = creations(trees, &read.origins)
                .any(|made| made.args().any(|value| value.name() != "false"));
            !starts_set
                && writes(trees, read).next().is_some()
                && writes(trees, read).all(|write| earlier.precedes(write))
        })
}

/// Returns the operations of this name that keep `node` from running if they yield `excluded`.
fn tested<'t>(
    trees: &'t Trees<'_>,
    node: Node<'t>,
    name: &str,
    excluded: &str,
) -> impl Iterator<Item = &'t Operation> {
    let conditions = path_conditions(node)
        .into_iter()
        .filter(move |test| test.value.name() == name && !test.admits(excluded));
    conditions.flat_map(|test| trees.operations_at(test.value))
}

fn writes<'t>(trees: &'t Trees<'_>, flag: &Operation) -> impl Iterator<Item = Node<'t>> {
    trees
        .related(flag)
        .into_iter()
        .filter(|other| other.name != "load")
        .map(|write| trees.node(write.node))
}
