//! Chooses the edits of a function that are pinned.
//!
//! Every rule may fail one day for a harmless reason. So an edit that follows from another gets
//! none, and a rewritten function gets only those that are most likely to last.

use std::cmp::Reverse;

use interlock_source::internal::derivation;

use super::alignment::{Alignment, Edit, is_shared_state, statement_of};
use super::pins::Pins;
use super::qualifiers::Circumstance;
use super::{Event, Role};
use crate::{Bound, EventRule, QualifierKey};

/// The number of edits with one cause for which a rule is sought.
const N_EDITS_MAX: usize = 8;

/// The number of groups for which rules are sought. The others are listed as not guarded.
const N_GROUPS_MAX: usize = 32;

/// The number of different changes of synchronisation above which a function counts as rewritten.
const N_CHANGES_MAX: usize = 6;

/// The number of accompanying edits above which they are taken for another change.
const N_ACCOMPANYING_MAX: usize = 4;

/// The edit that stands for a group with one cause.
pub(super) struct Choice<'a, 't> {
    pub(super) edit: Edit<'a, 't>,
    pub(super) is_synchronisation: bool,
    /// `None` if nothing keeps the edit in place. Empty if the pins of another edit do.
    pub(super) pins: Option<Pins>,
}

impl<'a, 't> Alignment<'a, 't> {
    /// Returns one choice for each group. Nothing is pinned unless synchronisation has changed.
    pub(super) fn choose(&self, groups: &[Vec<Edit<'a, 't>>]) -> Vec<Choice<'a, 't>> {
        let mut choices = Vec::new();
        for group in groups {
            let telling = group
                .iter()
                .copied()
                .find(|edit| self.changes_synchronisation(*edit));
            choices.push(Choice {
                edit: telling.unwrap_or(group[0]),
                is_synchronisation: telling.is_some(),
                pins: None,
            });
        }
        if self.after.frames.is_empty() || choices.iter().all(|choice| !choice.is_synchronisation) {
            return choices;
        }

        let mut wanted = Vec::from_iter(choices.iter_mut().zip(groups));
        wanted.retain(|(choice, _)| choice.is_synchronisation || accompanies(choice.edit));
        wanted.sort_by_cached_key(|(choice, _)| {
            Reverse((choice.is_synchronisation, choice.edit.event().strength()))
        });
        for (choice, group) in wanted.into_iter().take(N_GROUPS_MAX) {
            choice.pins = self.pins_of_group(choice.edit, group);
        }
        let pinned = Vec::from_iter(
            choices
                .iter()
                .filter(|choice| choice.is_synchronisation && choice.pins.is_some())
                .map(|choice| choice.edit),
        );
        let is_implied =
            |edit: Edit<'a, 't>| pinned.iter().any(|other| self.follows_from(edit, *other));
        let independent = choices
            .iter()
            .filter(|choice| choice.is_synchronisation && !is_implied(choice.edit));
        let mut rules =
            Vec::from_iter(independent.filter_map(|choice| choice.pins.as_ref()?.rules.first()));
        rules.sort();
        rules.dedup();

        let n_others = choices
            .iter()
            .filter(|choice| {
                !choice.is_synchronisation && choice.pins.is_some() && !is_implied(choice.edit)
            })
            .count();
        let is_rewritten = rules.len() > N_CHANGES_MAX;
        for choice in &mut choices {
            if is_rewritten {
                let rule = choice
                    .pins
                    .take()
                    .and_then(|pins| pins.rules.into_iter().next());
                let rule =
                    rule.filter(|rule| choice.is_synchronisation && lasts(choice.edit, rule));
                choice.pins = rule.map(|rule| Pins {
                    rules: vec![rule],
                    order: None,
                });
            } else if is_implied(choice.edit) {
                choice.pins = Some(Pins::default());
            } else if !choice.is_synchronisation && n_others > N_ACCOMPANYING_MAX {
                choice.pins = None;
            }
        }
        choices
    }

    /// A guard can shrink or grow at either end, so its first and last event are pinned too.
    fn pins_of_group(&self, telling: Edit<'a, 't>, group: &[Edit<'a, 't>]) -> Option<Pins> {
        // The state must change under the guard, but the wake-up may follow it.
        let is_guard = matches!(telling, Edit::Gained(_, gained) if gained.qualifier.key == QualifierKey::Under);
        let change = group
            .iter()
            .find(|edit| is_guard && edit.event().role().changes_state());
        let is_free = |edit: &Edit<'a, 't>| change.is_some() && edit.event().role() == Role::Notify;
        let telling = *change.filter(|_| is_free(&telling)).unwrap_or(&telling);
        let group = Vec::from_iter(group.iter().copied().filter(|edit| !is_free(edit)));

        let mut tried = [telling]
            .into_iter()
            .chain(group.iter().copied())
            .take(N_EDITS_MAX);
        let mut pins = tried.find_map(|edit| self.pins(edit))?;
        if matches!(telling, Edit::Gained(_, changed) | Edit::Lost(_, changed) if changed.qualifier.key == QualifierKey::Under)
        {
            let covered = || {
                group.iter().filter(|edit| {
                    edit.event().role() >= Role::Call && edit.event().role() != Role::Exit
                })
            };
            let position =
                |edit: &&Edit<'a, 't>| self.current.iter().position(|event| *event == edit.event());
            let ends = covered()
                .min_by_key(position)
                .into_iter()
                .chain(covered().max_by_key(position));
            pins.rules.extend(
                ends.filter_map(|edit| self.pins(*edit))
                    .flat_map(|pins| pins.rules),
            );
        }
        Some(pins)
    }

    /// Returns `true` if undoing `edit` would undo `cause` too. No two edits follow from each other.
    fn follows_from(&self, edit: Edit<'a, 't>, cause: Edit<'a, 't>) -> bool {
        let is_beside = |one: Event<'a, 't>, other: Event<'a, 't>| {
            std::ptr::eq(one.trace, other.trace)
                && statement_of(one.node()) == statement_of(other.node())
        };
        let is_exit_of = |changed: &Circumstance<'t>, exit: Event<'a, 't>| {
            changed
                .condition
                .as_ref()
                .is_some_and(|test| test.exit == Some(exit.node()))
        };
        match (edit, cause) {
            (Edit::Added(exit), Edit::Gained(_, changed))
            | (Edit::Removed(exit), Edit::Lost(_, changed)) => is_exit_of(changed, exit),
            // The `take` of `handle.take().unwrap().join()`.
            (Edit::Added(part), Edit::Added(whole))
            | (Edit::Removed(part), Edit::Removed(whole)) => {
                part.role() <= Role::Acquire
                    && part.strength() < whole.strength()
                    && whole
                        .data()
                        .operation
                        .subject
                        .is_some_and(|object| derivation(object).any(|step| step == part.node()))
            }
            (
                Edit::Gained(event, changed) | Edit::Lost(event, changed),
                Edit::Swapped(first, second),
            ) => {
                let is_moved = |event| is_beside(event, first) || is_beside(event, second);
                changed.condition.is_some()
                    && (is_moved(event)
                        || event.role() == Role::Exit
                            && event
                                .circumstances()
                                .iter()
                                .filter_map(|own| own.condition.as_ref())
                                .take(1)
                                .any(|test| {
                                    test.node.contains(first.node())
                                        || test.node.contains(second.node())
                                }))
            }
            // The bug is the old test. Its replacement is pinned only if other threads decide it.
            (Edit::Gained(event, gained), Edit::Lost(other, lost)) => {
                event == other
                    && lost.condition.is_some()
                    && gained
                        .condition
                        .as_ref()
                        .is_some_and(|test| !is_shared_state(self.after, test.node))
            }
            _ => false,
        }
    }
}

/// Returns `true` for an edit of the state that synchronising code relies on.
fn accompanies(edit: Edit<'_, '_>) -> bool {
    let (role, strength) = (edit.event().role(), edit.event().strength());
    match edit {
        Edit::Added(_) | Edit::Removed(_) => {
            role.changes_state()
                || role == Role::Suspend
                || strength.synchronises() && role != Role::Acquire
        }
        // A rule against the old circumstance fails for little else than its return.
        Edit::Lost(..) => true,
        Edit::Gained(_, changed) => {
            strength >= Role::Call && changed.qualifier.key != QualifierKey::Inside
        }
        Edit::Swapped(..) => false,
    }
}

/// Returns `true` for a rule that forbids the old code, or requires an event on a field without
/// a condition. Neither may depend on a number of places.
fn lasts(edit: Edit<'_, '_>, rule: &EventRule) -> bool {
    let is_plain = rule.qualifiers.iter().all(|own| {
        matches!(
            own.key,
            QualifierKey::Under | QualifierKey::With | QualifierKey::Inside
        )
    });
    let is_declared = rule.event.contains("::");
    edit.event().strength().synchronises()
        && match rule.bound {
            Bound::AtMost(n_places) => n_places == 0,
            Bound::AtLeast(n_places) | Bound::Kept(n_places) => {
                n_places == 1 && is_plain && is_declared
            }
        }
}
