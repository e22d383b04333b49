//! Queries about futures that are not being polled: never started, or suspended.

use std::sync::Arc;

use super::Summaries;
use crate::base::locks::{Acquisition, BodyId, LockFamily, LockRef, Wait};
use crate::body::facts::{ChainStep, Point, PointKind};
use crate::body::flow::graph::Op;

impl Summaries {
    /// Returns `true` if the body does nothing but create the future that it returns.
    pub(crate) fn only_creates_future(&self, body: BodyId) -> bool {
        self.summary(body).only_creates_future
    }

    /// Returns the locks that the future of `body` may hold, or be queued for, while it is
    /// suspended, each with the calls that lead to it.
    pub(crate) fn while_suspended(&self, body: BodyId) -> Vec<(Arc<Acquisition>, Vec<ChainStep>)> {
        let Some(summary) = self.summaries.get(&body) else {
            return Vec::new();
        };
        let is_queue = |wanted: &Acquisition| {
            wanted.wait == Wait::Task
                && matches!(wanted.family, LockFamily::Mutex | LockFamily::RwLock)
        };
        let effects = self.effects_of(body).into_iter();
        let queued =
            effects.filter(|effect| effect.assumed.is_none() && is_queue(&effect.acquisition));
        let held = summary
            .across_awaits
            .iter()
            .map(|guard| (guard.clone(), Vec::new()));
        queued
            .map(|effect| (effect.acquisition, effect.chain))
            .chain(held)
            .collect()
    }

    /// Returns the locks that the operation `op` acquires, either directly or inside the function
    /// that it calls.
    pub(crate) fn locks_at(&self, body: BodyId, kind: &PointKind, op: &Op) -> Vec<LockRef> {
        match (kind, op) {
            (PointKind::Acquire(acquisition), _) => vec![acquisition.lock.clone()],
            (PointKind::Call(call), Op::Call { call: raw, .. }) => {
                let effects = call.targets.iter().flat_map(|target| {
                    self.through(body, *target, call, &raw.args, raw.span, None)
                });
                effects
                    .map(|(seen, ..)| seen.acquisition().lock.clone())
                    .collect()
            }
            _ => Vec::new(),
        }
    }
}

/// Returns the guards of thread-blocking locks that are held at the await points among `points`.
pub(super) fn across_awaits(points: &[Point]) -> Vec<Arc<Acquisition>> {
    let awaits = points
        .iter()
        .filter(|point| matches!(point.kind, PointKind::Await { .. }));
    let mut guards: Vec<Arc<Acquisition>> = awaits
        .flat_map(|point| &point.held)
        .filter(|held| held.acquisition.blocking_guard)
        .map(|held| held.acquisition.clone())
        .collect();
    guards.sort();
    guards.dedup();
    guards
}
