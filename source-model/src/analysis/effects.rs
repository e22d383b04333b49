//! Collects a body's effects: the lock acquisitions that it performs, directly or through calls.
//! Duplicates are merged, and the most certain call path is stored.

use std::hash::BuildHasher;
use std::sync::Arc;

use hashbrown::HashTable;
use rustc_hash::FxBuildHasher;

use crate::analysis::preconditions::Preconditions;
use crate::analysis::substitution::substitute_lock;
use crate::base::locks::{Acquisition, BodyId, Extent, LockRef, Mode, Wait};
use crate::base::span::Span;
use crate::body::facts::Assumption;
use crate::body::flow::graph::Place;

/// An acquisition that running a body performs.
#[derive(Clone, Debug)]
pub(crate) struct Entry {
    pub(crate) acquisition: Arc<Acquisition>,
    pub(crate) call_path: CallPath,
    /// The preconditions that must hold when the body starts for the acquisition to happen.
    pub(crate) needs: Preconditions,
}

/// The call path by which a body reaches an acquisition.
#[derive(Clone, Copy, Debug)]
pub(crate) struct CallPath {
    /// The location of the acquisition or call in this body. For a call, `next` identifies the same
    /// acquisition among the callee's entries.
    pub(crate) span: Span,
    pub(crate) next: Option<(BodyId, u32)>,
    pub(crate) length: u32,
    /// The length of the shortest path, which may have more assumptions than this one.
    pub(crate) depth: u32,
    pub(crate) assumed: Option<Assumption>,
    /// A bit set of parameter positions. A bit is set if that parameter is a guard that is released
    /// before the acquisition.
    pub(crate) ended: u32,
    /// `true` if some path passes a `block_on`, so that the wait for an async lock blocks the thread.
    pub(crate) blocks_thread: bool,
}

impl CallPath {
    pub(crate) fn here(span: Span, ended: u32) -> CallPath {
        CallPath {
            span,
            next: None,
            length: 0,
            depth: 0,
            assumed: None,
            ended,
            blocks_thread: false,
        }
    }
}

/// A borrowed acquisition, with its lock expressed in the variables of one body. Most turn out to
/// be duplicates, so an `Acquisition` is allocated only for a new one.
pub(crate) struct AcquisitionView<'a> {
    of: &'a Arc<Acquisition>,
    /// The lock in terms of this body's variables, if that differs from the lock in `of`.
    lock: Option<LockRef>,
    wait: Wait,
}

impl<'a> AcquisitionView<'a> {
    pub(crate) fn directly(of: &'a Arc<Acquisition>) -> AcquisitionView<'a> {
        AcquisitionView {
            of,
            lock: None,
            wait: of.wait,
        }
    }

    /// Returns a callee's acquisition as seen from its caller, which may know more precisely how
    /// the acquisition waits.
    pub(crate) fn through(
        of: &'a Arc<Acquisition>,
        wait: Wait,
        args: &[Place],
        callee: BodyId,
    ) -> AcquisitionView<'a> {
        AcquisitionView {
            of,
            lock: substitute_lock(&of.lock, args, callee),
            wait,
        }
    }

    /// Returns the key that identifies duplicates among the lock acquisitions of one body.
    fn key(&self) -> (&LockRef, Mode, Extent, bool) {
        (
            self.lock.as_ref().unwrap_or(&self.of.lock),
            self.of.mode,
            self.of.extent,
            self.wait == Wait::Never,
        )
    }

    pub(crate) fn acquisition(self) -> Arc<Acquisition> {
        if self.lock.is_none() && self.wait == self.of.wait {
            return Arc::clone(self.of);
        }
        let lock = self.lock.unwrap_or_else(|| self.of.lock.clone());
        Arc::new(Acquisition {
            lock,
            wait: self.wait,
            ..(**self.of).clone()
        })
    }
}

/// The lock acquisitions that one body performs, directly or through calls. They are deduplicated
/// and stored in order of first occurrence.
pub(crate) struct Entries {
    pub(crate) entries: Vec<Entry>,
    /// The positions of the entries, hashed by their keys.
    known: HashTable<u32>,
}

impl Entries {
    pub(crate) fn of(entries: Vec<Entry>) -> Entries {
        let mut all = Entries {
            entries: Vec::with_capacity(entries.len()),
            known: HashTable::new(),
        };
        for Entry {
            acquisition,
            call_path,
            needs,
        } in entries
        {
            all.add(AcquisitionView::directly(&acquisition), call_path, needs);
        }
        all
    }

    /// Adds a lock acquisition and returns its position. If it is already listed, its entry is
    /// updated and keeps the better call path.
    pub(crate) fn add(
        &mut self,
        seen: AcquisitionView<'_>,
        call_path: CallPath,
        needs: Preconditions,
    ) -> u32 {
        let hash = |seen: &AcquisitionView<'_>| FxBuildHasher.hash_one(seen.key());
        let own = hash(&seen);
        let entries = &mut self.entries;
        let is_same = |at: &u32| {
            AcquisitionView::directly(&entries[*at as usize].acquisition).key() == seen.key()
        };

        if let Some(at) = self.known.find(own, is_same).copied() {
            let old = &mut entries[at as usize];
            // A guard counts as released only if it is released on both paths.
            let ended = call_path.ended & old.call_path.ended;
            let depth = call_path.depth.min(old.call_path.depth);
            old.call_path.blocks_thread |= call_path.blocks_thread;
            let call_path = CallPath {
                blocks_thread: old.call_path.blocks_thread,
                depth,
                ended,
                ..call_path
            };
            let cost = |path: &CallPath| (path.assumed.is_some(), path.length);
            let better = cost(&call_path) < cost(&old.call_path);
            // The displayed call path must not have more preconditions than the entry records.
            let shows_more = needs
                .is_subset_of(&old.needs)
                .cmp(&old.needs.is_subset_of(&needs));
            if shows_more.is_gt() || (shows_more.is_eq() && better) {
                let needs = old.needs.common(&needs);
                *old = Entry {
                    acquisition: seen.acquisition(),
                    call_path,
                    needs,
                };
            } else {
                old.call_path.depth = depth;
                old.call_path.ended = ended;
                old.needs = old.needs.common(&needs);
            }
            return at;
        }

        let at = crate::base::ids::position(entries.len());
        // Acquisitions in the same branch have equal preconditions, so they share one allocation.
        let needs = entries
            .last()
            .filter(|last| last.needs == needs)
            .map_or(needs, |last| last.needs.clone());
        entries.push(Entry {
            acquisition: seen.acquisition(),
            call_path,
            needs,
        });
        self.known.insert_unique(own, at, |at| {
            hash(&AcquisitionView::directly(
                &entries[*at as usize].acquisition,
            ))
        });
        at
    }
}
