//! Records the guards that are held before and after each expression of a function, for audits.

use std::sync::Arc;

use crate::flow::graph::SlotId;
use crate::flow::owned::Owned;
use crate::flow::solve::TrackedResource;
use crate::locks::Acquisition;

/// The guards that are held at the start or end of a reachable expression (an `Op::Mark`).
#[derive(Clone, Debug)]
pub(crate) struct Mark {
    /// The index of the expression in `Trace::exprs`.
    pub(crate) expr: usize,
    /// The guards that are held on some path.
    pub(crate) held: Vec<Arc<Acquisition>>,
    /// The held guards that the expression's value owns. Only set at the end of the expression.
    pub(crate) owned: Option<Vec<Arc<Acquisition>>>,
}

pub(super) fn mark(
    tracked: &[TrackedResource],
    state: &Owned,
    expr: usize,
    owners: Option<&[SlotId]>,
) -> Mark {
    let guard = |(_, resource, _): (SlotId, u32, bool)| match &tracked[resource as usize] {
        TrackedResource::Guard { acquisition, .. } => Some(Arc::clone(acquisition)),
        _ => None,
    };
    let owned = |owners: &[SlotId]| {
        state
            .iter()
            .filter(|(slot, ..)| owners.contains(slot))
            .filter_map(guard)
            .collect()
    };
    Mark {
        expr,
        held: state.iter().filter_map(guard).collect(),
        owned: owners.map(owned),
    }
}
