//! `lock-not-reachable`: no call chain from a function waits for a lock class.
//!
//! Spawned tasks and channel receivers run separately, so their acquisitions count only if the
//! function waits for them. The report lists the calls and acquisitions examined.

use interlock_source::{Acquisition, Effect, Function, Goal, Point, PointKind, Reach, Workspace};

use super::lock_not_acquired_while::{certainty, waits_for};
use crate::base::evidence::Evidence;
use crate::base::place::{Place, Site};
use crate::base::points::describe_point;
use crate::checks::context::CheckContext;
use crate::checks::outcome::{Outcome, Search};

pub(crate) fn check(
    context: &CheckContext<'_, '_>,
    lock: &Acquisition,
    functions: &[&Function],
) -> Outcome {
    let workspace = context.analysis.workspace;
    let mut search = Search::default();

    for function in functions {
        let reach = workspace.reach(function);
        search.sites.extend(sites(workspace, &reach));
        let effects = reach
            .effects
            .iter()
            .filter(|effect| waits_for(effect, &lock.lock.class));
        search
            .counterexamples
            .extend(effects.map(|effect| counterexample(workspace, function, effect)));
    }

    search.doubts = context.doubts(functions, None, Goal::Lock(lock));
    let vacuous = search
        .sites
        .is_empty()
        .then(|| "the function calls and acquires nothing".to_owned());
    search.absence(context, vacuous)
}

fn sites(workspace: &Workspace, reach: &Reach) -> Vec<Site> {
    let bodies = reach.bodies.iter().map(|id| workspace.body(*id));
    let points = bodies.flat_map(|body| body.points.iter().map(move |point| (body, point)));
    let looked_at = points.filter(|(_, point)| is_looked_at(point));
    looked_at
        .map(|(body, point)| Site::new(workspace, point.span, &body.item, describe_point(point)))
        .collect()
}

fn is_looked_at(point: &Point) -> bool {
    matches!(point.kind, PointKind::Call(_) | PointKind::Acquire(_))
}

fn counterexample(workspace: &Workspace, function: &Function, effect: &Effect) -> Evidence {
    let class = &effect.acquisition.lock.class;
    let acquired = Place::new(workspace, effect.acquisition.span, &effect.item);
    let primary = match effect.chain.first() {
        Some(step) => Place::new(workspace, step.span, &step.item),
        None => acquired.clone(),
    };
    let message = format!(
        "`{class}` is acquired on a call chain from `{}`",
        function.path
    );
    let evidence = Evidence::new(certainty(workspace, effect), primary, message)
        .through(workspace, &effect.chain);
    evidence.because(acquired, format!("`{class}` is acquired here"))
}
