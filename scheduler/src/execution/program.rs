//! The ways in which a program's execution ends and a test's does not: at a panic of any thread, and at
//! *rest*, which is a wait for clients, signals or timers that is meant to last for ever.

use super::Execution;
use super::threads::{State, Wait};
use crate::class::Purpose;
use crate::failure_text::PANIC_CODE;
use crate::shared::{Certainty, FRAMES_MAX, Rest, Seen, Stop};
use crate::source::Source;
use crate::subject::Subject;
use crate::sys;

/// The work after which a program's set-up is counted, because it may be a loop without an end.
const SET_UP_WORK_MAX: u64 = 5_000_000;

impl Execution {
    /// Fails a program or scenario at a panic that it does not catch itself. Many never join their threads.
    pub(super) fn end_program_at_panic(&mut self, me: usize) {
        // After a fault, the search decides which panics count.
        let is_scenario = self.has_seen(Seen::SCENARIOS);
        if (self.shared.subject != Subject::Program && !is_scenario)
            || !self.shared.faults.injected_faults.is_empty()
        {
            return;
        }
        let mut stack = [0; FRAMES_MAX];
        let n_frames = sys::backtrace(&mut stack);
        let classes = stack[..n_frames]
            .iter()
            .map(|call| self.symbols.class(call.wrapping_sub(1)));
        let catcher = classes
            .skip_while(|class| class.purpose != Purpose::Catch)
            .find(|class| class.purpose != Purpose::Catch);
        if catcher.is_none_or(|class| class.source == Source::Other) {
            self.shared.outcome.has_stray_panic = !is_scenario && (me > 0 || self.top(me).task > 0);
            sys::exit(PANIC_CODE);
        }
    }

    pub(super) fn limit_set_up_of_program(&mut self) {
        let outcome = &mut self.shared.outcome;
        if self.shared.subject == Subject::Program && outcome.total_work() > SET_UP_WORK_MAX {
            outcome.end_set_up();
        }
    }

    /// Returns `false` if a step shows nothing but that `main` is still in one call of a dependency. A program that runs its
    /// own code at each tick may do so for ever on purpose.
    pub(super) fn program_goes_on(&self, me: usize) -> bool {
        let call = self.top(me).workspace_call;
        let is_waiting_call = self.is_test_thread(me) && self.top(me).task == 0;
        call != self.threads[me].last_workspace_call || (call != 0 && !is_waiting_call)
    }

    /// Ends an execution in which `main` would wait for ever, if that is a rest and no hang.
    pub(super) fn end_at_rest(&mut self, has_timers: bool) {
        if !self.shared.plan.may_rest
            || self.shared.outcome.cycle != Certainty::None
            || self.main_awaits_reply()
        {
            return;
        }
        self.shared.outcome.rest = if self.waits_for_clients() {
            Rest::Clients
        } else if has_timers {
            Rest::Timers
        } else if sys::handles_ending_signal() {
            Rest::Signal
        } else {
            return;
        };
        self.shared.outcome.is_cut = true;
        self.stop(Stop::Steps)
    }

    /// Returns `true` if `main` is blocked on a connection, whose other end is the program's own.
    fn main_awaits_reply(&self) -> bool {
        matches!(&self.threads[0].state, State::Blocked { wait: Wait::Descriptors(requests), .. }
            if matches!(requests[..], [request] if sys::ends(request.fd).is_some()))
    }

    /// Returns `true` if a new client would wake the program.
    fn waits_for_clients(&self) -> bool {
        let mut awaited = self.threads.iter().flat_map(|thread| match &thread.state {
            State::Blocked {
                wait: Wait::Descriptors(requests),
                ..
            } => requests.as_slice(),
            _ => &[],
        });
        // Tokio's reactor watches a listener even if no task has come to accept from it.
        let reactor_serves = self.outside.has_open_server()
            && (self.has_seen(Seen::ACCEPT) || !self.has_seen(Seen::RUNTIME));
        awaited.any(|request| {
            sys::takes_clients(request.fd) || (reactor_serves && !sys::is_stream(request.fd))
        })
    }
}
