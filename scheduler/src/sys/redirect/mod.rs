//! The redirection of a test's paths to its [private copy](crate::private_copy).
//!
//! The [`supervisor`] owns the copy. It is a thread of the search, or a process beside a plain run, and
//! hears of the [`calls`] that name files in two ways:
//!
//! - The test's own process asks through the [`mailbox`], from its hooks ([`in_process`]). That is fast,
//!   and leaves the process free for a debugger.
//! - A process that the test starts may be static or make raw system calls, and so may the test in a plain
//!   run. A seccomp [`filter`] stops it at each such call, and the [`tracer`] edits the arguments.
//!
//! The code that runs inside a test takes no step and does not allocate, because either would change the
//! schedule that a replay token stands for.

mod calls;
mod filter;
mod in_process;
mod libraries;
mod mailbox;
mod plain;
mod script;
mod shortcuts;
mod spawn;
mod supervisor;
mod tracee;
mod tracer;

use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};

pub(super) use calls::{Operand, Text, path_operands};
pub(super) use in_process::{
    around, check_peer, claim_name, claim_port, real_call, with_name, with_path, with_real_name,
    within_temporary, working_directory,
};
pub(super) use libraries::{before_loading, trace_for_libraries};
use mailbox::Mailbox;
pub(super) use plain::{Fallback, begin_plain_run};
#[cfg(target_arch = "x86_64")]
pub(super) use spawn::trace_if_possible;
pub(super) use spawn::{in_traced_thread, note_spawn, trace_this_process};
pub(crate) use supervisor::Supervisor;
pub(super) use supervisor::is_answering;

static MAILBOX: OnceLock<&'static Mailbox> = OnceLock::new();
/// `true` if this is a process of the test.
static IS_ACTIVE: AtomicBool = AtomicBool::new(false);
/// `true` if the tracer redirects its calls, so that the hooks must not.
static IS_TRACED: AtomicBool = AtomicBool::new(false);

/// Makes the mailbox, before the supervisor's process and the test's are forked from this one.
pub(super) fn prepare() -> Option<()> {
    MAILBOX.set(Mailbox::map()?).ok()
}

/// Redirects the calls of this process from now on.
pub(super) fn activate() {
    IS_ACTIVE.store(true, Ordering::Release);
}

/// Returns `true` if a traced process has been stopped by a signal, and not only for one of its calls.
pub(super) fn is_suspended(process: i32) -> bool {
    let mut suspended = MAILBOX
        .get()
        .into_iter()
        .flat_map(|mailbox| &mailbox.suspended);
    suspended.any(|slot| slot.load(Ordering::Acquire) == process)
}

/// Returns the mailbox, if the hooks of this process must redirect its calls.
#[inline]
fn mailbox_for_hooks() -> Option<&'static Mailbox> {
    active_mailbox().filter(|_| !IS_TRACED.load(Ordering::Acquire))
}

/// Returns the mailbox, in a process of the test.
#[inline]
fn active_mailbox() -> Option<&'static Mailbox> {
    MAILBOX
        .get()
        .copied()
        .filter(|_| IS_ACTIVE.load(Ordering::Acquire))
}

pub(super) fn is_active() -> bool {
    active_mailbox().is_some()
}
