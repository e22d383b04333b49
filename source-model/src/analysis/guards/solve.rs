//! Computes the guards held at each point of one function, closure or async block. A single forward
//! dataflow analysis finds the guards held on some path and on every path.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use rustc_hash::FxHashMap as HashMap;

use crate::analysis::guards::callbacks::{self, Callback, public_call};
use crate::analysis::guards::held::{self, GuardParams};
use crate::analysis::guards::known::Known;
use crate::analysis::guards::marks::{Mark, mark};
use crate::analysis::guards::orders;
use crate::analysis::guards::other_paths::AcquisitionFacts;
use crate::analysis::guards::owned::{Owned, share};
use crate::analysis::guards::returns::ReturnedGuard;
use crate::analysis::preconditions::Feasible;
use crate::analysis::summaries::{Returned, Summaries};
use crate::base::ids::FnId;
use crate::base::locks::{Acquisition, BodyId};
use crate::base::span::Span;
use crate::body::facts::{BodyKind, ChainStep, Held, Point, PointKind, Spawn};
use crate::body::flow::graph::{Op, Place, RawBody, Resource, SlotId, reverse_postorder};
use crate::body::flow::tuples::Part;
use crate::syntax::ir::Name;
use crate::types::drops::Glue;

/// A guard, future, task handle or droppable value that the dataflow analysis tracks. It is either
/// created in the analysed body or returned by a call.
#[derive(Clone, Debug)]
pub(super) enum TrackedResource {
    Guard {
        acquisition: Arc<Acquisition>,
        fallible: bool,
        /// `true` if the guard comes from one of several possible callees, so another callee may
        /// run instead.
        by_choice: bool,
        chain: Vec<ChainStep>,
    },
    Future {
        callee: Name,
        made: Span,
    },
    /// A future whose creator may have started its work, so that dropping it is not reported.
    Started,
    /// A value whose drop runs a closure.
    Deferred {
        closure: BodyId,
        made: Span,
        takes_guards: bool,
    },
    /// A lock that a suspended future holds or is queued for.
    Parked {
        acquisition: Arc<Acquisition>,
        chain: Vec<ChainStep>,
    },
    Handle {
        resource: u32,
    },
    /// A guard that the function receives as a parameter.
    Given {
        param: u32,
    },
    /// A value whose drop runs the `Drop` implementations in `glue`. `is_new` is `true` if it was
    /// created in this function and not passed in.
    Value {
        glue: Vec<Glue>,
        made: Span,
        is_new: bool,
    },
}

/// The result of the dataflow analysis of one function, closure or async block.
#[derive(Clone, Debug, Default)]
pub(crate) struct Solved {
    pub(crate) points: Vec<Point>,
    /// The arguments of each call that acquires a lock, keyed by its index in `points`.
    pub(crate) args: HashMap<u32, Vec<Place>>,
    /// The calls and acquisitions whose futures a `block_on` runs, here or in a callee.
    pub(crate) blocked_on: Vec<Span>,
    /// Guards that the body returns.
    pub(crate) returned: Vec<Returned>,
    /// The guards that the function receives as parameters and returns again, as (parameter index,
    /// returned on every path, tuple position in the result).
    pub(crate) returned_params: Vec<(u32, bool, Part)>,
    /// Calls and polls of parameters.
    pub(crate) callbacks: Vec<Callback>,
    /// `true` if a size limit was reached, so that some guards or other values were not tracked.
    pub(crate) is_cut_off: bool,
    /// The conditions that must hold for each acquisition or call to be reached, such as "this
    /// parameter is `Some`". Keyed by index in `points`.
    pub(crate) feasible: HashMap<u32, Feasible>,
    /// The guard parameters that have been released at each point, keyed by index in `points`.
    pub(crate) given: HashMap<u32, GuardParams>,
    /// The `Drop` implementations of values that the body creates and returns.
    pub(crate) gives: Vec<FnId>,
    /// Entries of `points` that stand for only one lock acquisition of a callee, as (point index,
    /// (callee, acquisition index)). `orders::restrict_to_effect` drains this list.
    pub(crate) alone: Vec<(u32, (BodyId, u32))>,
    /// `true` if any path returns. Otherwise nothing is known about the return value.
    pub(crate) returns: bool,
    /// `true` if the body is a future that completes on its first poll.
    pub(crate) never_suspends: bool,
    /// `true` if the body does nothing but create the future that it returns.
    pub(crate) only_creates_future: bool,
    /// The guards held before and after each expression. Empty unless the graph was built for an
    /// audit.
    pub(crate) marks: Vec<Mark>,
}

/// Computes the guards held at each point of `body`, given the summaries of its callees.
pub(crate) fn solve(body: &RawBody, summaries: &Summaries) -> Solved {
    let order = reverse_postorder(body);
    let mut flow = Flow {
        body,
        summaries,
        tracked: own_resources(body, summaries),
        from_calls: HashMap::default(),
    };
    let entry = flow.fixpoint(&order);
    flow.collect(&order, entry)
}

fn own_resources(body: &RawBody, summaries: &Summaries) -> Vec<TrackedResource> {
    let own = body
        .resources
        .iter()
        .enumerate()
        .map(|(at, resource)| match resource {
            Resource::Guard {
                acquisition,
                fallible,
            } => TrackedResource::Guard {
                acquisition: acquisition.clone(),
                fallible: *fallible,
                by_choice: false,
                chain: Vec::new(),
            },
            Resource::Future { made_by, .. }
                if !made_by
                    .iter()
                    .all(|body| summaries.only_creates_future(*body)) =>
            {
                TrackedResource::Started
            }
            Resource::Queued { acquisition } => TrackedResource::Parked {
                acquisition: acquisition.clone(),
                chain: Vec::new(),
            },
            Resource::Future { callee, made, .. } => TrackedResource::Future {
                callee: callee.clone(),
                made: *made,
            },
            Resource::Handle { .. } => TrackedResource::Handle {
                resource: crate::base::ids::position(at),
            },
            &Resource::Deferred {
                closure,
                made,
                takes_guards,
            } => TrackedResource::Deferred {
                closure,
                made,
                takes_guards,
            },
            Resource::Given { param } => TrackedResource::Given { param: *param },
            Resource::Value { glue, out_of, made } => {
                let is_there =
                    |glue: &&Glue| glue.present || summaries.gives(out_of, glue.function);
                let glue = glue.iter().filter(is_there).copied().collect();
                TrackedResource::Value {
                    glue,
                    made: *made,
                    is_new: *made != body.span,
                }
            }
        });
    own.collect()
}

pub(super) struct Flow<'a> {
    pub(super) body: &'a RawBody,
    pub(super) summaries: &'a Summaries,
    pub(super) tracked: Vec<TrackedResource>,
    /// The guards returned by each call, keyed by (block, operation index).
    pub(super) from_calls: HashMap<(u32, usize), Vec<ReturnedGuard>>,
}

impl Flow<'_> {
    /// Computes the state at the entry of each reachable block.
    fn fixpoint(&mut self, order: &[u32]) -> Vec<Option<Owned>> {
        let blocks = &self.body.blocks;
        let (mut entry, mut is_stale) = (vec![None; blocks.len()], vec![false; blocks.len()]);
        (entry[0], is_stale[0]) = (Some(Owned::default()), true);
        while is_stale.contains(&true) {
            for block in order {
                let idx = *block as usize;
                if !std::mem::take(&mut is_stale[idx]) {
                    continue;
                }
                let (mut state, mut ops) = (
                    entry[idx].clone().unwrap_or_default(),
                    blocks[idx].ops.iter().enumerate(),
                );
                if !ops.all(|(at, (op, _))| self.step(&mut state, op, (*block, at))) {
                    continue;
                }
                for next in blocks[idx].successors.iter().map(|next| *next as usize) {
                    is_stale[next] |= match &mut entry[next] {
                        Some(known) => known.join(&state),
                        unseen => {
                            *unseen = Some(state.clone());
                            true
                        }
                    };
                }
            }
        }
        entry
    }

    /// Applies an operation to the state. Returns `false` if the path is infeasible.
    fn step(&mut self, state: &mut Owned, op: &Op, at: (u32, usize)) -> bool {
        if let Op::Absent { slot } = op
            && self.surely_has_guard(state, *slot)
        {
            // The slot holds a guard on every path, so this branch is never taken.
            return false;
        }

        let tracked = &self.tracked;
        match op {
            Op::Acquire {
                resource,
                slot: Some(slot),
            }
            | Op::Make { resource, slot } => {
                let tracked = &self.tracked[*resource as usize];
                let is_empty =
                    matches!(tracked, TrackedResource::Value { glue, .. } if glue.is_empty());
                if !is_empty && !matches!(tracked, TrackedResource::Started) {
                    state.put(*slot, *resource, !is_fallible(tracked), Part::UNKNOWN);
                }
            }
            Op::Call {
                call,
                result: Some(slot),
            }
            | Op::Inherit { call, slot } => self.receive(state, (call, None), at, *slot),
            Op::Stored {
                call,
                argument,
                slot,
            } => self.receive(state, (call, Some(*argument)), at, *slot),
            Op::Park { call, slot } => {
                for resource in self.parked_by(call, at) {
                    state.put(*slot, resource, false, Part::UNKNOWN);
                }
            }
            Op::Overtaken { slot, ahead } => {
                state.keep(*slot, |_| !self.summaries.run_through(ahead))
            }
            Op::Move { from, to } => state
                .take(*from)
                .into_iter()
                .for_each(|(resource, hold)| state.add(*to, resource, hold)),
            Op::MoveElement { from, to } => move_element(state, *from, *to),
            Op::Share { from, to, position } => share(state, *from, *to, *position),
            Op::Pack { slot, position } => {
                state.change(*slot, |_, hold| hold.part = hold.part.within(*position))
            }
            Op::Doubt { slot } => state.change(*slot, |_, hold| *hold = hold.unsure()),
            Op::Unpack { slot } => state.change(*slot, |_, hold| hold.part = hold.part.inner()),
            Op::HandBack { from, to, given } => self.move_arg_to_result(state, *from, *to, *given),
            Op::KeepOnlyGuards { slot } => state.keep(*slot, |resource| {
                !matches!(tracked[resource as usize], TrackedResource::Value { .. })
            }),
            Op::SetFlag { flag, value } => state.set_flag(*flag, *value),
            Op::LearnFlag { flag, value } if self.summaries.is_path_sensitive() => {
                state.learn_flag(*flag, *value)
            }
            Op::Manual { slot, is_manual } => {
                state.change(*slot, |_, hold| hold.is_manual = *is_manual)
            }
            Op::Drop { slot } => state.drop_slot(*slot),
            Op::Consume { slot } | Op::Absent { slot } | Op::Empty { slot } => {
                state.keep(*slot, |_| false)
            }
            Op::Use { slot } => {
                state.keep(*slot, |resource| {
                    !matches!(
                        tracked[resource as usize],
                        TrackedResource::Future { .. } | TrackedResource::Handle { .. }
                    )
                });
            }
            Op::Cloned { slot, is_shared } if self.summaries.tracks_owners() => {
                state.keep(*slot, |resource| {
                    !has_other_owner(&tracked[resource as usize], *is_shared)
                });
            }
            Op::Confirm { slot } => self.confirm(state, *slot),
            Op::Refute { slot } => {
                state.keep(*slot, |resource| !is_fallible(&tracked[resource as usize]))
            }
            Op::Acquire { slot: None, .. }
            | Op::Call { result: None, .. }
            | Op::Await { .. }
            | Op::Unread
            | Op::Mark { .. }
            | Op::Spawn { .. }
            | Op::Cloned { .. }
            | Op::Learn { .. }
            | Op::LearnFlag { .. }
            | Op::Assigned { .. }
            | Op::DropOld { .. }
            | Op::Discard { .. } => {}
        }

        true
    }

    fn surely_has_guard(&self, state: &Owned, slot: SlotId) -> bool {
        state.by(slot).any(|(resource, must)| {
            must && matches!(
                self.tracked[resource as usize],
                TrackedResource::Guard { .. }
            )
        })
    }

    /// Handles a branch in which `slot` is known not to be empty. An optional guard in the slot, or
    /// its only value, is then owned on every path. This does not apply to a guard that depends on
    /// which of several callees ran.
    fn confirm(&self, state: &mut Owned, slot: SlotId) {
        let is_only = state.by(slot).count() == 1;
        state.change(slot, |resource, hold| {
            let tracked = &self.tracked[resource as usize];
            let by_choice = matches!(
                tracked,
                TrackedResource::Guard {
                    by_choice: true,
                    ..
                }
            );
            hold.must |= !by_choice && (is_only || is_fallible(tracked));
        });
    }

    // ---- points ----

    fn collect(&mut self, order: &[u32], mut entry: Vec<Option<Owned>>) -> Solved {
        let is_future = matches!(
            self.body.kind,
            BodyKind::AsyncFunction | BodyKind::AsyncBlock
        );
        let mut solved = Solved {
            never_suspends: is_future,
            blocked_on: self.body.blocked_on.clone(),
            only_creates_future: self.body.only_creates_future,
            ..Solved::default()
        };
        let mut dropped: BTreeMap<u32, Point> = BTreeMap::new();
        let mut used: BTreeSet<u32> = BTreeSet::new();
        let body = self.body;
        let facts = Known::of_body(body, self.summaries, order);
        let mut elsewhere = AcquisitionFacts::default();

        'blocks: for block in order {
            let Some(mut state) = entry[*block as usize].take() else {
                continue;
            };
            let mut known = facts.get(block).cloned().unwrap_or_default();
            for (at, (op, in_loop)) in body.blocks[*block as usize].ops.iter().enumerate() {
                let first = solved.points.len();
                solved.is_cut_off |= state.is_full();
                self.point(
                    &elsewhere.without(&state, &known),
                    op,
                    *in_loop,
                    &mut solved,
                );
                self.run_drops(&state, op, &known, *in_loop, &mut solved);
                if let Op::Call { call, .. } = op {
                    // The callee may have dropped a guard that moved into it.
                    let held = || {
                        let mut held = held::held(body, &self.tracked, &state, call.span, Some(op));
                        held.retain(|held| held.argument.is_none());
                        held
                    };
                    callbacks::run(self.body, self.summaries, call, held, *in_loop, &mut solved);
                    orders::run(self.body, self.summaries, call, held, *in_loop, &mut solved);
                }
                for at in first..solved.points.len() {
                    solved.given.extend(
                        held::given(&self.tracked, &state, op)
                            .map(|given| (crate::base::ids::position(at), given)),
                    );
                }
                self.note_facts(&known, op, first, &mut solved);
                orders::restrict_to_effect(first, &mut solved);
                if !facts.is_empty() {
                    elsewhere.note(body, op, &known);
                    known.step(op);
                }

                self.note_drop(&state, op, *in_loop, &mut dropped, &mut used);
                self.note_discard(&state, op, *in_loop, &mut solved);
                if !self.step(&mut state, op, (*block, at)) {
                    continue 'blocks;
                }
            }
            if body.blocks[*block as usize].successors.is_empty() || *block == 1 {
                solved.returns |= *block == 1;
                self.note_returned(&state, &mut solved, &mut used);
            }
        }

        solved.gives.sort_unstable();
        solved.gives.dedup();
        solved.points.extend(
            dropped
                .into_iter()
                .filter(|(resource, _)| !used.contains(resource))
                .map(|(_, point)| point),
        );
        solved
    }

    /// Records the conditions under which each point from index `first` on is reached, such as
    /// "this parameter is `Some`". For a call, also rules out the callee's acquisitions that
    /// contradict the arguments.
    fn note_facts(&self, known: &Known<'_>, op: &Op, first: usize, solved: &mut Solved) {
        for at in first..solved.points.len() {
            let mut feasible = Feasible::at(self.body.id, known);
            if let Op::Call { call, .. } = op
                && at == first
                && self.summaries.is_path_sensitive()
            {
                for target in &call.targets {
                    let Some(target) = self.summaries.run_by(*target) else {
                        continue;
                    };
                    if !call.given.choices.is_empty() && self.summaries.acquires(target) {
                        feasible.get_or_insert_default().choose(
                            (self.body.id, target),
                            call,
                            known,
                        );
                    }
                    let mut needs = self.summaries.needs(target).peekable();
                    if needs.peek().is_some() {
                        feasible.get_or_insert_default().add(
                            (self.body.id, target),
                            call,
                            known,
                            needs,
                        );
                    }
                }
            }
            solved
                .feasible
                .extend(feasible.map(|feasible| (crate::base::ids::position(at), feasible)));
        }
    }

    fn point(&self, state: &Owned, op: &Op, in_loop: bool, solved: &mut Solved) {
        let (span, kind) = match op {
            Op::Acquire { resource, .. } => match &self.tracked[*resource as usize] {
                TrackedResource::Guard { acquisition, .. } => {
                    (acquisition.span, PointKind::Acquire(acquisition.clone()))
                }
                _ => return,
            },
            Op::Call { call, .. } => {
                if call
                    .targets
                    .iter()
                    .any(|target| self.summaries.acquires(*target))
                {
                    let at = crate::base::ids::position(solved.points.len());
                    solved.args.insert(at, call.args.clone());
                }
                (
                    call.span,
                    PointKind::Call(public_call(call, self.summaries)),
                )
            }
            Op::Await { span, at, polls } => {
                if self.summaries.run_through(polls) {
                    return;
                }
                solved.never_suspends = false;
                (*span, PointKind::Await { at: *at })
            }
            Op::Mark {
                expr,
                moment,
                owners,
            } => {
                let mark = mark(self.body, &self.tracked, state, (*expr, *moment), owners);
                return solved.marks.push(mark);
            }
            Op::Unread => {
                solved.never_suspends = false;
                return;
            }
            Op::Spawn { spawn, span } => (*span, PointKind::Spawn(self.spawned(spawn))),
            _ => return,
        };

        let mut held = held::held(self.body, &self.tracked, state, span, Some(op));
        let locks = || self.summaries.locks_at(self.body.id, &kind, op);
        held.extend(held::parked(self.body, &self.tracked, state, locks));
        solved.points.push(Point {
            span,
            kind,
            held,
            in_loop,
        });
    }

    pub(super) fn spawned(&self, spawn: &Spawn) -> Spawn {
        Spawn {
            body: spawn.body.and_then(|body| self.summaries.run_by(body)),
            ..spawn.clone()
        }
    }

    pub(super) fn held(&self, state: &Owned, at: Span) -> Vec<Held> {
        held::held(self.body, &self.tracked, state, at, None)
    }
}

fn move_element(state: &mut Owned, from: SlotId, to: SlotId) {
    let moved = state.take(from);
    for (resource, hold) in &moved {
        // The other elements stay behind, so the source may still own any of the values.
        if moved.len() > 1 {
            state.add(from, *resource, hold.unsure());
        }
        state.add(to, *resource, *hold);
    }
}

fn is_fallible(tracked: &TrackedResource) -> bool {
    matches!(tracked, TrackedResource::Guard { fallible: true, .. })
}

/// Returns `true` if a cloned value stays alive through its clone.
fn has_other_owner(tracked: &TrackedResource, is_shared: bool) -> bool {
    matches!(tracked, TrackedResource::Value { glue, .. } if is_shared || glue.iter().all(|glue| glue.shared))
}
