//! `events`: a function has the required events, and lacks the forbidden ones.
//!
//! Such a check shows that a fix is in place. It does not show that the fix is enough.

use interlock_lints::Certainty;
use interlock_source::internal::{OrderDoubt, has_field};
use interlock_source::{Function, PointKind, Workspace};

use crate::base::evidence::Evidence;
use crate::base::nearest::last_two_segments;
use crate::checks::context::CheckContext;
use crate::checks::doubts::{Doubt, subject_name};
use crate::checks::outcome::{Outcome, Search, Status};
use crate::events::{Event, Trace};
use crate::manifest::EventName;
use crate::manifest::subject::counted;
use crate::{Bound, EventRule, Place, Site};

pub(super) const IN_TEST_CODE: &str =
    "operations such as joins and sends are not tracked in test code";

/// Runs an `events` check. If the symbol matches several functions, each must keep the rules.
pub(crate) fn check(
    context: &CheckContext<'_, '_>,
    rules: &[EventRule],
    functions: &[&Function],
) -> Outcome {
    let workspace: &Workspace = context.analysis.workspace;
    let (trees, mut search, mut gone) = (workspace.trees(), Search::default(), None);
    for function in functions {
        if function.is_test {
            return Outcome::without_sites(Status::Vacuous(IN_TEST_CODE.to_owned()));
        }
        let trace = Trace::of(&trees, function);
        if trace.is_cut {
            let why = format!(
                "`{}` makes too many calls to search them all for the operations that the check names",
                last_two_segments(&function.path)
            );
            search
                .doubts
                .push(doubt(workspace, function, "many calls", why));
        }
        let what = format!(
            "its synchronising operations, through {}",
            counted(trace.functions().skip(1).count(), "call")
        );
        search
            .sites
            .push(Site::new(workspace, function.span, &function.path, what));
        context.trail.borrow_mut().followed.insert(function.path);
        gone = examine(context, &trace, rules, function, &mut search).or(gone);
    }
    search.absence(context, gone)
}

/// Checks the rules in one function. Returns the reason if the check's subject is gone.
fn examine(
    context: &CheckContext<'_, '_>,
    trace: &Trace<'_>,
    rules: &[EventRule],
    function: &Function,
    search: &mut Search,
) -> Option<String> {
    let mut broken = Vec::new();
    let mut gone = None;
    for rule in rules {
        let fitting = trace.fitting(rule);
        search
            .sites
            .extend(fitting.iter().map(|event| site(context, *event)));
        if matches!(rule.bound, Bound::Kept(_)) && trace.meeting(&rule.name()).is_empty() {
            gone = absence(trace.workspace, function, &rule.name(), search).or(gone);
        }

        let names = rule
            .qualifiers
            .iter()
            .map(|qualifier| qualifier.value.as_str());
        if fitting.is_empty()
            && let Some(why) = missing_item(context, names.chain([rule.event.as_str()]))
        {
            match rule.bound {
                // A fix may remove what it forbids, but so may a rename.
                Bound::AtMost(_) => {
                    search
                        .doubts
                        .push(doubt(trace.workspace, function, &rule.event, why))
                }
                // One renamed item breaks other rules too, so it is the only result.
                _ => return Some(why),
            }
        } else if !trace.keeps(rule) {
            broken.push(broken_rule(trace, function, rule));
        } else {
            search.doubts.extend(
                trace
                    .doubts_about(rule)
                    .iter()
                    .map(|doubt| unknown_sequence(trace.workspace, rule, doubt)),
            );
        }
    }
    search.counterexamples.extend(broken);
    gone
}

fn site(context: &CheckContext<'_, '_>, event: Event<'_, '_>) -> Site {
    let chain = event.callers().chain([event]);
    context
        .trail
        .borrow_mut()
        .followed
        .extend(chain.map(|step| step.node().body().item));
    Site {
        place: event.place(),
        what: event.name().quoted(),
    }
}

/// Notes that a rule says nothing, because the function lacks its event. Returns the reason too if
/// the event was on a field: that is the rule's subject, whereas a call only stands for its place.
pub(super) fn absence(
    workspace: &Workspace,
    function: &Function,
    event: &EventName,
    search: &mut Search,
) -> Option<String> {
    let why = format!(
        "`{}` has no {}, so a rule about it checks nothing",
        last_two_segments(&function.path),
        event.quoted()
    );
    search
        .doubts
        .push(doubt(workspace, function, &event.to_string(), why.clone()));
    event.object.as_ref()?.contains("::").then_some(why)
}

fn unknown_sequence(workspace: &Workspace, rule: &EventRule, doubt: &OrderDoubt) -> Doubt {
    let certainty =
        Certainty::Assumed("code that could not be followed breaks the rule".to_owned());
    let place = Place::new(workspace, doubt.at.span, &doubt.at.item);
    let why = format!(
        "this code decides whether there is {}, and the audit cannot tell when it runs",
        rule.subject()
    );
    Doubt::new(
        &subject_name(&doubt.subject),
        Evidence::new(certainty, place, why),
        None,
    )
}

fn doubt(workspace: &Workspace, function: &Function, event: &str, why: String) -> Doubt {
    let certainty = Certainty::Assumed(
        "the operation is written in a form that the analysis does not recognise".to_owned(),
    );
    Doubt::new(
        event,
        Evidence::new(certainty, Place::of_function(workspace, function), why),
        None,
    )
}

/// Describes a `Type::field` or `Type::method` in `names` that the workspace lacks. The code before a
/// fix may well lack it, so that is no excuse under a control.
pub(super) fn missing_item<'a>(
    context: &CheckContext<'_, '_>,
    names: impl Iterator<Item = &'a str>,
) -> Option<String> {
    let workspace = context.analysis.workspace;
    let is_missing = |item: &&str| match item.split_once("::") {
        Some((owner, name)) if !matches!(owner, "" | "_") => {
            !has_field(workspace, owner, name)
                && workspace.find_functions(item).is_empty()
                && !is_called(workspace, item)
        }
        _ => false,
    };
    let words =
        names.flat_map(|name| name.split(|c: char| !c.is_alphanumeric() && !"_:".contains(c)));
    let item = words.filter(|_| !context.is_control()).find(is_missing)?;
    Some(format!("the workspace has no field or function `{item}`"))
}

/// Returns `true` if some call names `Type::method`, which may be a library's or have no body.
fn is_called(workspace: &Workspace, method: &str) -> bool {
    let mut points = workspace.bodies().iter().flat_map(|body| &body.points);
    points.any(|point| matches!(&point.kind, PointKind::Call(call) if call.path.is_some_and(|path| path.ends_with(method))))
}

fn broken_rule(trace: &Trace<'_>, function: &Function, rule: &EventRule) -> Evidence {
    let (within, subject) = (last_two_segments(&function.path), rule.subject());
    let fitting = trace.fitting(rule);
    let places = counted(fitting.len(), "place");
    let (message, shown) = match rule.bound {
        Bound::AtLeast(_) | Bound::Kept(_) if fitting.is_empty() => (
            format!("`{within}` has no {subject}"),
            trace.named(&rule.name()),
        ),
        Bound::AtMost(0) => (format!("`{within}` has {subject}"), fitting),
        Bound::AtLeast(n_places) | Bound::AtMost(n_places) | Bound::Kept(n_places) => (
            format!("`{within}` has {subject} in {places}, not {n_places}"),
            fitting,
        ),
    };

    let Some(first) = shown.first() else {
        return Evidence::new(
            Certainty::Derived,
            Place::of_function(trace.workspace, function),
            message,
        );
    };
    let calls = Vec::from_iter(first.callers());
    let mut evidence = Evidence::new(
        Certainty::Derived,
        calls.last().unwrap_or(first).place(),
        message,
    );
    for call in calls.iter().rev() {
        evidence = evidence.calling(call.place(), &call.name().to_string());
    }
    evidence.because(first.place(), first.name().quoted())
}
