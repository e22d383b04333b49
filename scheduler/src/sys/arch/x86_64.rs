//! The system calls, registers and instructions of x86-64.

use std::arch::asm;
use std::ffi::{CStr, c_long};

/// The declarations of the C library that depend on the processor.
#[expect(
    non_upper_case_globals,
    reason = "the names are those of the C headers"
)]
pub(crate) mod c {
    use crate::sys::linux::c::{c_int, c_long, c_ulong, c_void, sigset_t};

    constants! { c_long:
        SYS_accept = 43,
        SYS_accept4 = 288,
        SYS_bind = 49,
        SYS_clock_gettime = 228,
        SYS_clock_nanosleep = 230,
        SYS_close = 3,
        SYS_connect = 42,
        SYS_epoll_ctl = 233,
        SYS_epoll_pwait = 281,
        SYS_epoll_pwait2 = 441,
        SYS_epoll_wait = 232,
        SYS_exit = 60,
        SYS_fcntl = 72,
        SYS_fdatasync = 75,
        SYS_flock = 73,
        SYS_fsync = 74,
        SYS_ftruncate = 77,
        SYS_futex = 202,
        SYS_getcpu = 309, SYS_getrandom = 318,
        SYS_gettid = 186,
        SYS_io_setup = 206,
        SYS_io_uring_setup = 425,
        SYS_kill = 62,
        SYS_listen = 50,
        SYS_mkdirat = 258,
        SYS_msync = 26,
        SYS_nanosleep = 35,
        SYS_openat = 257,
        SYS_poll = 7,
        SYS_ppoll = 271,
        SYS_preadv2 = 327,
        SYS_pwrite64 = 18,
        SYS_pwritev2 = 328,
        SYS_read = 0,
        SYS_readv = 19,
        SYS_recvfrom = 45,
        SYS_recvmsg = 47,
        SYS_rt_sigprocmask = 14,
        SYS_sched_getaffinity = 204,
        SYS_sched_yield = 24,
        SYS_sendfile = 40,
        SYS_sendmsg = 46,
        SYS_sendto = 44,
        SYS_set_tid_address = 218,
        SYS_shutdown = 48,
        SYS_socket = 41,
        SYS_splice = 275,
        SYS_statx = 332,
        SYS_tgkill = 234,
        SYS_timerfd_gettime = 287,
        SYS_timerfd_settime = 286,
        SYS_utimensat = 280,
        SYS_wait4 = 61,
        SYS_waitid = 247,
        SYS_write = 1,
        SYS_writev = 20,
    }

    // The declarations for `carrier`.
    constants! { c_int: PR_SET_NAME = 15 }
    constants! { c_ulong: AT_HWCAP2 = 26 }

    // The declarations for `patch`.
    constants! { c_int: MAP_32BIT = 0x40, MREMAP_MAYMOVE = 1, MREMAP_FIXED = 2, PROT_EXEC = 4 }
    constants! { c_long: SYS_mremap = 25 }
    constants! { u32: PF_R = 4, PT_GNU_RELRO = 0x6474_e552 }
    functions! { fn mprotect(start: *mut c_void, size: usize, access: c_int) -> c_int; }

    // The declarations for `hooks/traps.rs`.
    constants! { c_int:
        PR_SET_TSC = 26, PR_TSC_ENABLE = 1, PR_TSC_SIGSEGV = 2,
        REG_R8 = 0, REG_R9 = 1, REG_R10 = 2, REG_RDI = 8, REG_RSI = 9, REG_RDX = 12, REG_RAX = 13,
        REG_RCX = 14, REG_RIP = 16,
        SA_SIGINFO = 4, SA_NODEFER = 0x4000_0000,
        SIGBUS = 7, SIGSYS = 31, SI_KERNEL = 0x80,
    }
    functions! { fn sigdelset(set: *mut sigset_t, signal: c_int) -> c_int; }
    structure! { mcontext_t { gregs: [i64; 23], ..[u64; 9] } }
    structure! { ucontext_t { uc_flags: c_ulong, uc_link: *mut c_void, uc_stack: [usize; 3], uc_mcontext: mcontext_t, ..[u64; 84] } }
}

/// The current version of the functions of condition variables. `dlsym` would find an older one.
pub(crate) const CONDITION_VERSION: Option<&CStr> = Some(c"GLIBC_2.3.2");

/// The instructions that call `{}` with the return address and the stack pointer as its second and
/// third arguments.
macro_rules! call_with_return_address_and_stack {
    () => {
        "mov rsi, [rsp]; mov rdx, rsp; jmp {}"
    };
}

/// The instructions that call `{}` with the stack pointer.
macro_rules! call_with_stack {
    () => {
        "mov rdi, rsp; jmp {}"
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
            "syscall",
            inlateout("rax") number as isize => result,
            in("rdi") arguments[0],
            in("rsi") arguments[1],
            in("rdx") arguments[2],
            in("r10") arguments[3],
            in("r8") arguments[4],
            in("r9") arguments[5],
            lateout("rcx") _,
            lateout("r11") _,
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
            "mov {offset}, [rip + interlock_current_thread@GOTTPOFF]",
            "mov {before}, fs:[{offset}]",
            "mov fs:[{offset}], {after}",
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
            "mov {address}, fs:[0]",
            "add {address}, [rip + interlock_current_thread@GOTTPOFF]",
            address = out(reg) address,
            options(nostack, pure, nomem),
        );
    }
    address
}

/// The processor in a seccomp filter (`AUDIT_ARCH_X86_64`).
pub(crate) const AUDIT_ARCHITECTURE: u32 = 0xc000_003e;

/// The instructions that call `{}` with the first argument, and then the function that it returns second,
/// with the value that it returns first in place of that argument. The caller stays that function's.
macro_rules! forward_with_new_argument {
    () => {
        "push rsi; call {}; pop rsi; mov rdi, rax; jmp rdx"
    };
}
pub(crate) use forward_with_new_argument;

/// The registers of a traced thread at a system call (`user_regs_struct`).
#[derive(Clone, Copy)]
#[repr(transparent)]
pub(crate) struct Registers([usize; 27]);

impl Registers {
    pub(crate) const ZERO: Registers = Registers([0; 27]);
    /// The positions of `rdi`, `rsi`, `rdx`, `r10`, `r8` and `r9`; of `rax`, `orig_rax` and `rip`.
    const ARGUMENTS: [usize; 6] = [14, 13, 12, 7, 9, 8];
    const RESULT: usize = 10;
    const NUMBER: usize = 15;
    const INSTRUCTION: usize = 16;

    pub(crate) fn number(&self) -> c_long {
        self.0[Self::NUMBER] as c_long
    }

    /// Sets the call's number. Returns the further set of registers that needs it, if there is one.
    pub(crate) fn set_number(&mut self, number: c_long) -> Option<usize> {
        self.0[Self::NUMBER] = number as usize;
        None
    }

    pub(crate) fn arguments(&self) -> [usize; 6] {
        Self::ARGUMENTS.map(|register_idx| self.0[register_idx])
    }

    pub(crate) fn set_arguments(&mut self, arguments: [usize; 6]) {
        for (register_idx, argument) in Self::ARGUMENTS.into_iter().zip(arguments) {
            self.0[register_idx] = argument;
        }
    }

    pub(crate) fn result(&self) -> isize {
        self.0[Self::RESULT] as isize
    }

    pub(crate) fn set_result(&mut self, result: isize) {
        self.0[Self::RESULT] = result as usize;
    }

    /// Goes back to before the instruction `syscall`, which has two bytes.
    pub(crate) fn repeat_call(&mut self) {
        self.0[Self::RESULT] = self.0[Self::NUMBER];
        self.0[Self::INSTRUCTION] -= 2;
    }
}
