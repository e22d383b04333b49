//! `acquired-before`: a function never waits for the lock `first` while it holds the lock `second`.
//!
//! The report lists every operation during which `second` is held.

use interlock_source::{Acquisition, Function, LockClass, Point, Workspace};

use super::lock_not_acquired_while::{check_pair, waits_for};
use crate::Symbol;
use crate::checks::context::CheckContext;
use crate::checks::outcome::Outcome;
use crate::manifest::subject;

/// The locks and the functions that a check names.
pub(crate) struct Resolved<'w> {
    pub(crate) first: &'w Acquisition,
    pub(crate) second: &'w Acquisition,
    pub(crate) functions: Vec<&'w Function>,
}

pub(crate) fn resolve<'w>(
    context: &CheckContext<'_, 'w>,
    (first, second): (&str, &str),
    within: &Symbol,
) -> Result<Resolved<'w>, String> {
    Ok(Resolved {
        functions: subject::functions(context.analysis.workspace, within)?,
        first: subject::lock(context.analysis, first)?,
        second: subject::lock(context.analysis, second)?,
    })
}

pub(crate) fn check(context: &CheckContext<'_, '_>, named: &Resolved<'_>) -> Outcome {
    check_pair(context, (named.second, named.first), &named.functions)
}

/// Returns the first point at which `function` waits for `wanted` while it holds `held`.
pub(crate) fn nesting<'w>(
    workspace: &'w Workspace,
    function: &'w Function,
    (held, wanted): (&LockClass, &LockClass),
) -> Option<&'w Point> {
    let bodies = function.bodies.iter().map(|id| workspace.body(*id));
    let mut points = bodies.flat_map(|body| body.points.iter().map(move |point| (body, point)));
    let found = points.find(|(body, point)| {
        crate::base::points::held_of(point, held).is_some_and(|guard| {
            let effects = workspace.effects_where(body, point, |own, _| own.lock.class == *wanted);
            let mut effects = effects.iter();
            effects.any(|effect| waits_for(effect, wanted) && effect.is_under(guard))
        })
    });
    found.map(|(_, point)| point)
}
