//! `lint-absent`: a function is free of the bug that a lint looks for.
//!
//! Any finding located in the function refutes the claim, even a suppressed one, since a comment is
//! not evidence. The absence of findings proves nothing, so the prover (a search of all code that
//! might run) also looks for the bug. The report lists the operations that the lint could have
//! examined.

use std::collections::BTreeSet;
use std::sync::Arc;

use interlock_lints::internal::Finding;
use interlock_lints::{Certainty, Subject, subject};
use interlock_source::{
    Acquisition, Function, Goal, LockFamily, Point, PointKind, Wait, Workspace,
};

use crate::Assumed;
use crate::base::analysis::REENTRIES;
use crate::base::evidence::Evidence;
use crate::base::place::{Place, Site};
use crate::base::points::{describe_point, points};
use crate::checks::context::CheckContext;
use crate::checks::doubts::Doubt;
use crate::checks::outcome::{Outcome, Search};

/// The other lints whose silence counts as evidence. The rest only know common shapes of their bug.
pub(crate) const EXHAUSTIVE: [&str; 8] = [
    "dropped-task-handle",
    "guard-across-await",
    "let-underscore-guard",
    "lock-order-inversion",
    "suppression-without-reason",
    "temporary-guard-extended",
    "unawaited-future",
    "unused-suppression",
];

/// Those of them that fall silent once the code has another form, whether or not it still does the harm. That settles a
/// written claim about the form, but not a drafted one, which says that a bug is fixed.
const ABOUT_FORM: [&str; 3] = [
    "dropped-task-handle",
    "let-underscore-guard",
    "temporary-guard-extended",
];

/// Runs the check. With `lock`, only the findings and guards of that lock class count.
pub(crate) fn check(
    context: &CheckContext<'_, '_>,
    lint: &str,
    lock: Option<&Acquisition>,
    functions: &[&Function],
) -> Outcome {
    check_with(context, (lint, lock), functions, || {
        doubts(context, (lint, lock), functions)
    })
}

/// Runs the check, taking the paths on which the bug cannot be ruled out from `doubts`.
pub(super) fn check_with(
    context: &CheckContext<'_, '_>,
    (lint, lock): (&str, Option<&Acquisition>),
    functions: &[&Function],
    doubts: impl FnOnce() -> Vec<Doubt>,
) -> Outcome {
    let workspace = context.analysis.workspace;
    let subject = subject(lint);
    let mut search = Search::default();
    for (body, point) in points(workspace, functions).filter(|(_, point)| concerns(subject, point))
    {
        search.sites.push(Site::new(
            workspace,
            point.span,
            &body.item,
            describe_point(point),
        ));
    }

    let class = lock.map(|own| own.lock.class.to_string());
    let findings = context.analysis.findings(lint).filter(|(finding, _)| {
        touches(finding, functions) && class.iter().all(|own| finding.locks.contains(own))
    });
    let mut vacuous = search.emptiness(context, functions, || {
        vacuous_reason(workspace, lint, functions)
    });
    for (finding, reason) in findings {
        // A guarded check outlasts a fix that takes the lock out of the function.
        if !context.is_guarded
            && context
                .analysis
                .original
                .is_some_and(|original| !is_about_own_lock(original, finding, functions))
        {
            vacuous = Some(format!(
                "the bug that was put back is about `{}`, which the function does not use",
                finding.locks.join("`, `")
            ));
            continue;
        }
        let found = Evidence::of_finding(workspace, finding);
        let suppressed = reason
            .map(|reason| format!(" (suppressed: {reason})"))
            .unwrap_or_default();
        search.counterexamples.push(Evidence {
            message: found.message + &suppressed,
            ..found
        });
    }

    if !context.is_control() && search.needs_doubts(context) {
        search.doubts = doubts();
    }
    search.absence(context, vacuous)
}

/// Returns the paths on which the lint's bug cannot be ruled out, such as calls that the analysis
/// cannot follow.
pub(super) fn doubts(
    context: &CheckContext<'_, '_>,
    (lint, lock): (&str, Option<&Acquisition>),
    functions: &[&Function],
) -> Vec<Doubt> {
    let goal = match lint {
        "unawaited-future" => Goal::LostFuture,
        "let-underscore-guard" => Goal::LostGuard,
        _ => Goal::Unread,
    };
    // The search under a lock's guards covers the unread code that can concern this lock.
    let is_about_guards = REENTRIES.contains(&lint) || lint == "guard-across-await";
    let mut doubts = match lock {
        Some(_) if is_about_guards => Vec::new(),
        _ => context.doubts(functions, None, goal),
    };
    doubts.extend(
        functions
            .first()
            .and_then(|function| shape_doubt(context, lint, function)),
    );
    let guards = match lock {
        Some(lock) => vec![Arc::new(lock.clone())],
        None => context.analysis.prover().guards_within(functions),
    };
    for guard in guards {
        let goal = match lint {
            _ if matches!(guard.family, LockFamily::Cell | LockFamily::Semaphore) => continue,
            _ if REENTRIES.contains(&lint) => Goal::Reentry(&guard),
            "guard-across-await" if guard.blocking_guard => Goal::Suspension,
            "guard-across-await" if lock.is_some() => {
                doubts.extend(context.doubts(functions, None, Goal::UnreadText));
                continue;
            }
            "lock-order-inversion" => {
                doubts.extend(cycle_doubt(context, &guard, functions[0]));
                doubts.extend(instance_doubt(context, &guard, functions));
                Goal::HiddenOrder
            }
            _ => continue,
        };
        doubts.extend(context.doubts(functions, Some(&guard), goal));
    }
    doubts
}

/// Returns a doubt if the lint only knows common shapes of its bug.
fn shape_doubt(context: &CheckContext<'_, '_>, lint: &str, function: &Function) -> Option<Doubt> {
    let is_exhaustive = (REENTRIES.contains(&lint) || EXHAUSTIVE.contains(&lint))
        && !(context.is_guarded && ABOUT_FORM.contains(&lint));
    (!is_exhaustive && !context.assumes_harmless(lint)).then(|| {
        let certainty =
            Certainty::Assumed("the bug has a shape that the lint does not know".to_owned());
        let message = format!("`{lint}` only finds common shapes of its bug");
        let place = Place::of_function(context.analysis.workspace, function);
        let assumption = Assumed::Call(lint.to_owned());
        Doubt::new(
            lint,
            Evidence::new(certainty, place, message),
            Some(assumption),
        )
    })
}

/// Returns a doubt if the guard's lock is on any cycle of the lock graph. The lint's
/// silence is no proof here, because it omits cycles whose threads seem never to run concurrently.
pub(super) fn cycle_doubt(
    context: &CheckContext<'_, '_>,
    guard: &Acquisition,
    function: &Function,
) -> Option<Doubt> {
    let (graph, class) = (context.analysis.graph(), &guard.lock.class);
    let is_on_ring = graph
        .rings()
        .iter()
        .flatten()
        .any(|node| graph.nodes[*node].class == *class);
    (is_on_ring && !context.assumes_harmless(&class.to_string())).then(|| {
        let certainty =
            Certainty::Assumed("the threads of that cycle run at the same time".to_owned());
        let message = format!(
            "`{class}` is part of a cycle in the lock order, whose threads may run at the same time"
        );
        let place = Place::new(context.analysis.workspace, guard.span, &function.path);
        let (name, evidence) = (class.to_string(), Evidence::new(certainty, place, message));
        Doubt::new(&name, evidence, Some(Assumed::Call(name.clone())))
    })
}

/// Returns a doubt if the functions hold two locks of the guard's class at once. The lint takes any comparison of their
/// objects for an order.
fn instance_doubt(
    context: &CheckContext<'_, '_>,
    guard: &Acquisition,
    functions: &[&Function],
) -> Option<Doubt> {
    let (workspace, class) = (context.analysis.workspace, &guard.lock.class);
    let (body, point) = points(workspace, functions).find(|(body, point)| {
        point
            .held
            .iter()
            .any(|held| held.acquisition.lock.class == *class)
            && (workspace.effects(body, point).iter()).any(|effect| {
                effect.acquisition.lock.class == *class && effect.acquisition.wait != Wait::Never
            })
    })?;
    let name = class.to_string();
    (!context.assumes_harmless(&name)).then(|| {
        let certainty = Certainty::Assumed("two threads take them in opposite orders".to_owned());
        let message = format!("two locks `{class}` are held at once, and no check shows that all threads take them in one order");
        let evidence = Evidence::new(certainty, Place::new(workspace, point.span, &body.item), message);
        Doubt::new(&name, evidence, Some(Assumed::Call(name.clone())))
    })
}

/// Explains why the lint has nothing to examine in these functions, and suggests a lint that does
/// apply to them.
fn vacuous_reason(workspace: &Workspace, lint: &str, functions: &[&Function]) -> String {
    let sees = |other: &&str| {
        points(workspace, functions).any(|(_, point)| concerns(subject(other), point))
    };
    let other = REENTRIES
        .into_iter()
        .find(sees)
        .filter(|_| REENTRIES.contains(&lint));
    let advice =
        other.map(|other| format!(": `{lint}` cannot see its locks, write `lint = \"{other}\"`"));
    format!(
        "the function has no {} to look at{}",
        noun(subject(lint)),
        advice.unwrap_or_default()
    )
}

/// Returns the lock classes that the functions acquire, directly or through calls.
pub(crate) fn locks_of(workspace: &Workspace, functions: &[&Function]) -> BTreeSet<String> {
    let effects =
        points(workspace, functions).flat_map(|(body, point)| workspace.effects(body, point));
    effects
        .map(|effect| effect.acquisition.lock.class.to_string())
        .collect()
}

/// Returns `true` if the finding has no locks, or involves a lock that the functions used before
/// they were edited. An edit that introduces its own lock proves nothing about the original
/// functions.
fn is_about_own_lock(original: &Workspace, finding: &Finding, functions: &[&Function]) -> bool {
    let before: Vec<&Function> = functions
        .iter()
        .flat_map(|function| original.find_functions(&function.path))
        .collect();
    let own = locks_of(original, &before);
    finding.locks.is_empty() || finding.locks.iter().any(|lock| own.contains(lock))
}

pub(crate) fn touches(finding: &Finding, functions: &[&Function]) -> bool {
    let steps = finding.steps.iter().map(|step| step.place.span);
    let mut spans = std::iter::once(finding.primary.span).chain(steps);
    spans.any(|span| {
        functions
            .iter()
            .any(|own| own.span.file == span.file && own.span.range.contains(span.range))
    })
}

fn noun(subject: Subject) -> &'static str {
    match subject {
        Subject::Locks(_, noun) => noun,
        Subject::Calls => "call",
        Subject::Tasks => "started task",
        Subject::Anything => "call, acquisition or await point",
    }
}

/// Returns `true` if the lint could examine `point`.
fn concerns(subject: Subject, point: &Point) -> bool {
    match subject {
        Subject::Locks(families, _) => {
            matches!(&point.kind, PointKind::Acquire(own) if families.contains(&own.family))
                || point
                    .held
                    .iter()
                    .any(|held| families.contains(&held.acquisition.family))
        }
        Subject::Calls => matches!(
            point.kind,
            PointKind::Call(_) | PointKind::FutureDropped { .. }
        ),
        Subject::Tasks => matches!(point.kind, PointKind::Spawn(_)),
        Subject::Anything => true,
    }
}
