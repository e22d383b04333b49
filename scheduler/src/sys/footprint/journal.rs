//! The writing of the journal (`undo/src`): its entries, copies and stamps.
//!
//! Each file is opened anew, because a test may close any descriptor.

use std::ffi::{CStr, c_int};
use std::io::{IoSlice, Write};
use std::path::Path;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};

use super::c;
use super::paths::{AbsolutePath, At, Descriptor, Status};
use crate::sys::exit;
use crate::sys::linux::kernel::{self, Errno, Result};
use crate::undo::internal::{Entry, EntryKind, FileState, Part, Stamp};

/// The number of bytes that one execution may have copied. Every execution copies them again.
const COPIED_BYTES_MAX: u64 = 256 << 20;

/// The journal's directory, if this process's calls are watched.
static FOLDER: OnceLock<&'static CStr> = OnceLock::new();
static N_COPIES: AtomicU64 = AtomicU64::new(0);
static N_COPIED_BYTES: AtomicU64 = AtomicU64::new(0);

pub(super) fn open(folder: &'static CStr) {
    FOLDER.get_or_init(|| folder);
}

pub(super) fn is_open() -> bool {
    FOLDER.get().is_some()
}

/// Returns the path of one of the journal's files.
pub(super) fn path_of(part: Part) -> AbsolutePath {
    AbsolutePath::join(FOLDER.get().unwrap_or(&c""), part.name())
}

/// Appends an entry, in one write.
#[inline(never)]
pub(super) fn append(entry: &Entry<'_>) -> Result<()> {
    let file = path_of(Part::Entries)
        .at()
        .open(c::O_WRONLY | c::O_APPEND)?;
    entry.encode(|parts| {
        let parts = parts.map(IoSlice::new);
        // SAFETY: an `IoSlice` is an `iovec`.
        let n_written = unsafe {
            kernel::call(
                c::SYS_writev,
                [file.0, parts.as_ptr() as usize, parts.len()],
            )
        }?;
        match n_written == parts.iter().map(|part| part.len()).sum::<usize>() {
            true => Ok(()),
            false => Err(Errno(c::ENOSPC)),
        }
    })
}

/// Ends the process, with an entry that gives the reason.
pub(super) fn stop(kind: EntryKind, subject: &Path) -> ! {
    let entry = Entry::about(kind, FileState::default(), subject);
    if append(&entry) == Err(Errno(c::EMFILE)) {
        drop(Descriptor(0));
        // The test then fails without a reason, but has harmed no file.
        let _ = append(&entry);
    }
    exit(1)
}

/// Saves a file before the change `kind`, which is `Writing` or `Removing`. After an error, the change
/// must not be made; the error is the kind of entry that says why.
#[inline(never)]
pub(super) fn save(
    kind: EntryKind,
    path: &AbsolutePath,
    status: &Status,
) -> std::result::Result<(), EntryKind> {
    let mut name = [0_u8; 48];
    let number = N_COPIES.fetch_add(1, Ordering::AcqRel);
    let mut rest = &mut name[..];
    write!(rest, "{}-{number}", std::process::id()).expect("two numbers have few digits");
    let n_unused = rest.len();
    let mut copy = path_of(Part::Copies);
    copy.push(&name[..name.len() - n_unused]);
    if path.is_cut || copy.is_cut {
        return Err(EntryKind::NotCopied);
    }

    let file = status.file;
    let is_linked = kind == EntryKind::Removing && link(path.at(), copy.at()).is_ok();
    if file.is_regular() && !is_linked {
        if N_COPIED_BYTES.fetch_add(file.size, Ordering::AcqRel) + file.size > COPIED_BYTES_MAX {
            N_COPIED_BYTES.fetch_sub(file.size, Ordering::AcqRel);
            return Err(EntryKind::TooLarge);
        }
        copy_content(path.at(), copy.at()).map_err(|_| EntryKind::NotCopied)?;
    } else if file.is_symlink() && !is_linked {
        copy_link(path.at(), copy.at()).map_err(|_| EntryKind::NotCopied)?;
    }
    let entry = Entry {
        other: copy.as_path(),
        ..Entry::about(kind, file, path.as_path())
    };
    append(&entry).map_err(|_| EntryKind::NotCopied)
}

/// Notes the state in which the test has left a file. Without its stamp, a file is taken for the user's.
#[inline(never)]
pub(super) fn stamp(file: &FileState) {
    let Stamp { offset, bytes } = Stamp::of(file);
    if let Ok(stamps) = path_of(Part::Stamps).at().open(c::O_WRONLY) {
        let arguments = [
            stamps.0,
            bytes.as_ptr() as usize,
            bytes.len(),
            offset as usize,
        ];
        // SAFETY: the buffer is a local variable of this size.
        let _ = unsafe { kernel::call(c::SYS_pwrite64, arguments) };
    }
}

/// Returns `true` if a file is in the state in which the test has left it.
#[inline(never)]
pub(super) fn has_stamp(file: &FileState) -> bool {
    let stamp = Stamp::of(file);
    let mut bytes = stamp.bytes;
    let read = path_of(Part::Stamps)
        .at()
        .open(c::O_RDONLY)
        .and_then(|stamps| {
            let arguments = [
                stamps.0,
                bytes.as_mut_ptr() as usize,
                bytes.len(),
                stamp.offset as usize,
            ];
            // SAFETY: the buffer is a local variable of this size.
            unsafe { kernel::call(c::SYS_pread64, arguments) }
        });
    read.is_err() || bytes == stamp.bytes
}

fn link(from: At, to: At) -> Result {
    let arguments = [
        from.directory as usize,
        from.address,
        to.directory as usize,
        to.address,
    ];
    // SAFETY: the kernel checks both addresses.
    unsafe { kernel::call(c::SYS_linkat, arguments) }
}

fn copy_content(from: At, to: At) -> Result<()> {
    const NEW: c_int = c::O_WRONLY | c::O_CREAT | c::O_EXCL;
    let (from, to) = (from.open(c::O_RDONLY)?, to.open(NEW)?);
    // SAFETY: the only pointer is null.
    while unsafe {
        kernel::call(
            c::SYS_sendfile,
            [to.0, from.0, 0, COPIED_BYTES_MAX as usize],
        )
    }? > 0
    {}
    Ok(())
}

#[inline(never)]
fn copy_link(from: At, to: At) -> Result {
    let target = AbsolutePath::of_link(from);
    if target.is_cut {
        return Err(Errno(c::EINVAL));
    }
    let arguments = [target.at().address, to.directory as usize, to.address];
    // SAFETY: the kernel checks both addresses.
    unsafe { kernel::call(c::SYS_symlinkat, arguments) }
}
