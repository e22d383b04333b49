//! The files in the list of a test's [uses](crate::uses).

use std::ffi::{CStr, c_int, c_long};

use super::c;
use crate::private_copy::Intent;
use crate::sys::linux::kernel::Arguments;
use crate::sys::redirect::{self, Operand, Text};
use crate::uses::{Effect, ResourceKind};

/// The length of the longest path, with its null byte.
const PATH_MAX: usize = 4096;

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

/// Notes a path, and the links through which it leads.
///
/// # Safety
/// A readable path must be a C string.
pub(in crate::sys) unsafe fn note_path(operand: Operand, effect: Effect, note_use: NoteUse) {
    if !matches!(operand.text, Text::Path(_) | Text::Address(..)) {
        return;
    }
    let note = |name: &[u8]| {
        note_name(name, effect, note_use)?;
        let Text::Path(path) = operand.text else {
            return None;
        };
        // SAFETY: the path has just been read.
        let given = unsafe { CStr::from_ptr(path as *const _) }.to_bytes();
        if operand.directory == c::AT_FDCWD && !given.starts_with(b"/") {
            note_use(ResourceKind::Directory, b"", Effect::Reads);
        }
        let is_direct = (name.strip_suffix(given))
            .is_some_and(|start| start.is_empty() || start.ends_with(b"/"));
        (!is_direct).then_some(given)
    };
    // SAFETY: the caller guarantees the path.
    if let Some(indirect) = unsafe { redirect::with_name(operand, note) }.flatten() {
        note_links(operand.directory, indirect, note_use);
    }
}

/// Notes each start of a path under its own name. Another test may point a link among them elsewhere.
#[inline(never)]
fn note_links(directory: c_int, path: &[u8], note_use: NoteUse) {
    let mut start = [0; PATH_MAX];
    for end in 1..=path.len().min(PATH_MAX - 1) {
        start[end - 1] = path[end - 1];
        if path.get(end).is_none_or(|next| *next == b'/') {
            let operand = Operand::new(directory, start.as_ptr() as usize, Intent::ReadLink);
            // SAFETY: the rest of `start` is null bytes.
            unsafe {
                redirect::with_name(operand, |name| note_name(name, Effect::Reads, note_use))
            };
        }
    }
}

/// Returns `None` for a file of the kernel, which is not noted.
fn note_name(name: &[u8], effect: Effect, note_use: NoteUse) -> Option<()> {
    match redirect::within_temporary(name) {
        Some(rest) => note_use(ResourceKind::TemporaryFile, rest, effect),
        None if name.starts_with(b"/proc/") || name.starts_with(b"/sys/") => return None,
        None => note_use(ResourceKind::File, name, effect),
    }
    Some(())
}
