//! The load of each channel in a trace. It is an estimate, since a failed attempt counts as a message.

use std::collections::BTreeMap;

use crate::search::trace::history::History;
use crate::trace::{Awaited, EntryKind, Object};
use crate::trace_roles::{End, Use};

/// The messages of one channel.
#[derive(Default)]
pub(super) struct Load {
    /// The sites of the sends.
    pub(super) sends: Vec<usize>,
    /// The most messages that were queued at a time.
    pub(super) peak: u64,
    /// `true` if a sender had to wait.
    pub(super) has_blocked: bool,
    n_queued: u64,
}

impl Load {
    pub(super) fn of_channels(history: &History<'_>) -> BTreeMap<Object, Load> {
        let mut loads = BTreeMap::<Object, Load>::new();
        for (site, entry) in history.entries.iter().enumerate() {
            match entry.kind {
                EntryKind::Used {
                    usage: Use::Transfer(end),
                    object,
                    ..
                } => loads.entry(object).or_default().add(end, site),
                EntryKind::Wait(Awaited::Signal(Use::Transfer(end), object)) => {
                    let load = loads.entry(object).or_default();
                    match end {
                        End::Sender => load.has_blocked = true,
                        End::Receiver => load.n_queued = 0,
                    }
                }
                _ => {}
            }
        }
        loads
    }

    /// Returns `true` if a capacity looks computed from this load, as in `bounded(jobs.len())` or
    /// `bounded(2 * n_workers)`. More load would then come with more room.
    pub(super) fn determines(&self, capacity: u64) -> bool {
        2 * self.peak >= capacity || self.sends.len() as u64 == capacity
    }

    fn add(&mut self, end: End, site: usize) {
        match end {
            End::Sender => {
                self.sends.push(site);
                self.n_queued += 1;
                self.peak = self.peak.max(self.n_queued);
            }
            End::Receiver => self.n_queued = self.n_queued.saturating_sub(1),
        }
    }
}
