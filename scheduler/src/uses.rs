//! The list of the things that a test uses and that the other tests of its process could use too. The runner
//! makes pairs of tests from these lists (`model-runner/src/results/meetings.rs`).
//!
//! It is in shared memory, because an execution that allocated for it would differ from its replay.

use std::ops::Range;

use crate::random::mix;

/// The number of resources in the list, and the number after which only other kinds than files are added.
const USES_MAX: usize = 384;
const FILES_MAX: usize = 256;
/// The number of bytes that are kept of a name, from its end.
const NAME_BYTES_MAX: usize = 256;
/// The number of allocations that are known to belong to a static.
const BLOCKS_MAX: usize = 1_024;

/// The kind of a resource.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub(crate) enum ResourceKind {
    Static,
    Variable,
    /// The current directory.
    Directory,
    File,
    /// A file by its path in the executions' private `TMPDIR`.
    TemporaryFile,
    /// A program that the test has not started, by its address.
    Server,
}

/// The effect of one use of a resource.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Effect {
    Reads,
    /// The use adds or subtracts, as with a counter.
    Counts,
    Writes,
    Unlocks,
}

/// All uses of one resource.
pub(crate) struct Used {
    pub(crate) kind: ResourceKind,
    /// The address of a static in the binary's file, or else a hash of the kind and the name.
    pub(crate) key: u64,
    name: [u8; NAME_BYTES_MAX],
    name_length: usize,
    pub(crate) is_read: bool,
    pub(crate) is_counted: bool,
    pub(crate) is_written: bool,
    pub(crate) n_unlocks: u32,
}

/// Memory that the initialiser of the static at `owner` has allocated.
#[derive(Clone, Copy)]
struct Block {
    start: usize,
    end: usize,
    owner: usize,
}

/// The resources, in the order of their first uses.
pub(crate) struct Uses {
    pub(crate) is_on: bool,
    /// `true` if a resource found no room.
    pub(crate) is_cut: bool,
    /// The addresses of the binary's writable data, and the amount by which they exceed those in its file.
    pub(crate) data: Range<usize>,
    pub(crate) base: usize,
    /// The id of the process that has used the files, or 0 if no hook has seen a use.
    pub(crate) process: u32,
    /// The static whose `Once` was looked at last.
    pub(crate) last_once: usize,
    n_used: usize,
    used: [Used; USES_MAX],
    n_blocks: usize,
    /// The blocks, sorted by address.
    blocks: [Block; BLOCKS_MAX],
}

impl Used {
    pub(crate) fn name(&self) -> String {
        String::from_utf8_lossy(&self.name[..self.name_length]).into_owned()
    }
}

impl Uses {
    pub(crate) fn all(&self) -> &[Used] {
        &self.used[..self.n_used]
    }

    /// Returns the address of the static that has or owns the memory at `address`.
    pub(crate) fn static_at(&self, address: usize) -> Option<usize> {
        if self.data.contains(&address) {
            return Some(address);
        }
        let blocks = &self.blocks[..self.n_blocks];
        let block = blocks.get(blocks.partition_point(|block| block.end <= address))?;
        (block.start <= address).then_some(block.owner)
    }

    /// Notes new memory. The blocks that it overlaps have been freed.
    pub(crate) fn allocate(&mut self, Range { start, end }: Range<usize>, owner: Option<usize>) {
        let blocks = &self.blocks[..self.n_blocks];
        let first = blocks.partition_point(|block| block.end <= start);
        let after = blocks.partition_point(|block| block.start < end);
        self.is_cut |= owner.is_some() && self.n_blocks == BLOCKS_MAX;
        let owner = owner.filter(|_| self.n_blocks < BLOCKS_MAX);
        let new_after = first + usize::from(owner.is_some());
        if new_after != after {
            self.blocks.copy_within(after..self.n_blocks, new_after);
            self.n_blocks = self.n_blocks + new_after - after;
        }
        if let Some(owner) = owner {
            self.blocks[first] = Block { start, end, owner };
        }
    }

    pub(crate) fn add_static(&mut self, address: usize, effect: Effect) {
        self.add(
            ResourceKind::Static,
            (address - self.base) as u64,
            b"",
            effect,
        );
    }

    pub(crate) fn add_named(&mut self, kind: ResourceKind, name: &[u8], effect: Effect) {
        let key = name
            .iter()
            .fold(kind as u64, |hash, byte| mix(hash, (*byte).into()));
        self.add(kind, key, kept_part(name), effect);
    }

    fn add(&mut self, kind: ResourceKind, key: u64, name: &[u8], effect: Effect) {
        let known = self.all().iter().position(|used| used.key == key);
        let room = match kind {
            ResourceKind::File | ResourceKind::TemporaryFile => FILES_MAX,
            _ => USES_MAX,
        };
        if known.is_none() && self.n_used >= room {
            self.is_cut = true;
            return;
        }
        let used = &mut self.used[known.unwrap_or(self.n_used)];
        if known.is_none() {
            self.n_used += 1;
            (used.kind, used.key, used.name_length) = (kind, key, name.len());
            used.name[..name.len()].copy_from_slice(name);
        }
        match effect {
            Effect::Reads => used.is_read = true,
            Effect::Counts => used.is_counted = true,
            Effect::Writes => used.is_written = true,
            Effect::Unlocks => used.n_unlocks = used.n_unlocks.saturating_add(1),
        }
    }
}

/// Returns a name as [`Used::name`] would.
pub(crate) fn name_in_list(name: &[u8]) -> String {
    String::from_utf8_lossy(kept_part(name)).into_owned()
}

fn kept_part(name: &[u8]) -> &[u8] {
    &name[name.len().saturating_sub(NAME_BYTES_MAX)..]
}
