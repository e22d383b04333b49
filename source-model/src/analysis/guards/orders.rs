//! Lock orders that depend on the caller: a body acquires one lock while holding another, and its
//! arguments determine which locks these are.
//!
//! The body's summary records each such nested acquisition. Every call site repeats it in the
//! caller, with the caller's arguments in place of the parameters. The guards of both functions are
//! held there.

use crate::analysis::effects::Entry;
use crate::analysis::guards::callbacks::public_call;
use crate::analysis::guards::solve::Solved;
use crate::analysis::substitution::{as_called, substitute, substitute_lock};
use crate::analysis::summaries::Summaries;
use crate::base::locks::{BodyId, LockClass, LockRef, Root};
use crate::body::facts::{Call, ChainStep, Held, Point, PointKind};
use crate::body::flow::graph::{RawBody, RawCall};

/// The maximum number of nested acquisitions stored per function. Only generated code has more.
const MAX_ORDERS: usize = 16;
/// The maximum number of calls through which a nested acquisition is passed up to callers.
const MAX_CHAIN: usize = 8;

/// A lock acquisition and the guards held during it. Recorded for callers, whose arguments decide
/// which locks these are.
#[derive(Clone, Debug)]
pub(crate) struct Order {
    held: Vec<Held>,
    /// The index of the acquisition in the function's summary, which lists all locks that it
    /// acquires.
    wanted: u32,
}

/// Records that the lock at `entries[wanted]` is acquired under the guards held at `point`. Does
/// nothing unless the caller's arguments decide which locks are involved.
pub(crate) fn note(
    orders: &mut Vec<Order>,
    body: BodyId,
    point: &Point,
    wanted: u32,
    entries: &[Entry],
) {
    let entry = &entries[wanted as usize];
    // The summary may attribute this acquisition to another call, at which these guards are not
    // held.
    let is_shown = entry.call_path.span == point.span;
    let is_open =
        |held: &Held| is_decided_by_callers(body, &held.acquisition.lock, &entry.acquisition.lock);
    let is_known = |order: &Order| order.wanted == wanted && order.held == point.held;

    // A guard that is moved into the callee may be released before the callee acquires the lock.
    let stays_held = |held: &Held| !held.is_parked && held.argument.is_none();

    if is_shown
        && point.held.iter().all(stays_held)
        && orders.len() < MAX_ORDERS
        && point
            .held
            .iter()
            .any(|held| held.chain.len() <= MAX_CHAIN && is_open(held))
        && !orders.iter().any(is_known)
    {
        orders.push(Order {
            held: point.held.clone(),
            wanted,
        });
    }
}

/// Returns `true` if the caller's arguments decide which lock `held` or `wanted` is, or whether
/// both are the same lock.
fn is_decided_by_callers(body: BodyId, held: &LockRef, wanted: &LockRef) -> bool {
    let param = |lock: &LockRef| match lock.path.as_ref().map(|path| &path.root) {
        Some(Root::Param {
            body: own, index, ..
        }) if *own == body => Some(*index),
        _ => None,
    };
    let is_given = |lock: &LockRef| match &lock.class {
        LockClass::Param { .. } => true,
        LockClass::Element(of) => matches!(**of, LockClass::Param { .. }),
        _ => false,
    };
    let (own, other) = (param(held), param(wanted));
    (own.is_some() && is_given(held))
        || (other.is_some() && is_given(wanted))
        || (own != other && held.class == wanted.class)
}

/// Repeats the callees' nested lock acquisitions in the caller, with the arguments of `call` in
/// place of the parameters.
pub(super) fn run(
    body: &RawBody,
    summaries: &Summaries,
    call: &RawCall,
    held: impl Fn() -> Vec<Held>,
    in_loop: bool,
    solved: &mut Solved,
) {
    for target in call
        .targets
        .iter()
        .filter_map(|target| summaries.run_by(*target))
    {
        for order in summaries.orders(target) {
            let callee = as_called(body.id, target);
            let Some(wanted) = summaries.acquisition(target, order.wanted) else {
                continue;
            };
            let lock = substitute_lock(&wanted.lock, &call.args, callee);
            if lock.as_ref().unwrap_or(&wanted.lock).path.is_none() {
                continue;
            }

            let step = ChainStep {
                span: call.span,
                item: body.item,
                callee: summaries.item(target),
            };
            let mut held = held();
            held.extend(order.held.iter().map(|inner| {
                Held {
                    acquisition: substitute(&inner.acquisition, &call.args, callee),
                    must: inner.must && call.targets.len() == 1,
                    variable: None,
                    chain: std::iter::once(step.clone())
                        .chain(inner.chain.iter().cloned())
                        .collect(),
                    extended_by: None,
                    kept_by: None,
                    argument: None,
                    is_parked: false,
                }
            }));

            let at = crate::base::ids::position(solved.points.len());
            let kind = PointKind::Call(Call {
                targets: vec![target],
                path: None,
                ..public_call(call, summaries)
            });
            solved.args.insert(at, call.args.clone());
            solved.alone.push((at, (target, order.wanted)));
            solved.points.push(Point {
                span: call.span,
                kind,
                held,
                in_loop,
            });
        }
    }
}

/// Limits each call entry that `run` added to the one acquisition that it was added for. Without
/// this, each entry would repeat all acquisitions of the callee.
pub(super) fn restrict_to_effect(call_at: usize, solved: &mut Solved) {
    let of_call = solved
        .feasible
        .get(&crate::base::ids::position(call_at))
        .cloned()
        .unwrap_or_default();
    for (at, only) in std::mem::take(&mut solved.alone) {
        solved.feasible.insert(at, of_call.clone().only(only));
    }
}
