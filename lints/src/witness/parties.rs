//! Finds the facts behind the steps of a finding: the guards that each party takes, in order.

use std::collections::HashMap;
use std::sync::Arc;

use interlock_source::{
    Acquisition, Body, ChainStep, Effect, Held, Node, Point, PointKind, Span, Trees, Wait,
    Workspace,
};

use crate::finding::place;
use crate::polled::{branch_polling, is_timeout, is_timer, rivals};
use crate::{Place, Step};

/// The facts of a workspace, by the function that a step names.
pub(super) struct Facts<'t> {
    pub(super) trees: &'t Trees<'t>,
    workspace: &'t Workspace,
    bodies: HashMap<&'t str, Vec<&'t Body>>,
}

/// An acquisition and its location.
#[derive(Clone)]
pub(super) struct Taken {
    pub(super) acquisition: Arc<Acquisition>,
    pub(super) place: Place,
}

/// Code that holds one lock and acquires another.
pub(super) struct Party {
    /// The guards that are held at the last acquisition, in order. They include those of the callees
    /// on the way.
    pub(super) guards: Vec<Taken>,
    /// The index in `guards` of the guard that the finding is about.
    pub(super) held_idx: usize,
    pub(super) wanted: Taken,
    /// `true` if the guard belongs to a future that is no longer polled.
    pub(super) is_parked: bool,
    /// `true` if the last acquisition is given up after some time, and not tried again.
    pub(super) has_time_limit: bool,
}

impl Party {
    pub(super) fn held(&self) -> &Taken {
        &self.guards[self.held_idx]
    }
}

impl<'t> Facts<'t> {
    pub(super) fn of(trees: &'t Trees<'t>) -> Facts<'t> {
        let workspace = trees.workspace();
        let mut bodies: HashMap<&str, Vec<&Body>> = HashMap::new();
        for body in workspace.bodies() {
            bodies.entry(body.item.as_str()).or_default().push(body);
        }
        Facts {
            trees,
            workspace,
            bodies,
        }
    }

    /// Returns the acquisition at a place.
    pub(super) fn acquired_at(&self, place: &Place) -> Option<Taken> {
        let acquisition = self
            .points_of(&place.item)
            .find_map(|(_, point)| match &point.kind {
                PointKind::Acquire(own) if own.span == place.span => Some(Arc::clone(own)),
                _ => None,
            })?;
        Some(Taken {
            acquisition,
            place: place.clone(),
        })
    }

    /// Returns the guard that is acquired at a place, by its function or by a callee that returns it.
    pub(super) fn guard_at(&self, place: &Place) -> Option<Taken> {
        let mut guards = self
            .points_of(&place.item)
            .flat_map(|(_, point)| &point.held);
        let held = guards.find(|held| held.acquisition.span == place.span)?;
        Some(Taken {
            acquisition: Arc::clone(&held.acquisition),
            place: place.clone(),
        })
    }

    /// Returns the party that holds the guard of `held` at the acquisition of `wanted`, and makes
    /// only calls that are among `steps`.
    pub(super) fn party(&self, steps: &[&Step], held: &Step, wanted: &Step) -> Option<Party> {
        let is_shown = |span: Span| steps.iter().any(|step| step.place.span == span);
        let is_held = |guard: &&Held| {
            guard.acquisition.span == held.place.span
                && guard.chain.iter().all(|call| is_shown(call.span))
        };
        let is_wanted = |own: &Acquisition, _| own.span == wanted.place.span;

        let mut items: Vec<&str> = steps.iter().map(|step| step.item()).collect();
        items.dedup();
        let mut points = items.into_iter().flat_map(|item| self.points_of(item));
        points.find_map(|(body, point)| {
            let guard = point.held.iter().find(is_held)?;
            let mut effects = self
                .workspace
                .effects_where(body, point, is_wanted)
                .into_iter();
            let effect = effects.find(|own| own.chain.iter().all(|call| is_shown(call.span)))?;
            Some(self.party_at((body, point), guard, &effect))
        })
    }

    /// Returns `true` if the code at a place only runs on a dedicated thread.
    pub(super) fn is_on_own_thread(&self, place: &Place) -> bool {
        let bodies = self.bodies.get(place.item.as_str()).into_iter().flatten();
        let around = bodies.filter(|body| body.span.range.contains(place.span.range));
        let innermost = around.max_by_key(|body| body.span.range.start);
        innermost.is_some_and(|body| self.workspace.is_on_own_thread(body.id))
    }

    fn points_of(&self, item: &str) -> impl Iterator<Item = (&'t Body, &'t Point)> + use<'t, '_> {
        let bodies = self.bodies.get(item).into_iter().flatten().copied();
        bodies.flat_map(|body| body.points.iter().map(move |point| (body, point)))
    }

    fn party_at(&self, start: (&'t Body, &'t Point), held: &Held, effect: &Effect) -> Party {
        let (body, point) = start;
        // A guard that a callee returns is shown at the call, not in the wrapper.
        let taken = |acquisition: &Arc<Acquisition>, guard: &Held, body: &Body| {
            let span = guard
                .chain
                .first()
                .map_or(acquisition.span, |call| call.span);
            Taken {
                acquisition: Arc::clone(acquisition),
                place: place(span, &body.item),
            }
        };
        let own: Vec<&Held> = (point.held.iter())
            .filter(|guard| *guard == held || is_kept(guard))
            .collect();
        let held_idx = own.iter().take_while(|guard| **guard != held).count();
        let mut guards: Vec<Taken> = (own.iter())
            .map(|guard| taken(&guard.acquisition, guard, body))
            .collect();

        // The caller's effects name a callee's lock in the caller's terms, which can be compared.
        let frames = self.callee_frames(effect);
        for (depth, (callee, at)) in frames.iter().enumerate() {
            for guard in at.held.iter().filter(|guard| is_kept(guard)) {
                let is_it = |own: &Acquisition, _| own.span == guard.acquisition.span;
                let calls = effect.chain[..=depth].iter().chain(&guard.chain);
                let mut effects = self.workspace.effects_where(body, point, is_it).into_iter();
                let seen = effects.find(|own| own.chain.iter().eq(calls.clone()));
                guards.extend(seen.map(|own| taken(&own.acquisition, guard, callee)));
            }
        }

        let mut once = [start]
            .into_iter()
            .chain(frames)
            .take_while(|(_, at)| !at.in_loop);
        let can_give_up = effect.acquisition.wait == Wait::Task;
        Party {
            guards,
            held_idx,
            wanted: Taken {
                acquisition: Arc::clone(&effect.acquisition),
                place: self.place_of(effect),
            },
            is_parked: held.is_parked,
            has_time_limit: can_give_up && once.any(|(body, at)| self.is_timed(body, at)),
        }
    }

    /// Returns the location of an acquisition, or of the call that returns its guard.
    fn place_of(&self, effect: &Effect) -> Place {
        let returns_guard = |call: &&ChainStep| {
            let mut guards = self
                .points_of(&call.item)
                .flat_map(|(_, point)| &point.held);
            guards.any(|guard| {
                guard.chain.first() == Some(call)
                    && guard.acquisition.span == effect.acquisition.span
            })
        };
        match effect.chain.iter().find(returns_guard) {
            Some(call) => place(call.span, &call.item),
            None => place(effect.acquisition.span, &effect.item),
        }
    }

    /// Returns the point in each callee on the way to an acquisition, as far as they are found.
    fn callee_frames(&self, effect: &Effect) -> Vec<(&'t Body, &'t Point)> {
        let calls = effect
            .chain
            .iter()
            .skip(1)
            .map(|call| (call.item, call.span));
        let last = effect
            .chain
            .last()
            .map(|_| (effect.item, effect.acquisition.span));
        let frames = calls.chain(last).map_while(|(item, span)| {
            self.points_of(&item).find(|(_, point)| match &point.kind {
                PointKind::Acquire(own) => own.span == span,
                PointKind::Call(_) => point.span == span,
                _ => false,
            })
        });
        frames.collect()
    }

    /// Returns `true` if the future at `point` is polled under a timeout or against a timer.
    fn is_timed(&self, body: &Body, point: &Point) -> bool {
        let is_timed = |node: Node<'_>| {
            node.enclosing().any(is_timeout)
                || branch_polling(node).is_some_and(|arm| rivals(arm).any(is_timer))
        };
        self.trees.at(body.id, point).is_some_and(is_timed)
    }
}

/// Returns `true` if the guard is certainly held for as long as the call at its point runs.
fn is_kept(guard: &Held) -> bool {
    guard.must && guard.argument.is_none() && !guard.is_parked
}
