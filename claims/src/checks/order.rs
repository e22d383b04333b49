//! `order`: on every path through a function, the required events come between two other events.
//!
//! The report lists the events that the paths pass.

use interlock_lints::Certainty;
use interlock_source::internal::{Breach, OrderDoubt, OrderStep, order_paths};
use interlock_source::{DeclaredOrder, Function, Goal, Subject};

use crate::Assumed;
use crate::context::CheckContext;
use crate::doubts::{Doubt, subject_name};
use crate::outcome::{Evidence, Outcome, Search, Status};
use crate::place::{Place, Site};

/// Runs the check. If the symbol matches several functions, each must keep the order.
pub(crate) fn check(
    context: &CheckContext<'_, '_>,
    order: &DeclaredOrder,
    functions: &[&Function],
) -> Outcome {
    let outcomes = functions
        .iter()
        .map(|function| of_function(context, order, function));
    outcomes
        .reduce(Outcome::and)
        .unwrap_or_else(|| Outcome::without_sites(Status::Vacuous("no function".to_owned())))
}

fn of_function(
    context: &CheckContext<'_, '_>,
    order: &DeclaredOrder,
    function: &Function,
) -> Outcome {
    let workspace = context.analysis.workspace;
    let paths = order_paths(workspace, order, function, &|subject| {
        context.assumes(subject, None)
    });
    context.trail.borrow_mut().followed.extend(&paths.followed);

    let mut search = Search::default();
    for breach in &paths.breaches {
        let found = evidence(context, breach);
        match &breach.doubt {
            None => search.counterexamples.push(found),
            Some(doubt) => search.doubts.push(doubt_of(doubt, found)),
        }
    }
    // The doubt nearest to the function is the one that a reader can judge, so it comes first.
    search
        .doubts
        .sort_by_key(|doubt| doubt.evidence.steps.len());
    let site = |event: &OrderStep| Site::new(workspace, event.span, &event.item, &event.message);
    search.sites = paths.events.iter().map(site).collect();

    // An event that is not seen may lie in the code that is in doubt.
    let unreached = paths.unreached.filter(|_| search.doubts.is_empty());
    let vacuous = match unreached {
        Some(name) => Some(format!(
            "no path through `{}` reaches `{name}`",
            function.path
        )),
        None => order
            .require
            .is_empty()
            .then(|| "the check's `require` list is empty".to_owned()),
    };
    if search.counterexamples.is_empty() && vacuous.is_none() {
        let is_followed =
            |own: &&Function| paths.followed.contains(&own.path) && !context.vouches_for(&own.path);
        let others = workspace.functions().iter().filter(is_followed);
        let followed: Vec<&Function> = others
            .filter(|own| *own != function)
            .chain([function])
            .collect();
        search
            .doubts
            .extend(context.doubts(&followed, None, Goal::UnreadText));
    }
    search.absence(context, vacuous)
}

fn doubt_of(doubt: &OrderDoubt, evidence: Evidence) -> Doubt {
    let name = subject_name(&doubt.subject);
    let assumption = match &doubt.subject {
        Subject::Cfg { predicate, .. } => Assumed::Cfg(predicate.to_string()),
        Subject::Call { .. } => Assumed::Call(name.clone()),
    };
    Doubt::new(&name, evidence, doubt.is_assumable.then_some(assumption))
}

fn evidence(context: &CheckContext<'_, '_>, breach: &Breach) -> Evidence {
    let place = |step: &OrderStep| Place::new(context.analysis.workspace, step.span, &step.item);
    let with_steps = |found: Evidence| {
        let steps = breach.steps.iter();
        steps.fold(found, |found, step| match &step.callee {
            Some(callee) => found.calling(place(step), callee),
            None => found.because(place(step), &step.message),
        })
    };
    let Some(doubt) = &breach.doubt else {
        return with_steps(Evidence::new(
            Certainty::Derived,
            place(&breach.at),
            &breach.at.message,
        ));
    };

    let certainty =
        Certainty::Assumed("code that could not be followed breaks the order".to_owned());
    with_steps(Evidence::new(
        certainty,
        place(&doubt.at),
        &doubt.at.message,
    ))
    .because(place(&breach.at), &breach.at.message)
}
