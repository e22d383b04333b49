//! The program's memory, such as that behind a system call's pointers. A bad pointer gives `EFAULT`, as it does in the kernel.

use std::ops::Range;

use super::c::{self, timespec};
use super::kernel::{self, Errno, Result};
use super::pages::PAGE_BYTES;

/// A reader of memory that may have been unmapped. It must not outlive the thread's turn.
#[derive(Default)]
pub(crate) struct Reader {
    readable_page: Option<usize>,
}

impl Reader {
    /// Visits the aligned words that overlap a range, up to the first that cannot be read.
    pub(crate) fn read(&mut self, range: Range<usize>, mut visit: impl FnMut(usize)) {
        let start = range.start & !(align_of::<usize>() - 1);
        for address in (start..range.end).step_by(size_of::<usize>()) {
            let page = Some(address / PAGE_BYTES);
            if page != self.readable_page && check_readable(address).is_err() {
                return;
            }
            self.readable_page = page;
            // SAFETY: the word is aligned and mapped, and no other thread runs.
            visit(unsafe { (address as *const usize).read_volatile() });
        }
    }
}

/// Fails unless the byte at an address can be read.
pub(crate) fn check_readable(address: usize) -> Result<()> {
    if is_on_stack_page(address) {
        return Ok(());
    }
    let word = address & !(align_of::<u32>() - 1);
    let operation = (c::FUTEX_CMP_REQUEUE | c::FUTEX_PRIVATE_FLAG) as usize;
    // SAFETY: with counts of zero, this operation of futex(2) only compares the word.
    match unsafe { kernel::call(c::SYS_futex, [word, operation, 0, 0, word, 0]) } {
        Err(Errno(c::EFAULT)) => Err(Errno(c::EFAULT)),
        _ => Ok(()),
    }
}

/// Returns the nanoseconds of the `timespec` at an address.
///
/// # Safety
/// If the memory is mapped, it must be initialised, and no other thread may change it.
pub(crate) unsafe fn read_time_ns(address: usize) -> Result<u64> {
    check_readable(address)?;
    let last = address + size_of::<timespec>() - 1;
    if last / PAGE_BYTES != address / PAGE_BYTES {
        check_readable(last)?;
    }
    // SAFETY: the memory is readable, and the caller guarantees the rest.
    let time = unsafe { (address as *const timespec).read_unaligned() };
    time.to_ns().ok_or(Errno(c::EINVAL))
}

/// Like [`read_time_ns`], but a null pointer gives `None`.
///
/// # Safety
/// As for [`read_time_ns`].
pub(crate) unsafe fn read_timeout_ns(address: usize) -> Result<Option<u64>> {
    if address == 0 {
        return Ok(None);
    }
    // SAFETY: the precondition is the same.
    unsafe { read_time_ns(address) }.map(Some)
}

/// Stores a `timespec` at an address.
///
/// # Safety
/// If the memory is writable, the caller must have the right to overwrite it.
pub(crate) unsafe fn write_time_ns(address: usize, time_ns: u64) -> Result<()> {
    let last = address.wrapping_add(size_of::<timespec>() - 1);
    // SAFETY: the memory is on the stack, or the kernel has just written a `timespec` to it.
    unsafe {
        if !is_on_stack_page(address) || !is_on_stack_page(last) {
            kernel::call(
                c::SYS_clock_gettime,
                [c::CLOCK_MONOTONIC_COARSE as usize, address],
            )?;
        }
        (address as *mut timespec).write_unaligned(timespec::from_ns(time_ns));
    }
    Ok(())
}

/// Returns `true` if an address shares its page with the running function's frame. Most times are
/// local variables of a near caller, and so need no system call.
fn is_on_stack_page(address: usize) -> bool {
    let local = 0_u8;
    address / PAGE_BYTES == (&raw const local).addr() / PAGE_BYTES
}
