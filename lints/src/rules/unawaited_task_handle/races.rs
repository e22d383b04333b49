//! Finds the race that can drop a future, and with it the handles that the future owns.

use interlock_source::internal::{Behaviour, HandleEffect, LibraryCall, NodeFacts};
use interlock_source::{Node, NodeKind};

use super::dispositions::{Cause, Disposition};
use super::holders::last_use;
use super::ownership::{Handle, Ownership};
use super::panics::has_other_errors;
use super::paths::never_returns;
use crate::queries::handle_moves::{Move, move_of};
use crate::queries::looping_tasks::exits;

impl<'t> Ownership<'t> {
    /// Returns the disposition of the handles that `wait` joins.
    pub(super) fn joined(&self, handle: &Handle<'t>, wait: Node<'t>) -> Disposition<'t> {
        // A method blocks, or leaves the handles in their collection.
        let takes_handles = handle.is_owned
            && wait.kind() != NodeKind::MethodCall
            && !wait.does(Behaviour::Blocks)
            && !handle.value.does(Behaviour::PollsNext);
        match takes_handles.then(|| self.race_around(wait)).flatten() {
            Some(race) => Disposition::lost(Cause::Raced, race),
            None => Disposition::released(),
        }
    }

    /// Returns the race that can drop a future before its end.
    pub(super) fn race_of(&self, future: Node<'t>) -> Option<Node<'t>> {
        if future.is_borrowed() {
            return None;
        }
        match move_of(future) {
            Move::Matched(patterns) => {
                let used = last_use(&patterns)?;
                // Another use may pin the future, which then outlives the race.
                (used.binding()?.uses().count() == 1).then(|| self.race_of(used))?
            }
            Move::Library(HandleEffect::Races, race) => can_lose(future, race).then_some(race),
            Move::Library(_, group) if group.does(Behaviour::StopsAtError) => group
                .children()
                .any(|other| other != future && has_other_errors(self.trees, other))
                .then_some(group),
            Move::Library(HandleEffect::Joins, wait) => self.race_around(wait),
            _ => None,
        }
    }

    fn race_around(&self, wait: Node<'t>) -> Option<Node<'t>> {
        let code = wait.scope();
        match code.kind() {
            NodeKind::Async => self.race_of(code),
            _ => self.entry.race_of(code).map(|race| self.trees.node(race)),
        }
    }
}

/// Returns `true` if the code after a timeout or `select!` can run although `future` has not ended.
pub(super) fn can_lose(future: Node<'_>, race: Node<'_>) -> bool {
    if race.kind() == NodeKind::Select {
        let mut others = race.children().filter(|arm| !arm.contains(future));
        return !others.all(|arm| arm.children().any(never_ends));
    }
    let result = race.parent().filter(|own| own.kind() == NodeKind::Await);
    !result.and_then(Node::parent).is_some_and(|user| {
        let branch = user.parent().filter(|own| own.kind() == NodeKind::If);
        user.does(Behaviour::PanicsOnError)
            || user.does(Behaviour::TestsErr)
                && branch.and_then(|own| own.child(1)).is_some_and(never_ends)
    })
}

/// Returns `true` for code that ends in a panic, an exit or an endless loop, and has no other way out.
pub(super) fn never_ends(code: Node<'_>) -> bool {
    match code.kind() {
        NodeKind::Async | NodeKind::Statement => code.last_child().is_some_and(never_ends),
        NodeKind::Block => {
            exits(code).all(never_returns) && code.last_child().is_some_and(never_ends)
        }
        NodeKind::Loop => exits(code).all(never_returns),
        _ => never_returns(code),
    }
}
