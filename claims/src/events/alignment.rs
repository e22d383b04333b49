//! Pairs the events of two versions of a function, and lists the edits between them.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use interlock_source::internal::{inputs, may_go_on};
use interlock_source::{Name, Node, NodeKind};

use super::qualifiers::{Circumstance, LOOP};
use super::roles::{DROP, Role, is_error_exit, is_guarded, passes_error_on, result_of};
use super::wording::extent;
use super::{Event, Trace};
use crate::manifest::EventName;
use crate::{Qualifier, QualifierKey};

/// The most events of one name that are compared with each other, and the most whose order is.
const N_COMPARED_MAX: usize = 300;

/// The events in the own code of a function and its helpers, before and after a change.
pub(super) struct Alignment<'a, 't> {
    pub(super) before: &'a Trace<'t>,
    pub(super) after: &'a Trace<'t>,
    pub(super) pairs: Vec<(Event<'a, 't>, Event<'a, 't>)>,
    pub(super) removed: Vec<Event<'a, 't>>,
    pub(super) added: Vec<Event<'a, 't>>,
    /// The events after the change, in the order of evaluation.
    pub(super) current: Vec<Event<'a, 't>>,
}

/// One difference between the versions. Only a removed event is one of the old version.
#[derive(Clone, Copy)]
pub(super) enum Edit<'a, 't> {
    Added(Event<'a, 't>),
    Removed(Event<'a, 't>),
    Gained(Event<'a, 't>, &'a Circumstance<'t>),
    Lost(Event<'a, 't>, &'a Circumstance<'t>),
    /// The first event now comes before the second.
    Swapped(Event<'a, 't>, Event<'a, 't>),
}

impl<'a, 't> Edit<'a, 't> {
    pub(super) fn event(self) -> Event<'a, 't> {
        let (Edit::Added(event)
        | Edit::Removed(event)
        | Edit::Gained(event, _)
        | Edit::Lost(event, _)
        | Edit::Swapped(event, _)) = self;
        event
    }
}

impl<'a, 't> Alignment<'a, 't> {
    pub(super) fn of(
        before: &'a Trace<'t>,
        after: &'a Trace<'t>,
        helpers: &BTreeSet<Name>,
    ) -> Alignment<'a, 't> {
        let own = |trace: &'a Trace<'t>| {
            inlined(
                trace.events().take_while(|event| event.depth() == 0),
                helpers,
            )
        };
        let (mut removed, current) = (own(before), own(after));

        let mut by_name: BTreeMap<&str, Vec<usize>> = BTreeMap::new();
        for (idx, old) in removed.iter().enumerate() {
            by_name
                .entry(old.name().operation.as_str())
                .or_default()
                .push(idx);
        }
        let (old_features, new_features) = (features(&removed), features(&current));
        let (mut candidates, mut n_seen) = (Vec::new(), BTreeMap::<&str, usize>::new());
        for (new_idx, new) in current.iter().enumerate() {
            let rank = n_seen.entry(new.name().operation.as_str()).or_default();
            let namesakes = by_name
                .get(new.name().operation.as_str())
                .into_iter()
                .flatten()
                .enumerate();
            for (old_rank, old_idx) in namesakes
                .skip(rank.saturating_sub(N_COMPARED_MAX / 2))
                .take(N_COMPARED_MAX)
            {
                let is_same = removed[*old_idx].name() == new.name();
                if !is_same
                    && !removed[*old_idx].is_named(new.name())
                    && !is_retyped(removed[*old_idx], *new)
                {
                    continue;
                }
                let distance = old_features[*old_idx]
                    .symmetric_difference(&new_features[new_idx])
                    .count();
                candidates.push((
                    !is_same,
                    distance,
                    old_rank.abs_diff(*rank),
                    new_idx,
                    *old_idx,
                ));
            }
            *rank += 1;
        }
        candidates.sort_unstable();

        let (mut partners, mut taken) = (BTreeMap::new(), BTreeSet::new());
        for (.., new_idx, old_idx) in candidates {
            if !partners.contains_key(&new_idx) && taken.insert(removed[old_idx].idx) {
                partners.insert(new_idx, removed[old_idx]);
            }
        }
        removed.retain(|old| !taken.contains(&old.idx));
        let unpaired = (0..current.len()).filter(|idx| !partners.contains_key(idx));
        Alignment {
            before,
            after,
            added: unpaired.map(|idx| current[idx]).collect(),
            pairs: partners
                .into_iter()
                .map(|(idx, old)| (old, current[idx]))
                .collect(),
            removed,
            current,
        }
    }

    /// Returns the edits in groups that have one cause, such as a new test or a longer guard. The
    /// most telling edit of a group comes first.
    pub(super) fn edits(&self) -> Vec<Vec<Edit<'a, 't>>> {
        let added = self.added.iter().map(|event| Edit::Added(*event));
        let removed = self.removed.iter().map(|event| Edit::Removed(*event));
        let mut groups = Vec::from_iter(
            added
                .chain(removed)
                .filter(|edit| !self.has_only_moved(edit.event()))
                .map(|edit| vec![edit]),
        );

        let mut by_cause: BTreeMap<_, Vec<Edit<'a, 't>>> = BTreeMap::new();
        for (old, new) in self.pairs.iter().copied() {
            for gained in lacking_in(old, new) {
                by_cause
                    .entry((0, gained.cause, &gained.qualifier))
                    .or_default()
                    .push(Edit::Gained(new, gained));
            }
            for lost in lacking_in(new, old) {
                by_cause
                    .entry((1, lost.cause, &lost.qualifier))
                    .or_default()
                    .push(Edit::Lost(new, lost));
            }
        }
        for mut group in by_cause.into_values() {
            group.sort_by_cached_key(|edit| Reverse(edit.event().strength()));
            groups.push(group);
        }
        groups.extend(self.swaps());
        groups
    }

    /// Returns the pairs of events that changed order, grouped by the event that moved.
    fn swaps(&self) -> Vec<Vec<Edit<'a, 't>>> {
        let mut pairs = self.pairs.clone();
        pairs.retain(|(_, new)| !matches!(new.role(), Role::Value | Role::Exit));
        pairs.sort_by_cached_key(|(_, new)| Reverse(new.strength()));
        if let Some((_, first)) = pairs.first()
            && !may_go_on(
                self.after.workspace,
                (pairs.len(), N_COMPARED_MAX),
                "orders of events",
                first.node().span(),
            )
        {
            pairs.truncate(N_COMPARED_MAX);
        }

        let mut swaps = Vec::new();
        for (old_first, first) in &pairs {
            for (old_second, second) in &pairs {
                let is_in_order =
                    first.depth() + second.depth() + old_first.depth() + old_second.depth() == 0
                        && (first.idx < second.idx) == (old_first.idx < old_second.idx);
                if !is_in_order
                    && first.name() != second.name()
                    && first.precedes(*second)
                    && old_second.precedes(*old_first)
                {
                    swaps.push((*first, *second));
                }
            }
        }
        swaps.sort_by_cached_key(|(first, second)| {
            Reverse((
                first.strength().min(second.strength()),
                first.strength().max(second.strength()),
            ))
        });

        let mut groups = Vec::new();
        while let Some(&(first, second)) = swaps.first() {
            let is_near = |one: Event<'a, 't>, other: Event<'a, 't>| {
                statement_of(one.node()).contains(other.node())
            };
            let group = swaps.extract_if(.., |(early, late)| {
                is_near(first, *early) || is_near(second, *late)
            });
            groups.push(
                group
                    .map(|(early, late)| Edit::Swapped(early, late))
                    .collect(),
            );
        }
        groups
    }

    /// Returns `true` if both versions have the effects of an event in the same circumstances, so
    /// that it has only moved into or out of a callee.
    fn has_only_moved(&self, event: Event<'a, 't>) -> bool {
        let effects = event.effects();
        !effects.is_empty()
            && effects.iter().all(|effect| {
                circumstances_of(self.before, effect.name())
                    == circumstances_of(self.after, effect.name())
            })
    }

    /// Returns `true` if a new acquisition parts two uses of data that one guard covered.
    fn splits_section(&self, acquisition: Event<'a, 't>) -> bool {
        let under = QualifierKey::Under.of(acquisition.object().unwrap_or_default());
        let section = |event: Event<'a, 't>| {
            Some(
                event
                    .circumstances()
                    .iter()
                    .find(|own| own.qualifier == under)?
                    .cause,
            )
        };
        let sections = BTreeSet::from_iter(
            self.pairs
                .iter()
                .filter_map(|(old, new)| section(*old).zip(section(*new))),
        );
        BTreeSet::from_iter(sections.iter().map(|(old, _)| old)).len() < sections.len()
    }

    /// Returns `true` if an event depends on as many successes and failures as before, whichever
    /// calls these now come from.
    fn needs_same_successes(&self, event: Event<'a, 't>) -> bool {
        let outcomes = |event: Event<'a, 't>| {
            event
                .circumstances()
                .iter()
                .filter_map(|own| own.condition.as_ref())
                .filter(|test| test.is_outcome())
                .map(|test| test.variant)
        };
        self.pairs
            .iter()
            .any(|(old, new)| *new == event && outcomes(*old).eq(outcomes(*new)))
    }

    /// Returns `true` if an edit changes how threads or tasks meet, whatever else the change does.
    pub(super) fn changes_synchronisation(&self, edit: Edit<'a, 't>) -> bool {
        let event = edit.event();
        let (role, strength) = (event.role(), event.strength());
        match edit {
            _ if role == Role::Value => false,
            Edit::Added(_) | Edit::Removed(_) => match role {
                // One more critical section means nothing, unless it does something new.
                Role::Acquire if matches!(edit, Edit::Added(_)) => {
                    self.before.named(event.name()).is_empty()
                        || self.splits_section(event)
                        || self.added.iter().any(|other| other.role() == Role::Write)
                }
                Role::Write => event.trace.events().any(|other| {
                    other.role() == Role::Notify && other.depth() <= 1 && event.precedes(other)
                }),
                // Code drops a value early to free it before a wait.
                Role::Store if event.node().name() == DROP => event.trace.events().any(|other| {
                    other.depth() == 0
                        && event.precedes(other)
                        && (is_awaited(other)
                            || matches!(other.strength(), Role::Wait | Role::Receive | Role::Join))
                }),
                Role::Create => [&self.added, &self.removed]
                    .iter()
                    .all(|events| events.iter().any(|other| other.role() == role)),
                Role::Exit => {
                    !self.before.frames.is_empty()
                        && !self.after.frames.is_empty()
                        && !is_error_exit(event.node())
                        && is_decided_by_others(event)
                }
                Role::Call => {
                    strength.synchronises()
                        && (event.effects().iter().any(|effect| {
                            effect.role().is_signal() || effect.role().changes_state()
                        }) || is_under_guard(event))
                }
                _ => role.synchronises(),
            },
            Edit::Gained(_, changed) | Edit::Lost(_, changed) => {
                match (changed.qualifier.key, &changed.condition) {
                    (_, Some(condition))
                        if condition.is_outcome() && self.needs_same_successes(event) =>
                    {
                        false
                    }
                    (_, Some(condition)) => {
                        let trace = if matches!(edit, Edit::Gained(..)) {
                            self.after
                        } else {
                            self.before
                        };
                        match is_shared_state(trace, condition.node) {
                            true => strength >= Role::Write || role == Role::Exit,
                            false => {
                                (strength >= Role::Atomic
                                    || role == Role::Acquire && is_under_guard(event))
                                    && !condition.exit.is_some_and(is_error_exit)
                            }
                        }
                    }
                    (QualifierKey::Under, _) => role != Role::Exit,
                    (QualifierKey::With, _) => matches!(
                        role,
                        Role::Create | Role::Load | Role::Atomic | Role::Notify | Role::Close
                    ),
                    (QualifierKey::Result, _) => {
                        strength.is_signal()
                            || event.node().is_io_result()
                            || result_of(event.node()).is_io_result()
                    }
                    _ if changed.qualifier.value == LOOP => strength.synchronises(),
                    _ => strength >= Role::Suspend || role == Role::Call,
                }
            }
            Edit::Swapped(_, second)
                if role.max(second.role()) == Role::Flush && event.object() == second.object() =>
            {
                true
            }
            Edit::Swapped(_, second) => {
                strength.max(second.strength()) >= Role::Release
                    && strength.min(second.strength()) >= Role::Call
            }
        }
    }
}

/// Returns `true` if two events are the same code on a variable, and differ only in the type that names it.
fn is_retyped<'t>(old: Event<'_, 't>, new: Event<'_, 't>) -> bool {
    let code = |event: Event<'_, 't>| event.trace.workspace.text(extent(event.node()));
    [old, new]
        .iter()
        .all(|it| it.object().is_some() && it.declared_object().is_none())
        && old.role() == new.role()
        && code(old) == code(new)
}

/// Returns `true` if an event's result reaches a `?` through a method that no library model describes.
fn may_pass_error_on(event: Node<'_>) -> bool {
    let result = result_of(event);
    let adapter = result
        .parent()
        .filter(|user| user.receiver() == Some(result));
    adapter
        .is_some_and(|it| (it.path().is_none() || !it.targets().is_empty()) && passes_error_on(it))
}

fn is_awaited(event: Event<'_, '_>) -> bool {
    event
        .node()
        .parent()
        .is_some_and(|user| user.kind() == NodeKind::Await)
}

fn is_under_guard(event: Event<'_, '_>) -> bool {
    event.qualifiers().any(|own| own.key == QualifierKey::Under)
}

/// Returns the events with those of each helper in the place of its call.
fn inlined<'a, 't>(
    events: impl Iterator<Item = Event<'a, 't>>,
    helpers: &BTreeSet<Name>,
) -> Vec<Event<'a, 't>> {
    let mut all = Vec::new();
    for event in events {
        match event.callee() {
            Some(callee) if helpers.contains(&callee) => {
                all.extend(inlined(event.callee_events(), helpers))
            }
            _ => all.push(event),
        }
    }
    all
}

/// Returns for each event what tells it from its namesakes: its qualifiers, operands and neighbours.
fn features(events: &[Event<'_, '_>]) -> Vec<BTreeSet<String>> {
    let mut all = Vec::new();
    for (idx, event) in events.iter().enumerate() {
        let qualifiers = event
            .qualifiers()
            .filter(|own| own.key != QualifierKey::OnlyWhen);
        let mut features = BTreeSet::from_iter(qualifiers.map(ToString::to_string));
        features.insert(operand_names(*event).join(", "));
        features.extend(
            events[..idx]
                .last()
                .map(|previous| format!("follows {}", previous.name())),
        );
        features.extend(
            events
                .get(idx + 1)
                .map(|next| format!("precedes {}", next.name())),
        );
        all.push(features);
    }
    all
}

/// Returns the circumstances of `event` that its other version lacks.
fn lacking_in<'a, 't>(
    other: Event<'a, 't>,
    event: Event<'a, 't>,
) -> impl Iterator<Item = &'a Circumstance<'t>> {
    let lacking = event
        .circumstances()
        .iter()
        .filter(move |own| !other.has(&own.qualifier));
    lacking.filter(move |own| match own.qualifier.key {
        QualifierKey::OnlyWhen => other.has(&QualifierKey::When.of(&own.qualifier.value)),
        // The value of a block may be `()`, so returning it does not show that there is an error.
        QualifierKey::Result => {
            event.role() == Role::Spawn
                || passes_error_on(event.node()) && !may_pass_error_on(other.node())
        }
        // Only calls have guards of their own.
        QualifierKey::Under => event.role() != Role::Value,
        _ => true,
    })
}

fn circumstances_of<'a>(trace: &'a Trace<'_>, name: &EventName) -> Vec<BTreeSet<&'a Qualifier>> {
    let events = trace.named(name).into_iter();
    let mut all = Vec::from_iter(events.map(|event| {
        BTreeSet::from_iter(
            event
                .qualifiers()
                .filter(|own| own.key != QualifierKey::Result),
        )
    }));
    all.sort();
    all
}

/// Returns `true` if the nearest test around an event depends on other threads or tasks.
fn is_decided_by_others(event: Event<'_, '_>) -> bool {
    let mut branchings = event.node().enclosing().filter(|outer| {
        matches!(
            outer.kind(),
            NodeKind::If | NodeKind::Match | NodeKind::Let | NodeKind::SelectArm
        )
    });
    branchings.next().is_some_and(|outer| {
        outer.kind() == NodeKind::SelectArm
            || outer
                .child(0)
                .is_some_and(|test| is_shared_state(event.trace, test))
    })
}

/// Returns `true` if a test reads guarded data, or the result of an event that synchronises.
pub(super) fn is_shared_state<'t>(trace: &Trace<'t>, test: Node<'t>) -> bool {
    let parts = inputs(test);
    test.descendants().any(is_guarded)
        || trace
            .events()
            .any(|event| parts.contains(&event.node()) && reads_shared_state(event))
}

/// The result of a function that sends or waits is an answer, and no state.
fn reads_shared_state(event: Event<'_, '_>) -> bool {
    event.role() > Role::Acquire && event.role() != Role::Send
        || event.role() == Role::Call
            && event.strength().synchronises()
            && (!is_awaited(event) || !event.strength().is_signal())
}

/// Returns the largest expression around a node that has no branch of its own.
pub(crate) fn statement_of(node: Node<'_>) -> Node<'_> {
    let is_simple = |outer: &Node<'_>| {
        !outer.is_loop()
            && !matches!(
                outer.kind(),
                NodeKind::Block
                    | NodeKind::If
                    | NodeKind::Match
                    | NodeKind::Arm
                    | NodeKind::SelectArm
                    | NodeKind::Let
                    | NodeKind::Struct
            )
    };
    node.enclosing()
        .take_while(is_simple)
        .last()
        .unwrap_or(node)
}

/// Returns the names of the values that an event takes or computes.
fn operand_names(event: Event<'_, '_>) -> Vec<String> {
    let operands = match event.node().kind() {
        NodeKind::Operator | NodeKind::Literal | NodeKind::Path => vec![event.node()],
        _ => event.operands(),
    };
    operands
        .into_iter()
        .map(|operand| event.naming().expression(operand))
        .collect()
}
