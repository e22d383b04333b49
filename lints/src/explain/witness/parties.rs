//! Finds the facts behind the steps of a finding: the guards that each party takes, in order.

use std::collections::HashMap;
use std::sync::Arc;

use interlock_source::{
    Acquisition, Body, ChainStep, Effect, Held, LockClass, Node, NodeKind, Point, PointKind, Span,
    Trees, Wait, Workspace,
};

use crate::Place;
use crate::findings::finding::{Finding, place};
use crate::findings::step::Step;
use crate::queries::polled::{branch_polling, other_branches};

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
    /// The guards that are held at the last acquisition, in order. They include those of the
    /// callees on the way.
    pub(super) guards: Vec<Taken>,
    /// The index in `guards` of the guard that the finding is about.
    pub(super) held_idx: usize,
    pub(super) wanted: Taken,
    /// The place by which the holder has stopped polling the future that owns the guard, if any
    /// does.
    pub(super) parked_at: Option<Place>,
    /// `true` if the last acquisition is given up after some time, and not tried again.
    pub(super) has_time_limit: bool,
}

impl Taken {
    /// Returns the acquisition of a guard that `body` holds. If a callee returns the guard, the
    /// location is that call.
    fn of(guard: &Held, body: &Body) -> Taken {
        let place = match (guard.chain.first(), guard.chain.last()) {
            (_, Some(last)) if guard.is_parked => place(guard.acquisition.span, &last.callee),
            (Some(call), _) => place(call.span, &body.item),
            (None, _) => place(guard.acquisition.span, &body.item),
        };
        Taken {
            acquisition: Arc::clone(&guard.acquisition),
            place,
        }
    }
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

    /// Returns the acquisition at a place. If that locks a parameter, the location is a call that
    /// passes one of the finding's locks.
    pub(super) fn acquired_at(&self, at: &Place, finding: &Finding) -> Option<Taken> {
        let (body, acquisition) = self.acquisition_at(&at.item, at.span)?;
        let is_passed = |acquisition: &Acquisition, _| {
            acquisition.span == at.span
                && finding.locks.contains(&acquisition.lock.class.to_string())
        };
        let mut calls = self.workspace.calls_of(body.id).filter(|(caller, call)| {
            is_parameter(acquisition)
                && !self
                    .workspace
                    .effects_where(caller, call, is_passed)
                    .is_empty()
        });
        let call = calls
            .next()
            .map(|(caller, call)| place(call.span, &caller.item));
        Some(Taken {
            acquisition: Arc::clone(acquisition),
            place: call.unwrap_or_else(|| at.clone()),
        })
    }

    /// Returns the guard that is acquired at a place, by its function or by a callee that returns
    /// it.
    pub(super) fn guard_at(&self, at: &Place, finding: &Finding) -> Option<Taken> {
        let is_it = |guard: &&Held| {
            let is_shown = |span| finding.steps.iter().any(|step| step.place.span == span);
            guard.acquisition.span == at.span && guard.chain.iter().all(|call| is_shown(call.span))
        };
        self.points_of(&at.item)
            .find_map(|(body, point)| Some(Taken::of(point.held.iter().find(is_it)?, body)))
    }

    /// Returns `true` if the call or wait at a place is in the future of a `select!` branch.
    pub(super) fn is_in_select(&self, at: &Place) -> bool {
        let mut points = self
            .points_of(&at.item)
            .filter(|(_, point)| point.span == at.span);
        points.any(|(body, point)| {
            self.trees
                .at(body.id, point)
                .and_then(branch_polling)
                .is_some()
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
        let is_wanted = |acquisition: &Acquisition, _| acquisition.span == wanted.place.span;

        let mut items: Vec<&str> = steps.iter().map(|step| step.item()).collect();
        items.dedup();
        let mut points = items.into_iter().flat_map(|item| self.points_of(item));
        points.find_map(|(body, point)| {
            let guard = point.held.iter().find(is_held)?;
            let mut effects = self
                .workspace
                .effects_where(body, point, is_wanted)
                .into_iter();
            let effect =
                effects.find(|effect| effect.chain.iter().all(|call| is_shown(call.span)))?;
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

    fn acquisition_at(&self, item: &str, span: Span) -> Option<(&'t Body, &'t Arc<Acquisition>)> {
        self.points_of(item)
            .find_map(|(body, point)| match &point.kind {
                PointKind::Acquire(own) if own.span == span => Some((body, own)),
                _ => None,
            })
    }

    fn points_of(&self, item: &str) -> impl Iterator<Item = (&'t Body, &'t Point)> + use<'t, '_> {
        let bodies = self.bodies.get(item).into_iter().flatten().copied();
        bodies.flat_map(|body| body.points.iter().map(move |point| (body, point)))
    }

    fn party_at(&self, start: (&'t Body, &'t Point), held: &Held, effect: &Effect) -> Party {
        let (body, point) = start;
        let own: Vec<&Held> = (point.held.iter())
            .filter(|guard| *guard == held || is_kept(guard))
            .collect();
        let held_idx = own.iter().take_while(|guard| **guard != held).count();
        let mut guards: Vec<Taken> = (own.iter()).map(|guard| Taken::of(guard, body)).collect();

        // The caller's effects name a callee's lock in the caller's terms, which can be compared.
        let frames = self.callee_frames(effect);
        for (depth, (callee, at)) in frames.iter().enumerate() {
            for guard in at.held.iter().filter(|guard| is_kept(guard)) {
                let is_it =
                    |acquisition: &Acquisition, _| acquisition.span == guard.acquisition.span;
                let calls = effect.chain[..=depth].iter().chain(&guard.chain);
                let mut effects = self.workspace.effects_where(body, point, is_it).into_iter();
                let seen = effects.find(|effect| effect.chain.iter().eq(calls.clone()));
                guards.extend(seen.map(|effect| Taken {
                    acquisition: effect.acquisition,
                    ..Taken::of(guard, callee)
                }));
            }
        }

        let can_give_up =
            effect.acquisition.wait == Wait::Task && frames.len() == effect.chain.len();
        Party {
            guards,
            held_idx,
            wanted: Taken {
                acquisition: Arc::clone(&effect.acquisition),
                place: self.place_of(effect),
            },
            parked_at: held.is_parked.then(|| place(point.span, &body.item)),
            has_time_limit: can_give_up && self.has_time_limit(start, &frames),
        }
    }

    /// Returns the location of an acquisition, or of the call that returns its guard or passes its
    /// lock.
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
        let own = self.acquisition_at(&effect.item, effect.acquisition.span);
        let passes_lock = effect
            .chain
            .last()
            .filter(|_| own.is_some_and(|(_, acquisition)| is_parameter(acquisition)));
        match effect.chain.iter().find(returns_guard).or(passes_lock) {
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

    /// Returns `true` if the holder itself races the call or acquisition at `start` against a
    /// timer, once, and each callee awaits the next. Deeper timers do not count, because the facts
    /// keep only one of a callee's paths to an acquisition.
    fn has_time_limit(&self, start: (&Body, &Point), frames: &[(&Body, &Point)]) -> bool {
        let node = |(body, point): (&Body, &Point)| self.trees.at(body.id, point);
        let is_awaited = |frame: &(&Body, &Point)| {
            let parent = node(*frame).and_then(Node::parent);
            parent.is_some_and(|user| user.kind() == NodeKind::Await)
        };
        let is_raced = |future: Node<'_>| {
            let arm = branch_polling(future).filter(|arm| arm.child(0) == Some(future));
            arm.is_some_and(|arm| other_branches(arm).any(is_certain_timer))
        };
        !start.1.in_loop && node(start).is_some_and(is_raced) && frames.iter().all(is_awaited)
    }
}

/// Returns `true` for a `select!` branch that has no precondition, and sleeps for a finite time.
fn is_certain_timer(arm: Node<'_>) -> bool {
    let is_finite_sleep = |future: Node<'_>| {
        let is_endless =
            |value: Node<'_>| value.descendants().any(|part| part.name().contains("MAX"));
        matches!(
            future.path(),
            Some("tokio::time::sleep" | "tokio::time::sleep_until")
        ) && !future
            .args()
            .any(|argument| is_endless(argument.definition().unwrap_or(argument)))
    };
    arm.children().count() == 3 && arm.child(0).is_some_and(is_finite_sleep)
}

fn is_parameter(acquisition: &Acquisition) -> bool {
    matches!(acquisition.lock.class, LockClass::Param { .. })
}

/// Returns `true` if the guard is certainly held for as long as the call at its point runs.
fn is_kept(guard: &Held) -> bool {
    guard.must && guard.argument.is_none() && !guard.is_parked
}
