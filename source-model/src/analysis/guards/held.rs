//! Computes which guards are held at a program point, and which of the guards received as
//! parameters have been released by then.

use std::collections::BTreeMap;

use crate::analysis::guards::owned::Owned;
use crate::analysis::guards::solve::TrackedResource;
use crate::base::locks::LockRef;
use crate::base::span::Span;
use crate::body::facts::{Held, Kept, bit};
use crate::body::flow::graph::{Op, RawBody, SlotId};

/// The state, at one program point, of the guards that a function received as parameters.
#[derive(Clone, Debug, Default)]
pub(crate) struct GuardParams {
    /// One bit for each parameter whose guard has been released on every path to the point.
    pub(crate) ended: u32,
    /// The guard parameters that the call at this point receives by value, as (parameter index,
    /// argument position).
    moved: Vec<(u32, u32)>,
}

impl GuardParams {
    /// Returns one bit for each guard parameter that is released by the time a callee acquires a
    /// lock. `ended_arguments` has one bit for each argument that the callee itself has released by
    /// then.
    pub(crate) fn within(&self, ended_arguments: u32) -> u32 {
        let moved = self
            .moved
            .iter()
            .filter(|(_, argument)| ended_arguments & bit(*argument) != 0);
        moved.fold(self.ended, |ended, (param, _)| ended | bit(*param))
    }
}

/// Returns the guards that `op` moves into a call. Each entry has the argument's position and the
/// guard's current owner.
fn moved_in(op: &Op) -> &[(u32, SlotId)] {
    match op {
        Op::Call { call, .. } => &call.given.guards,
        _ => &[],
    }
}

/// Returns the state, just before `op`, of the guards that the function received as parameters.
/// Returns `None` if it received no guards.
pub(super) fn given(tracked: &[TrackedResource], state: &Owned, op: &Op) -> Option<GuardParams> {
    let params = || {
        tracked
            .iter()
            .enumerate()
            .filter_map(|(resource, tracked)| match tracked {
                TrackedResource::Given { param } => {
                    Some((crate::base::ids::position(resource), *param))
                }
                _ => None,
            })
    };
    params().next()?;
    let is_there = |resource: u32| state.iter().any(|(_, other, _)| other == resource);
    let ended = params()
        .filter(|(resource, _)| !is_there(*resource))
        .fold(0, |ended, (_, param)| ended | bit(param));
    let mut moved = Vec::new();
    for (argument, slot) in moved_in(op) {
        let own =
            params().filter(|(resource, _)| state.by(*slot).any(|(other, _)| other == *resource));
        moved.extend(own.map(|(_, param)| (param, *argument)));
    }
    Some(GuardParams { ended, moved })
}

/// Returns the guards held at the location `at`. `next` is the operation that is about to run.
pub(super) fn held(
    body: &RawBody,
    tracked: &[TrackedResource],
    state: &Owned,
    at: Span,
    next: Option<&Op>,
) -> Vec<Held> {
    let moved = next.map(moved_in).unwrap_or_default();
    let mut held: BTreeMap<u32, Held> = BTreeMap::new();

    for (slot, resource, must) in state.iter() {
        let TrackedResource::Guard {
            acquisition, chain, ..
        } = &tracked[resource as usize]
        else {
            continue;
        };
        let variable = body.slot_names[slot.0 as usize].clone();
        let entry = held.entry(resource).or_insert_with(|| Held {
            acquisition: acquisition.clone(),
            must,
            variable: variable.clone(),
            chain: chain.clone(),
            extended_by: None,
            kept_by: None,
            argument: None,
            is_parked: false,
        });
        entry.must |= must;
        entry.variable = entry.variable.take().or(variable);
        entry.argument = entry.argument.or(moved
            .iter()
            .find(|(_, moved_slot)| *moved_slot == slot)
            .map(|(argument, _)| *argument));
    }

    let mut held: Vec<Held> = held.into_values().collect();
    for guard in held.iter_mut().filter(|guard| guard.variable.is_none()) {
        let origin = guard
            .chain
            .first()
            .map_or(guard.acquisition.span, |step| step.span);
        let mut extensions = body
            .extensions
            .iter()
            .filter(|extension| extension.keeps(origin, at));
        let Some(first) = extensions.next() else {
            continue;
        };
        guard.kept_by = Some(Kept {
            construct: first.construct,
            until_line: first.over.range.end.line,
        });
        let mut alone = std::iter::once(first)
            .chain(extensions)
            .filter(|extension| !extension.is_needed);
        guard.extended_by = alone.next().map(|extension| extension.construct);
    }
    held
}

/// Returns the locks that suspended futures hold or are queued for. Only those in `locks`, which
/// the current operation acquires, are included.
pub(super) fn parked(
    body: &RawBody,
    tracked: &[TrackedResource],
    state: &Owned,
    locks: impl Fn() -> Vec<LockRef>,
) -> Vec<Held> {
    let parked = state
        .iter()
        .filter_map(|(slot, resource, _)| match &tracked[resource as usize] {
            TrackedResource::Parked { acquisition, chain }
                if locks().contains(&acquisition.lock) =>
            {
                Some(Held {
                    acquisition: acquisition.clone(),
                    must: false,
                    variable: body.slot_names[slot.0 as usize],
                    chain: chain.clone(),
                    extended_by: None,
                    kept_by: None,
                    argument: None,
                    is_parked: true,
                })
            }
            _ => None,
        });
    parked.collect()
}
