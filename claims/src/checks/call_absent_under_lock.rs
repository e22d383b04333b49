//! `call-absent-under-lock`: a callee does not run while a function holds a guard of a lock class.
//!
//! Calls made under the lock are followed. The report lists every operation during which the guard
//! is held. The check is unresolved if a call has the callee's name and an unknown receiver.

use interlock_lints::Certainty;
use interlock_source::{Acquisition, Function, Goal, LockClass, Point, Subject, Workspace};

use super::lock_not_acquired_while::{held_step, if_held};
use crate::base::callee::{Callee, CalleeMatch, bare_name};
use crate::base::evidence::Evidence;
use crate::base::nearest::{did_you_mean, nearest_paths};
use crate::base::place::{Place, Site};
use crate::base::points::{describe_point, held_of, points};
use crate::base::traversal::{Reached, bodies_within};
use crate::checks::context::CheckContext;
use crate::checks::outcome::{Outcome, Search};

pub(crate) fn check(
    context: &CheckContext<'_, '_>,
    call: &str,
    lock: &Acquisition,
    functions: &[&Function],
) -> Outcome {
    let (workspace, class) = (context.analysis.workspace, &lock.lock.class);
    let mut search = Search::default();
    let mut under_lock = Vec::new();

    for (body, point) in points(workspace, functions) {
        let Some(held) = held_of(point, class) else {
            continue;
        };
        let what = format!("{} while `{class}` is held", describe_point(point));
        search
            .sites
            .push(Site::new(workspace, point.span, &body.item, what));
        if let Some(name) = matching_callee(call, point) {
            let primary = Place::new(workspace, point.span, &body.item);
            let found = Evidence::new(
                Certainty::Derived,
                primary,
                format!("`{name}` runs while `{class}` is held"),
            );
            search.counterexamples.push(if_held(
                context,
                held,
                held_step(workspace, body, held, found),
            ));
        }
        under_lock.extend((held.must || context.is_control()).then_some((body, point)));
    }

    let is_live = |point: &&Point| {
        let mut live = functions.iter().flat_map(|function| {
            context
                .analysis
                .prover()
                .live_calls(function, &|word| word == "return")
        });
        context.is_control()
            || live.any(|live| live.point.span == point.span && live.doubt.is_none())
    };
    for reached in bodies_within(workspace, &under_lock) {
        let calls = reached
            .body
            .points
            .iter()
            .filter(|point| matching_callee(call, point).is_some())
            .filter(is_live);
        let found = calls.filter_map(|point| within_calls(workspace, call, class, &reached, point));
        search.counterexamples.extend(found);
    }

    search.doubts = context.doubts(
        functions,
        Some(lock),
        Goal::CallUnderOwnGuard(&may_be_callee(call)),
    );
    let vacuous = search.emptiness(context, functions, || {
        format!("nothing happens while `{class}` is held")
    });
    search.absence(context, vacuous.or_else(|| unknown_callee(context, call)))
}

/// Returns a predicate for the calls whose last path segment equals that of `call`. The match is
/// loose because the manifest may name the trait, another path, or the wrong type.
pub(crate) fn may_be_callee(call: &str) -> impl Fn(&Subject) -> bool {
    let wanted = bare_name(call);
    move |subject| {
        matches!(subject, Subject::Call { name, path } if *name == wanted
            || path.is_some_and(|path| path.ends_with(wanted) && bare_name(&path) == wanted))
    }
}

/// Returns an error message if nothing declares or calls `call`. Without this, a check with a
/// misspelt callee would always pass.
fn unknown_callee(context: &CheckContext<'_, '_>, call: &str) -> Option<String> {
    let workspace = context.analysis.workspace;
    let fits = |path| {
        Callee::of(&Subject::Call {
            name: path,
            path: Some(path),
        })
        .is_some_and(|own| own.fit(call) == CalleeMatch::Yes)
    };
    let is_called = || {
        workspace
            .bodies()
            .iter()
            .flat_map(|body| &body.points)
            .any(|point| matching_callee(call, point).is_some())
    };
    if context.is_control()
        || context
            .analysis
            .prover()
            .paths_named(bare_name(call))
            .any(fits)
        || is_called()
    {
        return None;
    }

    let near = nearest_paths(
        call,
        workspace
            .functions()
            .iter()
            .map(|function| function.path.as_str()),
    );
    Some(format!(
        "nothing declares or calls `{call}`, so the check cannot fail; declare a library's function in a `[[model]]`{}",
        did_you_mean(&near)
    ))
}

fn within_calls(
    workspace: &Workspace,
    call: &str,
    class: &LockClass,
    reached: &Reached<'_>,
    point: &Point,
) -> Option<Evidence> {
    let (name, first) = (matching_callee(call, point)?, reached.chain.first()?);
    let certainty = match reached.is_assumed {
        true => Certainty::Assumed(
            "of the functions that the call may run, this is the one that runs".to_owned(),
        ),
        false => Certainty::Derived,
    };
    let primary = Place::new(workspace, first.span, &first.item);
    let message = format!("`{name}` runs within a call while `{class}` is held");
    let evidence = Evidence::new(certainty, primary, message).through(workspace, &reached.chain);
    Some(evidence.because(
        Place::new(workspace, point.span, &reached.body.item),
        format!("`{call}` runs here"),
    ))
}

/// Returns the name of the callee at `point` if it matches `call`.
fn matching_callee(call: &str, point: &Point) -> Option<String> {
    Callee::at(point)
        .filter(|callee| callee.fit(call) == CalleeMatch::Yes)
        .map(|callee| callee.name())
}
