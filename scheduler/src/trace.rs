//! The trace of a failure: the shared memory in which one replay logs who used and awaited what.
//!
//! The replay must not allocate for it. The scheduler shares the heap with the test, whose behaviour
//! may depend on addresses. All zero bytes are a valid value of each type.

use std::ops::Range;

use crate::random::mix;
use crate::shared::Actor;
use crate::trace_roles::Use;
use crate::waits::internal::Mode;

/// The number of entries of a trace.
pub(crate) const ENTRIES_MAX: usize = 1 << 20;
/// The number of nested calls that an entry keeps, and the same in a trace with details.
pub(crate) const N_INNER_CALLS: usize = 10;
const CALLS_MAX: usize = 30;
/// The number of bytes that are kept of the end of a file's name.
const NAME_BYTES_MAX: usize = 31;
/// The number of allocations that are known at a time. The wait for a further one has no peers.
const BLOCKS_MAX: usize = 1 << 14;

/// Return addresses in the code under test, from the innermost, as offsets into the code. The unused
/// ones are 0.
pub(crate) type Calls = [u32; CALLS_MAX];

/// A whole trace, with addresses for places. `search/trace` resolves it.
pub(crate) struct RawTrace {
    /// The address of the first byte of code.
    pub(crate) start_of_code: usize,
    /// The number of entries, including those that found no room.
    pub(crate) n_entries: usize,
    n_blocks: usize,
    entries: [Entry; ENTRIES_MAX],
    /// The allocations, sorted by address. No two overlap.
    blocks: [Block; BLOCKS_MAX],
    /// Only a trace with details has these two.
    pub(crate) turns: Log<Turn>,
    pub(crate) accesses: Log<Access>,
}

/// A list that counts the items for which it has no room.
pub(crate) struct Log<T> {
    n_items: usize,
    items: [T; 2 * ENTRIES_MAX],
}

/// The beginning of a thread's turn, with the numbers of decisions, entries and accesses so far.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Turn {
    pub(crate) thread: usize,
    pub(crate) n_decided: u64,
    pub(crate) n_entries: usize,
    pub(crate) n_accesses: usize,
}

/// An access to an atomic or a futex.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Access {
    /// The entry that began its operation.
    pub(crate) operation: u32,
    pub(crate) object: Object,
    pub(crate) writes: bool,
    pub(crate) before: u64,
    pub(crate) after: u64,
}

/// Something that a thread or task did.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Entry {
    pub(crate) kind: EntryKind,
    pub(crate) thread: usize,
    /// The task that the thread was polling, or 0.
    pub(crate) task: usize,
    /// The number of the running poll of a combinator, such as `select!`, or 0. The waits within one
    /// such poll last together.
    pub(crate) poll: u64,
    pub(crate) calls: Calls,
}

/// The kind of an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub(crate) enum EntryKind {
    Step,
    /// The beginning of a call whose allocations are kept.
    Make,
    /// The start of a thread, perhaps in the scope whose frame is at this address.
    Spawn {
        thread: usize,
        scope: Option<usize>,
    },
    /// The first poll of the task that this entry has made.
    Start {
        made: u32,
    },
    /// A call of `spawn_blocking`, and the start of a blocking task. Only faults of capacity need them.
    SpawnBlocking,
    RunBlocking,
    /// The end of a call, which began after `since` entries.
    Used {
        usage: Use,
        object: Object,
        since: u32,
    },
    Wait(Awaited),
    Acquire(usize, Mode),
    Convert(usize, Mode),
    Release(usize),
    /// A call has set `errno` to this value.
    FailedCall(i32),
    PassedError,
    Elapsed,
    Panic,
    Cancel,
    End,
    Detail(Detail),
}

/// An entry that only the story of a failure needs. A callee is an address within its function.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Detail {
    Operation {
        callee: usize,
    },
    Resume,
    /// The wait that follows is only a future of the code under test that keeps its waker.
    KeepWaker {
        callee: usize,
    },
    TimeOut,
    /// An executor has got `Pending`, after this poll of a future.
    Suspend {
        callee: usize,
    },
    /// The spawn of the task with this header.
    SpawnTask(Object),
    /// The poll of the task whose header has this address, or the start of a blocking one.
    Poll(usize),
    EndBlockingTask,
    /// The beginning of a poll of the joined future at this address, and the end of that poll.
    EnterBranch(usize),
    LeaveBranch {
        is_pending: bool,
    },
    /// The return of this thread's `join`.
    Joined(usize),
    Delay {
        ns: u64,
    },
    /// The fault with this index among the injected faults.
    Fault(usize),
    Io(Io),
    StartChild,
    /// A child process is running during the system call that follows.
    ChildRuns,
    /// The code under test reaches the data behind one of its guards.
    Borrow(Borrow),
}

/// The access to the data behind a guard.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Borrow {
    Shared,
    Mutable,
}

/// A system call on a file, or on a pipe or socket, which has no name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Io {
    pub(crate) verb: IoVerb,
    /// A hash of the file's path.
    pub(crate) identity: u64,
    /// The end of the file's name, padded with null bytes.
    pub(crate) name: [u8; NAME_BYTES_MAX],
}

/// The effect of an [`Io`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum IoVerb {
    Inspect,
    Open,
    Read,
    OpenToWrite,
    Create,
    Write,
    Replace,
    Remove,
}

/// The thing that a thread or task waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Awaited {
    Lock(usize, Mode),
    Join(Actor),
    Scope(usize),
    Signal(Use, Object),
    Timer,
    Descriptor,
    Child,
    /// The return of the library's function that contains this address.
    Function(usize),
    Unknown,
}

/// The identity of a lock, channel or the like.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Object {
    /// The address, or 0 for a channel, whose ends touch different atomics.
    pub(crate) address: usize,
    /// The entry that made its memory. It tells the objects apart that have one address in turn.
    pub(crate) made: Option<u32>,
}

/// The call that made an allocation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Origin {
    pub(crate) entry: u32,
    pub(crate) is_channel: bool,
}

#[derive(Clone, Copy)]
struct Block {
    start: usize,
    end: usize,
    origin: Origin,
}

impl Object {
    /// Returns the object that is known only by its address, as a lock is.
    pub(crate) fn at(address: usize) -> Object {
        Object {
            address,
            made: None,
        }
    }
}

impl Io {
    pub(crate) fn new(verb: IoVerb, path: &[u8]) -> Io {
        let whole = path.rsplit(|byte| *byte == b'/').next().unwrap_or(path);
        let end = &whole[whole.len().saturating_sub(NAME_BYTES_MAX)..];
        let mut name = [0; NAME_BYTES_MAX];
        name[..end.len()].copy_from_slice(end);
        if end.len() < whole.len() {
            name[..2].copy_from_slice(b"..");
        }
        Io {
            verb,
            identity: path.iter().fold(0, |hash, byte| mix(hash, (*byte).into())),
            name,
        }
    }

    pub(crate) fn file_name(&self) -> Option<String> {
        let name = String::from_utf8_lossy(&self.name);
        (self.name[0] != 0).then(|| name.trim_end_matches('\0').to_owned())
    }
}

impl<T> Log<T> {
    pub(crate) fn push(&mut self, item: T) {
        if let Some(slot) = self.items.get_mut(self.n_items) {
            *slot = item;
        }
        self.n_items += 1;
    }

    pub(crate) fn len(&self) -> usize {
        self.n_items
    }

    /// Returns the items, or `None` if some found no room.
    pub(crate) fn all(&self) -> Option<&[T]> {
        self.items.get(..self.n_items)
    }
}

impl RawTrace {
    pub(crate) fn begin(&mut self, start_of_code: usize) {
        self.start_of_code = start_of_code;
        self.n_entries = 0;
        self.n_blocks = 0;
        self.turns.n_items = 0;
        self.accesses.n_items = 0;
    }

    /// Returns the entries, or `None` if some found no room.
    pub(crate) fn entries(&self) -> Option<&[Entry]> {
        self.entries.get(..self.n_entries)
    }

    /// Adds an entry. Of the plain steps that an actor takes in a row, only the last is kept.
    pub(crate) fn push(&mut self, entry: Entry) {
        if entry.kind == EntryKind::Step
            && let Some([.., last]) = self.entries()
            && (last.kind, last.thread, last.task) == (entry.kind, entry.thread, entry.task)
        {
            self.n_entries -= 1;
        }
        if let Some(slot) = self.entries.get_mut(self.n_entries) {
            *slot = entry;
        }
        self.n_entries += 1;
    }

    /// Notes an allocation, which ends the earlier ones at its addresses.
    pub(crate) fn allocate(&mut self, Range { start, end }: Range<usize>, origin: Option<Origin>) {
        let blocks = &self.blocks[..self.n_blocks];
        let first = blocks.partition_point(|block| block.end <= start);
        let after = blocks.partition_point(|block| block.start < end);
        if first < after {
            self.blocks.copy_within(after..self.n_blocks, first);
            self.n_blocks -= after - first;
        }
        if let Some(origin) = origin
            && self.n_blocks < BLOCKS_MAX
        {
            self.blocks.copy_within(first..self.n_blocks, first + 1);
            self.blocks[first] = Block { start, end, origin };
            self.n_blocks += 1;
        }
    }

    pub(crate) fn origin_of(&self, address: usize) -> Option<Origin> {
        let blocks = &self.blocks[..self.n_blocks];
        let block = blocks.get(blocks.partition_point(|block| block.end <= address))?;
        (block.start <= address).then_some(block.origin)
    }
}
