//! The means of a user's replay: backtraces, a stream of events, and the run under a debugger.
//!
//! A debugger follows the process that it has started. So there, that process is the execution, and
//! its child only plans it and copies its output. The execution's heap and descriptors are those of
//! any other, and it takes the same steps.

use std::ffi::CStr;
use std::fs::File;
use std::io::Write;
use std::os::fd::AsRawFd;
use std::os::unix::fs::FileExt;
use std::os::unix::process::parent_id;
use std::sync::atomic::Ordering;

use super::{c, kernel};
use crate::shared::{Backtraces, Event, Shared};

/// The variable of the environment that is set under a debugger.
const DEBUGGER: &CStr = c"INTERLOCK_OVERLAY_DEBUGGER";
/// The pause between two looks at the output of a debugged execution.
const COPY_INTERVAL_MS: i32 = 5;

/// The events of a running execution, as the search reads them.
pub(crate) struct EventStream(pub(super) *mut Shared);

impl EventStream {
    /// Calls `read` if the execution waits with a full buffer, and then lets it go on.
    pub(crate) fn drain(&self, read: impl FnOnce(&[Event])) {
        // SAFETY: the mapping is never removed, and nothing writes to it while the flag is set.
        unsafe {
            if (*self.0).is_full.load(Ordering::Acquire) {
                read(&(*self.0).events);
                (*self.0).is_full.store(false, Ordering::Release);
            }
        }
    }
}

/// Turns on the backtraces of an execution.
///
/// # Safety
/// The process must have only one thread.
pub(crate) unsafe fn set_backtraces(backtraces: Backtraces) {
    let entry = match backtraces {
        Backtraces::Off => return,
        Backtraces::Short => c"RUST_BACKTRACE=1",
        Backtraces::Full => c"RUST_BACKTRACE=full",
    };
    // SAFETY: the string is static, and is only read. Unlike `setenv`, putenv(3) makes no copy, which
    // would move the test's addresses.
    unsafe { c::putenv(entry.as_ptr().cast_mut()) };
}

pub(super) fn is_debugged() -> bool {
    // SAFETY: the name is a C string.
    !unsafe { c::getenv(DEBUGGER.as_ptr()) }.is_null()
}

/// Gives the execution the empty input that it has under the runner.
pub(super) fn close_input() {
    if let Ok(empty) = File::open("/dev/null") {
        // SAFETY: nothing has used the standard input yet.
        unsafe { c::dup2(empty.as_raw_fd(), 0) };
    }
}

/// Copies the parent's output to the terminal until the parent has ended.
pub(super) fn copy_output(output: &File, parent: u32) {
    // Ctrl-C is meant for the debugger.
    // SAFETY: the call takes no pointer.
    unsafe { c::setpgid(0, 0) };
    super::process::ignore_broken_pipes();
    let mut buffer = [0; 8_192];
    let mut offset = 0;
    loop {
        let has_ended = parent_id() != parent;
        while let Ok(n_bytes @ 1..) = output.read_at(&mut buffer, offset) {
            offset += n_bytes as u64;
            // The session goes on without its output.
            let _ = std::io::stderr().write_all(&buffer[..n_bytes]);
        }
        if has_ended {
            return;
        }
        kernel::poll(&mut [], COPY_INTERVAL_MS);
    }
}

/// Defines functions that exist only for breakpoints (`model-runner/src/run/replay.gdb`).
macro_rules! breakpoints {
    ($($(#[$attribute:meta])* $name:ident,)*) => {$(
        $(#[$attribute])*
        #[unsafe(no_mangle)]
        #[inline(never)]
        pub(crate) extern "C" fn $name() {
            // This keeps the compiler from dropping the calls, and from merging the functions.
            std::hint::black_box(stringify!($name));
        }
    )*};
}

breakpoints! {
    /// Marks that the calling thread panics.
    interlock_panic,
    /// Marks that the calling thread closes a cycle of waits.
    interlock_deadlock,
    /// Marks that the scheduler gives the execution up.
    interlock_hang,
    /// Marks that a fault is injected into the calling thread.
    interlock_fault,
}
