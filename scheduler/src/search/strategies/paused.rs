//! The further search of a test with `start_paused`, in which its tasks run in parallel. It has a budget
//! of its own, so that it takes nothing from the orders that `cargo test` can have.
//!
//! On one thread, no task can be interrupted between a `load` and a `store` without an `await`. A server with
//! workers can. Tokio pauses its clock only on one thread, so these executions have an ordinary runtime, and
//! virtual time only jumps.

use super::sweep::Sweep;
use super::{Halt, Search};
use crate::search::executor::run::Run;
use crate::shared::{Plan, Seen};

/// The number of samples, and the number to which a sweep may raise it.
const N_SAMPLES: u64 = 60;
const N_SAMPLES_MAX: u64 = 400;
/// The part of `--steps` that their work may take.
const WORK_DIVISOR: u64 = 8;

impl Search<'_> {
    pub(super) fn search_paused_with_workers(&mut self, first: &Run) -> Result<(), Halt> {
        if !self.coverage.starts_paused || !self.coverage.seen.has(Seen::TASKS) {
            return Ok(());
        }
        let (spent, n_truncated, work_max) = (self.spent(), self.totals.n_truncated, self.work_max);
        let n_sampled = std::mem::take(&mut self.coverage.n_sampled);
        self.work_max = (self.budget.steps / WORK_DIVISOR).max(1);
        self.sample_paused(first)?;

        // The pass claims nothing about workers if an execution with them has not ended.
        self.coverage.needs_own_clock |= self.totals.n_truncated > n_truncated;
        self.coverage.n_sampled = n_sampled;
        (self.totals.n_complete, self.totals.n_truncated) = (spent.n_complete, n_truncated);
        (
            self.oracle.runs.work,
            self.oracle.runs.counted_steps,
            self.work_max,
        ) = (spent.work, spent.counted_steps, work_max);
        Ok(())
    }

    fn sample_paused(&mut self, first: &Run) -> Result<(), Halt> {
        let given = self.budget.n_executions;
        let n_shares = given.map_or(1, |n| n.div_ceil(N_SAMPLES_MAX));
        let work_max = self
            .oracle
            .runs
            .work
            .saturating_add(self.work_max.saturating_mul(n_shares));
        self.sweep = Sweep::default();
        for n_sampled in 0..given.unwrap_or(N_SAMPLES_MAX) {
            let plan = match self.sweep.next().filter(|_| self.is_past_opening()) {
                _ if !self.is_parallel || self.oracle.runs.work >= work_max => break,
                Some((sites, policy)) => self.draw_sweep(first, sites, policy),
                None if n_sampled >= given.unwrap_or(N_SAMPLES) => break,
                None => self.draw_plan(first),
            };
            self.run_sample(Plan {
                is_parallel: true,
                may_pause_clock: true,
                ..plan
            })?;
        }
        Ok(())
    }
}
