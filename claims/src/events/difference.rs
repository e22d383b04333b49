//! What a change did to synchronisation, function by function.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use interlock_source::{Function, Name, Span, Trees, Workspace};

use super::alignment::{Alignment, Edit};
use super::functions::ChangedFunctions;
use super::naming::Renames;
use super::pins::Pins;

use super::{Event, EventName, Role, Trace};
use crate::{Bound, Method, Place, Qualifier, QualifierKey, Symbol};

/// The difference between two versions of a function outside tests.
pub(crate) struct FunctionChange<'w> {
    /// The old version, unless the function is new.
    pub(crate) before: Option<&'w Function>,
    /// The new version, unless the function is gone.
    pub(crate) after: Option<&'w Function>,
    /// The added and removed functions that it calls. Their events count as its own.
    pub(crate) helpers: BTreeSet<Name>,
    /// The changes of synchronisation, the most telling first, and then those that go with them.
    /// It is empty if the function synchronises as before.
    pub(crate) changes: Vec<EventChange>,
    /// The changed code that the checks of `changes` do not keep in place.
    pub(crate) remainder: Vec<ChangedPlace>,
    /// The changes of state that the old version made less often or with other constants, each with
    /// its name. They are more than a rearrangement.
    pub(crate) new_state: Vec<(ChangedPlace, EventName)>,
    /// The old version's events that are gone or run in other circumstances.
    pub(crate) touched: Vec<Span>,
}

/// One change of a function's events.
#[derive(Clone, Debug)]
pub(crate) struct EventChange {
    pub(crate) kind: ChangeKind,
    /// The name of the event.
    pub(crate) event: EventName,
    /// The name of the most telling event behind it, if it is a call.
    pub(crate) effect: Option<EventName>,
    /// The highest role of the event and its effects.
    pub(crate) role: Role,
    pub(crate) at: ChangedPlace,
    /// `false` for a change of state or control flow that only accompanies one of synchronisation.
    pub(crate) is_synchronisation: bool,
    pins: Option<Pins>,
}

/// The way in which an event has changed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ChangeKind {
    Added,
    Removed,
    Gained(Qualifier),
    Lost(Qualifier),
    /// The event now comes before the one of this name.
    MovedBefore(EventName),
}

/// A location in one version of the code.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ChangedPlace {
    New(Place),
    /// Code that the change removes, located in the old version.
    Old(Place),
}

/// Compares every function that differs between two versions of a workspace.
pub(crate) fn differences<'w>(
    before: &'w Workspace,
    after: &'w Workspace,
) -> Vec<FunctionChange<'w>> {
    let trees = (before.trees(), after.trees());
    let mut functions = ChangedFunctions::between(before, after);
    functions.find_renamed_fields(&trees.0, &trees.1);
    let helpers = functions.helpers();
    let compare =
        |versions| FunctionChange::of((&trees.0, &trees.1), versions, &helpers, &functions.renames);

    let mut changes = Vec::from_iter(
        functions
            .edited
            .iter()
            .map(|(old, new)| compare((Some(*old), Some(*new)))),
    );
    let mut inlined = BTreeSet::from_iter(changes.iter().flat_map(|change| change.helpers.clone()));
    let added = functions
        .added
        .iter()
        .map(|new| (new.path, (None, Some(*new))));
    let removed = functions
        .removed
        .iter()
        .map(|old| (old.path, (Some(*old), None)));
    for (path, versions) in added.chain(removed) {
        if !inlined.contains(&path) {
            let change = compare(versions);
            changes.retain(|other| !change.helpers.contains(&other.function().path));
            inlined.extend(&change.helpers);
            changes.push(change);
        }
    }
    if changes.iter().any(|change| !change.remainder.is_empty()) {
        changes.iter_mut().for_each(FunctionChange::loosen);
    }
    changes
}

impl ChangedPlace {
    pub(crate) fn place(&self) -> &Place {
        let (ChangedPlace::New(place) | ChangedPlace::Old(place)) = self;
        place
    }

    fn of<'t>(alignment: &Alignment<'_, 't>, event: Event<'_, 't>) -> ChangedPlace {
        match std::ptr::eq(event.trace, alignment.after) {
            true => ChangedPlace::New(event.place()),
            false => ChangedPlace::Old(event.place()),
        }
    }
}

impl<'w> FunctionChange<'w> {
    /// Returns the newest version.
    pub(crate) fn function(&self) -> &'w Function {
        self.after.or(self.before).expect("a change has a version")
    }

    /// Stops pinning the exits and the state around the events. Such rules are the first to
    /// break, which is a fair price only for a fix that they make wholly guarded.
    fn loosen(&mut self) {
        let has_event = self.changes.iter().any(|change| {
            change.is_synchronisation && change.role != Role::Exit && change.is_pinned()
        });
        for change in &mut self.changes {
            let is_aside = !change.is_synchronisation || change.role == Role::Exit && has_event;
            if is_aside && change.pins.take().is_some() {
                self.remainder.push(change.at.clone());
            }
        }
        self.changes.retain(|change| change.is_synchronisation);
    }

    fn of<'t>(
        trees: (&'t Trees<'t>, &'t Trees<'t>),
        (before, after): (Option<&'w Function>, Option<&'w Function>),
        helpers: &BTreeSet<Name>,
        renames: &Renames,
    ) -> FunctionChange<'w> {
        let old = Trace::with_renames(trees.0, before, renames.clone());
        let new = Trace::with_renames(trees.1, after, Renames::new());
        let alignment = Alignment::of(&old, &new, helpers);
        let groups = alignment.edits();

        let (mut changes, mut pinned, mut loose) = (Vec::new(), Vec::new(), Vec::new());
        for choice in alignment.choose(&groups) {
            match choice.pins {
                Some(_) => pinned.push(choice.edit),
                None => loose.push(choice.edit),
            }
            let is_told = choice
                .pins
                .as_ref()
                .map_or(choice.is_synchronisation, |pins| {
                    !pins.rules.is_empty() || pins.order.is_some()
                });
            changes.extend(is_told.then(|| EventChange::of(&alignment, choice.edit, choice.pins)));
        }
        changes.sort_by_key(|change| {
            Reverse((
                change.is_synchronisation,
                change.role,
                change.kind != ChangeKind::Removed,
            ))
        });

        let remainder = alignment.remainder(&pinned, &loose).into_iter();
        let remainder =
            BTreeSet::from_iter(remainder.map(|event| ChangedPlace::of(&alignment, event)));
        let edited = alignment
            .pairs
            .iter()
            .filter(|(_, new)| groups.iter().flatten().any(|edit| edit.event() == *new));
        let touched = edited.map(|(old, _)| old).chain(&alignment.removed);
        let calls = old.events().chain(new.events()).filter(|event| {
            event.callers().chain([*event]).all(|call| {
                call.callee()
                    .is_some_and(|callee| helpers.contains(&callee))
            })
        });
        let is_new_state = |event: &&Event<'_, 't>| {
            event.role().changes_state()
                && old.named(event.name()).len() < new.named(event.name()).len()
        };
        let rewritten = alignment
            .pairs
            .iter()
            .filter(|(old, new)| new.role().changes_state() && old.constants() != new.constants());
        let new_state = alignment
            .added
            .iter()
            .filter(is_new_state)
            .chain(rewritten.map(|(_, new)| new))
            .map(|event| (ChangedPlace::New(event.place()), event.name().clone()));
        FunctionChange {
            before,
            after,
            new_state: new_state.collect(),
            helpers: calls.filter_map(Event::callee).collect(),
            changes,
            remainder: remainder.into_iter().collect(),
            touched: touched.map(|old| old.node().span()).collect(),
        }
    }
}

impl EventChange {
    fn of<'a, 't>(
        alignment: &Alignment<'a, 't>,
        edit: Edit<'a, 't>,
        pins: Option<Pins>,
    ) -> EventChange {
        let event = edit.event();
        let effect = event.effects().into_iter().find(|effect| *effect != event);
        EventChange {
            kind: match edit {
                Edit::Added(_) => ChangeKind::Added,
                Edit::Removed(_) => ChangeKind::Removed,
                Edit::Gained(_, gained) => ChangeKind::Gained(gained.qualifier.clone()),
                Edit::Lost(_, lost) => ChangeKind::Lost(lost.qualifier.clone()),
                Edit::Swapped(_, second) => ChangeKind::MovedBefore(second.name().clone()),
            },
            event: event.name().clone(),
            effect: effect.map(|effect| effect.name().clone()),
            role: event.strength(),
            at: ChangedPlace::of(alignment, event),
            is_synchronisation: alignment.changes_synchronisation(edit),
            pins,
        }
    }

    /// Returns `true` if a check can keep the change in place.
    pub(crate) fn is_pinned(&self) -> bool {
        self.pins.is_some()
    }

    /// Describes the change as the rest of a sentence about its function.
    pub(crate) fn predicate(&self) -> String {
        let event = match &self.effect {
            Some(effect) => format!("{} ({})", self.event.quoted(), effect.quoted()),
            None => self.event.quoted(),
        };
        match &self.kind {
            ChangeKind::Added => format!("now has {event}"),
            ChangeKind::Removed => format!("no longer has {event}"),
            ChangeKind::Gained(qualifier) => format!("now has {event} {qualifier}"),
            ChangeKind::Lost(qualifier)
                if matches!(qualifier.key, QualifierKey::When | QualifierKey::OnlyWhen) =>
            {
                format!("no longer needs `{}` for {event}", qualifier.value)
            }
            ChangeKind::Lost(qualifier) => format!("no longer has {event} {qualifier}"),
            ChangeKind::MovedBefore(later) => {
                format!("now has {event} before {}", later.quoted())
            }
        }
    }
}

/// Returns the checks that keep `changes` of one function in place. Each holds after the change, and
/// fails before it.
pub(crate) fn checks<'a>(
    within: &Symbol,
    changes: impl IntoIterator<Item = &'a EventChange>,
) -> Vec<Method> {
    let (mut rules, mut orders) = (Vec::new(), Vec::new());
    for pins in changes
        .into_iter()
        .filter_map(|change| change.pins.as_ref())
    {
        for rule in &pins.rules {
            rules.extend((!rules.contains(rule)).then(|| rule.clone()));
        }
        orders.extend(pins.order.clone().filter(|order| !orders.contains(order)));
    }
    // This is the order of a manifest's lists.
    rules.sort_by_key(|rule| {
        (
            matches!(rule.bound, Bound::Kept(_)),
            matches!(rule.bound, Bound::AtMost(_)),
        )
    });
    let events = (!rules.is_empty()).then(|| Method::Events {
        within: within.clone(),
        rules,
    });
    let orders = orders.into_iter().map(|order| Method::Order {
        within: within.clone(),
        order,
    });
    events.into_iter().chain(orders).collect()
}
