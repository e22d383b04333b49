//! The switch between two threads in user space, on x86-64. A suspended thread is a stack pointer, below
//! the state that the System V ABI has a callee preserve, and the base of its thread-local storage.

use std::arch::naked_asm;
use std::sync::atomic::{AtomicU32, AtomicUsize};

use crate::sys::linux::c;
use crate::sys::linux::kernel::Turn;

/// The bit of `AT_HWCAP2` by which the kernel allows `wrfsbase`:
/// <https://docs.kernel.org/arch/x86/x86_64/fsgs.html>.
const HWCAP2_FSGSBASE: c::c_ulong = 2;
/// The flags `VM`, `FS`, `FILES`, `SIGHAND`, `THREAD` and `SYSVSEM` of clone(2).
const THREAD_FLAGS: u32 = 0x5_0f00;

/// The instructions that suspend the caller into the first argument.
macro_rules! suspend {
    () => {
        "push rbp; push rbx; push r12; push r13; push r14; push r15; push qword ptr fs:[0]
         sub rsp, 8; stmxcsr [rsp]; fnstcw [rsp + 4]; mov [rdi], rsp"
    };
}

/// The instructions that resume the thread at the stack pointer.
macro_rules! resume {
    () => {
        "ldmxcsr [rsp]; fldcw [rsp + 4]; add rsp, 8; pop rax; wrfsbase rax
         pop r15; pop r14; pop r13; pop r12; pop rbx; pop rbp; ret"
    };
}

pub(super) fn is_supported() -> bool {
    // SAFETY: `getauxval` has no preconditions.
    unsafe { c::getauxval(c::AT_HWCAP2) & HWCAP2_FSGSBASE != 0 }
}

/// Suspends the caller into `from`, and resumes `to`.
///
/// # Safety
/// `to` must hold a suspended thread, which nothing else resumes.
#[unsafe(naked)]
pub(super) unsafe extern "C" fn swap(from: &AtomicUsize, to: &AtomicUsize) {
    naked_asm!(suspend!(), "mov rsp, [rsi]", resume!())
}

/// Suspends the caller into `slot`, and gives `parked`. The kernel thread then sleeps, without using
/// the stack, while `flag` is 1. After that it resumes the thread that `slot` holds by then.
///
/// # Safety
/// Signals must be blocked. When `flag` changes, `slot` must be as `to` is for [`swap`].
#[unsafe(naked)]
pub(super) unsafe extern "C" fn park(slot: &AtomicUsize, parked: &Turn, flag: &AtomicU32) {
    naked_asm!(
        suspend!(),
        "mov r12, rdi; mov r13, rdx",
        "mov rdi, rsi; mov edx, 1; mov [rdi], edx",
        "mov esi, {wake}; mov eax, {futex}; syscall",
        "jmp {sleep}",
        sleep = sym sleep_and_resume,
        futex = const c::SYS_futex,
        wake = const c::FUTEX_WAKE | c::FUTEX_PRIVATE_FLAG,
    )
}

/// Starts a kernel thread that is as one in [`park`], and returns its id or a negative error.
///
/// # Safety
/// As for [`park`].
#[unsafe(naked)]
pub(super) unsafe extern "C" fn start_parked(slot: &AtomicUsize, flag: &AtomicU32) -> i32 {
    naked_asm!(
        "push r12; push r13; mov r12, rdi; mov r13, rsi",
        "mov edi, {flags}; xor esi, esi; mov eax, {clone}; syscall",
        "test eax, eax; jz {sleep}",
        "pop r13; pop r12; ret",
        sleep = sym sleep_and_resume,
        flags = const THREAD_FLAGS,
        clone = const super::identity::SYS_clone,
    )
}

/// Sleeps while the flag in `r13` is 1, and resumes the thread of the slot in `r12`. It uses no stack.
#[unsafe(naked)]
unsafe extern "C" fn sleep_and_resume() {
    naked_asm!(
        "2:",
        "mov rdi, r13; mov edx, 1; xor r10d, r10d",
        "mov esi, {wait}; mov eax, {futex}; syscall",
        "cmp [r13], edx; je 2b",
        "mov rsp, [r12]",
        resume!(),
        futex = const c::SYS_futex,
        wait = const c::FUTEX_WAIT | c::FUTEX_PRIVATE_FLAG,
    )
}
