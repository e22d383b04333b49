//! Finds loops that lock several elements of a collection and keep the guards, where the caller
//! chooses the order of the keys.

use std::collections::BTreeSet;

use interlock_source::{
    Acquisition, Body, BodyKind, Effect, Held, Keys, LockClass, LockFamily, LockRef, Mode, Overlap,
    Point, PointKind, Root, Span, Wait,
};

use crate::findings::finding::{Finding, place};
use crate::rules::lock_order_inversion::LINT;
use crate::{Certainty, LintContext};

const ASSUMED: &str = "two callers pass some of the same keys, in different orders";

/// Returns one finding per acquisition whose guards accumulate across loop iterations.
pub(crate) fn findings(context: &LintContext<'_>) -> Vec<Finding> {
    let mut found = Vec::new();
    let mut seen: BTreeSet<(Span, Span)> = BTreeSet::new();

    for (body, point) in context
        .points()
        .filter(|(body, point)| point.in_loop && !body.is_test)
    {
        let kept = point
            .held
            .iter()
            .filter(|held| may_wait(&held.acquisition) && !is_gated(point, held));
        for held in kept {
            let again = context
                .workspace
                .effects(body, point)
                .into_iter()
                .find(|effect| is_same_place(held, effect));
            let Some(effect) = again.filter(|_| seen.insert((point.span, held.acquisition.span)))
            else {
                continue;
            };
            if context.workspace.runs_concurrently(body.id, body.id) == Overlap::Never
                || context
                    .workspace
                    .exclusive(body.id, &held.acquisition.lock)
                    .is_some_and(|borrow| borrow.is_part)
            {
                continue;
            }

            let keys = context.workspace.keys_in_callers_order(body.id, point.span);
            let keys = keys.filter(|keys| !iterates_over_locks(&held.acquisition.lock, keys));
            found.extend(keys.map(|keys| finding(body, point, &effect, &keys)));
        }
    }

    found.extend(collected(context));
    found
}

/// Returns the findings for guards that an iterator chain collects in the caller's key order.
fn collected(context: &LintContext<'_>) -> Vec<Finding> {
    let mut found = Vec::new();
    for (body, point) in context
        .points()
        .filter(|(body, _)| body.kind == BodyKind::Closure && !body.is_test)
    {
        let PointKind::Acquire(acquisition) = &point.kind else {
            continue;
        };
        if !may_wait(acquisition)
            || !point.held.is_empty()
            || context.workspace.runs_concurrently(body.id, body.id) == Overlap::Never
        {
            continue;
        }

        let keys = context
            .workspace
            .collected_in_callers_order(body.id, point.span);
        let keys = keys.filter(|keys| !iterates_over_locks(&acquisition.lock, keys));
        let effects = context.workspace.effects(body, point);
        found.extend(
            keys.zip(effects.first())
                .map(|(keys, effect)| finding(body, point, effect, &keys)),
        );
    }

    found
}

/// Returns `true` if the acquisition is exclusive and can block, and its lock is one of several
/// mutexes or reader-writer locks, such as a collection element.
fn may_wait(held: &Acquisition) -> bool {
    held.mode == Mode::Exclusive
        && held.wait != Wait::Never
        && matches!(held.family, LockFamily::Mutex | LockFamily::RwLock)
        && is_one_of_several(&held.lock)
}

fn is_one_of_several(lock: &LockRef) -> bool {
    let is_shared = |root: &Root| !matches!(root, Root::Local { .. });
    lock.path
        .as_ref()
        .is_some_and(|path| !path.is_exact() && is_shared(&path.root))
}

/// Returns `true` if the loop iterates over the locks themselves rather than over their keys.
fn iterates_over_locks(lock: &LockRef, keys: &Keys) -> bool {
    let root = lock.path.as_ref().map(|path| &path.root);
    matches!(root, Some(Root::Param { name, .. }) if *name == keys.name)
}

/// Returns `true` if another lock is held exclusively at `point`, so that only one caller at a time
/// runs the loop.
fn is_gated(point: &Point, held: &Held) -> bool {
    let (own, others) = (&held.acquisition.lock.class, point.held.iter());
    others
        .filter(|gate| gate.must && gate.acquisition.mode == Mode::Exclusive)
        .any(|gate| gate.acquisition.lock.class != *own)
}

/// Returns `true` if `held` comes from an earlier iteration of the same acquisition as `effect`.
fn is_same_place(held: &Held, effect: &Effect) -> bool {
    held.acquisition.span == effect.acquisition.span && held.chain == effect.chain
}

fn finding(body: &Body, point: &Point, effect: &Effect, keys: &Keys) -> Finding {
    let class: &LockClass = &effect.acquisition.lock.class;
    let primary = place(point.span, &body.item);
    let name = keys.name;
    let message = format!(
        "locks of `{class}` are acquired in the order of `{name}`, which each caller chooses"
    );

    Finding::new(
        &LINT,
        Certainty::Assumed(ASSUMED.to_owned()),
        primary,
        message,
    )
    .because(
        place(keys.head, &body.item),
        format!("`{name}` comes in the caller's order"),
    )
    .through(&effect.chain)
    .because(
        place(effect.acquisition.span, &effect.item),
        "waits here while it holds the locks of earlier keys: two callers can wait for each \
         other for ever",
    )
    .about([class])
    .with_help(format!(
        "sort `{name}` before the loop, or collect it into a `BTreeSet`"
    ))
}
