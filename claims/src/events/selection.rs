//! Chooses the edits of a function that are worth telling: one for each change of synchronisation.

use interlock_source::internal::derivation;

use super::alignment::{Alignment, Edit, is_shared_state, statement_of};
use super::qualifiers::Circumstance;
use super::{Event, Role};

impl<'a, 't> Alignment<'a, 't> {
    /// Returns the first edit of each group that changes synchronisation, unless it follows from
    /// another.
    pub(super) fn choose(&self, groups: &[Vec<Edit<'a, 't>>]) -> Vec<Edit<'a, 't>> {
        let telling = Vec::from_iter(groups.iter().filter_map(|group| {
            let mut edits = group.iter().copied();
            edits.find(|edit| self.changes_synchronisation(*edit))
        }));
        let mut chosen = telling.clone();
        chosen.retain(|edit| !telling.iter().any(|cause| self.follows_from(*edit, *cause)));
        chosen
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
            // The bug is the old test. Its replacement matters only if other threads decide it.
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
