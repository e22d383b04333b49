//! The system calls that `--faults=io` makes fail. Only the files that an execution has created and the
//! connections to its listeners are affected.

pub(super) mod c;
mod error_value;
mod files;
mod short_write;
mod sockets;

pub(crate) use error_value::frame_refers_to_error;

use super::linux::kernel::{self, Arguments, Errno, Result};
use super::{with, with_stale_frames};
use crate::execution::{Execution, step_in_failed_call};
use crate::faults::{FactKind, FaultKind, Operation};
use c::{c_int, c_long};

/// The change that a fault makes to a call.
enum Effect {
    Fails(c_int),
    WritesOnly(usize),
}

/// Returns the number and name of each error that an operation is given.
pub(crate) fn errors_of(operation: Operation) -> &'static [(i32, &'static str)] {
    match operation {
        Operation::Write => &[(c::EIO, "EIO"), (c::ENOSPC, "ENOSPC")],
        Operation::ShortWrite | Operation::Rename => &[(c::ENOSPC, "ENOSPC")],
        Operation::Reset => &[(c::ECONNRESET, "ECONNRESET")],
        // Unlike `ECONNABORTED`, these leave the client in the backlog, so a sound server loses nothing.
        Operation::Accept => &[(c::EMFILE, "EMFILE"), (c::ENFILE, "ENFILE")],
        _ => &[(c::EIO, "EIO")],
    }
}

/// Makes a system call through `call`, unless a fault is injected into it.
///
/// # Safety
/// The call must be sound.
#[inline(never)]
pub(super) unsafe fn around(
    number: c_long,
    arguments: Arguments,
    call: impl FnOnce() -> Result,
) -> Result {
    // SAFETY: the caller guarantees the call.
    if let Some(result) = unsafe { inject(number, arguments) } {
        return result;
    }
    let creation = files::Creation::of_call(number, arguments);
    let result = call()?;
    if let Some(file) = creation.and_then(|creation| creation.file(result)) {
        with(|execution, _| execution.io_errors.created.insert(file));
    }
    Ok(result)
}

/// Returns the result of a system call, if a fault is injected into it.
///
/// # Safety
/// The call must be sound.
pub(super) unsafe fn inject(number: c_long, arguments: Arguments) -> Option<Result> {
    if with_stale_frames(|execution, _| execution.injects(FaultKind::Io)) != Some(true) {
        return None;
    }
    let effect = with(|execution, me| choose_fault(execution, me, number, arguments))??;
    Some(match effect {
        Effect::Fails(errno) => {
            step_in_failed_call();
            Err(Errno(errno))
        }
        Effect::WritesOnly(n_bytes) => {
            let [file, buffer, _, offset, ..] = arguments;
            // SAFETY: the caller guarantees a longer write.
            unsafe { kernel::call(number, [file, buffer, n_bytes, offset]) }
        }
    })
}

fn choose_fault(
    execution: &mut Execution,
    me: usize,
    number: c_long,
    arguments: Arguments,
) -> Option<Effect> {
    if matches!(number, c::SYS_accept | c::SYS_accept4) {
        execution.note_socket_call(me, FactKind::Accepts);
    }
    if execution.has_injected(FaultKind::Io) {
        return after_injection(execution, me, number, arguments);
    }
    let descriptor = arguments[0] as c_int;
    let operation = files::operation(&execution.io_errors.created, number, arguments)
        .or_else(|| sockets::operation(execution, number, descriptor))?;
    if operation == Operation::Reset && sockets::is_write(number) {
        execution.note_socket_call(me, FactKind::Sent);
    }
    if let Some(errno) = execution.io_fault_point(me, operation) {
        if operation == Operation::Reset {
            sockets::reset(descriptor);
            execution.drain_loopback();
        }
        return Some(Effect::Fails(errno));
    }

    if operation != Operation::Write {
        return None;
    }
    let n_bytes = short_write::n_bytes_that_fit(number, arguments)?;
    if !execution.cuts_write_short(me) {
        return None;
    }
    execution.io_errors.full = kernel::status(descriptor).map(|status| status.file());
    Some(Effect::WritesOnly(n_bytes))
}

fn after_injection(
    execution: &mut Execution,
    me: usize,
    number: c_long,
    arguments: Arguments,
) -> Option<Effect> {
    if let Some(operation) = sockets::retried_by(number) {
        execution.note_retry(me, operation);
    }
    let full = execution.io_errors.full?;
    if !short_write::continues(full, number, arguments) {
        return None;
    }
    execution.write_to_full_file(me).map(Effect::Fails)
}
