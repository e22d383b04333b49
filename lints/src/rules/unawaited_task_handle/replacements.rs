//! Checks the order in which one task is ended and the next one takes its place.

use interlock_source::internal::{CallBudget, CallGraph, HandleEffect, NodeFacts, inputs};
use interlock_source::{Node, NodeKind};

use super::dispositions::{Cause, Disposition, Use};
use super::holders::{root_of, stored_value};
use super::ownership::Ownership;
use crate::queries::calls::{direct_chains, function_of, gaps};
use crate::queries::handle_moves::{Move, has_type, move_of};
use crate::queries::looping_tasks::exits;

impl<'t> Ownership<'t> {
    /// Returns the losses of the tasks that are aborted in their field, if `store` then adds another
    /// task and no join runs in between.
    pub(super) fn lost_before_replacement(
        &self,
        uses: &[Use<'t>],
        store: Node<'t>,
    ) -> Disposition<'t> {
        let (joins, others): (Vec<_>, Vec<_>) = uses
            .iter()
            .partition(|(_, disposition)| disposition.is_released);
        let aborts = others
            .iter()
            .filter_map(|(_, disposition)| disposition.abort);
        let unawaited = aborts.filter(|abort| {
            let between = gaps(self.trees, *abort, store);
            between
                .iter()
                .any(|gap| !joins.iter().any(|(join, _)| gap.runs(*join)))
        });
        let returns_old = matches!(
            move_of(store),
            Move::Library(HandleEffect::Replaces | HandleEffect::Takes, _)
        );
        let is_lost = uses
            .iter()
            .any(|(_, disposition)| disposition.overwrites.iter().any(|own| own.contains(store)));
        match returns_old && !is_lost {
            true => losses_at(Cause::AwaitedLate, unawaited),
            false => losses_at(Cause::Aborted, unawaited),
        }
    }

    /// Returns the losses of a holder's tasks, if the task of `store` starts before the wait that
    /// follows their abort. `store` is an assignment, a call, or the target of one.
    pub(super) fn awaited_after_replacement(
        &self,
        holder: &Disposition<'t>,
        store: Node<'t>,
    ) -> Disposition<'t> {
        let value = stored_value(store).or_else(|| stored_value(store.parent()?));
        let sources = value
            .filter(|_| !holder.awaited_aborts.is_empty())
            .map(inputs);
        let spawns = sources.into_iter().flatten().filter(|source| {
            has_type(*source, "JoinHandle")
                && (source.spawned().is_some() || !source.targets().is_empty())
        });
        let starts = Vec::from_iter(
            spawns
                .flat_map(|spawn| direct_chains(self.trees, spawn))
                .flatten(),
        );
        let late = holder.awaited_aborts.iter().filter(|(abort, wait)| {
            // A call such as `replace` needs the new handle before it returns the old one.
            let is_exchanged = inputs(*wait).contains(&store);
            starts
                .iter()
                .any(|start| (is_exchanged || abort.precedes(*start)) && start.precedes(*wait))
        });
        losses_at(Cause::AwaitedLate, late.map(|(abort, _)| *abort))
    }

    /// Returns a use that empties a field, if the assignment to `target` follows each such use. The
    /// field then holds a handle when its owner is dropped.
    pub(super) fn join_that_only_makes_room(
        &self,
        uses: &[Use<'t>],
        target: Node<'t>,
    ) -> Option<Node<'t>> {
        // An `Option` that is not written as `Some` may leave the field empty.
        let fills = |value: &Node<'t>| value.name() == "Some" || value.primitive().is_some();
        let store = target.parent().filter(|own| own.receiver().is_none())?;
        stored_value(store).filter(fills)?;

        let waits = uses
            .iter()
            .filter(|(_, disposition)| disposition.is_released || disposition.is_raced());
        let mut joins = waits.map(|(used, _)| *used);
        let budget = CallBudget::new(self.trees.workspace(), "callers", target.span());
        // An owner that drops each earlier handle detaches its tasks on purpose.
        let makes_room =
            |join: Node<'t>| !is_detached(join) && self.always_leads_to(join, target, &budget);
        joins.clone().next().filter(|_| joins.all(makes_room))
    }

    /// Returns `true` if `target`, of the same object, is reached whenever `object` has been used.
    fn always_leads_to(&self, object: Node<'t>, target: Node<'t>, budget: &CallBudget<'_>) -> bool {
        let root = root_of(object);
        if object.scope() == target.scope() {
            return root.binding() == root_of(target).binding()
                && (object == target || always_follows(object, target));
        }
        let function = function_of(object.body().id);
        let calls = self.calls_of(function);
        root.name() == "self"
            && !calls.is_empty()
            && CallGraph::of(self.trees.workspace()).are_all_callers_known(function)
            && budget.enter(function).is_some_and(|budget| {
                calls.iter().all(|call| {
                    call.receiver()
                        .is_some_and(|own| self.always_leads_to(own, target, &budget))
                })
            })
    }
}

/// Returns each abort of a variable's tasks with the first wait that follows it.
pub(super) fn awaited_aborts<'t>(uses: &[Use<'t>]) -> Vec<(Node<'t>, Node<'t>)> {
    let with_wait = |(used, disposition): &Use<'t>| {
        let abort = disposition.abort.filter(|_| !disposition.is_released)?;
        let mut later = uses.iter().filter(|(later, _)| used.precedes(*later));
        let (wait, _) =
            later.find(|(_, disposition)| disposition.is_released || disposition.is_raced())?;
        (!is_detached(*wait)).then_some((abort, *wait))
    };
    uses.iter().filter_map(with_wait).collect()
}

/// Returns `true` if a value, or what is taken from it, goes straight to `drop`.
fn is_detached(value: Node<'_>) -> bool {
    match move_of(value) {
        Move::Library(HandleEffect::Detaches, _) => true,
        Move::Library(HandleEffect::Lends | HandleEffect::Passes | HandleEffect::Takes, next)
        | Move::Yielded(next) => is_detached(next),
        Move::Matched(patterns) => {
            let bindings = patterns.into_iter().flat_map(Node::descendants);
            bindings.flat_map(Node::uses).any(is_detached)
        }
        _ => false,
    }
}

/// Returns `true` if each path from `first` reaches `last`, unless it panics.
fn always_follows<'t>(first: Node<'t>, last: Node<'t>) -> bool {
    let is_plain = |outer: Node<'t>| {
        matches!(
            outer.kind(),
            NodeKind::Assign | NodeKind::Block | NodeKind::Statement
        )
    };
    let Some(common) = last.ancestors().find(|outer| outer.contains(first)) else {
        return false;
    };
    let skips = common
        .own_descendants()
        .filter(|node| node.kind() == NodeKind::Continue);
    first.precedes(last)
        && is_plain(common)
        && last
            .ancestors()
            .take_while(|outer| *outer != common)
            .all(is_plain)
        && !exits(common)
            .chain(skips)
            .any(|exit| first.precedes(exit) && !last.precedes(exit))
}

/// Returns losses that do not release their holder.
fn losses_at<'t>(cause: Cause, places: impl Iterator<Item = Node<'t>>) -> Disposition<'t> {
    Disposition {
        losses: places
            .flat_map(|at| Disposition::lost(cause, at).losses)
            .collect(),
        ..Disposition::default()
    }
}
