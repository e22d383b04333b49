//! The threads of the tests. In a pair, the outcome's `test_thread` is that of a test which still runs,
//! because a hang is told from there.

use super::Execution;
use crate::subject::Subject;

impl Execution {
    pub(crate) fn is_pair(&self) -> bool {
        self.shared.subject == Subject::Pair
    }

    /// Notes that the harness has started the thread of a test.
    pub(crate) fn add_test_thread(&mut self, thread: usize) {
        let mut threads = self.shared.outcome.pair_threads.iter_mut();
        if let Some(slot) = threads.find(|slot| **slot == 0) {
            *slot = thread;
        }
    }

    /// Returns `true` if a thread runs the test's function, or that of either test of a pair.
    pub(super) fn is_test_thread(&self, thread: usize) -> bool {
        thread == self.shared.outcome.test_thread || self.partner_of(thread).is_some()
    }

    pub(super) fn note_ended_thread(&mut self, me: usize) {
        if let Some(partner) = self.partner_of(me) {
            self.shared.outcome.test_thread = partner;
        }
    }

    fn partner_of(&self, thread: usize) -> Option<usize> {
        let threads = self.shared.outcome.pair_threads;
        let at = threads
            .iter()
            .position(|own| *own == thread && thread != 0)?;
        Some(threads[1 - at])
    }
}
