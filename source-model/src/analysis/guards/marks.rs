//! Records the guards that are held before and after each expression of a function, for audits and
//! for `held_at`.

use std::sync::Arc;

use crate::analysis::guards::held::held;
use crate::analysis::guards::owned::Owned;
use crate::analysis::guards::solve::TrackedResource;
use crate::base::locks::Acquisition;
use crate::body::facts::Held;
use crate::body::flow::graph::{Moment, RawBody, SlotId};
use crate::body::typed::ExprId;
use crate::syntax::ir::Name;

/// The guards that are held at the start or end of a reachable expression (an `Op::Mark`).
#[derive(Clone, Debug)]
pub(crate) struct Mark {
    pub(crate) expr: ExprId,
    pub(crate) moment: Moment,
    /// The guards that are held on some path.
    pub(crate) held: Vec<Arc<Acquisition>>,
    /// The held guards that the expression's value owns. Only set at the end of the expression.
    pub(crate) owned: Vec<Arc<Acquisition>>,
    /// The guards of `held` with their owners and certainty.
    pub(crate) guards: Vec<Held>,
    /// The guards that the body received as arguments and still holds.
    pub(crate) given: Vec<GivenGuard>,
}

/// A guard that a function received as an argument, and still holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GivenGuard {
    /// The parameter's position; `self` is 0.
    pub param: u32,
    /// The variable that owns the guard; `None` for a temporary.
    pub variable: Option<Name>,
    /// `true` if the guard is held on every path.
    pub must: bool,
}

pub(super) fn mark(
    body: &RawBody,
    tracked: &[TrackedResource],
    state: &Owned,
    (expr, moment): (ExprId, Moment),
    owners: &[SlotId],
) -> Mark {
    let guard = |(_, resource, _): (SlotId, u32, bool)| match &tracked[resource as usize] {
        TrackedResource::Guard { acquisition, .. } => Some(Arc::clone(acquisition)),
        _ => None,
    };
    let owned = state.iter().filter(|(slot, ..)| owners.contains(slot));
    let given = |(slot, resource, must): (SlotId, u32, bool)| match tracked[resource as usize] {
        TrackedResource::Given { param } => Some(GivenGuard {
            param,
            variable: body.slot_names[slot.0 as usize],
            must,
        }),
        _ => None,
    };
    Mark {
        expr,
        guards: held(body, tracked, state, body.span, None),
        given: state.iter().filter_map(given).collect(),
        held: state.iter().filter_map(guard).collect(),
        moment,
        owned: owned.filter_map(guard).collect(),
    }
}
