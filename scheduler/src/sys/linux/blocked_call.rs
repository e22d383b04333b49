//! The detection of a wait that has no emulation. The thread then sleeps in the kernel while it has
//! the turn, so no other thread can end the wait. The search sees that in proc(5).

use std::time::{Duration, Instant};

use super::c::{self, c_long, pid_t};
use super::tasks;
use crate::shared::CallName;

/// The time for which the thread must be seen in one sleep. A call that is not known to wait for other
/// threads may only be slow, and gets more.
const SLEEP_MAX: Duration = Duration::from_millis(500);
const SLOW_SLEEP_MAX: Duration = Duration::from_secs(10);

/// The calls that can wait for another thread, with their numbers on x86-64 and aarch64.
const WAITING_CALLS: [(&str, c_long, Option<c_long>); 28] = [
    ("accept", 43, Some(202)),
    ("accept4", 288, Some(242)),
    ("close", 3, Some(57)),
    ("connect", 42, Some(203)),
    ("fcntl", 72, Some(25)),
    ("futex", 202, Some(98)),
    ("futex_waitv", 449, Some(449)),
    ("io_getevents", 208, Some(4)),
    ("io_uring_enter", 426, Some(426)),
    ("mq_timedreceive", 243, Some(183)),
    ("mq_timedsend", 242, Some(182)),
    ("msgrcv", 70, Some(188)),
    ("msgsnd", 69, Some(189)),
    ("open", 2, None),
    ("openat", 257, Some(56)),
    ("pause", 34, None),
    ("pselect6", 270, Some(72)),
    ("recvmmsg", 299, Some(243)),
    ("recvmsg", 47, Some(212)),
    ("rt_sigsuspend", 130, Some(133)),
    ("rt_sigtimedwait", 128, Some(137)),
    ("select", 23, None),
    ("semop", 65, Some(193)),
    ("semtimedop", 220, Some(192)),
    ("sendmmsg", 307, Some(269)),
    ("tee", 276, Some(77)),
    ("vmsplice", 278, Some(75)),
    ("write", 1, Some(64)),
];

/// The calls in which the C library itself waits for a name server, a child or the clock.
const SLOW_CALLS: [(&str, c_long, Option<c_long>); 5] = [
    ("clock_nanosleep", 230, Some(115)),
    ("poll", 7, None),
    ("ppoll", 271, Some(73)),
    ("read", 0, Some(63)),
    ("wait4", 61, Some(260)),
];

/// The observer of one execution.
#[derive(Default)]
pub(super) struct Observer {
    /// The last sleep, and the time at which it was first seen.
    last: Option<(Sleep, Instant)>,
}

/// One sleep of a thread. Waking up would change the number of context switches.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Sleep {
    thread: pid_t,
    process: pid_t,
    n_switches: u64,
}

impl Observer {
    /// Looks at the thread that has the turn. If it is stuck, kills its process, and returns its call.
    pub(super) fn end_if_stuck(&mut self, thread: pid_t) -> Option<CallName> {
        let last = self.last.take();
        let sleep = sleep_of(thread)?;
        let Some((_, since)) = last.filter(|(last, _)| *last == sleep) else {
            self.last = Some((sleep, Instant::now()));
            return None;
        };
        self.last = last;

        let call = call_of(thread);
        // A replay's output may go to a pager.
        if let Some((c::SYS_write | c::SYS_writev, 1 | 2)) = call {
            return None;
        }
        let number = call.map(|(number, _)| number);
        let name = match number.and_then(|number| name_in(&WAITING_CALLS, number)) {
            Some(name) if since.elapsed() >= SLEEP_MAX => name,
            _ if since.elapsed() < SLOW_SLEEP_MAX => return None,
            _ => describe(number),
        };
        // SAFETY: `kill` takes no pointer.
        unsafe { c::kill(sleep.process, c::SIGKILL) };
        Some(CallName::new(&name))
    }
}

fn sleep_of(thread: pid_t) -> Option<Sleep> {
    let bytes = std::fs::read(format!("/proc/{thread}/status")).ok()?;
    let status = String::from_utf8_lossy(&bytes);
    let sleep = Sleep {
        thread,
        process: field(&status, "Tgid:")?.parse().ok()?,
        n_switches: field(&status, "voluntary_ctxt_switches:")?.parse().ok()?,
    };
    // On a busy machine, the thread that has been given the turn may not have taken it yet.
    let is_asleep =
        field(&status, "State:")?.starts_with('S') && !tasks::has_busy_thread(sleep.process);
    is_asleep.then_some(sleep)
}

fn field<'a>(status: &'a str, name: &str) -> Option<&'a str> {
    let value = status.lines().find_map(|line| line.strip_prefix(name))?;
    Some(value.trim())
}

/// Returns the number and first argument of a sleeping thread's call. A sandbox may hide them.
fn call_of(thread: pid_t) -> Option<(c_long, u64)> {
    let line = std::fs::read_to_string(format!("/proc/{thread}/syscall")).ok()?;
    let mut words = line.split(" 0x");
    let number = words.next()?.parse().ok()?;
    Some((number, u64::from_str_radix(words.next()?, 16).ok()?))
}

fn describe(number: Option<c_long>) -> String {
    let Some(number) = number else {
        return "unknown system call".to_owned();
    };
    name_in(&SLOW_CALLS, number).unwrap_or_else(|| format!("system call {number}"))
}

fn name_in(calls: &[(&str, c_long, Option<c_long>)], number: c_long) -> Option<String> {
    let (name, ..) = calls.iter().find(|(_, x86_64, aarch64)| {
        if cfg!(target_arch = "x86_64") {
            *x86_64 == number
        } else {
            *aarch64 == Some(number)
        }
    })?;
    Some((*name).to_owned())
}
