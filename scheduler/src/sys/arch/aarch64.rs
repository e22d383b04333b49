//! The system calls, registers and instructions of aarch64.

use std::arch::asm;
use std::ffi::{CStr, c_long};

/// The declarations of the C library that depend on the processor.
#[expect(
    non_upper_case_globals,
    reason = "the names are those of the C headers"
)]
pub(crate) mod c {
    use crate::sys::linux::c::c_long;

    constants! { c_long:
        SYS_accept = 202,
        SYS_accept4 = 242,
        SYS_bind = 200,
        SYS_clock_gettime = 113,
        SYS_clock_nanosleep = 115,
        SYS_close = 57,
        SYS_connect = 203,
        SYS_epoll_ctl = 21,
        SYS_epoll_pwait = 22,
        SYS_epoll_pwait2 = 441,
        SYS_exit = 93,
        SYS_fcntl = 25,
        SYS_fdatasync = 83,
        SYS_flock = 32,
        SYS_fsync = 82,
        SYS_ftruncate = 46,
        SYS_futex = 98,
        SYS_getcpu = 168, SYS_getrandom = 278,
        SYS_gettid = 178,
        SYS_io_setup = 0,
        SYS_io_uring_setup = 425,
        SYS_kill = 129,
        SYS_listen = 201,
        SYS_mkdirat = 34,
        SYS_msync = 227,
        SYS_nanosleep = 101,
        SYS_openat = 56,
        SYS_ppoll = 73,
        SYS_preadv2 = 286,
        SYS_pwrite64 = 68,
        SYS_pwritev2 = 287,
        SYS_read = 63,
        SYS_readv = 65,
        SYS_recvfrom = 207,
        SYS_recvmsg = 212,
        SYS_rt_sigprocmask = 135,
        SYS_sched_getaffinity = 123,
        SYS_sched_yield = 124,
        SYS_sendfile = 71,
        SYS_sendmsg = 211,
        SYS_sendto = 206,
        SYS_set_tid_address = 96,
        SYS_shutdown = 210,
        SYS_socket = 198,
        SYS_splice = 76,
        SYS_statx = 291,
        SYS_tgkill = 131,
        SYS_timerfd_gettime = 87,
        SYS_timerfd_settime = 86,
        SYS_utimensat = 88,
        SYS_wait4 = 260,
        SYS_waitid = 95,
        SYS_write = 64,
        SYS_writev = 66,
    }
}

/// The functions of condition variables have only one version here.
pub(crate) const CONDITION_VERSION: Option<&CStr> = None;

/// The instructions that call `{}` with the return address and the stack pointer as its second and
/// third arguments.
macro_rules! call_with_return_address_and_stack {
    () => {
        "mov x1, x30; mov x2, sp; b {}"
    };
}

/// The instructions that call `{}` with the stack pointer.
macro_rules! call_with_stack {
    () => {
        "mov x0, sp; b {}"
    };
}
pub(crate) use {call_with_return_address_and_stack, call_with_stack};

/// Makes a system call. An error is returned as its negated number.
///
/// # Safety
/// The arguments must be valid for the call.
pub(crate) unsafe fn system_call(number: c_long, arguments: [usize; 6]) -> isize {
    let result;
    // SAFETY: this is the kernel's calling convention, and the caller guarantees the arguments.
    unsafe {
        asm!(
            "svc 0",
            in("x8") number,
            inlateout("x0") arguments[0] as isize => result,
            in("x1") arguments[1],
            in("x2") arguments[2],
            in("x3") arguments[3],
            in("x4") arguments[4],
            in("x5") arguments[5],
            options(nostack),
        );
    }
    result
}

/// Replaces the thread-local word of `running.rs`.
#[inline(always)]
pub(crate) fn replace_thread_word(after: usize) -> usize {
    let before;
    // SAFETY: the word belongs to the calling thread, and nothing else refers to it.
    unsafe {
        asm!(
            "mrs {base}, tpidr_el0",
            "adrp {offset}, :gottprel:interlock_current_thread",
            "ldr {offset}, [{offset}, :gottprel_lo12:interlock_current_thread]",
            "ldr {before}, [{base}, {offset}]",
            "str {after}, [{base}, {offset}]",
            base = out(reg) _,
            offset = out(reg) _,
            before = out(reg) before,
            after = in(reg) after,
            options(nostack, preserves_flags),
        );
    }
    before
}

/// Returns the address of that word.
#[inline(always)]
pub(crate) fn thread_word() -> *mut usize {
    let address;
    // SAFETY: the instructions only compute an address.
    unsafe {
        asm!(
            "mrs {address}, tpidr_el0",
            "adrp {offset}, :gottprel:interlock_current_thread",
            "ldr {offset}, [{offset}, :gottprel_lo12:interlock_current_thread]",
            "add {address}, {address}, {offset}",
            offset = out(reg) _,
            address = out(reg) address,
            options(nostack, pure, nomem),
        );
    }
    address
}

/// The processor in a seccomp filter (`AUDIT_ARCH_AARCH64`).
pub(crate) const AUDIT_ARCHITECTURE: u32 = 0xc000_00b7;

/// The instructions that call `{}` with the first argument, and then the function that it returns second,
/// with the value that it returns first in place of that argument. The caller stays that function's.
macro_rules! forward_with_new_argument {
    () => {
        "stp x1, x30, [sp, #-16]!; bl {}; mov x16, x1; ldp x1, x30, [sp], #16; br x16"
    };
}
pub(crate) use forward_with_new_argument;

/// The registers of a traced thread at a system call (`user_pt_regs`).
#[derive(Clone, Copy)]
#[repr(transparent)]
pub(crate) struct Registers([usize; 34]);

impl Registers {
    pub(crate) const ZERO: Registers = Registers([0; 34]);
    /// The positions of `x8` and `pc`.
    const NUMBER: usize = 8;
    const INSTRUCTION: usize = 32;

    pub(crate) fn number(&self) -> c_long {
        self.0[Self::NUMBER] as c_long
    }

    /// Returns the set of registers that has the call's number (`NT_ARM_SYSTEM_CALL`).
    pub(crate) fn set_number(&mut self, _: c_long) -> Option<usize> {
        Some(0x404)
    }

    pub(crate) fn arguments(&self) -> [usize; 6] {
        std::array::from_fn(|register_idx| self.0[register_idx])
    }

    pub(crate) fn set_arguments(&mut self, arguments: [usize; 6]) {
        self.0[..6].copy_from_slice(&arguments);
    }

    pub(crate) fn result(&self) -> isize {
        self.0[0] as isize
    }

    pub(crate) fn set_result(&mut self, result: isize) {
        self.0[0] = result as usize;
    }

    /// Goes back to before the instruction `svc`.
    pub(crate) fn repeat_call(&mut self) {
        self.0[Self::INSTRUCTION] -= 4;
    }
}
