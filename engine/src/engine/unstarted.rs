//! An engine that is never started, for model-checker tests of its parts. It has no tasks, no meta
//! layer and no assignments.
//!
//! The test acts as the meta layer (the raft group for cluster metadata). It supplies the
//! assignment changes, and reads proposals from a node installed with [`Engine::swap_meta`]. All
//! code that runs is the real engine's.

use std::sync::Arc;

use super::Engine;
use crate::context::Context;
use crate::core::meta::{Changed, MetaChange, MetaEntry};

impl Engine {
    /// Creates an engine that has finished recovering from an empty log.
    pub fn bare(context: Arc<Context>) -> Arc<Self> {
        let engine = Self::new(context);
        engine.recovering.send_replace(false);
        engine
    }

    /// Handles `change` like a committed entry of the meta log: updates the assignments, then
    /// starts, updates or stops the affected streams and consumers on this server.
    pub async fn decide(self: &Arc<Self>, change: MetaChange) {
        self.apply_entry(MetaEntry {
            origin: self.me(),
            proposal: 0,
            change,
        })
        .await;
    }

    /// Applies several changes to the assignments at once, as a snapshot would. Returns the
    /// differences, without starting or stopping any replica.
    ///
    /// # Panics
    /// Panics if a change is rejected.
    #[must_use]
    pub fn learn(&self, changes: Vec<MetaChange>) -> Vec<Changed> {
        let mut assignments = self.assignments();
        for change in changes {
            assignments
                .apply(change)
                .expect("a model decides what can be done");
        }
        self.state.write().assignments.replace(assignments)
    }

    /// Starts, updates or stops the local replicas to match the differences that `learn` returned.
    pub async fn carry_out_all(self: &Arc<Self>, all_changed: Vec<Changed>) {
        for changed in all_changed {
            self.carry_out(changed).await;
        }
    }
}
