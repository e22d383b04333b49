//! The loops in which a long test spends its steps, as a profiler would find them.

use super::Execution;
use crate::class::Role;
use crate::source::Source;

/// The number of steps between two samples. It is a prime, so that no short loop is always met at the
/// same call.
pub(super) const SAMPLE_STEPS: u64 = 509;
/// The number of operations after which a running function is taken to contain the loop.
const LOOP_OPERATIONS: u32 = 2_000;

impl Execution {
    /// Counts the call that a thread is making in its innermost long-running function of test code. An
    /// `async` function is entered anew at each poll, so there the innermost call counts.
    #[cold]
    pub(super) fn sample_loop(&mut self, me: usize) {
        let thread = &self.threads[me];
        if thread.frames.iter().any(|frame| frame.is_logging) {
            return;
        }
        let is_async = self.top(me).task > 0 || self.is_within(me, Role::Manages);
        let mut calls = thread.frames.windows(2).rev().filter_map(|pair| {
            let call = pair[1].user_call;
            let is_in_test = pair[0].is_owned && self.symbols.class(call).source == Source::Test;
            let age = thread.n_operations.wrapping_sub(pair[0].n_operations);
            is_in_test.then_some((call, age))
        });
        let innermost = calls.clone().next();
        let lasting = calls.find(|(_, age)| is_async || *age >= LOOP_OPERATIONS);
        if let Some((call, _)) = lasting.or(innermost) {
            self.shared.outcome.busy_calls.add(call);
        }
    }
}
