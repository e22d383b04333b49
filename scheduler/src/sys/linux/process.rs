//! The running process: its code, stack, heap and signals.

use std::ffi::CStr;
use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;

use super::c::{self, c_int, c_void};

/// The number of a signal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Signal(pub(in crate::sys) c_int);

impl Signal {
    pub(crate) const ABORT: Signal = Signal(c::SIGABRT);
    pub(crate) const SEGMENTATION_FAULT: Signal = Signal(c::SIGSEGV);

    /// Returns the signal of a status that has no exit code.
    pub(crate) fn of(status: ExitStatus) -> Signal {
        Signal(status.signal().unwrap_or_default())
    }
}

impl std::fmt::Display for Signal {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.0.fmt(formatter)
    }
}

/// Ends the process without running its exit handlers.
pub(crate) fn exit(code: i32) -> ! {
    // SAFETY: `_exit` has no preconditions.
    unsafe { c::_exit(code) }
}

/// Returns the address of the program's entry point in memory (getauxval(3)).
pub(crate) fn entry_point() -> usize {
    // SAFETY: `getauxval` has no preconditions.
    unsafe { c::getauxval(c::AT_ENTRY) as usize }
}

/// Returns the amount by which the program's addresses exceed those in its file, and its segments (elf(5)).
pub(in crate::sys) fn segments() -> Option<(usize, &'static [c::Elf64_Phdr])> {
    // SAFETY: the kernel passes the address and number of the program headers (getauxval(3)).
    let headers: &[c::Elf64_Phdr] = unsafe {
        let first = c::getauxval(c::AT_PHDR) as *const _;
        std::slice::from_raw_parts(first, c::getauxval(c::AT_PHNUM) as usize)
    };
    let table = headers.iter().find(|header| header.p_type == c::PT_PHDR)?;
    Some((
        (headers.as_ptr() as usize).checked_sub(table.p_vaddr as usize)?,
        headers,
    ))
}

/// Returns that amount, and the addresses of the program's statics.
pub(crate) fn writable_data() -> Option<(usize, std::ops::Range<usize>)> {
    let (base, headers) = segments()?;
    let mut writable = headers
        .iter()
        .filter(|header| header.p_type == c::PT_LOAD && header.p_flags & c::PF_W != 0);
    let first = writable.next()?;
    let last = writable.next_back().unwrap_or(first);
    Some((
        base,
        base + first.p_vaddr as usize..base + (last.p_vaddr + last.p_memsz) as usize,
    ))
}

/// Returns `true` if this process has a handler for Ctrl-C or `SIGTERM` (proc_pid_status(5)).
pub(crate) fn handles_ending_signal() -> bool {
    const INTERRUPT_BIT: u64 = 1 << 1;
    const TERMINATE_BIT: u64 = 1 << 14;
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let caught = status
        .lines()
        .find_map(|line| u64::from_str_radix(line.strip_prefix("SigCgt:")?.trim(), 16).ok());
    caught.is_some_and(|signals| signals & (INTERRUPT_BIT | TERMINATE_BIT) != 0)
}

/// Gives the free pages of the heap back to the system.
pub(crate) fn trim_heap() {
    // SAFETY: `malloc_trim` has no preconditions.
    unsafe { c::malloc_trim(0) };
}

/// Makes a write to a pipe without readers fail, instead of ending the process (pipe(7)).
pub(crate) fn ignore_broken_pipes() {
    // SAFETY: no handler is installed.
    unsafe { c::signal(c::SIGPIPE, c::SIG_IGN) };
}

/// Returns the name of the exported symbol at an address, or else that of its shared library.
pub(crate) fn dynamic_symbol_at(address: usize) -> Option<String> {
    // SAFETY: zero bytes are a valid `Dl_info`. dladdr(3) only compares the address with those of
    // the loaded files, and the names that it stores are null or C strings.
    unsafe {
        let mut info: c::Dl_info = std::mem::zeroed();
        c::dladdr(address as *const c_void, &raw mut info);
        let name = [info.dli_sname, info.dli_fname]
            .into_iter()
            .find(|name| !name.is_null())?;
        Some(CStr::from_ptr(name).to_string_lossy().into_owned())
    }
}

/// Fills `frames` with the calling thread's return addresses, innermost first, and returns their
/// number. It is inlined so that it adds no frame.
#[inline(always)]
pub(crate) fn backtrace(frames: &mut [usize]) -> usize {
    let capacity = frames.len();
    let mut unfilled = frames.iter_mut();
    // SAFETY: `add_frame` expects this iterator, which outlives the call.
    unsafe { c::_Unwind_Backtrace(add_frame, (&raw mut unfilled).cast()) };
    capacity - unfilled.len()
}

/// Stores one return address for [`backtrace`]. A result other than 0 ends the trace.
unsafe extern "C" fn add_frame(frame: *mut c_void, unfilled: *mut c_void) -> c_int {
    // SAFETY: the unwinder passes on the argument that `backtrace` gave it.
    let unfilled = unsafe { &mut *unfilled.cast::<std::slice::IterMut<'_, usize>>() };
    let Some(slot) = unfilled.next() else {
        return 1;
    };
    // SAFETY: the unwinder passes its current frame.
    *slot = unsafe { c::_Unwind_GetIP(frame) };
    0
}
