//! The threads that libtest starts, and the output that it captures.
//!
//! libtest comes compiled against the real `std`. So without a hook, a test that only waits on a
//! socket would never call the runtime.

use std::cell::OnceCell;
use std::sync::Arc;

use crate::actor::{self, Actor, unrecorded};
use crate::settings::TESTS_VARIABLE;
use crate::{callers, internals};

const N_LINES_MAX: usize = 40;
const N_BYTES_MAX: usize = 8_192;

thread_local!(static TEST: OnceCell<Arc<Actor>> = const { OnceCell::new() });

/// The loader calls the functions in these sections before `main`; see elf(5) for `.init_array`.
#[used]
#[cfg_attr(all(unix, not(target_vendor = "apple")), link_section = ".init_array")]
#[cfg_attr(
    target_vendor = "apple",
    link_section = "__DATA,__mod_init_func,mod_init_funcs"
)]
#[cfg_attr(windows, link_section = ".CRT$XCU")]
static CONSTRUCTOR: extern "C" fn() = watch_for_tests;

/// Returns the actor of this thread, if it was made when libtest started the thread.
pub(crate) fn current_test() -> Option<Arc<Actor>> {
    TEST.try_with(|test| test.get().cloned()).ok()?
}

/// Keeps the buffer of a test's output. It must be called on the actor's thread.
pub(crate) fn remember_output(actor: &Actor) {
    if !actor.is_test() {
        return;
    }
    if let Some(capture) = internals::output_capture() {
        actor.state().diagnostics().output = Some(capture);
    }
}

/// Returns the end of a test's output, which libtest would lose when the process is ended.
pub(crate) fn output_section(actor: &Actor) -> Option<String> {
    let capture = actor.state().diagnostics.as_ref()?.output.clone()?;
    let heading = format!("\n  output of `{}`", actor.test);
    let bytes = match capture.try_lock() {
        Ok(bytes) => bytes,
        Err(std::sync::TryLockError::Poisoned(error)) => error.into_inner(),
        // The thread that prints may be the stuck one.
        Err(std::sync::TryLockError::WouldBlock) => {
            return Some(heading + ": not shown, because a thread is printing");
        }
    };
    (!bytes.is_empty()).then(|| heading + &tail(&bytes))
}

fn tail(bytes: &[u8]) -> String {
    let start = bytes.len().saturating_sub(N_BYTES_MAX);
    let text = String::from_utf8_lossy(&bytes[start..]);
    let n_skipped = text.lines().count().saturating_sub(N_LINES_MAX);
    let mut section = if start + n_skipped > 0 {
        format!(" (the end of {} bytes):", bytes.len())
    } else {
        ":".to_owned()
    };
    for line in text.lines().skip(n_skipped) {
        section += &format!("\n    | {line}");
    }
    section
}

extern "C" fn watch_for_tests() {
    // This also runs in build scripts, macros and a test's child processes. It starts nothing there,
    // because their spawns go through the runtime, which then knows the spawning thread.
    unrecorded(|| {
        if std::env::var_os(TESTS_VARIABLE).is_some() {
            internals::add_spawn_hook(actor::is_unknown_thread, begin_test);
        }
    });
}

fn begin_test() {
    // libtest has not installed its capture yet, so the thread's other data is left to its first event.
    unrecorded(|| {
        if let Some(actor) = actor::root() {
            TEST.with(|test| drop(test.set(actor)));
            callers::register_thread();
        }
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_output_is_cut_and_says_so() {
        assert_eq!(tail(b"a\n\xff\n"), ":\n    | a\n    | \u{fffd}");
        let section = tail(("a\n".repeat(99) + "z").as_bytes());
        assert!(section.starts_with(" (the end of 199 bytes):"));
        assert!(section.ends_with("| z"));
        assert_eq!(section.lines().count(), 1 + N_LINES_MAX);
    }
}
