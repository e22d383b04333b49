//! The block of memory in which a thread has the program's thread-locals (Drepper, "ELF Handling For
//! Thread-Local Storage").

use std::ops::Range;

use super::c;
use super::process::segments;

/// The number of the module that the program itself is.
const PROGRAM_MODULE: usize = 1;

/// One thread's block. It lasts as long as the execution, whose threads are never released.
#[derive(Clone, Copy)]
pub(crate) struct ThreadLocals {
    start: usize,
    len: usize,
}

impl ThreadLocals {
    /// Returns the block of the calling thread, if the program has thread-locals.
    pub(crate) fn current() -> Option<ThreadLocals> {
        let (_, headers) = segments()?;
        let segment = headers.iter().find(|it| it.p_type == c::PT_TLS)?;
        // SAFETY: the program has such a segment, so it is the first module.
        let start = unsafe { c::__tls_get_addr(&[PROGRAM_MODULE, 0]) };
        Some(ThreadLocals {
            start: start as usize,
            len: segment.p_memsz as usize,
        })
    }

    /// Exchanges one variable with that of another thread. Each value so keeps a single owner.
    pub(crate) fn swap(self, other: ThreadLocals, variable: Range<usize>) {
        for offset in self.clamp(variable) {
            let [own, other] = [self, other].map(|block| (block.start + offset) as *mut u8);
            // SAFETY: both bytes are in their blocks, and no other thread runs.
            unsafe { own.swap(other) };
        }
    }

    /// Returns the content of a variable. Its last word is filled up with zeros.
    pub(crate) fn words(self, variable: Range<usize>) -> impl Iterator<Item = usize> {
        let Range { start, end } = self.clamp(variable);
        (start..end).step_by(size_of::<usize>()).map(move |word| {
            usize::from_ne_bytes(std::array::from_fn(|idx| match word + idx < end {
                // SAFETY: the byte is in the block, all of which the loader has initialised.
                true => unsafe { ((self.start + word + idx) as *const u8).read_volatile() },
                false => 0,
            }))
        })
    }

    fn clamp(self, variable: Range<usize>) -> Range<usize> {
        variable.start..variable.end.min(self.len)
    }
}
