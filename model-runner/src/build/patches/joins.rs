//! The patches with which the scheduler holds back one of the futures that a task has joined
//! (`scheduler/src/execution/branches.rs`). Unless it does, the edits call nothing but hooks.

use super::Patch;
use super::Profile::Schedule;
use super::library_copy::{EditResult, LibraryCopy, any_of};

pub(super) const TOKIO: &[Patch] = &[Patch::new("joins", Schedule, tokio).since((1, 20))];
pub(super) const FUTURES: &[Patch] = &[Patch::new("joins", Schedule, futures).since((0, 3))];

const JOIN: &str = "macros/join.rs";
const MAYBE_DONE: &str = "future/maybe_done.rs";
const TRY_MAYBE_DONE: &str = "future/try_maybe_done.rs";
const UNORDERED: &str = "stream/futures_unordered/mod.rs";

/// The code that picks the first branch at each poll of a biased `join!`.
const BIASED_ROTATOR: &str = "impl BiasedRotator {";

const HOOKS: &str = r#"extern "C" {
    fn __interlock_adds_branch(address: usize);
    fn __interlock_holds_branch(address: usize) -> bool;
    fn __interlock_polled_branch(address: usize, is_pending: bool);
}"#;
const ADDS_BRANCH: &str = "$0 unsafe { crate::__interlock_adds_branch(0) };";
/// The poll of the branch at `address`. One that is skipped asks for another.
const POLL: &str = "if unsafe { crate::__interlock_holds_branch(address) } { \
        cx.waker().wake_by_ref(); Poll::Pending \
    } else { \
        let poll = $0; \
        unsafe { crate::__interlock_polled_branch(address, matches!(poll, Poll::Pending)) }; poll \
    }";

fn tokio(copy: &mut LibraryCopy) -> EditResult {
    copy.append("lib.rs", HOOKS)?;
    // Code may rely on the order of a biased `join!`, so its branches always count as new. Older releases
    // have none.
    if copy.require(JOIN, "biased;").is_ok() {
        copy.edit(JOIN, BIASED_ROTATOR, |text| {
            let (before, rotator) = text.split_at(text.find(BIASED_ROTATOR).unwrap_or(text.len()));
            let head = "fn num_skip(&mut self) -> u32 {";
            before.to_owned() + &rotator.replacen(head, &ADDS_BRANCH.replace("$0", head), 1)
        })?;
    }
    maybe_done(copy, MAYBE_DONE)
}

fn futures(copy: &mut LibraryCopy) -> EditResult {
    copy.append("lib.rs", HOOKS)?;
    maybe_done(copy, MAYBE_DONE)?;
    maybe_done(copy, TRY_MAYBE_DONE)?;
    copy.replace(
        UNORDERED,
        "let ptr = self.link(task);",
        "$0 unsafe { crate::__interlock_adds_branch(ptr as usize) };",
    )?;
    copy.replace(
        UNORDERED,
        "let task = unsafe { self.unlink(task) };",
        "let address = task as usize; $0",
    )?;
    copy.replace(UNORDERED, "future.poll(&mut cx)", POLL)
}

/// Hooks the wrapper that each branch of a join has.
fn maybe_done(copy: &mut LibraryCopy, file: &str) -> EditResult {
    let constructors = [
        "-> MaybeDone<Fut> {",
        "-> MaybeDone<F::IntoFuture> {",
        "-> TryMaybeDone<Fut> {",
    ];
    any_of(constructors.map(|head| copy.replace(file, head, ADDS_BRANCH)))?;
    copy.replace(
        file,
        "fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {",
        "$0 let address = unsafe { *(&self as *const Pin<&mut Self> as *const usize) };",
    )?;
    let polls = [
        "future.poll(cx)",
        "Pin::new_unchecked(a).poll(cx)",
        "Pin::new_unchecked(f).poll(cx)",
        "Pin::new_unchecked(f).try_poll(cx)",
    ];
    any_of(polls.map(|poll| copy.replace(file, poll, POLL)))
}
