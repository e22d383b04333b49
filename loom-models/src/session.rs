//! Per-thread state of the running model: its output file, and the capture of its first panic.
//!
//! The panic hook records the first panic of a search before unwinding starts, because the process
//! may abort while unwinding. Later panics of the same search are noise and are suppressed.

use std::any::Any;
use std::cell::RefCell;
use std::io::Write;
use std::panic::PanicHookInfo;
use std::sync::Once;
use std::time::Instant;

use serde_json::{Value, json};

use crate::lines::{Lines, bound_value};
use crate::outcome::Failure;
use crate::verdict::Bound;

/// A callback that builds the failure for a panic, including its schedule and steps, from the state
/// at that moment. Returns `None` if the panic is not a failure.
type Describe = Box<dyn Fn(String) -> Option<Failure>>;

/// The per-thread state of the running model.
struct Session {
    lines: Option<Lines>,
    since: Instant,
    describe: Option<Describe>,
    failure: Option<Failure>,
    ignores_panics: bool,
    /// `true` if failures are stored but not written.
    is_muted: bool,
    /// `true` if panics are printed without a backtrace, which takes longer to generate than most
    /// failures take to find.
    is_brief: bool,
}

thread_local! {
    static SESSION: RefCell<Session> = RefCell::new(Session {
        lines: None,
        since: Instant::now(),
        describe: None,
        failure: None,
        ignores_panics: false,
        is_muted: false,
        is_brief: false,
    });
}

static HOOK: Once = Once::new();

/// Sends this thread's protocol lines to `lines` from now on.
pub(crate) fn open(lines: Lines, is_brief: bool) {
    SESSION.with_borrow_mut(|session| {
        session.lines = Some(lines);
        session.is_brief = is_brief;
        session.since = Instant::now();
    });
}

/// Writes a line, if an output file is open.
pub(crate) fn write(line: &Value) {
    SESSION.with_borrow_mut(|session| {
        if let Some(lines) = &mut session.lines {
            lines.write(line);
        }
    });
}

/// Writes a `failure` line.
pub(crate) fn write_failure(failure: &Failure) {
    SESSION.with_borrow_mut(|session| {
        if let Some(lines) = &mut session.lines {
            lines.write_failure(failure);
        }
    });
}

/// Returns the milliseconds since the output was opened.
pub(crate) fn elapsed_ms() -> u64 {
    SESSION.with_borrow(|session| {
        u64::try_from(session.since.elapsed().as_millis()).unwrap_or(u64::MAX)
    })
}

/// Writes a `progress` line.
pub(crate) fn progress(bound: Option<u32>, executions: u64) {
    write(
        &json!({"line": "progress", "bound": bound, "executions": executions, "elapsed_ms": elapsed_ms()}),
    );
}

/// Reports that all schedules within `bound` were searched. `is_bounded` is `true` if the bound
/// excluded any schedule from this process's part of the search.
pub(crate) fn bound(bound: Bound, executions: u64, is_bounded: bool) {
    write(&bound_value(bound, executions, is_bounded));
}

/// Marks the start of an execution. Any panic in the previous execution must have been caught, so
/// its failure is retracted.
pub(crate) fn start_execution() {
    if SESSION
        .with_borrow_mut(|session| session.failure.take())
        .is_some()
    {
        retract_failure();
    }
}

/// Retracts the last reported failure, because its execution continued and succeeded.
pub(crate) fn retract_failure() {
    if SESSION.with_borrow(|session| !session.is_muted) {
        write(&json!({"line": "taken-back"}));
    }
}

/// Reports that the determinism check passed.
#[cfg(feature = "model-shuttle")]
pub(crate) fn checked(executions: u64) {
    write(&json!({"line": "checked", "executions": executions}));
}

/// Runs `run` and captures this thread's first panic as a failure. The capturing panic hook is
/// installed first, so that shuttle's hook wraps and calls it.
pub(crate) fn capture_first_panic<T>(
    describe: impl Fn(String) -> Option<Failure> + 'static,
    run: impl FnOnce() -> T,
) -> (T, Option<Failure>) {
    HOOK.call_once(|| {
        let before = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |info| {
            if record_panic(info) {
                before(info);
            }
        }));
    });
    SESSION.with_borrow_mut(|session| {
        session.describe = Some(Box::new(describe));
        session.failure = None;
    });
    let result = run();
    let failure = SESSION.with_borrow_mut(|session| {
        session.describe = None;
        session.failure.take()
    });
    (result, failure)
}

/// Runs `run` and ignores its panics, which are not the model's.
#[cfg(feature = "model-shuttle")]
pub(crate) fn ignoring_panics<T>(run: impl FnOnce() -> T) -> T {
    SESSION.with_borrow_mut(|session| session.ignores_panics = true);
    let result = run();
    SESSION.with_borrow_mut(|session| session.ignores_panics = false);
    result
}

/// Unwinds without running the panic hook. The code that started the search catches the payload.
#[cfg(feature = "model-loom")]
pub(crate) fn unwind_silently(payload: impl Any + Send) -> ! {
    std::panic::resume_unwind(Box::new(payload))
}

/// Runs code that is known to fail. Its failure is stored, but neither written nor printed.
pub(crate) fn muted<T>(run: impl FnOnce() -> T) -> T {
    SESSION.with_borrow_mut(|session| session.is_muted = true);
    let result = run();
    SESSION.with_borrow_mut(|session| session.is_muted = false);
    result
}

/// Records a panic. Returns `true` if the previous hook should print it: for the first panic of a
/// search, and for panics outside a model.
fn record_panic(info: &PanicHookInfo<'_>) -> bool {
    // The hook must not panic. If the session is borrowed or destroyed, the panic is printed as
    // usual.
    let is_first = SESSION.try_with(|session| {
        let Ok(mut session) = session.try_borrow_mut() else {
            return true;
        };
        let Some(describe) = &session.describe else {
            return true;
        };
        if session.ignores_panics || session.failure.is_some() {
            return false;
        }
        let Some(failure) = describe(text_of(info)) else {
            return true;
        };

        let is_told = !session.is_muted;
        if let Some(lines) = session.lines.as_mut().filter(|_| is_told) {
            lines.write_failure(&failure);
        }
        if is_told && session.is_brief {
            // There is nowhere to report a write error.
            let _ = writeln!(std::io::stderr(), "panicked: {}", failure.message);
        }

        session.failure = Some(failure);
        is_told && !session.is_brief
    });
    is_first.unwrap_or(true)
}

/// Returns the panic's message, with its location unless that is inside a library.
fn text_of(info: &PanicHookInfo<'_>) -> String {
    let text = payload_text(info.payload());
    let is_library =
        |file: &str| file.contains("/registry/src/") || file.contains("loom-models/overlay/");
    match info.location().filter(|place| !is_library(place.file())) {
        Some(place) => format!("{text} ({}:{})", place.file(), place.line()),
        None => text,
    }
}

/// Returns the message in a panic payload.
pub(crate) fn payload_text(payload: &(dyn Any + Send)) -> String {
    let text = payload.downcast_ref::<String>().cloned();
    let text = text.or_else(|| {
        payload
            .downcast_ref::<&str>()
            .map(|text| (*text).to_owned())
    });
    text.unwrap_or_else(|| "a panic without a text".to_owned())
}
