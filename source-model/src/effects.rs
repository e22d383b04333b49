//! The acquisitions that running a body performs, deduplicated, each with its most certain call
//! path.

use std::hash::BuildHasher;
use std::sync::Arc;

use hashbrown::HashTable;
use rustc_hash::FxBuildHasher;

use crate::facts::Assumption;
use crate::flow::graph::Place;
use crate::locks::{Acquisition, BodyId, Extent, LockRef, Mode, Wait};
use crate::needs::Needs;
use crate::span::Span;
use crate::substitution::lock_through;

/// An acquisition that running a body performs.
#[derive(Clone, Debug)]
pub(crate) struct Entry {
    pub(crate) acquisition: Arc<Acquisition>,
    pub(crate) way: Way,
    /// The preconditions that must hold when the body starts for the acquisition to happen.
    pub(crate) needs: Needs,
}

/// The call path by which a body reaches an acquisition.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Way {
    /// The location of the point in this body. For a call, `next` identifies the callee's own
    /// entry.
    pub(crate) span: Span,
    pub(crate) next: Option<(BodyId, u32)>,
    pub(crate) length: u32,
    pub(crate) assumed: Option<Assumption>,
    /// A bit set of the parameters that are guards and have been released before the acquisition.
    pub(crate) ended: u32,
}

impl Way {
    pub(crate) fn here(span: Span, ended: u32) -> Way {
        Way {
            span,
            next: None,
            length: 0,
            assumed: None,
            ended,
        }
    }
}

/// An acquisition as seen from one body. Most are duplicates, so the `Acquisition` is only
/// allocated if it is new.
pub(crate) struct Seen<'a> {
    of: &'a Arc<Acquisition>,
    /// The lock in terms of this body's variables, if that differs from the lock in `of`.
    lock: Option<LockRef>,
    wait: Wait,
}

impl<'a> Seen<'a> {
    pub(crate) fn directly(of: &'a Arc<Acquisition>) -> Seen<'a> {
        Seen {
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
    ) -> Seen<'a> {
        Seen {
            of,
            lock: lock_through(&of.lock, args, callee),
            wait,
        }
    }

    /// Returns the key by which the effects of one body are deduplicated.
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

/// The deduplicated effects of one body, in the order of their first occurrence.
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
            way,
            needs,
        } in entries
        {
            all.add(Seen::directly(&acquisition), way, needs);
        }
        all
    }

    /// Adds an effect, or records a better call path to a known one. Returns the effect's position.
    pub(crate) fn add(&mut self, seen: Seen<'_>, way: Way, needs: Needs) -> u32 {
        let hash = |seen: &Seen<'_>| FxBuildHasher.hash_one(seen.key());
        let own = hash(&seen);
        let entries = &mut self.entries;
        let is_same =
            |at: &u32| Seen::directly(&entries[*at as usize].acquisition).key() == seen.key();

        if let Some(at) = self.known.find(own, is_same).copied() {
            let old = &mut entries[at as usize];
            // A guard counts as released only if it is released on both paths.
            let ended = way.ended & old.way.ended;
            let way = Way { ended, ..way };
            let better =
                way.length < old.way.length || (way.assumed.is_none() && old.way.assumed.is_some());
            // The displayed call path must not have more preconditions than the entry records.
            let shows_more = needs
                .are_within(&old.needs)
                .cmp(&old.needs.are_within(&needs));
            if shows_more.is_gt() || (shows_more.is_eq() && better && way.length <= old.way.length)
            {
                let needs = old.needs.common(&needs);
                *old = Entry {
                    acquisition: seen.acquisition(),
                    way,
                    needs,
                };
            } else {
                old.way.ended = ended;
                old.needs = old.needs.common(&needs);
            }
            return at;
        }

        let at = crate::index::position(entries.len());
        // Effects in the same branch share one allocation for their preconditions.
        let needs = entries
            .last()
            .filter(|last| last.needs == needs)
            .map_or(needs, |last| last.needs.clone());
        entries.push(Entry {
            acquisition: seen.acquisition(),
            way,
            needs,
        });
        self.known.insert_unique(own, at, |at| {
            hash(&Seen::directly(&entries[*at as usize].acquisition))
        });
        at
    }
}
