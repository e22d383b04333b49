//! Finds what a drop does: the code that it runs, and the futures, handles and guards that it loses.

use std::collections::{BTreeMap, BTreeSet};

use crate::analysis::guards::callbacks::{self};
use crate::analysis::guards::known::Known;
use crate::analysis::guards::owned::Owned;
use crate::base::locks::{AccessPath, BodyId};
use crate::base::span::Span;
use crate::body::facts::{Dispatch, Held, Point, PointKind};
use crate::body::flow::closures::run_of;
use crate::body::flow::graph::{Op, RESULT, RawCall, Resource, SlotId};
use crate::body::flow::value_facts::Claim;
use crate::types::drops::Glue;

use crate::analysis::guards::solve::{Flow, Solved, TrackedResource};

impl Flow<'_> {
    /// Records each guard that an expression acquires only to bind it to `_`. A guard acquired
    /// earlier is skipped, because its critical section has already run.
    pub(super) fn note_discard(&self, state: &Owned, op: &Op, in_loop: bool, solved: &mut Solved) {
        let Op::Discard { slot, calls } = op else {
            return;
        };
        let is_temporary = self.body.slot_names[slot.0 as usize].is_none();
        for (resource, must) in state.by(*slot).filter(|_| is_temporary) {
            let TrackedResource::Guard {
                acquisition, chain, ..
            } = &self.tracked[resource as usize]
            else {
                continue;
            };

            let origin = chain.first().map_or(acquisition.span, |step| step.span);
            if !calls.contains(&origin) {
                continue;
            }
            let guard = Held {
                acquisition: acquisition.clone(),
                must,
                variable: None,
                chain: chain.clone(),
                extended_by: None,
                kept_by: None,
                argument: None,
                is_parked: false,
            };
            let kind = PointKind::GuardDiscarded(guard);
            solved.points.push(Point {
                span: origin,
                kind,
                held: self.held(state, origin),
                in_loop,
            });
        }
    }

    /// Records the futures and handles that `op` drops, and those that it uses.
    pub(super) fn note_drop(
        &self,
        state: &Owned,
        op: &Op,
        in_loop: bool,
        dropped: &mut BTreeMap<u32, Point>,
        used: &mut BTreeSet<u32>,
    ) {
        match op {
            Op::Use { slot } | Op::Consume { slot } => {
                used.extend(state.by(*slot).map(|(resource, _)| resource))
            }
            Op::Move { from, to } | Op::MoveElement { from, to } | Op::Share { from, to, .. }
                if *to == RESULT =>
            {
                used.extend(state.by(*from).map(|(resource, _)| resource))
            }
            Op::Drop { slot } => {
                for (resource, must) in state.by(*slot).filter(|(_, must)| *must) {
                    dev_assert!(must);
                    if let Some(point) = self.drop_point(resource, *slot, in_loop) {
                        dropped.entry(resource).or_insert(point);
                    }
                }
            }
            _ => {}
        }
    }

    /// Adds calls of the `Drop` implementations that run when a slot goes out of scope or a place
    /// is overwritten.
    pub(super) fn run_drops(
        &self,
        state: &Owned,
        op: &Op,
        known: &Known<'_>,
        in_loop: bool,
        solved: &mut Solved,
    ) {
        let is_empty = |place: &Option<Box<AccessPath>>| {
            place
                .as_ref()
                .is_some_and(|place| known.claims(place).any(Claim::may_be_empty))
        };

        let gone: Vec<u32> = match op {
            Op::Drop { slot } => state
                .holds(*slot)
                .filter(|(_, hold)| !hold.is_manual)
                .map(|(resource, _)| resource)
                .collect(),
            Op::DropOld { resource, place } if !is_empty(place) => vec![*resource],
            _ => return,
        };

        for resource in gone {
            if let (
                &TrackedResource::Deferred {
                    closure,
                    made,
                    takes_guards,
                },
                Op::Drop { slot },
            ) = (&self.tracked[resource as usize], op)
            {
                let is_armed = state.by(*slot).any(|held| held == (resource, true));
                let mut state = state.clone();
                state.keep(*slot, |_| !takes_guards);
                let mut held = self.held(&state, made);
                held.iter_mut().for_each(|held| held.must &= is_armed);
                callbacks::push(
                    solved,
                    self.summaries,
                    &run_of(closure, made, Vec::new()),
                    held,
                    in_loop,
                );
            }
            let TrackedResource::Value { glue, made, .. } = &self.tracked[resource as usize] else {
                continue;
            };
            let mut held = self.held(state, *made);
            if let Op::Drop { slot } = op {
                // The `drop` may release the guards in the value itself.
                held.iter_mut()
                    .filter(|held| self.is_in_variable(state, held, *slot))
                    .for_each(|held| held.argument = Some(0));
            }
            for glue in glue {
                callbacks::push(
                    solved,
                    self.summaries,
                    &drop_of(*glue, *made),
                    held.clone(),
                    in_loop,
                );
            }
        }
    }

    /// Returns `true` if a guard is in the variable that `slot` belongs to, and not in a hidden one of
    /// the same name.
    fn is_in_variable(&self, state: &Owned, guard: &Held, slot: SlotId) -> bool {
        let name = |slot: SlotId| self.body.slot_names[slot.0 as usize];
        let mut shadows = self.body.shadows.iter().copied();
        let first = shadows.rfind(|first| *first <= slot && name(*first) == name(slot));
        let is_guard = |resource: u32| {
            matches!(&self.tracked[resource as usize], TrackedResource::Guard { acquisition, chain, .. }
                if *acquisition == guard.acquisition && *chain == guard.chain)
        };
        name(slot).is_some()
            && state.iter().any(|(owner, resource, _)| {
                name(owner) == name(slot) && Some(owner) >= first && is_guard(resource)
            })
    }

    fn drop_point(&self, resource: u32, slot: SlotId, in_loop: bool) -> Option<Point> {
        let (span, kind) = match &self.tracked[resource as usize] {
            TrackedResource::Future { callee, made } => (
                *made,
                PointKind::FutureDropped {
                    callee: callee.clone(),
                    made: *made,
                },
            ),
            TrackedResource::Handle { resource } => {
                match &self.body.resources[*resource as usize] {
                    Resource::Handle { spawn, spawned } => {
                        let variable = self.body.slot_names[slot.0 as usize].clone();
                        (
                            *spawned,
                            PointKind::HandleDropped {
                                spawn: self.spawned(spawn),
                                spawned: *spawned,
                                variable,
                            },
                        )
                    }
                    _ => return None,
                }
            }
            _ => return None,
        };
        Some(Point {
            span,
            kind,
            held: Vec::new(),
            in_loop,
        })
    }
}

fn drop_of(glue: Glue, made: Span) -> RawCall {
    let mut call = run_of(BodyId::of(glue.function.0), made, Vec::new());
    (call.name, call.dispatch) = ("drop".into(), Dispatch::Drop);
    call
}
