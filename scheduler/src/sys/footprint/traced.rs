//! The file or socket of a system call, for the story of a failure.

use std::ffi::{c_int, c_long};

use super::c;
use super::files::Effect;
use super::paths::At;
use super::system_calls::effect_of;
use crate::sys::linux::kernel::{self, Arguments};
use crate::sys::linux::{c as linux, memory};
use crate::trace::{Io, IoVerb};

/// Describes a system call that has just returned, if it uses a file, pipe or socket.
///
/// # Safety
/// The call must be sound.
#[cold]
pub(in crate::sys) unsafe fn io_of(number: c_long, arguments: Arguments) -> Option<Io> {
    let [first, second, ..] = arguments;
    // SAFETY: the caller vouches for the call.
    let (verb, at) = match (number, unsafe { effect_of(number, arguments) }) {
        (_, Effect::Writes(descriptor)) => return of_descriptor(IoVerb::Write, descriptor),
        (linux::SYS_sendmsg | linux::SYS_sendto, _) => return of_descriptor(IoVerb::Write, first),
        (linux::SYS_read | linux::SYS_readv | linux::SYS_recvfrom | linux::SYS_recvmsg, _) => {
            return of_descriptor(IoVerb::Read, first);
        }
        (_, Effect::Opens(at)) => (IoVerb::OpenToWrite, at),
        (_, Effect::Creates(at)) => (IoVerb::Create, at),
        (_, Effect::Removes(at)) => (IoVerb::Remove, at),
        (_, Effect::Moves { to, .. }) => (IoVerb::Replace, to),
        (c::SYS_openat, _) => (IoVerb::Open, At::new(first, second)),
        (c::SYS_statx, _) => (IoVerb::Inspect, At::new(first, second)),
        _ => return None,
    };
    if at.address == 0 {
        return None;
    }
    memory::check_readable(at.address).ok()?;
    // SAFETY: the kernel has been given this path.
    Some(Io::new(verb, unsafe { at.resolve() }.as_bytes()))
}

fn of_descriptor(verb: IoVerb, descriptor: usize) -> Option<Io> {
    if descriptor as c_int <= linux::STDERR_FILENO {
        return None;
    }
    match kernel::status(descriptor as c_int)?.kind() {
        linux::S_IFREG => {
            // SAFETY: the path is the empty C string.
            let path = unsafe { At::descriptor(descriptor).resolve() };
            Some(Io::new(verb, path.as_bytes()))
        }
        linux::S_IFIFO | linux::S_IFSOCK => Some(Io::new(verb, b"")),
        _ => None,
    }
}
