//! The calls that concern a kernel thread: its id, signals, name, priority, credentials and namespaces
//! (pthreads(7), credentials(7)). Each ends the carrier, and then runs as it is. Those that have a hook
//! for another reason, such as `pthread_sigmask`, end it there.

#![expect(
    non_upper_case_globals,
    reason = "the names are those of the C headers"
)]

use std::ffi::{CStr, c_long};

use crate::sys::hooks::{Original, c_string};
use crate::sys::linux::kernel::{self, Arguments};
use crate::sys::linux::{c, memory};
use crate::sys::running::{self, use_kernel_threads};

/// Defines the list of such system calls.
macro_rules! system_calls {
    ($($name:ident = $number:literal,)*) => {
        constants! { c_long: $($name = $number),* }
        fn concerns_thread(number: c_long) -> bool {
            matches!(number, $($name)|*)
        }
    };
}

system_calls! {
    SYS_alarm = 37, SYS_arch_prctl = 158, SYS_capset = 126, SYS_clone = 56, SYS_clone3 = 435,
    SYS_exit = 60, SYS_fork = 57, SYS_getrusage = 98, SYS_gettid = 186, SYS_ioprio_set = 251,
    SYS_kill = 62, SYS_landlock_restrict_self = 446, SYS_perf_event_open = 298, SYS_prctl = 157,
    SYS_rseq = 334, SYS_rt_sigprocmask = 14, SYS_sched_setaffinity = 203, SYS_sched_setattr = 314,
    SYS_sched_setscheduler = 144, SYS_seccomp = 317, SYS_setgid = 106, SYS_setgroups = 116,
    SYS_setitimer = 38, SYS_setns = 308, SYS_setpriority = 141, SYS_setresgid = 119,
    SYS_setresuid = 117, SYS_setuid = 105, SYS_sigaltstack = 131, SYS_tgkill = 234,
    SYS_timer_create = 222, SYS_tkill = 200, SYS_unshare = 272,
}

/// Defines the hooks of such functions. None takes more than five arguments, or one in a vector
/// register, so a hook can pass them on without knowing them.
macro_rules! hooks {
    ($($name:ident)*) => {$(
        #[unsafe(no_mangle)]
        #[unsafe(naked)]
        extern "C" fn $name() {
            extern "C" fn original() -> usize {
                static ORIGINAL: Original = Original::new(c_string(concat!(stringify!($name), "\0")));
                use_kernel_threads();
                // SAFETY: the result is only an address.
                unsafe { ORIGINAL.get() }
            }
            std::arch::naked_asm!(
                "push rdi; push rsi; push rdx; push rcx; push r8",
                "call {}",
                "pop r8; pop rcx; pop rdx; pop rsi; pop rdi",
                "mov r11, rax; xor eax, eax; jmp r11",
                sym original,
            )
        }
    )*};
}

hooks! {
    capset getrusage killpg nice prctl pthread_getname_np
    pthread_setaffinity_np pthread_setschedparam pthread_sigqueue sched_setaffinity
    sched_setscheduler setegid seteuid setfsgid setfsuid setgid setgroups setns setpriority
    setregid setresgid setresuid setreuid setuid sigaltstack sigqueue tgkill timer_create
    ualarm unshare sigblock sighold sigrelse sigset sigsetmask
}

/// Returns the id of the thread's own kernel thread, parked or not. The carrier goes on until a call uses the id,
/// because `std` asks for it in every thread. The C library has had this function only since 2.30.
#[unsafe(no_mangle)]
extern "C" fn gettid() -> c::pid_t {
    running::with_stale_frames(|_, me| running::id_of(me)).unwrap_or_else(kernel::thread_id)
}

/// Ends the carrier if a system call concerns a kernel thread, or opens a file about one.
///
/// # Safety
/// The call must be sound.
pub(in crate::sys) unsafe fn before_system_call(number: c_long, arguments: Arguments) {
    // SAFETY: the caller guarantees the path.
    let opens_file = number == c::SYS_openat && unsafe { is_about_thread(arguments[1]) };
    if opens_file || concerns_thread(number) {
        use_kernel_threads();
    }
}

unsafe fn is_about_thread(path: usize) -> bool {
    if !super::is_active() || memory::check_readable(path).is_err() {
        return false;
    }
    // SAFETY: a readable path is a C string.
    let path = unsafe { CStr::from_ptr(path as *const _) }.to_bytes();
    let mut parts = path.split(|byte| *byte == b'/');
    parts.any(|part| matches!(part, b"task" | b"thread-self"))
}
