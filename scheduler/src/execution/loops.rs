//! The loops in which a long test spends its steps, and the calls in which it computes, as a profiler would find them.

use super::Execution;
use crate::busy_calls::Computation;
use crate::class::Role;
use crate::source::Source;

/// The number of steps between two samples. It is a prime, so that no short loop is always met at the
/// same call.
pub(super) const SAMPLE_STEPS: u64 = 509;
/// The number of operations after which a running function is taken to contain the loop.
const LOOP_OPERATIONS: u32 = 2_000;
/// The number of function calls between two steps from which they count as a computation.
const COMPUTATION_CALLS: u64 = 50_000;

impl Execution {
    /// Notes a long stretch before a thread's step.
    #[inline(always)]
    pub(super) fn measure_computation(&mut self, me: usize) {
        let n_all = self.shared.outcome.n_calls;
        let n_calls = n_all.saturating_sub(std::mem::replace(&mut self.n_earlier_calls, n_all));
        if n_calls >= COMPUTATION_CALLS {
            self.note_computation(me, n_calls);
        }
    }

    #[cold]
    fn note_computation(&mut self, me: usize, n_calls: u64) {
        let (thread, top) = (&self.threads[me], *self.top(me));
        // With steps of one call at both ends, the whole stretch is below that call.
        let is_in_one_call =
            top.source == Source::Other && top.workspace_call == thread.last_workspace_call;
        let has_rival = self.roster.runnable().iter().any(|other| *other != me);
        self.shared.outcome.computes_in_parallel |= has_rival && !is_in_one_call;
        if !is_in_one_call || top.workspace_call == 0 || self.shared.outcome.set_up.is_none() {
            return;
        }
        let call = self.symbols.start + top.workspace_call as usize;
        let mut below = thread
            .frames
            .iter()
            .skip_while(|frame| frame.user_call != call);
        let callee = below
            .find(|frame| frame.user_call != call)
            .map_or(0, |frame| frame.user_call);
        let known = &mut self.shared.outcome.computation;
        if known.call == call {
            known.n_calls += n_calls;
        } else if n_calls > known.n_calls {
            *known = Computation {
                call,
                callee,
                n_calls,
            };
        }
    }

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
