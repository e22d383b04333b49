//! `order`: on every path through a function, the required events come between two other events.
//!
//! The events are the paths of callees, or else operations on objects, which are marked first. One
//! search follows the paths for both. The report lists the events that the paths pass.

use interlock_lints::Certainty;
use interlock_source::internal::{
    Breach, OrderDoubt, OrderPaths, OrderStep, marked_order_paths, order_paths,
};
use interlock_source::{DeclaredOrder, Function, Goal, Subject};

use super::events::{IN_TEST_CODE, absence, missing_item};
use crate::Assumed;
use crate::base::evidence::Evidence;
use crate::base::place::{Place, Site};
use crate::checks::context::CheckContext;
use crate::checks::doubts::{Doubt, subject_name};
use crate::checks::outcome::{Outcome, Search, Status};
use crate::events::marking::{marks_of, names_of};
use crate::manifest::EventName;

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
    let is_assumed = |subject: &Subject| context.assumes(subject, None);
    let names = names_of(order);
    if names.iter().all(|(_, name)| name.object.is_none()) {
        return judge(
            context,
            order,
            function,
            order_paths(workspace, order, function, &is_assumed),
        );
    }

    let Some(marks) = marks_of(&workspace.trees(), order, function) else {
        return Outcome::without_sites(Status::Vacuous(IN_TEST_CODE.to_owned()));
    };
    context.trail.borrow_mut().followed.insert(function.path);
    let absent = names.iter().filter(|(event, _)| !marks.has(*event));
    if let Some(why) = missing_item(context, absent.map(|(_, name)| name.subject())) {
        return Outcome::without_sites(Status::Vacuous(why));
    }

    let paths = marked_order_paths(workspace, order, &marks, function, &is_assumed);
    match &paths.unreached {
        // The operation may be written in a form that is not recognised, which a call cannot be.
        Some(name) if paths.breaches.is_empty() => {
            let mut search = Search::default();
            search.sites.push(Site::new(
                workspace,
                function.span,
                &function.path,
                "its synchronising operations",
            ));
            let gone = absence(workspace, function, &EventName::parse(name), &mut search);
            search.absence(context, gone.filter(|_| order.before == paths.unreached))
        }
        _ => judge(context, order, function, paths),
    }
}

fn judge(
    context: &CheckContext<'_, '_>,
    order: &DeclaredOrder,
    function: &Function,
    paths: OrderPaths,
) -> Outcome {
    let workspace = context.analysis.workspace;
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
        let is_followed = |own: &&Function| {
            paths.followed.contains(&own.path) && !context.assumes_harmless(&own.path)
        };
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
