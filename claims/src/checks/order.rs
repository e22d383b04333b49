//! `order`: on every path through a function, the required events come between two other events.
//!
//! The report lists the events that the paths pass.

use interlock_lints::Certainty;
use interlock_source::{Breach, CfgExpr, DeclaredOrder, Function, Goal, OrderStep, Subject};

use crate::Assumed;
use crate::callee::Callee;
use crate::doubts::CheckContext;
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
    let paths = workspace.order_paths(order, function, &|subject| is_assumed(context, subject));
    context.trail.borrow_mut().followed.extend(&paths.followed);

    let mut search = Search::default();
    for breach in &paths.breaches {
        match breach.doubt {
            None => search.counterexamples.push(evidence(context, breach)),
            Some(_) => search.doubts.push(evidence(context, breach)),
        }
    }
    // The doubt nearest to the function is the one that a reader can judge, so it comes first.
    search.doubts.sort_by_key(|doubt| doubt.steps.len());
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
            .then(|| "nothing is required".to_owned()),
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
    search.absence(vacuous)
}

/// Returns `true` if the claim vouches for a call, or if the code behind a `cfg!` is assumed off or
/// decided in another build.
fn is_assumed(context: &CheckContext<'_, '_>, subject: &Subject) -> bool {
    match subject {
        Subject::Call { name, path } => context.vouches_for(path.as_ref().unwrap_or(name)),
        Subject::Cfg { krate, predicate } => {
            let is_off = |part: &CfgExpr| {
                context.assumes_off(part) || *part == CfgExpr::Flag("test".to_owned())
            };
            predicate.value_given(&is_off) == Some(false)
                || context
                    .builds
                    .iter()
                    .any(|build| build.is_on(*krate, predicate))
        }
    }
}

fn evidence(context: &CheckContext<'_, '_>, breach: &Breach) -> Evidence {
    let place = |step: &OrderStep| Place::new(context.analysis.workspace, step.span, &step.item);
    let with_steps = |found: Evidence| {
        let steps = breach.steps.iter();
        steps.fold(found, |found, step| {
            found.because(place(step), &step.message)
        })
    };
    let Some(doubt) = &breach.doubt else {
        return with_steps(Evidence::new(
            Certainty::Derived,
            place(&breach.at),
            &breach.at.message,
        ));
    };

    let advice = match &doubt.subject {
        Subject::Cfg { predicate, .. } => format!(
            "add a `[[target.build]]` that has it, or assume `{}`",
            Assumed::Cfg(predicate.to_string())
        ),
        call => {
            let name = Callee::of(call).map(|callee| callee.short_name());
            format!(
                "if it does no harm, assume `{}`",
                Assumed::Call(name.unwrap_or_default())
            )
        }
    };
    let certainty = Certainty::Assumed("what was not followed breaks the order".to_owned());
    let message = match doubt.is_assumable() {
        true => format!("{} ({advice})", doubt.at.message),
        false => doubt.at.message.clone(),
    };
    with_steps(Evidence::new(certainty, place(&doubt.at), message))
        .because(place(&breach.at), &breach.at.message)
}
