//! The program's *private* blocks of memory: those without an atomic write, such as a `Box`, a `Vec` or an `Rc`.
//!
//! No step shows a change in them, so an execution that must know of one compares their digests. A block with an atomic
//! write is made for sharing, and its changes are steps.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use super::{Access, Execution};
use crate::random::mix;
use crate::shared::Plan;
use crate::sys::Reader;

/// The number of bytes that all digests of the whole heap may read in one execution.
const READ_BYTES_MAX: usize = 256 << 20;
/// The number of bytes that one digest of reachable blocks reads.
const REACHED_BYTES_MAX: usize = 16 << 10;

/// The private blocks. It is empty unless the plan needs it.
#[derive(Default)]
pub(super) struct Heap {
    /// The end of each block, by its start.
    blocks: BTreeMap<usize, usize>,
    n_bytes: usize,
    n_read_bytes: usize,
}

impl Plan {
    /// Returns `true` if the execution must see each allocation, and so cannot share a set-up.
    #[inline(always)]
    pub(crate) fn tracks_heap(&self) -> bool {
        self.seeks_repetition || self.shares_thread_locals
    }
}

impl Heap {
    fn block_at(&self, address: usize) -> Option<Range<usize>> {
        let (&start, &end) = self.blocks.range(..=address).next_back()?;
        (address < end).then_some(start..end)
    }

    /// Removes the block that contains an address.
    #[cold]
    fn remove(&mut self, address: usize) {
        if let Some(block) = self.block_at(address) {
            self.blocks.remove(&block.start);
            self.n_bytes -= block.len();
        }
    }

    /// Returns a digest of all blocks and of `further` memory, unless that would exceed the budget.
    pub(super) fn digest(&mut self, further: &[Range<usize>]) -> Option<u64> {
        self.n_read_bytes += self.n_bytes + further.iter().map(Range::len).sum::<usize>();
        if self.n_read_bytes > READ_BYTES_MAX {
            return None;
        }
        let mut reader = Reader::default();
        let mut hash = 0;
        let blocks = self.blocks.iter().map(|(&start, &end)| start..end);
        for part in blocks.chain(further.iter().cloned()) {
            reader.read(part, |word| hash = mix(hash, word as u64));
        }
        Some(hash)
    }

    /// Returns a digest of some words, and of the nearest blocks to which they lead. Any word may be a pointer.
    pub(super) fn digest_from(&self, mut words: Vec<usize>) -> u64 {
        let mut reader = Reader::default();
        let mut reached = BTreeSet::new();
        let mut n_left_bytes = REACHED_BYTES_MAX;
        let (mut idx, mut hash) = (0, 0);
        while let Some(&word) = words.get(idx) {
            hash = mix(hash, word as u64);
            if let Some(block) = self.block_at(word).filter(|it| reached.insert(it.start)) {
                // A `RefCell` has its flag at the start.
                let n_bytes = block.len().min(n_left_bytes / 2);
                n_left_bytes -= n_bytes;
                reader.read(block.start..block.start + n_bytes, |word| words.push(word));
            }
            idx += 1;
        }
        hash
    }
}

impl Execution {
    #[cold]
    fn add_block(&mut self, me: usize, block: Range<usize>) {
        // A thread without its turn may have freed the block that was here.
        self.heap.remove(block.start);
        if !self.top(me).is_logging {
            self.heap.n_bytes += block.len();
            self.heap.blocks.insert(block.start, block.end);
        }
    }

    /// Notes an atomic access, even a logger's. After a write, its block is no longer private.
    #[inline(always)]
    pub(super) fn note_shared_block(&mut self, address: usize, kind: Access) {
        if kind == Access::Write && self.shared.plan.tracks_heap() {
            self.heap.remove(address);
        }
    }

    /// Notes that a block has become another. An allocation has no old one, and a release an empty new one.
    #[inline]
    pub(crate) fn reallocated(&mut self, me: usize, old_start: usize, new: Range<usize>) {
        if self.shared.plan.tracks_heap() {
            self.heap.remove(old_start);
            if !new.is_empty() {
                self.add_block(me, new);
            }
        }
    }
}
