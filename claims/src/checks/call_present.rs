//! `call-present`: some path from a function's entry reaches a given call, directly or in code that
//! the function calls or spawns.
//!
//! The report lists the calls that can run in the function. Dead code and closures that are never
//! called are excluded.

use interlock_lints::Certainty;
use interlock_source::{Function, Goal, LiveCall, PointKind};

use super::call_absent_under_lock::may_be_callee;
use crate::base::callee::{Callee, CalleeMatch, bare_name};
use crate::base::evidence::Evidence;
use crate::base::place::{Place, Site};
use crate::base::points::{describe_point, points};
use crate::checks::context::CheckContext;
use crate::checks::doubts::Doubt;
use crate::checks::outcome::{Outcome, Status};

/// Runs the check. If the symbol matches several functions, each must contain the call.
pub(crate) fn check(
    context: &CheckContext<'_, '_>,
    call: &str,
    functions: &[&Function],
) -> Outcome {
    let outcomes = functions
        .iter()
        .map(|function| of_function(context, call, function));
    outcomes
        .reduce(Outcome::and)
        .unwrap_or_else(|| Outcome::without_sites(Status::Vacuous("no function".to_owned())))
}

fn of_function(context: &CheckContext<'_, '_>, call: &str, function: &Function) -> Outcome {
    let workspace = context.analysis.workspace;
    let live = context.analysis.prover().live_calls(function, &|word| {
        context.is_control() || context.assumes_harmless(word)
    });

    let own = live
        .iter()
        .filter(|live| live.chain.is_empty() && Callee::at(&live.point).is_some());
    let mut sites: Vec<Site> = own
        .map(|live| {
            Site::new(
                workspace,
                live.point.span,
                &live.item,
                describe_point(&live.point),
            )
        })
        .collect();
    sites.sort();
    sites.dedup();

    let found = live
        .iter()
        .filter_map(|live| evidence_for_call(context, call, live));
    let (mut doubts, present): (Vec<Evidence>, Vec<Evidence>) =
        found.partition(Evidence::is_assumed);
    if !present.is_empty() {
        let places = present.iter().flat_map(|found| {
            found
                .steps
                .iter()
                .map(|step| &step.place)
                .chain([&found.primary])
        });
        context
            .trail
            .borrow_mut()
            .followed
            .extend(places.map(|place| interlock_source::Name::new(&place.item)));
        // Code that a `cfg` disables was not analysed, and may return before the call.
        let unread = context.doubts(&[function], None, Goal::Unread);
        return unresolved(sites.clone(), advised(unread)).unwrap_or(Outcome {
            status: Status::Pass,
            sites,
            evidence: present,
        });
    }

    doubts.extend(advised(context.doubts(
        &[function],
        None,
        Goal::CallInAnyTask(&may_be_callee(call)),
    )));
    if let Some(outcome) = unresolved(sites.clone(), doubts).filter(|_| !context.is_control()) {
        return outcome;
    }
    if !context.is_control() && points(workspace, &[function]).next().is_none() {
        return Outcome::without_sites(Status::Vacuous("the function calls nothing".to_owned()));
    }

    let absent = Evidence::new(
        Certainty::Derived,
        Place::of_function(workspace, function),
        format!("does not call `{call}`"),
    );
    Outcome {
        status: Status::Fail,
        sites,
        evidence: vec![absent],
    }
}

fn advised(doubts: Vec<Doubt>) -> Vec<Evidence> {
    doubts.into_iter().map(Doubt::advised).collect()
}

fn unresolved(sites: Vec<Site>, doubts: Vec<Evidence>) -> Option<Outcome> {
    let Evidence {
        primary, message, ..
    } = doubts.first()?;
    let why = format!(
        "the call is not certain to be reached: {}:{}: {message}",
        primary.file, primary.range.start.line
    );
    Some(Outcome {
        status: Status::Unresolved(why),
        sites,
        evidence: doubts,
    })
}

/// Returns the evidence that the reachable call `live` matches `call`, or `None` if it cannot
/// match. The evidence is `assumed` if the match is uncertain.
fn evidence_for_call(
    context: &CheckContext<'_, '_>,
    call: &str,
    live: &LiveCall,
) -> Option<Evidence> {
    let workspace = context.analysis.workspace;
    let callee = Callee::at(&live.point).filter(|callee| callee.fit(call) != CalleeMatch::No)?;

    let is_own = matches!(&live.point.kind, PointKind::Call(own) if !own.targets.is_empty())
        && context.analysis.prover().paths_named(call).count() == 1;
    let argument = call
        .split_once('<')
        .filter(|(ty, _)| !ty.is_empty())
        .and_then(|(_, rest)| rest.split([',', '<', '>']).next());
    let doubt = match live.doubt {
        _ if !callee.is_resolved() => Some("its receiver is not known".to_owned()),
        _ if bare_name(call) == call && !is_own => Some(format!(
            "many types have a `{call}`: write `call = \"{}\"`",
            callee.short_name()
        )),
        _ if argument.is_some_and(|wanted| {
            live.receiver_args
                .first()
                .is_none_or(|own| bare_name(own) != bare_name(wanted))
        }) =>
        {
            Some("its receiver has another type argument".to_owned())
        }
        doubt => doubt.map(str::to_owned),
    };

    let (certainty, but) = match doubt {
        Some(doubt) => (
            Certainty::Assumed("this call is the one that is meant, and runs".to_owned()),
            format!(", but {doubt}"),
        ),
        None => (Certainty::Derived, String::new()),
    };
    let place = Place::new(workspace, live.point.span, &live.item);
    Some(
        Evidence::new(certainty, place, format!("calls `{}`{but}", callee.name()))
            .through(workspace, &live.chain),
    )
}
