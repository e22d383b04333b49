//! The channels and semaphores that an actor has used last.

use std::panic::Location;
use std::sync::atomic::{AtomicPtr, AtomicU8, AtomicU32, Ordering::Relaxed};

use crate::site::{Line, is_in_workspace};

const N_ENTRIES: usize = 8;

/// A ring of accesses. Only its actor writes it, so a send takes no lock. A reader can see a mix of
/// two entries, but only of an actor that still runs, and no verdict depends on them.
#[derive(Default)]
pub(crate) struct History {
    entries: [Entry; N_ENTRIES],
    newest_idx: AtomicU8,
}

#[derive(Default)]
struct Entry {
    object: AtomicU32,
    access: AtomicU8,
    /// Null in an unused entry.
    at: AtomicPtr<Location<'static>>,
}

/// A use of an object that can end, or fail to end, another actor's wait.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Access {
    Send,
    /// The only send of a oneshot channel.
    SendOnce,
    Receive,
    Notify,
    AddPermits,
    ForgetPermit,
    /// The actor has ended, and has not itself returned this permit.
    LeavePermit,
}

impl Access {
    const ALL: [Access; 7] = [
        Access::Send,
        Access::SendOnce,
        Access::Receive,
        Access::Notify,
        Access::AddPermits,
        Access::ForgetPermit,
        Access::LeavePermit,
    ];
}

impl History {
    #[inline]
    pub(crate) fn add(&self, access: Access, object: u32, at: Line) {
        let pointer = std::ptr::from_ref(at).cast_mut();
        for entry in &self.entries {
            if entry.object.load(Relaxed) == object && entry.access.load(Relaxed) == access as u8 {
                // One method of a library may call another, as tokio's `send` calls `reserve`.
                if is_in_workspace(at) {
                    entry.at.store(pointer, Relaxed);
                }
                return;
            }
        }
        let idx = (usize::from(self.newest_idx.load(Relaxed)) + 1) % N_ENTRIES;
        self.newest_idx.store(idx as u8, Relaxed);
        let entry = &self.entries[idx];
        entry.object.store(object, Relaxed);
        entry.access.store(access as u8, Relaxed);
        entry.at.store(pointer, Relaxed);
    }

    /// Returns each access with its object and its latest line, in the order of first use.
    pub(crate) fn entries(&self) -> impl Iterator<Item = (Access, u32, Line)> + '_ {
        let (newer, older) = self
            .entries
            .split_at(usize::from(self.newest_idx.load(Relaxed)) + 1);
        older.iter().chain(newer).filter_map(|entry| {
            // SAFETY: the pointer is null or comes from a `Line`, which is a constant of the program.
            let at = unsafe { entry.at.load(Relaxed).as_ref() }?;
            let access = Access::ALL[usize::from(entry.access.load(Relaxed))];
            Some((access, entry.object.load(Relaxed), at))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_latest_different_accesses_are_kept_in_order() {
        let history = History::default();
        let accesses = Vec::from_iter(Access::ALL.into_iter().cycle().zip(1..20));
        for (access, object) in &accesses {
            history.add(*access, *object, Location::caller());
            history.add(*access, *object, Location::caller());
        }
        let kept = Vec::from_iter(
            history
                .entries()
                .map(|(access, object, _)| (access, object)),
        );
        assert_eq!(kept, accesses[accesses.len() - N_ENTRIES..]);
    }
}
