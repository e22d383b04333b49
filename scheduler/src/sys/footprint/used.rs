//! The files in the list of a test's [uses](crate::uses).

use std::ffi::c_long;
use std::os::unix::ffi::OsStrExt;

use super::paths::At;
use super::{c, files, origins, system_calls};
use crate::sys::linux::kernel::{Arguments, Errno};
use crate::uses::{Effect, ResourceKind};

/// A function that notes the use of a resource with this name.
pub(in crate::sys) type NoteUse = fn(ResourceKind, &[u8], Effect);

/// Notes the paths of a system call.
///
/// # Safety
/// The call must be sound.
#[inline(never)]
pub(in crate::sys) unsafe fn note_paths(number: c_long, arguments: Arguments, note_use: NoteUse) {
    let at = At::new(arguments[0], arguments[1]);
    // SAFETY: the caller vouches for the paths.
    unsafe {
        let note = |at, effect| note_path(at, effect, note_use);
        match (number, system_calls::effect_of(number, arguments)) {
            // Tests with folders of their own all call `create_dir_all` on the common parent.
            (c::SYS_mkdirat | c::SYS_statx, _) | (c::SYS_openat, files::Effect::None) => {
                note(at, Effect::Reads)
            }
            (
                _,
                files::Effect::Creates(at) | files::Effect::Opens(at) | files::Effect::Removes(at),
            ) => note(at, Effect::Writes),
            (_, files::Effect::Moves { from, to } | files::Effect::Exchanges(from, to)) => {
                note(from, Effect::Writes);
                note(to, Effect::Writes);
            }
            _ => {}
        }
    }
}

#[inline(never)]
unsafe fn note_path(at: At, effect: Effect, note_use: NoteUse) {
    if at.address == 0 || !matches!(at.status(), Ok(_) | Err(Errno(c::ENOENT))) {
        return;
    }
    // SAFETY: the kernel has just read a C string there.
    let (path, first_byte) = unsafe { (at.resolve(), *(at.address as *const u8)) };
    let (kind, name) = match origins::within_temporary(&path) {
        Some(rest) => (ResourceKind::TemporaryFile, rest.as_os_str().as_bytes()),
        None if origins::is_private(&path) => return,
        None => (ResourceKind::File, path.as_bytes()),
    };
    note_use(kind, name, effect);
    if at.directory == c::AT_FDCWD && first_byte != b'/' {
        note_use(ResourceKind::Directory, b"", Effect::Reads);
    }
}
