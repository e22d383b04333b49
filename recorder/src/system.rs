//! The runtime's calls of the C library: for the exit, processor time, forks and signals.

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

/// Changes the exit code from within an exit handler. Only glibc allows a second exit(3), and then runs the other handlers.
pub(crate) fn exit_from_handler(code: c_int) -> ! {
    extern "C" {
        fn exit(code: c_int) -> !;
    }
    if cfg!(all(target_os = "linux", target_env = "gnu")) {
        // SAFETY: this is the thread that is exiting already.
        unsafe { exit(code) }
    }
    exit_at_once(code)
}

/// Ends the process without its exit handlers, which may wait for a lock; see _exit(2).
pub(crate) fn exit_at_once(code: c_int) -> ! {
    extern "C" {
        fn _exit(code: c_int) -> !;
    }
    // SAFETY: the function has no precondition.
    unsafe { _exit(code) }
}

/// Returns the processor time of all threads. It wraps, so only a difference has a meaning.
#[cfg(not(windows))]
pub(crate) fn processor_time_us() -> Option<u32> {
    extern "C" {
        fn clock() -> std::ffi::c_long;
    }
    // XSI fixes the unit at a microsecond (clock(3)), but the BSDs have others.
    if !cfg!(any(target_os = "linux", target_vendor = "apple")) {
        return None;
    }
    // SAFETY: the function has no precondition.
    let time = unsafe { clock() };
    (time != -1).then_some(time as u32)
}

#[cfg(windows)]
pub(crate) fn processor_time_us() -> Option<u32> {
    #[link(name = "kernel32")]
    extern "system" {
        fn GetCurrentProcess() -> isize;
        fn GetProcessTimes(
            process: isize,
            creation: &mut u64,
            exit: &mut u64,
            kernel: &mut u64,
            user: &mut u64,
        ) -> c_int;
    }
    let mut kernel = 0;
    let mut user = 0;
    // SAFETY: a `FILETIME` fits a `u64`. Its unit is 100 ns.
    let result =
        unsafe { GetProcessTimes(GetCurrentProcess(), &mut 0, &mut 0, &mut kernel, &mut user) };
    (result != 0).then_some(((kernel + user) / 10) as u32)
}

#[cfg(unix)]
pub(crate) mod unix {
    use std::collections::BTreeSet;
    use std::ffi::c_int;
    use std::os::unix::thread::RawPthread;
    use std::ptr::{null, null_mut};
    use std::sync::Mutex;
    use std::sync::atomic::Ordering::Relaxed;

    use crate::locked;

    /// Room for any `sigset_t` or `struct sigaction`.
    type Buffer = [u64; 32];
    type Handler = Option<extern "C" fn()>;

    const SIGQUIT: c_int = 3;
    const SIG_IGN: usize = 1;
    const IS_LINUX: bool = cfg!(any(target_os = "linux", target_os = "android"));
    const IS_MIPS: bool = cfg!(any(target_arch = "mips", target_arch = "mips64"));
    const SIG_SETMASK: c_int = if !IS_LINUX || IS_MIPS {
        3
    } else if cfg!(target_arch = "sparc64") {
        4
    } else {
        2
    };

    /// The live threads that can be interrupted. No lock comes after this one.
    static THREADS: Mutex<BTreeSet<RawPthread>> = Mutex::new(BTreeSet::new());

    extern "C" {
        fn pthread_atfork(before: Handler, parent: Handler, child: Handler) -> c_int;
        fn pthread_kill(thread: RawPthread, number: c_int) -> c_int;
        fn pthread_self() -> RawPthread;
        fn pthread_sigmask(how: c_int, new: *const Buffer, old: *mut Buffer) -> c_int;
        fn sigaction(number: c_int, new: *const Buffer, old: *mut Buffer) -> c_int;
        fn sigfillset(set: *mut Buffer) -> c_int;
        fn signal(number: c_int, handler: extern "C" fn(c_int)) -> usize;
    }

    /// Blocks all signals until it is dropped. A thread that starts meanwhile takes none of the
    /// program's signals, because it inherits the mask (pthread_sigmask(3)).
    pub(crate) struct BlockedSignals(Buffer);

    impl BlockedSignals {
        pub(crate) fn new() -> BlockedSignals {
            let mut all = [0; 32];
            let mut before = [0; 32];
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

    /// A thread's entry in [`THREADS`].
    struct Registration(RawPthread);

    impl Registration {
        fn new() -> Registration {
            // SAFETY: the function has no precondition.
            let thread = unsafe { pthread_self() };
            locked(&THREADS).insert(thread);
            Registration(thread)
        }
    }

    impl Drop for Registration {
        fn drop(&mut self) {
            if !super::IS_FORKED.load(Relaxed) {
                crate::actor::unrecorded(|| _ = locked(&THREADS).remove(&self.0));
            }
        }
    }

    pub(crate) fn register_thread() {
        thread_local!(static REGISTRATION: Registration = Registration::new());
        let _ = REGISTRATION.try_with(|_| ());
    }

    /// Runs a signal handler on each registered thread.
    pub(crate) fn interrupt_threads(handler: extern "C" fn(c_int)) {
        // SAFETY: the handler has the signature that signal(2) asks for.
        unsafe { signal(SIGQUIT, handler) };
        for thread in locked(&THREADS).iter() {
            // SAFETY: pthread_kill(3) needs a live thread, and none can end while the set is locked.
            unsafe { pthread_kill(*thread, SIGQUIT) };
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
