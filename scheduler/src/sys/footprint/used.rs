//! The files in the list of a test's [uses](crate::uses).

use std::ffi::c_long;

use super::c;
use crate::private_copy::Intent;
use crate::sys::linux::kernel::Arguments;
use crate::sys::redirect::{self, Operand, Text};
use crate::uses::{Effect, ResourceKind};

/// A function that notes the use of a resource with this name.
pub(in crate::sys) type NoteUse = fn(ResourceKind, &[u8], Effect);

/// Notes the paths of a system call.
///
/// # Safety
/// The call must be sound.
#[inline(never)]
pub(in crate::sys) unsafe fn note_paths(number: c_long, arguments: Arguments, note_use: NoteUse) {
    for operand in redirect::path_operands(number, arguments)
        .into_iter()
        .flatten()
    {
        let effect = match (number, operand.intent) {
            // Tests with folders of their own all call `create_dir_all` on the common parent.
            (c::SYS_mkdirat | c::SYS_statx, _)
            | (c::SYS_openat, Intent::Read | Intent::Inspect) => Effect::Reads,
            (c::SYS_linkat, _) | (_, Intent::SetAttributes) => continue,
            (_, intent) if intent.changes() => Effect::Writes,
            _ => continue,
        };
        // SAFETY: the caller guarantees the path.
        unsafe { note_path(operand, effect, note_use) };
    }
}

unsafe fn note_path(operand: Operand, effect: Effect, note_use: NoteUse) {
    if !matches!(operand.text, Text::Path(_) | Text::Address(..)) {
        return;
    }
    let note = |name: &[u8]| {
        match redirect::within_temporary(name) {
            Some(rest) => note_use(ResourceKind::TemporaryFile, rest, effect),
            None if name.starts_with(b"/proc/") || name.starts_with(b"/sys/") => return,
            None => note_use(ResourceKind::File, name, effect),
        }
        if let Text::Path(path) = operand.text
            && operand.directory == c::AT_FDCWD
            // SAFETY: the path has just been read.
            && unsafe { *(path as *const u8) } != b'/'
        {
            note_use(ResourceKind::Directory, b"", Effect::Reads);
        }
    };
    // SAFETY: the caller guarantees the path.
    unsafe { redirect::with_name(operand, note) };
}
