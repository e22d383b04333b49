//! A summary of the threads' states. It changes only when a thread blocks, wakes, starts or ends, so a
//! step at which nothing switches need not look at the other threads.

use super::Execution;
use super::threads::{State, Wait};
use crate::shared::THREADS_MAX;

/// The summary. It is no `Vec`, whose growth would move the test's addresses.
pub(super) struct Roster {
    runnable: [usize; THREADS_MAX],
    n_runnable: usize,
    /// The earliest deadline of a blocked thread.
    pub(super) deadline_ns: Option<u64>,
    /// The number of threads that wait with a deadline in the code under test.
    pub(super) n_timed: usize,
    /// The number of threads that wait for descriptors.
    pub(super) n_readers: usize,
    /// `false` if no runnable thread is eager.
    pub(super) may_have_eager: bool,
}

impl Roster {
    pub(super) const EMPTY: Roster = Roster {
        runnable: [0; THREADS_MAX],
        n_runnable: 0,
        deadline_ns: None,
        n_timed: 0,
        n_readers: 0,
        may_have_eager: false,
    };

    /// Returns the threads that can run, in the order of their start.
    pub(super) fn runnable(&self) -> &[usize] {
        &self.runnable[..self.n_runnable]
    }
}

impl Execution {
    pub(super) fn set_state(&mut self, thread: usize, state: State) {
        self.threads[thread].state = state;
        let roster = &mut self.roster;
        (roster.n_runnable, roster.n_timed, roster.n_readers) = (0, 0, 0);
        roster.deadline_ns = None;
        roster.may_have_eager = true;
        for (index, thread) in self.threads.iter().enumerate() {
            match &thread.state {
                State::Runnable => {
                    roster.runnable[roster.n_runnable] = index;
                    roster.n_runnable += 1;
                }
                State::Blocked {
                    wait, deadline_ns, ..
                } => {
                    roster.n_readers += usize::from(matches!(wait, Wait::Descriptors(_)));
                    if let Some(deadline_ns) = *deadline_ns {
                        roster.deadline_ns =
                            Some(deadline_ns.min(roster.deadline_ns.unwrap_or(u64::MAX)));
                        roster.n_timed +=
                            usize::from(thread.frames.last().is_some_and(|frame| frame.has_user));
                    }
                }
                State::Finished => {}
            }
        }
    }
}
