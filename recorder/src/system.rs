//! The runtime's calls of the C library: for the exit, forks and signals.

use std::ffi::c_int;
use std::sync::atomic::AtomicBool;

/// `true` in a forked child, which records nothing: a thread that it lacks may hold the runtime's locks.
pub(crate) static IS_FORKED: AtomicBool = AtomicBool::new(false);
pub(crate) static IS_SIGNALLED: AtomicBool = AtomicBool::new(false);

pub(crate) fn at_exit(handler: extern "C" fn()) {
    extern "C" {
        fn atexit(handler: extern "C" fn()) -> c_int;
    }
    // SAFETY: the handler is a safe function.
    unsafe { atexit(handler) };
}

#[cfg(unix)]
pub(crate) mod unix {
    use std::ffi::c_int;
    use std::ptr::{null, null_mut};
    use std::sync::atomic::Ordering::Relaxed;

    /// Room for any `sigset_t` or `struct sigaction`.
    type Buffer = [u64; 32];
    type Handler = Option<extern "C" fn()>;

    const SIGQUIT: c_int = 3;
    const SIG_IGN: usize = 1;
    const IS_LINUX: bool = cfg!(any(target_os = "linux", target_os = "android"));
    const IS_MIPS: bool = cfg!(any(target_arch = "mips", target_arch = "mips64"));
    const SIG_SETMASK: c_int = match IS_LINUX && !IS_MIPS {
        true if cfg!(target_arch = "sparc64") => 4,
        true => 2,
        false => 3,
    };

    extern "C" {
        fn pthread_atfork(before: Handler, parent: Handler, child: Handler) -> c_int;
        fn pthread_sigmask(how: c_int, new: *const Buffer, old: *mut Buffer) -> c_int;
        fn sigaction(number: c_int, new: *const Buffer, old: *mut Buffer) -> c_int;
        fn sigfillset(set: *mut Buffer) -> c_int;
        fn signal(number: c_int, handler: extern "C" fn(c_int)) -> usize;
    }

    /// Blocks all signals until it is dropped. A thread that starts meanwhile takes none of the
    /// program's signals.
    pub(crate) struct BlockedSignals(Buffer);

    impl BlockedSignals {
        pub(crate) fn new() -> BlockedSignals {
            let (mut all, mut before) = ([0; 32], [0; 32]);
            // SAFETY: both buffers are large enough.
            unsafe {
                sigfillset(&mut all);
                pthread_sigmask(SIG_SETMASK, &all, &mut before);
            }
            BlockedSignals(before)
        }
    }

    impl Drop for BlockedSignals {
        fn drop(&mut self) {
            // SAFETY: the buffer has the thread's earlier mask.
            unsafe { pthread_sigmask(SIG_SETMASK, &self.0, null_mut()) };
        }
    }

    pub(crate) fn notice_forks() {
        extern "C" fn in_child() {
            super::IS_FORKED.store(true, Relaxed);
        }
        // SAFETY: the handler only sets an atomic.
        unsafe { pthread_atfork(None, None, Some(in_child)) };
    }

    /// Handles SIGQUIT, unless the program does.
    pub(crate) fn catch_quit() {
        extern "C" fn on_quit(_: c_int) {
            super::IS_SIGNALLED.store(true, Relaxed);
        }
        let mut before = [0; 32];
        // SAFETY: the buffer is large enough, and the handler only sets an atomic.
        unsafe {
            sigaction(SIGQUIT, null(), &mut before);
            if signal(SIGQUIT, on_quit) > SIG_IGN {
                sigaction(SIGQUIT, &before, null_mut());
            }
        }
    }
}
