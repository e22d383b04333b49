//! The traps for instructions that bypass the C library: system calls in inline assembly, which
//! `rustix` makes, and readings of the processor's clock.

use std::ffi::{c_int, c_void};
use std::sync::OnceLock;

use super::system_calls;
use crate::sys::linux::c::{
    self, REG_R8, REG_R9, REG_R10, REG_RAX, REG_RCX, REG_RDI, REG_RDX, REG_RIP, REG_RSI,
};

/// The `prctl` operation of syscall user dispatch (Linux 5.11), and its argument for turning it on.
const SET_DISPATCH: c_int = 59;
const DISPATCH_ON: usize = 1;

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
    trap_system_calls();
}

/// Traps the system calls that the test binary itself makes on the calling thread. On an older
/// kernel they stay real, and one that blocks gives the verdict `hung`.
pub(super) fn trap_system_calls() {
    if let Some(end) = END_OF_CODE.get() {
        // SAFETY: the only pointer is the optional selector, which is null.
        unsafe { c::prctl(SET_DISPATCH, DISPATCH_ON, *end, usize::MAX - *end, 0_usize) };
    }
}

/// Lets the calling thread read the processor's clock. A program that it starts inherits the trap
/// but not the handler, and would crash.
pub(super) fn allow_processor_clock() {
    // SAFETY: the call takes no pointer.
    unsafe { c::prctl(c::PR_SET_TSC, c::PR_TSC_ENABLE) };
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
    // SAFETY: the kernel passes the interrupted context, and the caller vouches for its arguments.
    unsafe {
        let registers = &mut (*context.cast::<c::ucontext_t>()).uc_mcontext.gregs;
        let arguments = [REG_RDI, REG_RSI, REG_RDX, REG_R10, REG_R8, REG_R9]
            .map(|name| registers[name as usize] as usize);
        registers[REG_RAX as usize] =
            system_calls::make(registers[REG_RAX as usize], arguments) as i64;
    }
}

/// Answers `rdtsc` and `rdtscp` with the virtual time. Any other fault ends the process.
unsafe extern "C" fn on_fault(signal: c_int, cause: *mut c::siginfo_t, context: *mut c_void) {
    // SAFETY: the kernel passes both structures. It sends `SI_KERNEL` for a refused instruction,
    // whose bytes are therefore readable.
    unsafe {
        let registers = &mut (*context.cast::<c::ucontext_t>()).uc_mcontext.gregs;
        let code = registers[REG_RIP as usize] as *const u8;
        let is = |bytes: &[u8]| {
            (*cause).si_code == c::SI_KERNEL
                && (0..bytes.len()).all(|at| *code.add(at) == bytes[at])
        };
        let length = if is(&[0x0f, 0x31]) {
            2
        } else if is(&[0x0f, 0x01, 0xf9]) {
            registers[REG_RCX as usize] = 0;
            3
        } else {
            c::signal(signal, c::SIG_DFL);
            c::raise(signal);
            return;
        };
        let Some(time_ns) = system_calls::read_ticks() else {
            return allow_processor_clock();
        };
        registers[REG_RAX as usize] = (time_ns & 0xffff_ffff) as i64;
        registers[REG_RDX as usize] = (time_ns >> 32) as i64;
        registers[REG_RIP as usize] += length;
    }
}
