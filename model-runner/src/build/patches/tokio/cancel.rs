//! The patches of tokio with which the scheduler cancels futures (`scheduler/src/execution/cancel/`).
//!
//! Unless a fault is injected, the edits call nothing but hooks, and they change the size of no future. So
//! they add no step and no counted work.

use super::schedule::OLDEST;
use crate::build::patches::Patch;
use crate::build::patches::Profile::Schedule;
use crate::build::patches::library_copy::{EditResult, LibraryCopy, any_of};

/// One patch, because the verdict needs every edit.
pub(crate) const PATCHES: &[Patch] = &[Patch::new("cancel", Schedule, cancel).since(OLDEST)];

const HARNESS: &str = "runtime/task/harness.rs";
const SELECT: &str = "macros/select.rs";
const TIMEOUT: &str = "time/timeout.rs";

/// The text that is appended to `lib.rs`. The public hooks are called by the expansion of `select!`.
const HOOKS: &str = r#"extern "C" {
    fn __interlock_tokio_spawns(header: usize);
    fn __interlock_tokio_may_outlive_test(header: usize) -> bool;
    fn __interlock_tokio_aborts(header: usize);
    fn __interlock_tokio_skips_task(header: usize) -> bool;
    fn __interlock_tokio_polled_task(header: usize, is_pending: bool) -> bool;
    fn __interlock_tokio_creates_timeout();
    fn __interlock_tokio_skips_timeout(timeout: usize) -> bool;
    pub fn __interlock_tokio_begins_select(select: usize);
    pub fn __interlock_tokio_skips_branch(select: usize, branch: u32, is_biased: bool) -> bool;
    pub fn __interlock_tokio_ends_select(select: usize);
    pub fn __interlock_tokio_polled(is_pending: bool);
    fn __interlock_tokio_begins_drain() -> bool;
    fn __interlock_tokio_waits_for_drain();
    fn __interlock_tokio_is_draining() -> bool;
}
struct __InterlockDrain(bool);
impl std::future::Future for __InterlockDrain {
    type Output = ();
    fn poll(mut self: std::pin::Pin<&mut Self>, cx: &mut std::task::Context<'_>) -> std::task::Poll<()> {
        if !std::mem::replace(&mut self.0, true) {
            let waker = cx.waker().clone();
            std::thread::spawn(move || { unsafe { __interlock_tokio_waits_for_drain() }; waker.wake() });
        }
        if unsafe { __interlock_tokio_is_draining() } { std::task::Poll::Pending } else { std::task::Poll::Ready(()) }
    }
}"#;

fn cancel(copy: &mut LibraryCopy) -> EditResult {
    copy.append("lib.rs", HOOKS)?;
    tasks(copy)?;
    timeouts(copy)?;
    selects(copy)?;
    drain(copy)
}

/// Reports each spawn and abort, and lets the scheduler skip a task's poll or abort the task after it.
/// After a cancel, a test that unwinds does not abort its tasks, since that would hide the stuck ones.
fn tasks(copy: &mut LibraryCopy) -> EditResult {
    copy.replace(
        "runtime/task/mod.rs",
        "let join = JoinHandle::new(raw",
        "unsafe { crate::__interlock_tokio_spawns(std::mem::transmute(raw)) }; $0",
    )?;
    any_of(
        [("&self", "*self"), ("self", "self.cell")].map(|(receiver, header)| {
            copy.replace(
                HARNESS,
                &format!("fn remote_abort({receiver}) {{"),
                &format!(
                    "$0 let address: usize = unsafe {{ std::mem::transmute({header}) }}; \
                     if unsafe {{ crate::__interlock_tokio_may_outlive_test(address) }} \
                         && std::thread::panicking() {{ return; }} \
                     unsafe {{ crate::__interlock_tokio_aborts(address) }};"
                ),
            )
        }),
    )?;
    copy.replace(
        HARNESS,
        "let res = poll_future(",
        "let address: usize = unsafe { std::mem::transmute(self.cell) }; \
         let res = if unsafe { crate::__interlock_tokio_skips_task(address) } { Poll::Pending } else { \
             let polled = poll_future(",
    )?;
    copy.replace(
        HARNESS,
        "if res == Poll::Ready(()) {",
        "polled }; \
         if unsafe { crate::__interlock_tokio_polled_task(address, matches!(res, Poll::Pending)) } { \
             self.header().state.transition_to_notified_and_cancel(); \
         } $0",
    )
}

/// Lets the scheduler skip the poll of the future in a `Timeout`.
fn timeouts(copy: &mut LibraryCopy) -> EditResult {
    let hooked = "{ unsafe { crate::__interlock_tokio_creates_timeout() }; $0 }";
    any_of(
        ["trace::caller_location()", "sleep_until(deadline)"]
            .map(|call| copy.replace(TIMEOUT, call, hooked)),
    )?;
    copy.replace(
        TIMEOUT,
        "let me = self.project();",
        "let address = unsafe { *(&self as *const Pin<&mut Self> as *const usize) }; $0",
    )?;
    copy.replace(
        TIMEOUT,
        "me.value.poll(cx)",
        "(if unsafe { crate::__interlock_tokio_skips_timeout(address) } { Poll::Pending } else { \
             let poll = $0; unsafe { crate::__interlock_tokio_polled(matches!(poll, Poll::Pending)) }; poll \
         })",
    )
}

/// Lets the scheduler skip the poll of a branch. A `select!` goes by the address of its mask.
fn selects(copy: &mut LibraryCopy) -> EditResult {
    let address = "&disabled as *const __tokio_select_util::Mask as usize";
    // A biased `select!` starts at the literal `0`, and any other at the result of a call.
    copy.require(SELECT, "start=0;")?;
    let is_biased = "{ const IS_BIASED: bool = stringify!($start).len() == 1; IS_BIASED }";
    copy.replace(
        SELECT,
        "let mut output = {",
        &format!("unsafe {{ $crate::__interlock_tokio_begins_select({address}) }}; $0"),
    )?;
    copy.replace(
        SELECT,
        "is_pending = true;",
        "$0 unsafe { $crate::__interlock_tokio_polled(true) };",
    )?;
    copy.replace(
        SELECT,
        "Ready(out) => out,",
        "Ready(out) => { unsafe { $crate::__interlock_tokio_polled(false) }; out }",
    )?;
    copy.replace(
        SELECT,
        "let out = match ",
        &format!(
            "if unsafe {{ $crate::__interlock_tokio_skips_branch({address}, branch, {is_biased}) }} {{ \
                 is_pending = true; continue; \
             }} $0"
        ),
    )?;
    copy.replace(
        SELECT,
        "match output {",
        &format!("unsafe {{ $crate::__interlock_tokio_ends_select({address}) }}; $0"),
    )
}

/// Lets the tasks run on before the drop of their runtime cancels them.
fn drain(copy: &mut LibraryCopy) -> EditResult {
    let file = copy.find_file(&["runtime/runtime.rs", "runtime/mod.rs"]);
    let head = "impl Drop for Runtime {";
    let body = "{ if unsafe { crate::__interlock_tokio_begins_drain() } { \
        self.block_on(crate::__InterlockDrain(false)); \
    }";
    copy.edit(file, head, |text| match text.split_once(head) {
        Some((before, after)) => [before, head, &after.replacen('{', body, 1)].concat(),
        None => text.to_owned(),
    })
}
