//! The hooks of `model-runner/src/build/patches/tokio/cancel.rs`.

use crate::cancel::Phase;
use crate::execution::{Execution, wait_for_drain, with};
use crate::faults::FaultKind::{self, Cancel, Io};
use crate::sys::with_stale_frames;
use crate::trace::Detail;

#[unsafe(no_mangle)]
extern "C" fn __interlock_tokio_spawns(header: usize) {
    if_detailed(|execution, me| execution.detail_spawn(me, header));
    if_injecting(Io, |execution, me| execution.note_task_spawner(me, header));
    if_injecting(Cancel, |execution, me| execution.add_task(me, header));
}

#[unsafe(no_mangle)]
extern "C" fn __interlock_tokio_may_outlive_test(header: usize) -> bool {
    if_injecting(Cancel, |execution, me| {
        execution.may_outlive_test(me, header)
    })
}

#[unsafe(no_mangle)]
extern "C" fn __interlock_tokio_aborts(header: usize) {
    if_injecting(Cancel, |execution, me| execution.note_abort(me, header));
}

#[unsafe(no_mangle)]
extern "C" fn __interlock_tokio_skips_task(header: usize) -> bool {
    if_detailed(|execution, me| execution.detail_blocking_task(me, Detail::Poll(header)));
    if_injecting(Io, |execution, me| execution.note_polled_task(me, header));
    if_injecting(Cancel, |execution, me| execution.skips_task(me, header))
}

#[unsafe(no_mangle)]
extern "C" fn __interlock_tokio_polled_task(header: usize, is_pending: bool) -> bool {
    if_detailed(|execution, me| execution.detail_blocking_task(me, Detail::EndBlockingTask));
    if_injecting(Cancel, |execution, me| {
        execution.end_task_poll(me, header, is_pending)
    })
}

#[unsafe(no_mangle)]
extern "C" fn __interlock_tokio_creates_timeout() {
    if_injecting(Cancel, Execution::note_new_timeout);
}

#[unsafe(no_mangle)]
extern "C" fn __interlock_tokio_skips_timeout(timeout: usize) -> bool {
    if_injecting(Cancel, |execution, me| execution.skips_timeout(me, timeout))
}

#[unsafe(no_mangle)]
extern "C" fn __interlock_tokio_begins_select(select: usize) {
    if_injecting(Cancel, |execution, _| {
        execution
            .shared
            .faults
            .cancel
            .end_hold(select, Phase::Missed)
    });
}

#[unsafe(no_mangle)]
extern "C" fn __interlock_tokio_skips_branch(select: usize, branch: u32, is_biased: bool) -> bool {
    if_injecting(Cancel, |execution, me| {
        execution.skips_branch(me, select, branch, is_biased)
    })
}

#[unsafe(no_mangle)]
extern "C" fn __interlock_tokio_ends_select(select: usize) {
    if_injecting(Cancel, |execution, _| {
        execution
            .shared
            .faults
            .cancel
            .end_hold(select, Phase::Cancelled)
    });
}

#[unsafe(no_mangle)]
extern "C" fn __interlock_tokio_polled(is_pending: bool) {
    if_injecting(Cancel, |execution, me| execution.end_poll(me, is_pending));
}

#[unsafe(no_mangle)]
extern "C" fn __interlock_tokio_begins_drain() -> bool {
    if_injecting(Cancel, Execution::begins_drain)
}

#[unsafe(no_mangle)]
extern "C" fn __interlock_tokio_waits_for_drain() {
    wait_for_drain();
}

#[unsafe(no_mangle)]
extern "C" fn __interlock_tokio_is_draining() -> bool {
    if_injecting(Cancel, |execution, _| execution.is_draining())
}

/// Calls `action` if the execution injects this kind. Any other does not even update its frames.
#[inline(always)]
fn if_injecting<T: Default>(kind: FaultKind, action: impl FnOnce(&mut Execution, usize) -> T) -> T {
    if with_stale_frames(|execution, _| execution.injects(kind)) == Some(true) {
        with(action).unwrap_or_default()
    } else {
        T::default()
    }
}

/// Calls `action` if the execution writes a trace with details, whose frames are never stale.
#[inline(always)]
fn if_detailed(action: impl FnOnce(&mut Execution, usize)) {
    with_stale_frames(|execution, me| execution.is_detailed().then(|| action(execution, me)));
}
