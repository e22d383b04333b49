//! The hooks that start, name, signal and join threads.

use std::ffi::{CStr, c_char, c_int, c_void};
use std::sync::OnceLock;

use super::original::Original;
use super::traps;
use crate::execution::{self, Wait, step_if_due, with};
use crate::shared::Seen;
use crate::sys::linux::c::{self, pthread_attr_t, pthread_t};
use crate::sys::{Signal, carrier, running};
use crate::trace::Detail;

type StartFunction = unsafe extern "C" fn(*mut c_void) -> *mut c_void;

/// The number of rounds in which the C library runs the destructors of thread-specific values:
/// `PTHREAD_DESTRUCTOR_ITERATIONS` (pthread_key_create(3p)).
const DESTRUCTOR_ROUNDS: usize = 4;

/// The variable that is set if the user's profile is optimised (`model-runner/src/build/instrument`).
/// The test is not, so its threads get this many times the stack that they ask for, up to a limit.
const LARGE_STACKS_VARIABLE: &CStr = c"INTERLOCK_OVERLAY_LARGE_STACKS";
const STACK_FACTOR: usize = 16;
const STACK_BYTES_MAX: usize = 256 << 20;

/// The key of the thread-specific value whose destructor ends a thread.
static END_KEY: OnceLock<c::pthread_key_t> = OnceLock::new();

/// The argument of [`run_thread`].
struct Start {
    thread: usize,
    function: StartFunction,
    argument: *mut c_void,
}

/// The argument of [`run_foreign_thread`].
struct ForeignStart {
    function: StartFunction,
    argument: *mut c_void,
}

impl ForeignStart {
    fn leaked(function: StartFunction, argument: *mut c_void) -> *mut c_void {
        Box::into_raw(Box::new(ForeignStart { function, argument })).cast()
    }
}

/// Registers the handlers for the end of a thread and for a fork.
pub(super) fn install() {
    let mut key = 0;
    // SAFETY: the key is a local variable, and the handlers have the required signatures.
    unsafe {
        c::pthread_key_create(&raw mut key, Some(count_round));
        c::pthread_atfork(
            Some(super::processes::prepare_process),
            None,
            Some(running::leave),
        );
    }
    END_KEY.get_or_init(|| key);
}

fn set_round(round: usize) {
    if let Some(key) = END_KEY.get() {
        // SAFETY: the value is a number, and is never dereferenced.
        unsafe { c::pthread_setspecific(*key, round as *const c_void) };
    }
}

/// Ends the thread in the last round of destructors, when all its thread-local values are dropped.
extern "C" fn count_round(round: *mut c_void) {
    match round as usize {
        DESTRUCTOR_ROUNDS.. => execution::end_thread(),
        round => set_round(round + 1),
    }
}

unsafe extern "C" fn run_thread(start: *mut c_void) -> *mut c_void {
    // SAFETY: `pthread_create` passed a leaked `Start`.
    let start = unsafe { &*start.cast::<Start>() };
    traps::trap_system_calls();
    // SAFETY: `pthread_create` passed the index, and awaits the thread.
    unsafe { running::begin_thread(start.thread) };
    set_round(1);
    // SAFETY: the creator of the thread guarantees the function and its argument.
    let result = unsafe { (start.function)(start.argument) };
    with(|execution, me| execution.set_result(me, result as usize));
    result
}

/// Runs a thread that is not scheduled. Its raw system calls must not reach the user's files either.
unsafe extern "C" fn run_foreign_thread(start: *mut c_void) -> *mut c_void {
    traps::trap_system_calls();
    // SAFETY: the start is leaked, and the creator of the thread guarantees its function and argument.
    unsafe {
        let start = &*start.cast::<ForeignStart>();
        (start.function)(start.argument)
    }
}

/// Starts a thread of C11, for which the C library does not call the hook below. Its function returns an `int`, in the
/// register of a pointer.
#[unsafe(no_mangle)]
unsafe extern "C" fn thrd_create(
    handle: *mut pthread_t,
    function: StartFunction,
    argument: *mut c_void,
) -> c_int {
    static ORIGINAL: Original = Original::new(c"thrd_create");
    running::use_kernel_threads();
    // SAFETY: the original has this signature, and the caller guarantees the arguments.
    unsafe {
        let create = ORIGINAL.get::<unsafe extern "C" fn(_, StartFunction, _) -> c_int>();
        let start = ForeignStart::leaked(function, argument);
        create(handle, run_foreign_thread, start)
    }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn pthread_create(
    handle: *mut pthread_t,
    attributes: *const pthread_attr_t,
    function: StartFunction,
    argument: *mut c_void,
) -> c_int {
    type Create = unsafe extern "C" fn(
        *mut pthread_t,
        *const pthread_attr_t,
        StartFunction,
        *mut c_void,
    ) -> c_int;
    static ORIGINAL: Original = Original::new(c"pthread_create");
    step_if_due();
    let thread = with(|execution, me| {
        // The harness starts a thread for the test.
        let is_by_harness = me == 0 && !execution.is_under_test(me);
        if !is_by_harness || execution.is_pair() {
            execution.pass_fork_point(me);
            execution.end_set_up(me);
        }
        if execution.symbols.starts_rust_thread(function as usize) {
            let child = execution.add_thread();
            if is_by_harness && execution.is_pair() {
                execution.add_test_thread(child);
            }
            execution.spawned(me, child);
            execution.note_thread_spawner(me, child);
            return Some(child);
        }
        // Foreign code blocks on locks that have no hooks, so its threads must run freely.
        execution.saw(Seen::FOREIGN_THREAD);
        execution.shared.outcome.foreign_start = function as usize;
        None
    });
    // SAFETY: the original has this signature, and the caller guarantees the arguments.
    unsafe {
        let create = ORIGINAL.get::<Create>();
        let Some(thread) = thread.flatten() else {
            running::use_kernel_threads();
            let start = ForeignStart::leaked(function, argument);
            return create(handle, attributes, run_foreign_thread, start);
        };
        let start = Box::into_raw(Box::new(Start {
            thread,
            function,
            argument,
        }));
        let error = with_large_stack(attributes.cast_mut(), || {
            create(handle, attributes, run_thread, start.cast())
        });
        if error == 0 {
            carrier::await_mount();
        }
        with(|execution, _| execution.started(thread, (error == 0).then(|| *handle)));
        error
    }
}

/// Calls `create` while the attributes ask for a larger stack, if the user's profile is optimised.
///
/// # Safety
/// The attributes must be null, or a local variable of the caller, as those of `std` are.
unsafe fn with_large_stack(
    attributes: *mut pthread_attr_t,
    create: impl FnOnce() -> c_int,
) -> c_int {
    let mut size = 0;
    // SAFETY: the name is a C string, and the caller guarantees the attributes.
    unsafe {
        if attributes.is_null()
            || c::getenv(LARGE_STACKS_VARIABLE.as_ptr()).is_null()
            || c::pthread_attr_getstacksize(attributes, &raw mut size) != 0
        {
            return create();
        }
        let larger = size.saturating_mul(STACK_FACTOR).min(STACK_BYTES_MAX);
        c::pthread_attr_setstacksize(attributes, larger.max(size));
        let error = create();
        c::pthread_attr_setstacksize(attributes, size);
        error
    }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn pthread_join(handle: pthread_t, result: *mut *mut c_void) -> c_int {
    static ORIGINAL: Original = Original::new(c"pthread_join");
    let Some((Some(thread), me)) = with(|execution, me| (execution.thread_of(handle), me)) else {
        // SAFETY: the original has this signature, and the caller guarantees the arguments.
        return unsafe {
            ORIGINAL.get::<unsafe extern "C" fn(pthread_t, *mut *mut c_void) -> c_int>()(
                handle, result,
            )
        };
    };
    if thread == me {
        return c::EDEADLK;
    }
    // The real thread never ends, so this only asks the C library whether it is joinable.
    // SAFETY: the handle is that of a live thread.
    if unsafe { c::pthread_timedjoin_np(handle, std::ptr::null_mut(), &c::timespec::PAST) }
        == c::EINVAL
    {
        return c::EINVAL;
    }
    // A join only waits, so the other threads need no turn before it.
    with(|execution, me| execution.skip_step(me));
    let value = loop {
        match with(|execution, _| execution.result(thread)).flatten() {
            Some(value) => break value,
            None => execution::block(Wait::Thread(thread), None),
        };
    };
    with(|execution, me| {
        execution.log_thread_join(me, thread);
        execution.detail(me, Detail::Joined(thread));
    });
    // SAFETY: the caller passes null or a place for the result.
    if let Some(result) = unsafe { result.as_mut() } {
        *result = value as *mut c_void;
    }
    0
}

#[unsafe(no_mangle)]
unsafe extern "C" fn pthread_kill(handle: pthread_t, signal: c_int) -> c_int {
    static ORIGINAL: Original = Original::new(c"pthread_kill");
    running::use_kernel_threads();
    // SAFETY: the original has this signature, and the caller guarantees the arguments.
    let error = unsafe { ORIGINAL.get::<unsafe extern "C" fn(_, _) -> c_int>()(handle, signal) };
    // Signal 0 only checks the handle (pthread_kill(3)).
    if error == 0 && signal != 0 {
        with(|execution, _| {
            if let Some(thread) = execution.thread_of(handle) {
                execution.interrupt(thread, Signal(signal));
            }
            execution.settle_signals();
        });
    }
    error
}

/// Stores the name for the table of steps. `std` names only the calling thread.
#[unsafe(no_mangle)]
unsafe extern "C" fn pthread_setname_np(handle: pthread_t, name: *const c_char) -> c_int {
    static ORIGINAL: Original = Original::new(c"pthread_setname_np");
    // SAFETY: the original has this signature, and the caller guarantees the arguments.
    let error = unsafe {
        if carrier::defer_name(handle, CStr::from_ptr(name)) {
            0
        } else {
            running::use_kernel_threads();
            ORIGINAL.get::<unsafe extern "C" fn(_, _) -> c_int>()(handle, name)
        }
    };
    if error != 0 {
        return error;
    }
    // SAFETY: the caller passes a C string.
    let bytes = unsafe { CStr::from_ptr(name) }.to_bytes();
    with(|execution, _| {
        if let Some(thread) = execution.thread_of(handle) {
            // A name of more than 15 bytes has been refused (pthread_setname_np(3)).
            let stored = &mut execution.shared.names[thread];
            stored.fill(0);
            stored[..bytes.len()].copy_from_slice(bytes);
        }
    });
    0
}
