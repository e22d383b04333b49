//! Picks from the differences of functions those that are worth checking, and ranks them.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::rc::Rc;

use interlock_source::internal::Behaviour;
use interlock_source::{Function, Node, NodeKind, PointKind};
use similar::{Algorithm, DiffTag, capture_diff_slices};

use super::outline::{Action, Outline, Outlines, is_action, own_node};
use super::siblings::{self, N_NEIGHBOURS, Step};
use super::{ReviewItem, ReviewTopic, Siblings, plans};
use crate::QualifierKey;
use crate::base::nearest::last_two_segments;
use crate::events::difference::{ChangeKind, ChangedPlace, EventChange, FunctionChange};
use crate::events::{Event, LOOP, Role, TASK, Trace};
use crate::manifest::EventName;

/// The reason to read a change, the weakest first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Risk {
    /// The item is not about an event.
    Other,
    /// A new step that siblings lack.
    Uneven,
    /// A change of shared state that has left its critical section.
    LostGuard,
    /// A wait, join, wake-up or flush that is gone.
    LostStep,
    /// A place without the step or guard that its siblings have.
    Outlier,
    /// A value that is carried from one hold of a lock to the next.
    Split,
}

impl Risk {
    pub(super) fn is_loss(self) -> bool {
        matches!(self, Risk::LostGuard | Risk::LostStep | Risk::Outlier)
    }
}

/// An action with the outline that it belongs to.
type Placed<'t> = (Rc<Outline<'t>>, Action<'t>);

/// Returns the riskiest item for each changed line. `fixed` has the paths of the functions in which a finding
/// or an audit shows a fixed bug. Only their steps are expected of siblings.
pub(super) fn items<'t>(
    before: &Outlines<'t>,
    after: &Outlines<'t>,
    functions: &[FunctionChange<'_>],
    fixed: &BTreeSet<String>,
) -> Vec<ReviewItem> {
    let mut items = Vec::new();
    for function in functions {
        let changes = function
            .changes
            .iter()
            .filter(|it| !has_moved(functions, function, it));
        items.extend(
            changes.filter_map(|change| of_event((before, after), function, change, fixed)),
        );
    }
    // These come second, so that the changes of synchronisation get the budget first.
    for function in functions {
        items.extend(of_actions((before, after), function, fixed));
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
    let topic = match risk {
        Risk::Uneven => ReviewTopic::Sibling,
        _ => ReviewTopic::Risk,
    };
    let text = format!("`{}` {predicate}", last_two_segments(&at.place().item));
    ReviewItem {
        risk,
        siblings,
        ..ReviewItem::new(topic, at, text)
    }
}

/// Returns `true` for a removed event if its function gains one of the same kind, or another
/// function gains the same.
fn has_moved(
    functions: &[FunctionChange<'_>],
    function: &FunctionChange<'_>,
    change: &EventChange,
) -> bool {
    let waits = |role| matches!(role, Role::Wait | Role::Receive | Role::Join);
    let wakes = |role| matches!(role, Role::Send | Role::Close | Role::Notify | Role::Abort);
    let is_added = |other: &&EventChange| other.kind == ChangeKind::Added;
    let telling = |it: &EventChange| it.effect.clone().unwrap_or_else(|| it.event.clone());
    let is_alike = |other: &EventChange| {
        let is_sleep =
            other.role == Role::Wait && Behaviour::Sleeps.has_name(&telling(other).operation);
        !is_sleep
            && (other.role == change.role
                || waits(other.role) && waits(change.role)
                || wakes(other.role) && wakes(change.role))
    };
    let all = functions.iter().flat_map(|other| &other.changes);
    change.kind == ChangeKind::Removed
        && (function.changes.iter().filter(is_added).any(is_alike)
            || all
                .filter(is_added)
                .any(|other| telling(other) == telling(change)))
}

/// Returns the item of a changed event, located in the function's own code.
fn of_event<'t>(
    (before, after): (&Outlines<'t>, &Outlines<'t>),
    function: &FunctionChange<'_>,
    change: &EventChange,
    fixed: &BTreeSet<String>,
) -> Option<ReviewItem> {
    let predicate = change.predicate.as_ref()?;
    if change.kind == ChangeKind::Split {
        let text = format!("{predicate}. Another thread can change it in between");
        return Some(item(&change.at, &text, Risk::Split, None));
    }
    let newest = function.function();
    let dropped_type = newest
        .path
        .strip_suffix("drop")
        .filter(|ty| ty.ends_with("::"));
    // The callers of a removed function show what they have lost, but nothing calls a `drop`.
    if function.after.is_none() && !dropped_type.is_some_and(|ty| after.has_function_in(ty)) {
        return None;
    }

    let old = function.before?;
    let outline = match change.at {
        ChangedPlace::Old(_) => before.get(old)?,
        ChangedPlace::New(_) => after.get(newest)?,
    };
    let event = outline.trace.events().find(|event| {
        event.node().span().range == change.at.place().range && event.name() == &change.event
    })?;
    // The helpers of a rewritten type have new names for the same steps.
    let other = match change.kind {
        ChangeKind::Added => before.get(old),
        ChangeKind::Removed => function.after.and_then(|new| after.get(new)),
        _ => None,
    };
    if other.is_some_and(|other| is_in_replaced_helper(event, &outline.trace, &other.trace)) {
        return None;
    }
    let is_kept = || {
        let new = function.after.and_then(|new| after.get(new));
        new.is_some_and(|new| has_successor(event, (&outline.trace, &new.trace)))
    };
    let siblings = siblings_of(after, newest, &outline, event, &change.kind)
        .filter(|it| is_step_of_fix(fixed, newest, it));
    let risk = among_siblings(&change.kind, siblings.as_ref()).or_else(|| {
        loss(event, change).filter(|_| change.kind != ChangeKind::Removed || !is_kept())
    })?;

    let place = event.callers().last().unwrap_or(event).place();
    let at = match change.at {
        ChangedPlace::Old(_) => ChangedPlace::Old(place),
        ChangedPlace::New(_) => ChangedPlace::New(place),
    };
    Some(item(&at, predicate, risk, siblings))
}

/// Returns `true` if a helper has a step, and in the other version one has it too, or has the same
/// operation on an object that this version does not use. Each join counts on its own.
fn is_in_replaced_helper<'t>(step: Event<'_, 't>, own: &Trace<'t>, other: &Trace<'t>) -> bool {
    let is_same = |name: &EventName| match name == step.name() {
        true => step.role() != Role::Join,
        false => name.operation == step.name().operation && own.named(name).is_empty(),
    };
    step.depth() > 0
        && other
            .events()
            .any(|it| it.depth() > 0 && is_same(it.name()))
}

/// Returns `true` if the new version of a function does the work of a removed step in another way.
fn has_successor<'t>(step: Event<'_, 't>, (old, new): (&Trace<'t>, &Trace<'t>)) -> bool {
    let n_tests = |it: Event<'_, 't>| {
        it.qualifiers()
            .filter(|it| it.key == QualifierKey::When)
            .count()
    };
    let in_loop = QualifierKey::Inside.of(LOOP);
    // Branches that were merged share one step, and so do the rounds of a new loop.
    let is_merged = new.named(step.name()).into_iter().any(|kept| {
        kept.depth() == 0
            && (step.role() != Role::Join || n_tests(kept) < n_tests(step) || kept.has(&in_loop))
    });
    let is_in_callee = step
        .effects()
        .first()
        .is_some_and(|effect| new.named(effect.name()).len() >= old.named(effect.name()).len());
    let is_passed_by_name = new
        .events()
        .flat_map(|call| call.node().args())
        .any(|argument| argument.kind() == NodeKind::Path && argument.name() == step.node().name());
    let n_spawns = |trace: &Trace<'t>| trace.events().filter(|it| needs_join(it.node())).count();
    is_merged
        || is_in_callee
        || is_passed_by_name
        || step.role() == Role::Join && n_spawns(new) < n_spawns(old)
}

/// Returns `true` for a spawn outside a scope, which would join the thread itself.
fn needs_join(call: Node<'_>) -> bool {
    matches!(call.point().map(|point| &point.kind), Some(PointKind::Spawn(spawn)) if !spawn.function.contains("Scope"))
}

/// Returns the risk of a change that takes a step or a guard away.
fn loss(event: Event<'_, '_>, change: &EventChange) -> Option<Risk> {
    // A sleep has no object, and waits for nobody.
    let has = |roles: &[Role]| {
        event
            .effects()
            .iter()
            .any(|it| roles.contains(&it.role()) && it.name().object.is_some())
    };
    let waits = has(&[Role::Wait, Role::Receive, Role::Join, Role::Flush]);
    match &change.kind {
        ChangeKind::Removed if waits || has(&[Role::Notify, Role::Abort]) => Some(Risk::LostStep),
        ChangeKind::Gained(gained) if waits && *gained == QualifierKey::Inside.of(TASK) => {
            Some(Risk::LostStep)
        }
        ChangeKind::Lost(lost)
            if lost.key == QualifierKey::Under && event.role() == Role::Atomic =>
        {
            Some(Risk::LostGuard)
        }
        _ => None,
    }
}

/// Returns `true` if the changed function, or a sibling with the step, has fixed a bug.
fn is_step_of_fix(fixed: &BTreeSet<String>, function: &Function, siblings: &Siblings) -> bool {
    fixed.contains(&*function.path)
        || siblings
            .having
            .iter()
            .any(|place| fixed.contains(&place.item))
}

/// Returns the risk of a change after which siblings differ.
fn among_siblings(kind: &ChangeKind, siblings: Option<&Siblings>) -> Option<Risk> {
    let siblings = siblings?;
    match kind {
        ChangeKind::Removed | ChangeKind::Lost(_) => {
            siblings.anchor.as_ref().map(|_| Risk::Outlier)
        }
        _ => (!siblings.lacking.is_empty()).then_some(Risk::Uneven),
    }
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
    fixed: &BTreeSet<String>,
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
                    .or_else(|| siblings::namesakes(after, action))
                    .filter(|it| is_step_of_fix(fixed, function, it));
            let risk =
                among_siblings(&ChangeKind::Removed, siblings.as_ref()).unwrap_or(Risk::LostStep);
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
            )
            .filter(|it| is_step_of_fix(fixed, function, it));
            if let Some(risk) = among_siblings(&ChangeKind::Added, siblings.as_ref()) {
                items.push(item(&at, &format!("now lists {entry}"), risk, siblings));
            }
        }
        if !fixed.is_empty()
            && siblings::has_custom(before, action)
            && let Some((step, siblings)) = siblings::missing_step(after, outline, action)
            && siblings
                .having
                .iter()
                .any(|place| fixed.contains(&place.item))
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
