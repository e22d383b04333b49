//! The shared memory through which the test's process asks the supervisor. A socket would take a
//! descriptor, which the test could notice or close.

use std::cell::UnsafeCell;
use std::ops::{Deref, DerefMut};
use std::os::unix::ffi::OsStrExt;
use std::path::PathBuf;
use std::sync::atomic::Ordering::{AcqRel, Acquire, Release};
use std::sync::atomic::{AtomicBool, AtomicI32, AtomicU32, AtomicU64, AtomicUsize};

use crate::private_copy::{Identity, Intent};
use crate::sys::footprint::c;
use crate::sys::linux::kernel::{self, Errno, Result};

/// The length of the longest path, with its null byte (`PATH_MAX`).
pub(super) const PATH_BYTES: usize = 4_096;
/// The number of calls that can be under way at once.
const N_SLOTS: usize = 32;
const OWN_NAME_BYTES: usize = 8 << 10;
const N_INODE_WORDS: usize = 256;
/// The time after which a waiting process looks whether the supervisor is still there.
const TIMEOUT_NS: u64 = 2 * c::SECOND_NS;

const FREE: u32 = 0;
const TAKEN: u32 = 1;
const ASKED: u32 = 2;
const ANSWERED: u32 = 3;

/// The shared memory. Zero bytes are a valid value.
#[repr(C)]
pub(super) struct Mailbox {
    /// A futex, which counts the questions.
    doorbell: AtomicU32,
    pub(super) supervisor: AtomicI32,
    /// The process that a stop must end, once that has asked something.
    pub(super) test_process: AtomicI32,
    /// `true` if any path may need a redirection, whatever its text.
    pub(super) is_diverting: AtomicBool,
    /// `true` if no path is known to lead to one of the test's own files.
    pub(super) is_exposed: AtomicBool,
    /// The number of bytes in `own_names`, which only grows during an execution.
    n_own_name_bytes: AtomicUsize,
    /// `true` if the test's own process is traced too.
    pub(super) traces_executions: AtomicBool,
    /// The traced processes that a signal has stopped. They look like those that wait for the tracer.
    pub(super) suspended: [AtomicI32; 16],
    /// A Bloom filter of the inodes that have another identity.
    inodes: [AtomicU64; N_INODE_WORDS],
    states: [AtomicU32; N_SLOTS],
    /// The paths of [`Root`]. The supervisor writes them before any test runs.
    roots: UnsafeCell<Texts>,
    /// Pairs of C strings: a name of the test's own files, and its private path.
    own_names: UnsafeCell<[u8; OWN_NAME_BYTES]>,
    messages: [UnsafeCell<Message>; N_SLOTS],
}

// SAFETY: a message belongs to the side that its state names, and other bytes are read only once they are written.
unsafe impl Sync for Mailbox {}

/// A directory that the test's process must recognise.
#[derive(Clone, Copy)]
pub(super) enum Root {
    /// `TMPDIR`, as the environment has it and as the kernel names it.
    Temporary,
    CanonicalTemporary,
    Project,
    Target,
    /// The directory of the private files beside `TMPDIR`.
    Store,
}

/// A question, and then its answer.
#[repr(C)]
pub(super) struct Message {
    pub(super) question: Question,
    pub(super) process: i32,
    /// The processor on which the asker sleeps until it has the answer.
    pub(super) processor: usize,
    /// The error in the answer, or 0.
    pub(super) errno: i32,
    pub(super) texts: Texts,
}

/// A question. A path is given as two texts: the name of its directory, and the path itself.
#[derive(Clone, Copy)]
#[repr(u8)]
pub(super) enum Question {
    /// Asks for the replacements of paths with these intents, which follow a link or not. An empty text in
    /// the answer stands for none.
    Redirect([Option<(Intent, bool)>; 2]),
    /// Asks for the absolute path under which the test knows a file.
    Name { follows: bool, must_exist: bool },
    /// Asks for the identity to show, which the answer has in the same place.
    Identity(Identity),
    /// Asks for the path that the test gave for the socket in the text.
    SocketName,
    /// Asks to trace this thread, and all that it starts.
    Trace(i32),
    /// Ends the execution, because a process cannot be traced after an error with this number.
    Untraceable(i32),
    /// Has this execution made again, and all be traced, because the test loads a library of its own.
    LoadsLibrary,
    /// Tells of a connection to an abstract Unix socket. Its owner is not looked up, so it counts as a server.
    AbstractPeer,
    /// Ends the execution, because it has such a library and cannot be traced.
    UntraceableLibrary,
    /// Asks whether this socket may be connected to the address.
    Peer(i32, std::net::SocketAddr),
    /// Asks whether a socket may be bound to this port.
    Port(u16),
    /// The same for the abstract address in the text.
    AbstractName,
}

/// C strings, one after the other.
#[repr(C)]
pub(super) struct Texts {
    length: usize,
    bytes: [u8; 5 * PATH_BYTES],
}

/// A message that belongs to the asking side.
pub(super) struct Slot {
    mailbox: &'static Mailbox,
    slot_idx: usize,
}

impl Mailbox {
    /// Maps a mailbox that stays shared across a fork.
    pub(super) fn map() -> Option<&'static Mailbox> {
        let (access, flags) = (
            c::PROT_READ | c::PROT_WRITE,
            c::MAP_SHARED | c::MAP_ANONYMOUS,
        );
        // SAFETY: the kernel chooses an unused address, and the zeroed mapping is never removed.
        unsafe {
            let start = c::mmap(
                std::ptr::null_mut(),
                size_of::<Mailbox>(),
                access,
                flags,
                -1,
                0,
            );
            (start != c::MAP_FAILED).then(|| &*start.cast())
        }
    }

    /// # Safety
    /// No process may be using the mailbox yet.
    pub(super) unsafe fn set_roots(&self, roots: [&[u8]; 5]) {
        for root in roots {
            // SAFETY: the caller guarantees the exclusive access. A root is a path, so it fits.
            let _ = unsafe { &mut *self.roots.get() }.push(root);
        }
    }

    pub(super) fn root(&self, root: Root) -> &[u8] {
        // SAFETY: nothing writes them any more.
        unsafe { &*self.roots.get() }.get(root as usize)
    }

    /// Shares the names that have been added to a list since the last call, as far as there is room.
    ///
    /// # Safety
    /// No other thread may call this at the same time.
    pub(super) unsafe fn share_own_names(&self, names: &[(PathBuf, PathBuf)]) {
        let (start, mut end) = (self.own_names.get().cast::<u8>(), 0);
        for (name, path) in names {
            let texts = [name, path].map(|text| text.as_os_str().as_bytes());
            let offset = end;
            end += texts[0].len() + texts[1].len() + 2;
            if end <= OWN_NAME_BYTES && offset == self.n_own_name_bytes.load(Acquire) {
                let bytes = [texts[0], b"\0", texts[1], b"\0"].concat();
                // SAFETY: the bytes fit, and nobody reads beyond the length.
                unsafe { start.add(offset).copy_from(bytes.as_ptr(), bytes.len()) };
                self.n_own_name_bytes.store(end, Release);
            }
        }
        if names.is_empty() {
            self.n_own_name_bytes.store(0, Release);
        }
    }

    /// Returns the names at and below which all files are the test's own, each with its private path.
    pub(super) fn own_names(&self) -> impl Iterator<Item = (&[u8], &[u8])> {
        let length = self.n_own_name_bytes.load(Acquire);
        // SAFETY: these bytes stay as they are until the execution has ended.
        let bytes =
            unsafe { std::slice::from_raw_parts(self.own_names.get().cast::<u8>(), length) };
        let mut texts = bytes.split(|byte| *byte == 0);
        std::iter::from_fn(move || texts.next().zip(texts.next()))
    }

    pub(super) fn add_inode(&self, inode: u64) {
        self.inodes[(inode / 64) as usize % N_INODE_WORDS].fetch_or(1 << (inode % 64), AcqRel);
    }

    pub(super) fn may_have_inode(&self, inode: u64) -> bool {
        self.inodes[(inode / 64) as usize % N_INODE_WORDS].load(Acquire) & 1 << (inode % 64) != 0
    }

    /// Waits for a free message, and empties it.
    pub(super) fn take(&'static self) -> Slot {
        loop {
            let is_taken =
                |state: &AtomicU32| state.compare_exchange(FREE, TAKEN, AcqRel, Acquire).is_ok();
            if let Some(slot_idx) = self.states.iter().position(is_taken) {
                let mut slot = Slot {
                    mailbox: self,
                    slot_idx,
                };
                slot.texts.clear();
                return slot;
            }
            kernel::yield_processor();
        }
    }

    /// Returns a number that each new question changes.
    pub(super) fn n_rings(&self) -> u32 {
        self.doorbell.load(Acquire)
    }

    /// Waits until there may be a question, after `n_rings` were seen.
    pub(super) fn await_question(&self, n_rings: u32) {
        let _ = futex(&self.doorbell, c::FUTEX_WAIT, n_rings, 0);
    }

    pub(super) fn has_question(&self) -> bool {
        self.states.iter().any(|state| state.load(Acquire) == ASKED)
    }

    /// Answers one open question. Returns the futex on which its asker waits.
    ///
    /// # Safety
    /// No other thread may answer, or free the messages, at the same time.
    pub(super) unsafe fn answer(&self, answer: impl FnOnce(&mut Message)) -> Option<Asker<'_>> {
        let slot_idx = self
            .states
            .iter()
            .position(|state| state.load(Acquire) == ASKED)?;
        // SAFETY: the asker does not touch its message in this state.
        answer(unsafe { &mut *self.messages[slot_idx].get() });
        self.states[slot_idx].store(ANSWERED, Release);
        Some(Asker(&self.states[slot_idx]))
    }

    /// Frees the messages of an execution whose processes have ended.
    pub(super) fn free_all(&self) {
        self.states
            .iter()
            .for_each(|state| state.store(FREE, Release));
        self.suspended
            .iter()
            .for_each(|process| process.store(0, Release));
        self.test_process.store(0, Release);
    }
}

/// A thread whose question has been answered.
pub(super) struct Asker<'a>(&'a AtomicU32);

impl Asker<'_> {
    pub(super) fn wake(self) {
        let _ = futex(self.0, c::FUTEX_WAKE, 1, 0);
    }
}

impl Slot {
    /// Asks a question about the texts, and waits for the answer.
    pub(super) fn ask(&mut self, question: Question) -> Result<()> {
        let (mailbox, state) = (self.mailbox, &self.mailbox.states[self.slot_idx]);
        (self.question, self.process) = (question, std::process::id() as i32);
        self.processor = kernel::current_processor().unwrap_or(usize::MAX);
        state.store(ASKED, Release);
        mailbox.doorbell.fetch_add(1, AcqRel);
        let _ = futex(&mailbox.doorbell, c::FUTEX_WAKE, 1, 0);

        let timeout = c::timespec::from_ns(TIMEOUT_NS);
        while state.load(Acquire) == ASKED {
            let result = futex(state, c::FUTEX_WAIT, ASKED, (&raw const timeout) as usize);
            if result == Err(Errno(c::ETIMEDOUT))
                && !kernel::has_process(mailbox.supervisor.load(Acquire))
            {
                crate::sys::exit(1);
            }
        }
        match self.errno {
            0 => Ok(()),
            errno => Err(Errno(errno)),
        }
    }
}

impl Deref for Slot {
    type Target = Message;

    fn deref(&self) -> &Message {
        // SAFETY: the supervisor touches the message only while `ask` borrows the slot.
        unsafe { &*self.mailbox.messages[self.slot_idx].get() }
    }
}

impl DerefMut for Slot {
    fn deref_mut(&mut self) -> &mut Message {
        // SAFETY: as above.
        unsafe { &mut *self.mailbox.messages[self.slot_idx].get() }
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        self.mailbox.states[self.slot_idx].store(FREE, Release);
    }
}

impl Texts {
    pub(super) fn clear(&mut self) {
        self.length = 0;
    }

    pub(super) fn push(&mut self, text: &[u8]) -> Result<()> {
        self.push_with(|room| {
            room.get_mut(..text.len())
                .ok_or(Errno(c::ENAMETOOLONG))?
                .copy_from_slice(text);
            Ok(text.len())
        })
    }

    /// Adds the text that `fill` writes into the room for a path. It returns the text's length.
    pub(super) fn push_with(&mut self, fill: impl FnOnce(&mut [u8]) -> Result) -> Result<()> {
        let room = self.bytes.get_mut(self.length..self.length + PATH_BYTES);
        let room = room.ok_or(Errno(c::ENAMETOOLONG))?;
        let length = fill(room)?;
        *room.get_mut(length).ok_or(Errno(c::ENAMETOOLONG))? = 0;
        self.length += length + 1;
        Ok(())
    }

    /// Returns a text, which a null byte follows. One that was never added is empty.
    pub(super) fn get(&self, text_idx: usize) -> &[u8] {
        self.bytes[..self.length]
            .split(|byte| *byte == 0)
            .nth(text_idx)
            .unwrap_or_default()
    }
}

fn futex(word: &AtomicU32, operation: i32, value: u32, timeout: usize) -> Result {
    // SAFETY: the word is borrowed for the call, and the timeout is null or the caller's local variable.
    unsafe {
        kernel::call(
            c::SYS_futex,
            [
                word.as_ptr() as usize,
                operation as usize,
                value as usize,
                timeout,
            ],
        )
    }
}
