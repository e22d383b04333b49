//! Finds the fields in which a callback is stored, and the fields from which a call takes it.

use std::collections::{BTreeSet, VecDeque};

use interlock_source::internal::{MAX_CALL_DEPTH, may_go_on};
use interlock_source::{
    Acquisition, Body, BodyKind, Effect, LockRef, Node, NodeKind, Trees, Workspace,
};

use crate::queries::data_flow::bindings;
use crate::queries::sections::{Sections, is_among};

/// Methods that store an argument in their receiver.
const STORES: &str = "get_or_insert insert or_insert push push_back replace send set";

/// Returns the acquisitions of a lock that closures and destructors make. The search goes from the
/// lock's sections up to their callers.
pub(crate) fn takers<'t>(
    workspace: &'t Workspace,
    sections: &Sections<'t>,
    lock: &LockRef,
) -> Vec<(&'t Body, Effect)> {
    let mut open: Vec<_> = sections.on(lock).map(|own| own.body.id).collect();
    let mut reached = BTreeSet::new();
    while let Some(id) = open.pop() {
        if reached.insert(id) {
            open.extend(workspace.calls_of(id).map(|(caller, _)| caller.id));
            open.extend(workspace.body(id).parent);
        }
    }

    let mut found = Vec::new();
    let is_held = |own: &Acquisition, _| own.lock.class == lock.class;
    for body in reached.into_iter().map(|id| workspace.body(id)) {
        let is_callback = body.kind == BodyKind::Closure || body.item.ends_with("::drop");
        if is_callback && !workspace.is_non_production(body) {
            let points = body.points.iter();
            let effects = points.flat_map(|point| workspace.effects_where(body, point, is_held));
            found.extend(effects.map(|effect| (body, effect)));
        }
    }
    found
}

/// Returns the expressions that a value is reached through, from the value down to a variable or
/// static.
pub(crate) fn trail(value: Node<'_>) -> impl Iterator<Item = Node<'_>> {
    std::iter::successors(Some(value), |node| match node.kind() {
        NodeKind::Variable => node.definition().or_else(|| {
            let mut outer = node.binding()?.ancestors();
            let closure = outer.find(|own| own.kind() != NodeKind::Pattern)?;
            closure.parent()?.receiver()
        }),
        NodeKind::Block => node.last_child(),
        _ => node.child(0),
    })
}

/// Returns `true` if a value that is stored in `store` may be the one that `callee` calls. The two
/// must share the name of a field, and must not be reached through different locks.
pub(crate) fn feeds<'t>(workspace: &Workspace, store: Node<'t>, callee: Node<'t>) -> bool {
    let lock = |value| Some(&trail(value).find_map(Node::acquisition)?.lock);
    let names = match store.kind() {
        NodeKind::FieldValue => vec![store.name()],
        _ => slots(store),
    };
    let locks = lock(store).zip(lock(callee));
    slots(callee)
        .first()
        .is_some_and(|slot| names.contains(slot))
        && locks.is_none_or(|(first, second)| workspace.may_be_one_lock(first, second))
}

/// Returns the names of the fields and statics that a value is reached through, innermost first. A
/// variable stands in if there is none.
fn slots(value: Node<'_>) -> Vec<&'static str> {
    let named = trail(value).filter(|node| matches!(node.kind(), NodeKind::Field | NodeKind::Path));
    let names = named
        .map(Node::name)
        .filter(|name| name.parse::<u8>().is_err());
    let root = trail(value).last().map(Node::name);
    names.chain(root.filter(|name| *name != "self")).collect()
}

/// Returns the struct fields, assignment targets and collections in which a value is stored.
///
/// The search is breadth-first, so it meets each expression and variable first on a shortest way,
/// and follows it only once.
pub(crate) fn stored_in<'t>(trees: &'t Trees<'t>, value: Node<'t>) -> Vec<Node<'t>> {
    let mut stores = Vec::new();
    let mut seen = BTreeSet::new();
    let mut open = VecDeque::from([(value, 0)]);
    while let Some((value, n_steps)) = open.pop_front() {
        let is_new = seen.insert(value.id())
            && may_go_on(
                trees.workspace(),
                (n_steps, MAX_CALL_DEPTH),
                "callbacks",
                value.span(),
            );
        let Some(parent) = value.parent().filter(|_| is_new) else {
            continue;
        };

        let mut variables = Vec::new();
        let callee = parent.targets().first().and_then(|id| trees.of(*id));
        match (parent.kind(), callee) {
            (NodeKind::Let, _) => variables.extend(bindings(parent)),
            (NodeKind::Assign, _) => stores.extend(parent.child(1)),
            (NodeKind::FieldValue, _) => {
                stores.push(parent);
                open.push_front((parent, n_steps));
            }
            (_, Some(callee)) => {
                let mut pairs = parent.children().zip(callee.children());
                let pair = pairs.find(|(argument, _)| *argument == value);
                variables.extend(pair.map(|(_, parameter)| parameter));
            }
            (NodeKind::MethodCall, _) if is_among(parent.name(), STORES) => {
                stores.extend(parent.receiver());
            }
            (NodeKind::Call, _) if parent.spawned().is_some() => {}
            (NodeKind::Call | NodeKind::Struct | NodeKind::Tuple | NodeKind::Block, _) => {
                open.push_front((parent, n_steps));
            }
            _ => {}
        }

        variables.retain(|variable| seen.insert(variable.id()));
        let uses = variables.into_iter().flat_map(Node::uses);
        open.extend(uses.map(|node| (node, n_steps + 1)));
    }
    stores
}

#[cfg(test)]
mod tests {
    use interlock_source::{Edition, Sources};

    use super::*;

    #[test]
    fn a_store_that_many_ways_lead_to_is_visited_once() {
        let text = "
            struct Hook { run: fn() }
            fn make() { let run = || (); first(run); first(run); first(run); }
            fn first(run: fn()) { second(run); second(run); second(run); }
            fn second(run: fn()) { let hook = Hook { run }; }";
        let workspace = Workspace::analyse(Sources::of_text("example", Edition::E2021, text));
        let trees = workspace.trees();
        let mut bodies = workspace.bodies().iter();
        let closure = bodies.find(|body| body.kind == BodyKind::Closure).unwrap();

        assert_eq!(stored_in(&trees, trees.of(closure.id).unwrap()).len(), 1);
    }
}
