//! The places at which a sampler may hold a thread back near a lock, so that others can close a cycle.

use super::Execution;
use crate::random::mix;
use crate::shared::Seen;

/// The number of nested calls through which an acquisition can be aimed at.
const AIMED_CALLS: usize = 8;

impl Execution {
    /// Tells the sampler of an acquisition, since it may hold a thread back before its second lock.
    pub(super) fn begin_acquisition(&mut self, me: usize) {
        if self.top(me).is_logging {
            return;
        }
        if !self.is_test_thread(me) {
            self.sampler.locks_in_background(me);
        }
        let mut is_aimed = false;
        if self.shared.acquisitions.are_wanted {
            for call in self.threads[me].user_calls().take(AIMED_CALLS) {
                is_aimed |= self.shared.acquisitions.add(call);
            }
        }
        // Most programs take some lock in an initialiser, which is no reason for a longer search.
        if self.held_set(me).any(|(_, hold)| !hold.site.is_once) {
            self.saw(Seen::NESTING);
            self.sampler.nests(me, self.top(me).site, is_aimed);
        }
    }

    /// Tells the sampler of a guard under which an earlier execution has joined. At the join itself it
    /// would be too late to hold the thread back, since the other has been told to stop by then.
    pub(super) fn end_acquisition(&mut self, me: usize, call: usize) {
        if self.sampler.holds_threads()
            && self
                .shared
                .guards_across_joins
                .contains(self.hash_of_call(call))
        {
            self.sampler.locks_before_join(me, self.top(me).site);
        }
    }

    /// Remembers the guards of a thread or task that is about to wait for the end of another.
    pub(super) fn begin_join(&mut self, me: usize) {
        let actors = [self.actor(me), self.blocked_actor(me)];
        for (_, hold) in self.graph.holds() {
            if actors.contains(&hold.holder) && !hold.site.is_once {
                let hash = self.hash_of_call(hold.site.call);
                self.shared.guards_across_joins.insert(hash);
                self.shared.outcome.seen.add(Seen::NESTING);
            }
        }
    }

    fn hash_of_call(&self, call: usize) -> u64 {
        mix(call.wrapping_sub(self.symbols.start) as u64, 0)
    }
}
