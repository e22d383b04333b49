//! Finds the shared state that a waiter tests before it sleeps, and that a notifier changes before
//! it wakes the waiter.

use interlock_source::internal::{CallGraph, Follow, NodeFacts, Object};
use interlock_source::{
    Body, BodyId, BodyKind, LockFamily, Mode, Node, NodeKind, Point, Primitive, Trees,
};

use crate::queries::calls::{N_NEAR_CALLS, callers, with_callers};
use crate::queries::polled::{Reached, reach};

/// An operation on an atomic, or the acquisition of a lock.
pub(crate) struct Access<'t> {
    pub(crate) at: Reached<'t>,
    pub(crate) name: &'static str,
    pub(crate) object: Object<'t>,
}

impl Access<'_> {
    /// Returns `true` if both accesses seem to act on one atomic or lock.
    pub(crate) fn meets(&self, trees: &Trees<'_>, other: &Access<'_>) -> bool {
        self.name == other.name || self.object.may_alias(trees, &other.object)
    }

    /// Returns the name of the object, if nothing else shows that both accesses act on it.
    pub(crate) fn namesake(&self, trees: &Trees<'_>, other: &Access<'_>) -> Option<&'static str> {
        (!self.object.may_alias(trees, &other.object)).then_some(self.name)
    }
}

/// Returns the accesses that `code` makes, also through calls.
pub(crate) fn accesses<'t>(trees: &'t Trees<'_>, code: Node<'t>) -> Vec<Access<'t>> {
    let is_access = |node: Node<'t>| {
        let is_atomic = node.receiver().and_then(Node::primitive) == Some(Primitive::Atomic);
        let is_lock = node
            .acquisition()
            .is_some_and(|acquisition| acquisition.family != LockFamily::Map);
        is_lock || (is_atomic && node.name() != "clone")
    };
    let access = |at: Reached<'t>| {
        let object = at.object()?;
        Some(Access {
            name: object.name(),
            object,
            at,
        })
    };
    let found = reach(trees, code, is_access);
    found.into_iter().filter_map(access).collect()
}

/// Returns the accesses that may change state before `notify`, in its body or else in its callers.
pub(crate) fn changes_before<'t>(trees: &'t Trees<'_>, notify: Node<'t>) -> Vec<Access<'t>> {
    let before = |node: Node<'t>| {
        let mut found = accesses(trees, node.scope());
        found.retain(|access| {
            let is_read = access.at.node.acquisition().map(|lock| lock.mode) == Some(Mode::Shared);
            let n_calls = access.at.calls.len() + usize::from(node != notify);
            n_calls <= N_NEAR_CALLS
                && access.at.outermost().precedes(node)
                && !is_read
                && access.at.node.name() != "load"
        });
        found
    };
    let own = before(notify);
    if own.is_empty() {
        return callers(trees, notify).flat_map(before).collect();
    }
    own
}

/// Returns the conditions and scrutinees in `code`.
pub(crate) fn conditions(code: Node<'_>) -> impl Iterator<Item = Node<'_>> {
    code.own_descendants().filter_map(|node| match node.kind() {
        NodeKind::If | NodeKind::While | NodeKind::Match => node.child(0),
        NodeKind::Let => node.child(2).and(node.child(0)),
        _ => None,
    })
}

/// Returns the accesses on which a condition depends, also through its variables.
pub(crate) fn tested_by<'t>(trees: &'t Trees<'_>, condition: Node<'t>) -> Vec<Access<'t>> {
    let variables = condition
        .descendants()
        .filter(|node| node.binding().is_some());
    let values = variables
        .filter_map(Node::definition)
        .filter(|value| value.body().id == condition.body().id);
    let code = [condition].into_iter().chain(values);
    code.flat_map(|code| accesses(trees, code)).collect()
}

/// Returns the spawns of the threads and tasks that run the given bodies, each with its own body.
pub(crate) fn spawns_of<'w>(trees: &Trees<'w>, bodies: &[BodyId]) -> Vec<(&'w Body, &'w Point)> {
    let workspace = trees.workspace();
    let mut all = with_callers(workspace, bodies);
    all.sort_unstable();

    let spawns = all.into_iter().filter_map(|body| {
        CallGraph::of(workspace)
            .program_sites(body, Follow::Spawns)
            .next()
    });
    spawns.map(|site| (site.caller, site.point)).collect()
}

/// Returns `true` if several spawned threads or tasks run the given bodies.
pub(crate) fn run_on_several_threads(trees: &Trees<'_>, bodies: &[BodyId]) -> bool {
    match spawns_of(trees, bodies)[..] {
        [] => false,
        [(body, point)] => body.kind == BodyKind::Closure || point.in_loop,
        _ => true,
    }
}
