//! Recognises the slow path of a lookup, for a key that the holder of the guard has just found.

use super::{Feasibility, PathCondition, frames, path_conditions};
use crate::analysis::cuts::CallBudget;
use crate::analysis::typed::{Node, NodeKind, Trees};
use crate::analysis::value_flow::derivation;
use crate::analysis::value_flow::library::is_unwrap;
use crate::analysis::value_flow::parts::{fixed_source, is_fixed};
use crate::base::locks::{Acquisition, BodyId, Extent, Mode};
use crate::body::facts::Held;

/// An expression, and the calls that lead to its function.
type InCalls<'t, 'c> = (Node<'t>, &'c [Node<'t>]);

/// A search for a key in locked data.
struct Lookup<'t> {
    key: Node<'t>,
    acquisition: &'t Acquisition,
    /// The fields between the guard and the map.
    fields: Vec<&'static str>,
}

impl<'t> Lookup<'t> {
    fn at(value: Node<'t>) -> Option<Lookup<'t>> {
        let call = derivation(value).find(|node| {
            node.kind() != NodeKind::Variable && !node.is_method(&["cloned", "copied", "map"])
        })?;
        if !call.is_method(&["contains", "contains_key", "get"]) || !call.targets().is_empty() {
            return None;
        }
        let inside = derivation(call)
            .take_while(|node| node.acquisition().is_none())
            .skip(1);
        // A map inside an element may be another one each time.
        let inside = Some(Vec::from_iter(inside)).filter(|nodes| {
            nodes
                .iter()
                .all(|node| node.child(1).is_none() || is_unwrap(node.name()))
        })?;
        Some(Lookup {
            key: call.child(1)?,
            acquisition: derivation(call).find_map(Node::acquisition)?,
            fields: inside
                .into_iter()
                .filter(|node| node.kind() == NodeKind::Field)
                .map(Node::name)
                .collect(),
        })
    }

    /// Returns the lookup whose outcome a condition needs to be `is_hit`.
    fn tested_by(condition: &PathCondition<'t>, is_hit: bool) -> Option<Lookup<'t>> {
        let [hit, miss] = if matches!(condition.variants[..], ["true" | "false"]) {
            ["true", "false"]
        } else {
            ["Some", "None"]
        };
        (condition.admits(hit) == is_hit && condition.admits(miss) != is_hit)
            .then(|| Lookup::at(condition.value))?
    }
}

/// Decides a condition that needs a key to be missing from a map in which `held` has found one.
/// Returns `None` for any other condition.
pub(super) fn lookup_can_miss<'t>(
    trees: &'t Trees<'_>,
    held: &Held,
    condition: &PathCondition<'t>,
    calls: &[Node<'t>],
) -> Option<Feasibility> {
    let guard = &held.acquisition;
    let miss = Lookup::tested_by(condition, false).filter(|miss| {
        miss.acquisition.lock.class == guard.lock.class && guard.mode == Mode::Shared
    })?;

    if miss.fields.is_empty() && is_iterated_key(resolved(trees, (miss.key, calls)).0, guard) {
        return Some(Feasibility::Impossible);
    }

    let item = held
        .chain
        .last()
        .map_or(calls[0].body().item, |step| step.callee);
    let to_guard = frames(trees, &held.chain, (&item, guard.span))?;
    let (acquired, to_guard) = to_guard.split_last()?;
    // A reference into a concurrent map only exists if its key does.
    let reference = Lookup::at(*acquired).map(|hit| (hit, to_guard));
    let tested = path_conditions(calls[0])
        .into_iter()
        .filter_map(|test| Some((Lookup::tested_by(&test, true)?, &calls[..0])));
    let hits = reference
        .into_iter()
        .chain(tested)
        .filter(|(hit, _)| hit.acquisition.span == guard.span && hit.fields == miss.fields);

    let budget = CallBudget::new(trees.workspace(), "keys", miss.key.span());
    let verdicts = hits.map(|(hit, outer)| {
        if are_equal(trees, (hit.key, outer), (miss.key, calls), &budget) {
            Feasibility::Impossible
        } else {
            Feasibility::Undecided(
                "the second lookup is for another key, which is missing".to_owned(),
            )
        }
    });
    verdicts.min()
}

/// Returns `true` for the key of the entry at which the iteration `guard` of a concurrent map stands.
fn is_iterated_key(key: Node<'_>, guard: &Acquisition) -> bool {
    let iteration = || {
        let entry = key.receiver()?.binding()?;
        let head = entry
            .parent()
            .filter(|outer| outer.kind() == NodeKind::For)?;
        head.child(0)?.acquisition()
    };
    guard.extent == Extent::Iteration
        && key.is_method(&["key"])
        && key.targets().is_empty()
        && iteration().is_some_and(|own| own.span == guard.span)
}

/// Returns `true` if two keys are computed in the same way from the same variables.
fn are_equal<'t>(
    trees: &Trees<'_>,
    first: InCalls<'t, '_>,
    second: InCalls<'t, '_>,
    budget: &CallBudget<'_>,
) -> bool {
    let ((first, own), (second, other)) = (resolved(trees, first), resolved(trees, second));
    let is_one_run = |node: Node<'t>| {
        let entry = |calls: &[Node<'t>]| {
            calls
                .iter()
                .rposition(|call| {
                    call.targets()
                        .contains(&BodyId::of(node.body().id.function))
                })
                .map(|depth| calls[..=depth].to_vec())
        };
        entry(own) == entry(other)
    };
    let is_pure = match first.kind() {
        NodeKind::Variable => {
            return first.binding() == second.binding()
                && is_one_run(first)
                && first
                    .binding()
                    .is_some_and(|binding| binding.name() == "self" || is_fixed(trees, binding));
        }
        _ if first == second && is_one_run(first) => return true,
        NodeKind::Literal | NodeKind::Path => {
            return first.expr().syntax_hash() == second.expr().syntax_hash();
        }
        NodeKind::Field | NodeKind::Try | NodeKind::Tuple => true,
        // A function that normalises its key before each lookup does so alike.
        NodeKind::MethodCall if !first.targets().is_empty() => {
            first == second && first.args().any(|arg| arg.binding().is_some())
        }
        NodeKind::MethodCall => first.name().starts_with("to_"),
        _ => false,
    };
    is_pure
        && budget.spend()
        && (first.kind(), first.name()) == (second.kind(), second.name())
        && first
            .children()
            .zip(second.children())
            .all(|(one, two)| are_equal(trees, (one, own), (two, other), budget))
}

/// Looks through copies, and through the variables that cannot change.
fn resolved<'t, 'c>(trees: &Trees<'_>, start: InCalls<'t, 'c>) -> InCalls<'t, 'c> {
    let step = |&(value, calls): &InCalls<'t, 'c>| match value.receiver() {
        Some(copied)
            if value.is_method(&["as_ref", "as_str", "clone", "to_owned", "to_string"]) =>
        {
            Some((copied, calls))
        }
        _ => fixed_source(trees, value, calls),
    };
    std::iter::successors(Some(start), step)
        .last()
        .unwrap_or(start)
}
