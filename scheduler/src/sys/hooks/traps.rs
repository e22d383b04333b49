//! The traps for instructions that bypass the C library: system calls in inline assembly, which
//! `rustix` makes, and readings of the processor's clock.

use std::ffi::{c_int, c_void};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};

use super::original::Original;
use crate::execution::with;
use crate::shared::Seen;
use crate::sys::linux::c::{
    self, REG_R8, REG_R9, REG_R10, REG_RAX, REG_RCX, REG_RDI, REG_RDX, REG_RIP, REG_RSI,
};
use crate::sys::shims::{self, time};

/// The `prctl` operation of syscall user dispatch (Linux 5.11), and its argument for turning it on:
/// <https://docs.kernel.org/admin-guide/syscall-user-dispatch.html>.
const SET_DISPATCH: c_int = 59;
const DISPATCH_ON: usize = 1;

/// The encodings of the instructions that read the time-stamp counter.
const RDTSC: &[u8] = &[0x0f, 0x31];
const RDTSCP: &[u8] = &[0x0f, 0x01, 0xf9];

/// The end of the test binary's code. Shared libraries lie above it.
static END_OF_CODE: OnceLock<usize> = OnceLock::new();

/// Installs the signal handlers, and turns the traps on for the calling thread.
pub(super) fn install(end_of_code: usize) {
    END_OF_CODE.get_or_init(|| end_of_code);
    handle(c::SIGSYS, on_system_call);
    handle(c::SIGSEGV, on_fault);
    // With both handlers taken, `std` does not map a signal stack for each thread.
    handle(c::SIGBUS, on_fault);
    // SAFETY: the call takes no pointer. New threads inherit the setting.
    unsafe { c::prctl(c::PR_SET_TSC, c::PR_TSC_SIGSEGV) };
    if !trap_system_calls() {
        // The calls then stay real, but they must not reach the user's files.
        crate::sys::redirect::trace_if_possible();
    }
}

/// Traps the system calls that the test binary itself makes on the calling thread. Returns `false` on an
/// older kernel, where one that blocks gives the verdict `hung`.
pub(in crate::sys) fn trap_system_calls() -> bool {
    // SAFETY: the only pointer is the optional selector, which is null.
    END_OF_CODE.get().is_some_and(|end| unsafe {
        c::prctl(SET_DISPATCH, DISPATCH_ON, *end, usize::MAX - *end, 0_usize) == 0
    })
}

/// Lets the calling thread read the processor's clock. A program that it starts inherits the trap
/// but not the handler, and would crash.
pub(super) fn allow_processor_clock() {
    // SAFETY: the call takes no pointer.
    unsafe { c::prctl(c::PR_SET_TSC, c::PR_TSC_ENABLE) };
}

/// Defines hooks that never block the signals of the traps, since a trap would then kill the process.
macro_rules! masking {
    ($($name:ident, $symbol:expr;)*) => {$(
        #[unsafe(no_mangle)]
        unsafe extern "C" fn $name(how: c_int, new: *const c::sigset_t, old: *mut c::sigset_t) -> c_int {
            static ORIGINAL: Original = Original::new($symbol);
            crate::sys::running::use_kernel_threads();
            // SAFETY: the original has this signature, and the caller guarantees both sets.
            unsafe {
                let original = ORIGINAL.get::<unsafe extern "C" fn(_, *const c::sigset_t, _) -> c_int>();
                if new.is_null() || END_OF_CODE.get().is_none() {
                    return original(how, new, old);
                }
                let mut set = *new;
                c::sigdelset(&raw mut set, c::SIGSYS);
                c::sigdelset(&raw mut set, c::SIGSEGV);
                original(how, &raw const set, old)
            }
        }
    )*};
}

masking! {
    pthread_sigmask, c"pthread_sigmask";
    sigprocmask, c"sigprocmask";
}

type Handler = unsafe extern "C" fn(c_int, *mut c::siginfo_t, *mut c_void);

fn handle(signal: c_int, handler: Handler) {
    // SAFETY: zero bytes are a valid `sigaction`, and the handler has the signature of `SA_SIGINFO`.
    unsafe {
        let mut action: c::sigaction = std::mem::zeroed();
        action.sa_sigaction = handler as usize;
        action.sa_flags = c::SA_SIGINFO | c::SA_NODEFER;
        c::sigaction(signal, &raw const action, std::ptr::null_mut());
    }
}

unsafe extern "C" fn on_system_call(_: c_int, _: *mut c::siginfo_t, context: *mut c_void) {
    // SAFETY: the kernel passes the interrupted context, and the caller guarantees its arguments.
    unsafe {
        let registers = &mut (*context.cast::<c::ucontext_t>()).uc_mcontext.gregs;
        // syscall(2) lists the registers.
        let arguments = [REG_RDI, REG_RSI, REG_RDX, REG_R10, REG_R8, REG_R9]
            .map(|name| registers[name as usize] as usize);
        let result = shims::system_call(registers[REG_RAX as usize], arguments);
        registers[REG_RAX as usize] = match result {
            Ok(value) => value as i64,
            Err(errno) => -i64::from(errno.0),
        };
    }
}

/// Answers `rdtsc` and `rdtscp` with the virtual time. Any other fault ends the process.
unsafe extern "C" fn on_fault(signal: c_int, cause: *mut c::siginfo_t, context: *mut c_void) {
    // SAFETY: the kernel passes both structures. It sends `SI_KERNEL` for a refused instruction,
    // whose bytes are therefore readable.
    unsafe {
        let registers = &mut (*context.cast::<c::ucontext_t>()).uc_mcontext.gregs;
        let code = registers[REG_RIP as usize] as *const u8;
        let is_refused = (*cause).si_code == c::SI_KERNEL;
        let length = if is_refused && starts_with(code, RDTSC) {
            RDTSC.len()
        } else if is_refused && starts_with(code, RDTSCP) {
            // This instruction also gives the processor's number.
            registers[REG_RCX as usize] = 0;
            RDTSCP.len()
        } else {
            c::signal(signal, c::SIG_DFL);
            c::raise(signal);
            return;
        };
        let Some(time_ns) = read_ticks() else {
            return allow_processor_clock();
        };
        registers[REG_RAX as usize] = (time_ns & 0xffff_ffff) as i64;
        registers[REG_RDX as usize] = (time_ns >> 32) as i64;
        registers[REG_RIP as usize] += length as i64;
    }
}

/// Compares the instruction at `code` with an encoding.
///
/// # Safety
/// The instruction must be readable.
unsafe fn starts_with(code: *const u8, encoding: &[u8]) -> bool {
    // SAFETY: the comparison stops at the first difference, and so within the instruction.
    (0..encoding.len()).all(|index| unsafe { *code.add(index) } == encoding[index])
}

/// Returns the processor's clock, which counts virtual nanoseconds. A reading takes no time unless it
/// would repeat the last one, so that a calibration against the system's clock is exact.
fn read_ticks() -> Option<u64> {
    static LAST: AtomicU64 = AtomicU64::new(0);
    let mut ticks = with(|execution, _| execution.clock.now_ns)?;
    if ticks == LAST.load(Ordering::Acquire) {
        ticks = time::read_clock()?;
    }
    LAST.store(ticks, Ordering::Release);
    with(|execution, _| execution.saw(Seen::TIME));
    Some(ticks)
}
