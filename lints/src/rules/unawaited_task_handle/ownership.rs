//! Follows a handle from owner to owner, and collects the places where it is lost.
//!
//! A use of a value either *releases* its holder, because it joins the handles or moves them on, or
//! leaves them where they are. A temporary, variable or field that no use releases loses them.

use std::collections::BTreeMap;

use interlock_source::internal::{Behaviour, HandleEffect, LibraryCall, NodeFacts, may_go_on};
use interlock_source::{Node, NodeId, NodeKind, Trees};

use super::calls::Entry;
use super::collections::{
    is_never_consumed, is_winner, keeps_running_tasks, left_in_variable, lost_after_one_removal,
    stop_at_error,
};
use super::dispositions::{Cause, Disposition, Loss};
use super::fields::{Field, FieldDisposition, FieldUses};
use super::holders::{Holder, holder_of, place_behind};
use super::implicit_waits::is_polled_to_the_end;
use super::paths::{Start, is_waited_for_again, lost_on_a_path, lost_with_the_rest};
use super::patterns::{Position, receivers};
use super::races::can_lose;
use super::replacements::awaited_aborts;
use crate::queries::calls::owner_and_name;
use crate::queries::handle_moves::{Move, has_handle, has_type, move_of, owns_handle};

/// The most moves in a row through which a handle is followed.
const MAX_MOVES: usize = 128;

/// The most moves that are followed from one spawn, on all its ways together.
const MAX_MOVES_IN_ALL: usize = 16_384;

/// An expression whose value is a handle, or contains some.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Handle<'t> {
    pub(super) value: Node<'t>,
    /// `false` if the value only refers to handles that stay with another holder.
    pub(super) is_owned: bool,
    /// The positions of the handle in nested tuples, outermost last. Empty if they are unknown.
    pub(super) positions: Vec<Position>,
}

/// The parts of a [`Handle`], and the way in which it came into its function.
type Key = (NodeId, bool, Vec<Position>, Entry);

/// The search through one workspace, with the results that it has so far.
pub(super) struct Ownership<'t> {
    pub(super) trees: &'t Trees<'t>,
    pub(super) field_uses: FieldUses<'t>,
    pub(super) field_dispositions: BTreeMap<Field, FieldDisposition<'t>>,
    dispositions: BTreeMap<Key, Disposition<'t>>,
    pub(super) entry: Entry,
    /// The parameters through which the handle has been passed down, innermost last.
    pub(super) entered: Vec<Node<'t>>,
    /// The calls that spawn a task into a `JoinSet`.
    sets: Vec<Node<'t>>,
    /// The spawn whose handle is followed.
    spawn: Option<Node<'t>>,
    n_moves: usize,
    n_moves_in_all: usize,
}

impl<'t> Handle<'t> {
    pub(super) fn borrowed(value: Node<'t>) -> Handle<'t> {
        Handle {
            value,
            is_owned: false,
            positions: Vec::new(),
        }
    }

    fn owned(value: Node<'t>) -> Handle<'t> {
        Handle {
            is_owned: true,
            ..Handle::borrowed(value)
        }
    }

    pub(super) fn moved_to(&self, value: Node<'t>) -> Handle<'t> {
        Handle {
            value,
            ..self.clone()
        }
    }

    /// Returns the handle as a part of the same elements, which are now those of `value`.
    fn in_elements_of(&self, value: Node<'t>) -> Handle<'t> {
        match self.positions.last() {
            Some(outer) if outer.is_in_tuple => self.moved_to(value),
            _ => self.somewhere_in(value),
        }
    }

    /// Returns the handle as a part of `value`, at an unknown position.
    fn somewhere_in(&self, value: Node<'t>) -> Handle<'t> {
        Handle {
            is_owned: self.is_owned,
            ..Handle::borrowed(value)
        }
    }
}

impl<'t> Ownership<'t> {
    pub(super) fn new(trees: &'t Trees<'t>, sets: Vec<Node<'t>>) -> Ownership<'t> {
        Ownership {
            trees,
            sets,
            field_uses: FieldUses::new(trees),
            field_dispositions: BTreeMap::new(),
            dispositions: BTreeMap::new(),
            entered: Vec::new(),
            entry: Entry::default(),
            spawn: None,
            n_moves: 0,
            n_moves_in_all: 0,
        }
    }

    /// Returns the losses of the handle that a library's spawn returns, or adds to a `JoinSet`.
    pub(super) fn losses(&mut self, spawn: Node<'t>) -> Vec<Loss<'t>> {
        (self.spawn, self.n_moves_in_all) = (Some(spawn), 0);
        let handle = Handle::owned(spawn);
        let disposition = match spawn.receiver() {
            Some(set) if !has_type(spawn, "JoinHandle") => self.stored(&handle, set, spawn),
            _ => self.received(&handle),
        };
        disposition.reported_at(spawn).losses
    }

    /// Returns the disposition of a value at its use.
    pub(super) fn follow(&mut self, handle: &Handle<'t>) -> Disposition<'t> {
        let value = handle.value;
        let handle = Handle {
            is_owned: handle.is_owned && !value.is_borrowed(),
            ..handle.clone()
        };
        self.remembered(&handle, |search| search.step(&handle))
    }

    /// Returns the disposition of a handle, which `find` computes once, if the budget allows it.
    pub(super) fn remembered(
        &mut self,
        handle: &Handle<'t>,
        find: impl FnOnce(&mut Self) -> Disposition<'t>,
    ) -> Disposition<'t> {
        let value = handle.value;
        let key = (
            value.id(),
            handle.is_owned,
            handle.positions.clone(),
            self.entry,
        );
        if let Some(known) = self.dispositions.get(&key) {
            return known.clone();
        }
        let (workspace, spawn) = (self.trees.workspace(), self.spawn.unwrap_or(value));
        let fits = |spent| may_go_on(workspace, spent, "owners of handles", spawn.span());
        if !fits((self.n_moves, MAX_MOVES)) || !fits((self.n_moves_in_all, MAX_MOVES_IN_ALL)) {
            // With a place, the note stays even if another branch joins the task.
            return Disposition::lost(Cause::Unfollowed, value).reported_at(spawn);
        }

        // A handle that comes back here has no new disposition.
        self.dispositions
            .insert(key.clone(), Disposition::released());
        self.n_moves_in_all += 1;
        self.n_moves += 1;
        let disposition = find(self);
        self.n_moves -= 1;
        self.dispositions.insert(key, disposition.clone());
        disposition
    }

    /// Returns the disposition of the result of a call, which nothing else holds.
    fn received(&mut self, handle: &Handle<'t>) -> Disposition<'t> {
        let disposition = self.follow(handle).ended(Cause::Discarded, handle.value);
        disposition.reported_at(handle.value)
    }

    fn step(&mut self, handle: &Handle<'t>) -> Disposition<'t> {
        let value = handle.value;
        match move_of(value) {
            _ if handle.is_owned && !has_handle(value) && is_shared(value) => {
                Disposition::lost(Cause::Unfollowed, value)
            }
            Move::Discarded => Disposition::default(),
            Move::Yielded(next) => self.follow(&handle.moved_to(next)),
            Move::Grouped(tuple) => {
                let mut grouped = handle.moved_to(tuple);
                grouped.positions.push(Position::of(value, tuple));
                self.follow(&grouped)
            }
            Move::Projected(part) => self.projected(handle, part),
            Move::Matched(patterns) => self.matched(handle, &patterns),
            Move::Iterated(pattern) => self.iterated(&handle.in_elements_of(value), pattern),
            Move::Returned(body) => self.returned(handle, body),
            Move::Assigned(target) => self.stored(handle, target, value.parent().unwrap_or(target)),
            Move::Overwritten(assignment) => overwritten_by(assignment),
            Move::Built(object) => match Field::built(object, value) {
                Some(field) if self.is_wrapper(&field) => self.follow(&handle.somewhere_in(object)),
                Some(field) => self.built(handle, field, object),
                None => Disposition::lost(Cause::Unfollowed, object),
            },
            Move::Given(call) => self.given(handle, call),
            Move::Library(effect, call) => self.in_library(handle, effect, call),
            Move::Unknown => Disposition::lost(Cause::Unfollowed, value.parent().unwrap_or(value)),
        }
    }

    fn in_library(
        &mut self,
        handle: &Handle<'t>,
        effect: HandleEffect,
        call: Node<'t>,
    ) -> Disposition<'t> {
        let value = handle.value;
        let is_itself = value.primitive().is_some() || value.kind() == NodeKind::Field;
        match effect {
            HandleEffect::Joins => self.joined(handle, call),
            HandleEffect::JoinsOne => self.joined_one(handle, call),
            HandleEffect::Inspects | HandleEffect::TestsEmpty(_) if is_polled_to_the_end(call) => {
                Disposition::released()
            }
            HandleEffect::Inspects if call.does(Behaviour::Retains) => self.retained(call),
            // To drop a guard or a reference says nothing about the handles behind it.
            HandleEffect::Detaches if handle.is_owned || is_itself => Disposition::released(),
            HandleEffect::Races if !can_lose(value, call) => Disposition::released(),
            HandleEffect::Races if handle.is_owned => Disposition::lost(Cause::Raced, call),
            HandleEffect::Races if is_one_handle(value) => Disposition {
                race: Some(call),
                ..Disposition::default()
            },
            HandleEffect::Races => Disposition::released(),
            HandleEffect::Aborts if self.is_reached_from_drop(call) => Disposition::released(),
            HandleEffect::Aborts => Disposition {
                abort: Some(call),
                ..Disposition::default()
            },
            HandleEffect::Detaches | HandleEffect::Inspects | HandleEffect::TestsEmpty(_) => {
                Disposition::default()
            }
            HandleEffect::Lends => self.follow(&Handle::borrowed(call)),
            HandleEffect::Takes if is_winner(call) => Disposition::default(),
            HandleEffect::Takes => self.received(&Handle::owned(call)),
            HandleEffect::Passes => self.follow(&handle.moved_to(call)),
            HandleEffect::Collects if call.does(Behaviour::Reshapes) => {
                self.follow(&handle.somewhere_in(call))
            }
            HandleEffect::Collects => self.follow(&handle.in_elements_of(call)),
            HandleEffect::Applies if is_never_consumed(call) => Disposition::default(),
            HandleEffect::Applies => self.applied(handle, call),
            HandleEffect::Stores => self.stored(handle, call.child(0).unwrap_or(call), call),
            HandleEffect::Clears => overwritten_by(call),
            HandleEffect::Replaces if !owns_handle(call) => Disposition::default(),
            HandleEffect::Replaces => match self.follow(&Handle::owned(call)) {
                old if old.is_released || old.abort.is_some() => Disposition {
                    // Only the replaced handle was cared for, and the new one stays.
                    is_released: false,
                    ..old.ended(Cause::Discarded, call).reported_at(call)
                },
                _ => overwritten_by(call),
            },
        }
    }

    /// Returns the disposition of a handle that becomes a field of the new struct `object`.
    fn built(&mut self, handle: &Handle<'t>, field: Field, object: Node<'t>) -> Disposition<'t> {
        let is_lost_with_object = !self.has_drop(&field)
            && (has_type(handle.value, "JoinHandle") || handle.value.content().is_none())
            && !is_shared(handle.value);
        let disposition = self.in_field(handle, field, handle.value);
        if !handle.is_owned || !is_lost_with_object || !disposition.losses.is_empty() {
            return disposition;
        }
        // Some code joins the field, but perhaps not that of this object. The field's own result has all doubts.
        let mut inside = handle.moved_to(object);
        inside.positions.push(Position::of(handle.value, object));
        let mut losses = self.received(&inside).losses;
        losses.retain(|loss| loss.cause.is_about_one_owner());
        disposition.and(Disposition {
            losses,
            ..Disposition::default()
        })
    }

    /// Returns the disposition of the handles that `retain` rejects, if its test aborts or ignores them.
    fn retained(&self, call: Node<'t>) -> Disposition<'t> {
        let test = Vec::from_iter(call.last_child().into_iter().flat_map(Node::children));
        let [.., element, body] = test[..] else {
            return Disposition::default();
        };
        let mut handles = body.descendants().filter(|own| has_handle(*own));
        let abort = handles.find_map(|own| match move_of(own) {
            Move::Library(HandleEffect::Aborts, abort) => Some(abort),
            _ => None,
        });
        match abort {
            Some(abort) if self.is_reached_from_drop(abort) => Disposition::default(),
            Some(abort) if !keeps_running_tasks(body) => Disposition::lost(Cause::Aborted, abort),
            None if element.kind() == NodeKind::Wildcard => overwritten_by(call),
            _ => Disposition::default(),
        }
    }

    /// Returns the disposition of the handles that a call such as `select_all` does not wait for.
    fn joined_one(&mut self, handle: &Handle<'t>, call: Node<'t>) -> Disposition<'t> {
        let value = handle.value;
        let is_owned = handle.is_owned || value.kind() == NodeKind::Field && !value.is_borrowed();
        let rest = match move_of(call) {
            Move::Library(HandleEffect::Joins, result) | Move::Yielded(result)
                if result.kind() == NodeKind::Await =>
            {
                self.follow(&Handle {
                    value: result,
                    is_owned,
                    positions: vec![Position::LAST_OF_THREE],
                })
            }
            Move::Library(HandleEffect::Races, race) if is_owned => {
                Disposition::lost(Cause::Raced, race)
            }
            _ => Disposition::lost(Cause::Unfollowed, call),
        };
        match is_owned {
            true => rest.ended(Cause::Rest, call),
            false => rest.ended(Cause::Unfollowed, call),
        }
    }

    fn projected(&mut self, handle: &Handle<'t>, part: Node<'t>) -> Disposition<'t> {
        let mut positions = handle.positions.clone();
        let is_handle = match (positions.pop(), part.name().parse::<usize>()) {
            (
                Some(Position {
                    field: Some(name), ..
                }),
                _,
            ) if part.kind() == NodeKind::Field => name == part.name(),
            (Some(position), Ok(idx)) => position.idx == idx,
            _ => {
                positions.clear();
                owns_handle(part) || part.ty().has_unknown()
            }
        };
        match is_handle {
            true => self.follow(&Handle {
                positions,
                ..Handle::borrowed(part)
            }),
            false => Disposition::default(),
        }
    }

    fn matched(&mut self, handle: &Handle<'t>, patterns: &[Node<'t>]) -> Disposition<'t> {
        let mut disposition = Disposition::default();
        for pattern in patterns {
            let Some(bindings) = receivers(*pattern, &handle.positions) else {
                return Disposition::lost(Cause::Unfollowed, handle.value);
            };
            for (binding, positions) in bindings {
                let bound = Handle {
                    positions,
                    ..handle.moved_to(binding)
                };
                disposition = disposition.and(self.in_variable(&bound, Start::Bound));
            }
        }
        disposition
    }

    fn iterated(&mut self, handle: &Handle<'t>, pattern: Node<'t>) -> Disposition<'t> {
        let disposition = self.matched(handle, &[pattern]);
        let repeat = pattern.parent().filter(|_| disposition.is_released);
        left_at(
            handle,
            disposition,
            repeat.and_then(|repeat| lost_with_the_rest(self.trees, repeat)),
        )
    }

    /// Returns the disposition of handles that an adapter such as `map` passes to its closure.
    fn applied(&mut self, handle: &Handle<'t>, call: Node<'t>) -> Disposition<'t> {
        let closure = call.last_child();
        let closure = closure.filter(|own| own.kind() == NodeKind::Closure);
        let parameter = closure.and_then(|closure| closure.child(0));
        // The closure of a future or stream gets the task's result instead.
        let gets_handle = |parameter: &Node<'t>| {
            matches!(handle.value.ty().name(), "Option" | "Result")
                || parameter
                    .descendants()
                    .flat_map(Node::uses)
                    .any(owns_handle)
        };
        match parameter.filter(gets_handle) {
            Some(parameter) => {
                let disposition = self.matched(&handle.somewhere_in(handle.value), &[parameter]);
                left_at(handle, disposition, stop_at_error(self.trees, call))
            }
            None => Disposition::lost(Cause::Unfollowed, call),
        }
    }

    /// Returns the disposition of a handle that `store` puts into `target`.
    pub(super) fn stored(
        &mut self,
        handle: &Handle<'t>,
        target: Node<'t>,
        store: Node<'t>,
    ) -> Disposition<'t> {
        match holder_of(target) {
            Holder::Field(field) => self.in_field(handle, field, target),
            Holder::Variable(binding) => {
                let start = match target.binding() == Some(binding) {
                    true => Start::Stored(store),
                    false => Start::Shared,
                };
                self.in_variable(&handle.somewhere_in(binding), start)
            }
            Holder::Parameter(binding) => self.in_callers(handle, binding),
            Holder::Unknown => Disposition::lost(Cause::Unfollowed, store),
        }
    }

    fn in_field(&mut self, handle: &Handle<'t>, field: Field, store: Node<'t>) -> Disposition<'t> {
        let disposition = Disposition {
            overwrites: Vec::new(),
            exit: None,
            ..self.disposition_of_field(&field, store)
        };
        match handle.is_owned {
            true => disposition.ended(Cause::UnjoinedField, store),
            false => disposition,
        }
    }

    /// Returns the disposition of the handles in a variable, whose binding is the value of `handle`.
    pub(super) fn in_variable(&mut self, handle: &Handle<'t>, start: Start<'t>) -> Disposition<'t> {
        let binding = handle.value;
        let mut code = binding.scope().descendants();
        if let Some(unread) = code.find(|node| node.may_use(binding.name())) {
            return Disposition::lost(Cause::Unfollowed, unread);
        }

        let uses = Vec::from_iter(binding.uses());
        let dispositions = Vec::from_iter(uses.iter().map(|used| {
            // The compiler allows no use after a move, so an earlier use only borrows.
            let is_last = !uses.iter().any(|later| used.precedes(*later));
            let disposition = self.follow(&Handle {
                is_owned: handle.is_owned && is_last,
                ..handle.moved_to(*used)
            });
            (*used, disposition)
        }));
        let mut all = Disposition::of_uses(&dispositions);
        if !handle.is_owned {
            return all;
        }
        all.awaited_aborts.extend(awaited_aborts(&dispositions));
        if let Start::Stored(store) = start {
            let late = self.awaited_after_replacement(&all, store);
            all = all.and(late);
        }

        let is_spawn =
            |used: &Node<'t>| used.parent().is_some_and(|call| self.sets.contains(&call));
        let is_set = uses
            .iter()
            .any(|used| has_type(*used, "JoinSet") || is_spawn(used));
        let is_lost = all.losses.iter().any(|loss| loss.cause == Cause::Raced);
        let has_wait = dispositions.iter().any(|(used, disposition)| {
            disposition.is_released
                || disposition.is_joined_in_branch()
                || disposition.is_raced() && is_waited_for_again(*used, &dispositions)
        });
        if has_wait && !is_set && !is_lost {
            all = Disposition::released().and(all);
            all = all.and(lost_on_a_path(self.trees, binding, start, &dispositions));
            all = all.and(left_in_variable(binding, &dispositions));
            all = all.and(lost_after_one_removal(binding, &dispositions));
        }
        all.ended(Cause::UnjoinedVariable, binding)
    }
}

/// Returns the disposition of a collection whose elements each have `disposition`, until `exit` ends the iteration.
fn left_at<'t>(
    handle: &Handle<'t>,
    disposition: Disposition<'t>,
    exit: Option<Node<'t>>,
) -> Disposition<'t> {
    match exit {
        // The elements that are left are dropped with the iterator.
        Some(exit) if handle.is_owned => disposition.and(Disposition::lost(Cause::Skipped, exit)),
        Some(_) if !disposition.is_unfollowed() => Disposition {
            exit,
            ..disposition
        },
        _ => disposition,
    }
}

/// Returns `true` for a pointer whose clones can keep the handle.
fn is_shared(value: Node<'_>) -> bool {
    matches!(value.ty().name(), "Arc" | "Rc")
}

/// Returns `true` if a value is or refers to the handle of one task.
fn is_one_handle(value: Node<'_>) -> bool {
    let place = place_behind(value);
    value.kind() == NodeKind::Variable && value.primitive().is_some()
        || place.primitive().is_some() && has_type(place, "JoinHandle")
}

pub(super) fn is_in_drop(node: Node<'_>) -> bool {
    owner_and_name(node.body()).1 == "drop"
}

pub(super) fn overwritten_by(node: Node<'_>) -> Disposition<'_> {
    Disposition {
        overwrites: vec![node],
        ..Disposition::default()
    }
}
