//! Turns the differences of functions into the items of a review, and ranks them.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::rc::Rc;

use interlock_source::Function;
use interlock_source::internal::NodeFacts;
use similar::{Algorithm, DiffTag, capture_diff_slices};

use super::outline::{Action, Outline, Outlines, is_action, own_node};
use super::siblings::{self, N_NEIGHBOURS, Step};
use super::{ReviewItem, ReviewTopic, Siblings, plans};
use crate::events::difference::{ChangeKind, ChangedPlace, EventChange, FunctionChange};
use crate::events::{Event, EventName, Role, TASK};
use crate::nearest::last_two_segments;
use crate::{Place, QualifierKey};

/// The reason to read a change, the weakest first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Risk {
    /// A removed function, or a removed use of a lock or atomic.
    Slight,
    /// A new or changed use of a lock or atomic.
    State,
    /// The same under a guard.
    Guarded,
    /// A new or changed signal, spawn or wait.
    Signal,
    /// Another order or kind of channel, a signal with a new condition, or an ignored result.
    Weakened,
    /// A new step that siblings lack.
    Uneven,
    /// A new wait under a guard or in a `drop`.
    Blocking,
    LostGuard,
    LostSignal,
    /// A place without the step that its siblings have.
    Outlier,
}

/// An action with the outline that it belongs to.
type Placed<'t> = (Rc<Outline<'t>>, Action<'t>);

/// Returns the riskiest item for each changed line.
pub(super) fn items<'t>(
    before: &Outlines<'t>,
    after: &Outlines<'t>,
    functions: &[FunctionChange<'_>],
) -> Vec<ReviewItem> {
    let mut items = Vec::new();
    for function in functions {
        let changes = function.changes.iter().filter(|own| own.is_synchronisation);
        items.extend(changes.flat_map(|change| of_event((before, after), function, change)));
    }
    // These come second, so that the changes of synchronisation get the budget first.
    for function in functions {
        items.extend(of_actions((before, after), function));
    }

    items.sort_by_key(|own| Reverse(own.risk));
    let mut seen = BTreeSet::new();
    items.retain(|own| {
        seen.insert((
            own.place.file.clone(),
            own.place.range.start.line,
            own.is_old,
        ))
    });
    items
}

fn item(at: &ChangedPlace, predicate: &str, risk: Risk, siblings: Option<Siblings>) -> ReviewItem {
    let topic = if risk >= Risk::Weakened {
        ReviewTopic::Risk
    } else {
        ReviewTopic::Change
    };
    let text = format!("`{}` {predicate}", last_two_segments(&at.place().item));
    ReviewItem {
        risk,
        siblings,
        ..ReviewItem::new(topic, at, text)
    }
}

/// Returns the item in the function's own code, and another if the event is in a new helper.
fn of_event<'t>(
    (before, after): (&Outlines<'t>, &Outlines<'t>),
    function: &FunctionChange<'_>,
    change: &EventChange,
) -> Vec<ReviewItem> {
    let (newest, place) = (function.function(), change.at.place());
    let dropped_type = newest
        .path
        .strip_suffix("drop")
        .filter(|ty| ty.ends_with("::"));
    // The callers of a removed function show what they have lost, but nothing calls a `drop`.
    if function.after.is_none() && !dropped_type.is_some_and(|ty| after.has_function_in(ty)) {
        let at = ChangedPlace::Old(Place::of_function(before.workspace(), newest));
        let predicate = format!("is gone, with its {}", change.event.quoted());
        return vec![item(&at, &predicate, Risk::Slight, None)];
    }

    let (mut risk, mut predicate) = (risk_of(function, change), change.predicate());
    let outline = match change.at {
        ChangedPlace::Old(_) => function.before.and_then(|old| before.get(old)),
        ChangedPlace::New(_) => after.get(newest),
    };
    let is_changed = |event: &Event<'_, 't>| {
        event.node().span().range == place.range && event.name() == &change.event
    };
    let found = outline
        .as_ref()
        .and_then(|own| Some((own, own.trace.events().find(is_changed)?)));
    let Some((outline, event)) = found else {
        return vec![item(&change.at, &predicate, risk, None)];
    };

    let is_added = change.kind == ChangeKind::Added;
    let guard = event
        .qualifiers()
        .find(|own| own.key == QualifierKey::Under && is_added);
    predicate.extend(guard.map(|guard| format!(" {guard}")));
    let is_guarded = guard.is_some()
        || matches!(&change.kind, ChangeKind::Gained(own) if own.key == QualifierKey::Under);
    if (is_guarded || is_added && dropped_type.is_some()) && waits(event) {
        risk = Risk::Blocking;
    } else if is_guarded {
        risk = risk.max(Risk::Guarded);
    }
    let siblings = function
        .before
        .and_then(|_| siblings_of(after, newest, outline, event, &change.kind));
    let risk = raised(risk, &change.kind, siblings.as_ref());

    let Some(call) = event.callers().last() else {
        return vec![item(&change.at, &predicate, risk, siblings)];
    };
    let through = format!("{predicate} via {}", call.name().quoted());
    match change.at {
        ChangedPlace::Old(_) => vec![item(
            &ChangedPlace::Old(call.place()),
            &through,
            risk,
            siblings,
        )],
        ChangedPlace::New(_) => vec![
            item(&ChangedPlace::New(call.place()), &through, risk, siblings),
            item(&change.at, &predicate, risk.min(Risk::Signal), None),
        ],
    }
}

fn risk_of(function: &FunctionChange<'_>, change: &EventChange) -> Risk {
    use QualifierKey::{Inside, OnlyWhen, Result, Under, When};

    let is_spawn = change.role == Role::Spawn;
    let is_signal = change.role > Role::Poll && !is_spawn;
    let replaces =
        |other: &EventChange| other.kind == ChangeKind::Added && other.role == change.role;
    match &change.kind {
        ChangeKind::Removed if is_signal && function.changes.iter().any(replaces) => Risk::Weakened,
        ChangeKind::Removed if is_signal => Risk::LostSignal,
        ChangeKind::Gained(own)
            if *own == Inside.of(TASK)
                && matches!(change.role, Role::Join | Role::Wait | Role::Flush) =>
        {
            Risk::LostSignal
        }
        ChangeKind::Lost(own) if own.key == Under && change.role >= Role::Call => Risk::LostGuard,
        ChangeKind::Lost(own) if own.key == Result && !is_spawn => Risk::Weakened,
        ChangeKind::Gained(own) if own.key == Result && is_spawn => Risk::Weakened,
        ChangeKind::Gained(own) if is_signal && matches!(own.key, When | OnlyWhen) => {
            Risk::Weakened
        }
        ChangeKind::Added | ChangeKind::Gained(_) if change.role == Role::Create => Risk::Weakened,
        ChangeKind::MovedBefore(_) => Risk::Weakened,
        _ if change.role.is_signal() => Risk::Signal,
        ChangeKind::Removed => Risk::Slight,
        _ => Risk::State,
    }
}

/// Raises the risk of a change after which siblings differ.
fn raised(risk: Risk, kind: &ChangeKind, siblings: Option<&Siblings>) -> Risk {
    match (kind, siblings) {
        (ChangeKind::Removed | ChangeKind::Lost(_), Some(own)) if own.anchor.is_some() => {
            Risk::Outlier
        }
        (_, Some(own)) if !own.lacking.is_empty() => risk.max(Risk::Uneven),
        _ => risk,
    }
}

/// Returns `true` if an event can wait for another thread or task without giving up its guard.
fn waits(event: Event<'_, '_>) -> bool {
    event.effects().into_iter().chain([event]).any(|own| {
        matches!(
            own.role(),
            Role::Wait | Role::Receive | Role::Join | Role::Suspend
        ) && !own.node().name().starts_with("try_")
            && !own.node().args().any(|argument| argument.ty().is_guard())
    })
}

/// Returns the siblings of a changed event of `outline`, which is one of either version.
fn siblings_of<'t>(
    after: &Outlines<'t>,
    function: &Function,
    outline: &Outline<'t>,
    event: Event<'_, 't>,
    kind: &ChangeKind,
) -> Option<Siblings> {
    let action = Action::of(event);
    let is_step = event.strength() > Role::Poll
        || event.role() == Role::Atomic && event.node().name() == "store";
    let anchors = |n_each| {
        let mut near = outline.around(own_node(event), n_each);
        near.retain(|own| own.name != action.name);
        near
    };
    match kind {
        ChangeKind::Added if is_step => {
            siblings::of_added(after, &action, &anchors(1), Step::Named(&action.name))
        }
        ChangeKind::Removed if is_step => siblings::of_removed(
            after,
            function,
            &anchors(N_NEIGHBOURS),
            Step::Named(&action.name),
        )
        .or_else(|| is_action(event).then(|| siblings::namesakes(after, &action))?),
        ChangeKind::Gained(guard) if guard.key == QualifierKey::Under => {
            siblings::of_added(after, &action, &[&action], Step::Guard(guard))
        }
        ChangeKind::Lost(guard) if guard.key == QualifierKey::Under => {
            siblings::of_removed(after, function, &[&action], Step::Guard(guard))
        }
        _ => None,
    }
}

/// Returns the items that no event shows: changed plans, and new places without the usual step.
fn of_actions<'t>(
    (before, after): (&Outlines<'t>, &Outlines<'t>),
    change: &FunctionChange<'_>,
) -> Vec<ReviewItem> {
    let (Some(function), Some(old), Some(new)) = (
        change.after,
        actions(before, change.before, change),
        actions(after, change.after, change),
    ) else {
        return Vec::new();
    };
    let planned = |code: &Outlines<'t>, entry: &Action<'t>| {
        let effect = entry.role.is_none().then(|| plans::effect(code, entry))??;
        Some(format!("`{}` ({})", entry.name, effect.quoted()))
    };

    let mut items = Vec::new();
    for (outline, action) in surplus(&old, &new) {
        if let Some(entry) = planned(after, action) {
            let anchors = outline.around(action.node, N_NEIGHBOURS);
            let siblings =
                siblings::of_removed(after, function, &anchors, Step::Named(&action.name))
                    .or_else(|| siblings::namesakes(after, action));
            let risk = raised(Risk::LostSignal, &ChangeKind::Removed, siblings.as_ref());
            let at = ChangedPlace::Old(before.place(action.node));
            items.push(item(
                &at,
                &format!("no longer lists {entry}"),
                risk,
                siblings,
            ));
        }
    }
    for (outline, action) in surplus(&new, &old) {
        let at = ChangedPlace::New(after.place(action.node));
        if let Some(entry) = planned(before, action) {
            let siblings = siblings::of_added(
                after,
                action,
                &outline.around(action.node, 1),
                Step::Named(&action.name),
            );
            let risk = raised(Risk::Signal, &ChangeKind::Added, siblings.as_ref());
            items.push(item(&at, &format!("now lists {entry}"), risk, siblings));
        }
        // A name that the old version lacks has no custom yet, or is only a rename.
        if !before.users(action).is_empty()
            && let Some((step, siblings)) = siblings::missing_step(after, outline, action)
        {
            let predicate = format!("now has {} without {}", action.name.quoted(), step.quoted());
            items.push(item(&at, &predicate, Risk::Outlier, Some(siblings)));
        }
    }
    items
}

/// Returns the actions of one version of a function and of its helpers, unless the budget is spent.
fn actions<'t>(
    code: &Outlines<'t>,
    function: Option<&Function>,
    change: &FunctionChange<'_>,
) -> Option<Vec<Placed<'t>>> {
    let helpers = change
        .helpers
        .iter()
        .filter_map(|path| code.function(*path));
    let mut all = Vec::new();
    for outline in function
        .map(|own| code.get(own))
        .into_iter()
        .chain(helpers.map(|own| code.get(own)))
    {
        let outline = outline?;
        all.extend(
            outline
                .actions
                .iter()
                .map(|own| (Rc::clone(&outline), own.clone())),
        );
    }
    Some(all)
}

/// Returns the actions that `own` has more often than `other`.
fn surplus<'a, 't>(own: &'a [Placed<'t>], other: &'a [Placed<'t>]) -> Vec<&'a Placed<'t>> {
    let names = [own, other].map(|all| Vec::from_iter(all.iter().map(|(_, action)| &action.name)));
    let count =
        |side: usize, name: &EventName| names[side].iter().filter(|own| **own == name).count();
    let edits = capture_diff_slices(Algorithm::Myers, &names[0], &names[1]);
    let unpaired = edits
        .iter()
        .filter(|edit| edit.tag() != DiffTag::Equal)
        .flat_map(|edit| &own[edit.old_range()]);
    unpaired
        .filter(|(_, action)| count(0, &action.name) > count(1, &action.name))
        .collect()
}
