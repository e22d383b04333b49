//! `lock-not-acquired-while`: a function never waits for a lock class while it holds a guard of it.
//!
//! The report lists the function's acquisitions of the lock, and every operation during which it
//! holds the guard. A callee that waits for its own guard also fails the check. A single `try_lock`
//! does not count as waiting, but a loop of them or a timeout does.

use interlock_lints::Certainty;
use interlock_source::{
    Acquisition, Body, ChainStep, Effect, Function, Goal, Held, LockClass, Point, PointKind, Wait,
    Workspace,
};

use crate::base::evidence::Evidence;
use crate::base::place::{Place, Site};
use crate::base::points::{describe_point, held_of, points};
use crate::base::traversal::bodies_within;
use crate::checks::context::CheckContext;
use crate::checks::outcome::{Outcome, Search};

pub(crate) fn check(
    context: &CheckContext<'_, '_>,
    lock: &Acquisition,
    functions: &[&Function],
) -> Outcome {
    check_pair(context, (lock, lock), functions)
}

/// Checks that the functions never wait for the lock of `wanted` while they hold that of `lock`.
pub(super) fn check_pair(
    context: &CheckContext<'_, '_>,
    (lock, wanted): (&Acquisition, &Acquisition),
    functions: &[&Function],
) -> Outcome {
    let (workspace, class) = (context.analysis.workspace, &lock.lock.class);
    let pair = (class, &wanted.lock.class);
    let mut search = Search::default();

    let own: Vec<_> = points(workspace, functions).collect();
    for (body, point) in &own {
        if held_of(point, class).is_some() {
            let what = format!("{} while `{class}` is held", describe_point(point));
            search
                .sites
                .push(Site::new(workspace, point.span, &body.item, what));
            search
                .counterexamples
                .extend(reentries(context, pair, body, point));
        } else if yields_guard(point, class) {
            search.sites.push(Site::new(
                workspace,
                point.span,
                &body.item,
                describe_point(point),
            ));
        }
    }

    let is_own = |body: &Body| {
        functions
            .iter()
            .any(|function| function.bodies.contains(&body.id))
    };
    for callee in bodies_within(workspace, &own)
        .iter()
        .filter(|callee| !callee.is_assumed && !is_own(callee.body))
    {
        search.counterexamples.extend(
            callee
                .body
                .points
                .iter()
                .flat_map(|point| reentries(context, pair, callee.body, point)),
        );
    }

    if search.needs_doubts(context) {
        search.doubts = context.doubts(functions, Some(lock), Goal::Lock(wanted));
    }
    let vacuous = search.emptiness(context, functions, || {
        format!("the function never holds `{class}`")
    });
    search.absence(context, vacuous)
}

fn yields_guard(point: &Point, class: &LockClass) -> bool {
    matches!(&point.kind, PointKind::Acquire(acquisition) if acquisition.lock.class == *class && !acquisition.momentary)
}

fn reentries(
    context: &CheckContext<'_, '_>,
    (class, wanted): (&LockClass, &LockClass),
    body: &Body,
    point: &Point,
) -> Vec<Evidence> {
    let (workspace, Some(held)) = (context.analysis.workspace, held_of(point, class)) else {
        return Vec::new();
    };

    let effects = workspace
        .effects_where(body, point, |own, _| own.lock.class == *wanted)
        .into_iter();
    // The cell may already be initialised, so its initialiser may never run. That is not a
    // counterexample, and the prover reports it as uncertain.
    let runs_once = |step: &ChainStep| {
        ["get_or_init", "get_or_try_init", "call_once"]
            .iter()
            .any(|name| workspace.text(step.span).starts_with(name))
    };
    let effects =
        effects.filter(|effect| context.is_control() || !effect.chain.iter().any(runs_once));

    let again = effects.filter(|effect| waits_for(effect, wanted) && effect.is_under(held));
    again
        .map(|effect| {
            if_held(
                context,
                held,
                reentry(workspace, body, point, held, &effect),
            )
        })
        .collect()
}

/// Marks the evidence as `assumed` if the guard is held only on some paths, since those may never
/// be taken. The evidence is unchanged if the code was edited to put a bug back.
pub(crate) fn if_held(context: &CheckContext<'_, '_>, held: &Held, evidence: Evidence) -> Evidence {
    if held.must || context.is_control() {
        return evidence;
    }
    Evidence {
        certainty: Certainty::Assumed("a path is taken on which the guard is held".to_owned()),
        ..evidence
    }
}

/// Returns `true` if the effect acquires `class` and may wait for it.
pub(crate) fn waits_for(effect: &Effect, class: &LockClass) -> bool {
    effect.acquisition.lock.class == *class && effect.acquisition.wait != Wait::Never
}

fn reentry(
    workspace: &Workspace,
    body: &Body,
    point: &Point,
    held: &Held,
    effect: &Effect,
) -> Evidence {
    let class = &effect.acquisition.lock.class;
    let on_some_path = if held.must { "" } else { " on some path" };
    let (outer, again) = match &held.acquisition.lock.class {
        same if same == class => ("it".to_owned(), "acquired again here".to_owned()),
        other => (format!("`{other}`"), format!("`{class}` is acquired here")),
    };
    let message = format!("`{class}` is acquired while {outer} is held{on_some_path}");
    let primary = Place::new(workspace, point.span, &body.item);
    let evidence = held_step(
        workspace,
        body,
        held,
        Evidence::new(certainty(workspace, effect), primary, message),
    );
    let acquired = Place::new(workspace, effect.acquisition.span, &effect.item);
    evidence
        .through(workspace, &effect.chain)
        .because(acquired, again)
}

/// Appends the steps that show the guard's acquisition and the calls that returned the guard.
pub(crate) fn held_step(
    workspace: &Workspace,
    body: &Body,
    held: &Held,
    evidence: Evidence,
) -> Evidence {
    let item = held.chain.last().map_or(&body.item, |step| &step.callee);
    let place = Place::new(workspace, held.acquisition.span, item);
    let message = format!("guard of `{}` acquired here", held.acquisition.lock.class);
    evidence
        .through(workspace, &held.chain)
        .because(place, message)
}

/// Returns how certain it is that the acquisition in `effect` happens.
pub(crate) fn certainty(workspace: &Workspace, effect: &Effect) -> Certainty {
    match workspace.assumption_of(effect) {
        Some(assumption) => Certainty::Assumed(assumption),
        None => Certainty::Derived,
    }
}
