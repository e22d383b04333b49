//! The file or socket of a system call, for the story of a failure.

use std::ffi::{c_int, c_long};

use super::c;
use crate::private_copy::Intent;
use crate::sys::linux::kernel::{self, Arguments};
use crate::sys::redirect::{self, Operand};
use crate::trace::{Io, IoVerb};

/// Describes a system call that has just returned, if it uses a file, pipe or socket.
///
/// # Safety
/// The call must be sound.
#[cold]
pub(in crate::sys) unsafe fn io_of(number: c_long, arguments: Arguments) -> Option<Io> {
    let [first, _, third, ..] = arguments;
    match number {
        c::SYS_write
        | c::SYS_writev
        | c::SYS_pwrite64
        | c::SYS_pwritev
        | c::SYS_pwritev2
        | c::SYS_fallocate
        | c::SYS_ftruncate
        | c::SYS_sendfile
        | c::SYS_sendmsg
        | c::SYS_sendto => {
            return of_descriptor(IoVerb::Write, first);
        }
        c::SYS_copy_file_range | c::SYS_splice => return of_descriptor(IoVerb::Write, third),
        c::SYS_read | c::SYS_readv | c::SYS_recvfrom | c::SYS_recvmsg => {
            return of_descriptor(IoVerb::Read, first);
        }
        c::SYS_linkat => return None,
        _ => {}
    }
    let operand = redirect::path_operands(number, arguments)
        .into_iter()
        .flatten()
        .last()?;
    let verb = match (number, operand.intent) {
        (_, Intent::Write | Intent::WriteOrCreate | Intent::CreateUnnamed) => IoVerb::OpenToWrite,
        (_, Intent::Create | Intent::CreateSymlink) => IoVerb::Create,
        (_, Intent::Remove) => IoVerb::Remove,
        (_, Intent::Replace) => IoVerb::Replace,
        (c::SYS_openat, _) => IoVerb::Open,
        (c::SYS_statx, _) => IoVerb::Inspect,
        _ => return None,
    };
    // SAFETY: the caller guarantees the path.
    unsafe { redirect::with_name(operand, |name| Io::new(verb, name)) }
}

fn of_descriptor(verb: IoVerb, descriptor: usize) -> Option<Io> {
    if descriptor as c_int <= c::STDERR_FILENO {
        return None;
    }
    match kernel::status(descriptor as c_int)?.kind() {
        c::S_IFREG => {
            let file = Operand::open_file(descriptor as c_int, Intent::Inspect);
            // SAFETY: there is no path.
            unsafe { redirect::with_name(file, |name| Io::new(verb, name)) }
        }
        c::S_IFIFO | c::S_IFSOCK => Some(Io::new(verb, b"")),
        _ => None,
    }
}
