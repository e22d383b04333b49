//! What a change did to synchronisation, function by function.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use interlock_source::internal::NodeFacts;
use interlock_source::{Function, Name, Node, NodeKind, Span, Trees, Workspace};

use super::alignment::{Alignment, Edit};
use super::functions::ChangedFunctions;
use super::naming::{Renames, literal};
use super::sections::{Carried, splits};
use super::wording::action_with_effect;
use super::{Event, Role, Trace};
use crate::base::nearest::field_name;
use crate::manifest::EventName;
use crate::{Place, Qualifier};

/// The difference between two versions of a function outside tests.
pub(crate) struct FunctionChange<'w> {
    /// The old version, unless the function is new.
    pub(crate) before: Option<&'w Function>,
    /// The new version, unless the function is gone.
    pub(crate) after: Option<&'w Function>,
    /// The added and removed functions that it calls. Their events count as its own.
    pub(crate) helpers: BTreeSet<Name>,
    /// The changes of synchronisation, the most telling first.
    pub(crate) changes: Vec<EventChange>,
    /// `true` if the function synchronises, and more than its logging or spelling has changed.
    pub(crate) edits_concurrent_code: bool,
    /// The old version's events that are gone or run in other circumstances.
    pub(crate) touched: Vec<Span>,
    /// Those of them that are gone, with no operation of the same name in their place.
    pub(crate) removed: Vec<Span>,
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
    /// The event, as the rest of a sentence about its function.
    pub(crate) action: String,
    /// The change in the same form, unless the two versions may only be written differently.
    pub(crate) predicate: Option<String>,
}

/// The way in which an event has changed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ChangeKind {
    Added,
    Removed,
    Gained(Qualifier),
    Lost(Qualifier),
    /// The event now comes before another.
    Moved,
    /// The event now writes under one hold of a lock what was read under another.
    Split,
    /// The reverse of `Split`.
    Merged,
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
    leave_moves_untold(&mut changes);
    changes
}

/// Takes the words from each removal of a step that another function gains. The callers may still get there.
fn leave_moves_untold(functions: &mut [FunctionChange<'_>]) {
    let all = functions.iter().flat_map(|function| &function.changes);
    let added = all.filter(|change| change.kind == ChangeKind::Added);
    let added = Vec::from_iter(added.map(|change| change.event.clone()));
    for change in functions
        .iter_mut()
        .flat_map(|function| &mut function.changes)
    {
        if change.kind == ChangeKind::Removed && added.contains(&change.event) {
            change.predicate = None;
        }
    }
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

        let mut chosen = alignment.choose(&groups);
        chosen.sort_by_cached_key(|edit| {
            let is_removal = matches!(edit, Edit::Removed(_));
            (
                alignment.is_beside_new_branch(*edit),
                Reverse(edit.event().strength()),
                is_removal,
                alignment.only_counts(*edit),
            )
        });
        let mut changes =
            Vec::from_iter(chosen.iter().map(|edit| EventChange::of(&alignment, *edit)));
        if before.is_some() && after.is_some() {
            changes.splice(..0, splits(&old, &new).iter().map(EventChange::split));
            changes.splice(..0, splits(&new, &old).iter().map(EventChange::merged));
        }

        let edited = alignment
            .pairs
            .iter()
            .filter(|(_, new)| groups.iter().flatten().any(|edit| edit.event() == *new));
        let touched = edited.map(|(old, _)| old).chain(&alignment.removed);
        let removed = alignment.removed.iter().filter(|old| {
            let mut added = alignment.added.iter();
            added.all(|new| new.name().operation != old.name().operation)
        });
        let calls = old.events().chain(new.events()).filter(|event| {
            event.callers().chain([*event]).all(|call| {
                call.callee()
                    .is_some_and(|callee| helpers.contains(&callee))
            })
        });
        let is_concurrent = alignment.current.iter().any(|it| it.role() >= Role::Read);
        FunctionChange {
            before,
            after,
            helpers: calls.filter_map(Event::callee).collect(),
            changes,
            edits_concurrent_code: is_concurrent && shape(&old) != shape(&new),
            removed: removed.map(|old| old.node().span()).collect(),
            touched: touched.map(|old| old.node().span()).collect(),
        }
    }
}

impl EventChange {
    fn of<'a, 't>(alignment: &Alignment<'a, 't>, edit: Edit<'a, 't>) -> EventChange {
        let event = edit.event();
        let effect = event.effects().into_iter().find(|effect| *effect != event);
        EventChange {
            kind: match edit {
                Edit::Added(_) => ChangeKind::Added,
                Edit::Removed(_) => ChangeKind::Removed,
                Edit::Gained(_, gained) => ChangeKind::Gained(gained.qualifier.clone()),
                Edit::Lost(_, lost) => ChangeKind::Lost(lost.qualifier.clone()),
                Edit::Swapped(..) => ChangeKind::Moved,
            },
            event: event.name().clone(),
            effect: effect.map(|effect| effect.name().clone()),
            role: event.strength(),
            at: ChangedPlace::of(alignment, event),
            action: action_with_effect(event),
            predicate: alignment.predicate(edit),
        }
    }

    fn split(value: &Carried<'_, '_>) -> EventChange {
        let [read, write] = [value.read, value.write].map(|event| event.place().range.start.line);
        EventChange {
            kind: ChangeKind::Split,
            event: value.write.name().clone(),
            effect: None,
            role: Role::Acquire,
            at: ChangedPlace::New(value.write.place()),
            action: action_with_effect(value.write),
            predicate: Some(format!(
                "now reads `{}` (line {read}) and writes it (line {write}) under two separate locks",
                value.lock
            )),
        }
    }

    fn merged(value: &Carried<'_, '_>) -> EventChange {
        EventChange {
            kind: ChangeKind::Merged,
            at: ChangedPlace::Old(value.write.place()),
            predicate: Some(format!(
                "no longer reads and writes `{}` under two separate locks",
                field_name(value.lock)
            )),
            ..EventChange::split(value)
        }
    }
}

/// Lists the nodes of a function, without its logging and the names of its variables.
fn shape(trace: &Trace<'_>) -> Vec<(NodeKind, String)> {
    let nodes = trace
        .frames
        .iter()
        .take(1)
        .flat_map(|frame| frame.root.descendants());
    nodes
        .filter(|node| !node.is_format_macro() && !node.ancestors().any(Node::is_format_macro))
        .map(|node| {
            let name = match node.kind() {
                NodeKind::Variable | NodeKind::Binding => "",
                _ => node.operator().unwrap_or(node.name()),
            };
            (
                node.kind(),
                literal(node).unwrap_or_else(|| name.to_owned()),
            )
        })
        .collect()
}
