//! The claims of tests that run side by side, on ports and paths. An execution that meets another
//! test's claim ends before its call, so the other test is not disturbed.
//!
//! A name has two bytes in a file that all searches share: one is locked by the name's owner, and
//! the other by the users of names below it, as with the intention locks of a database. The locks
//! belong to the search's open file description (fcntl(2)). So they last until the search has cleaned
//! up after the execution, and end if it is killed.
//!
//! An older file is also claimed by its identity, and until the search ends. Two searches that changed
//! it in turns could each take the other's content for the user's.
//!
//! All are read locks, because a second lock of one description would replace its first. Each side
//! locks its byte before it looks at the other's, so at least one of two rivals sees the other.

use std::ffi::{CStr, OsStr, c_int, c_short};
use std::os::unix::ffi::OsStrExt;
use std::path::Path;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicI64, AtomicUsize, Ordering};

use super::paths::{Descriptor, Status};
use super::{c, journal};
use crate::random::mix;
use crate::sys::linux::kernel;
use crate::undo::internal::EntryKind;

/// The offset at which the bytes of names end, and those of older files begin.
const FILES_OFFSET: i64 = 1 << 62;
/// The number of names that an execution claims, since the kernel searches its locks one by one. A
/// collision over a further name is a failure that does not recur alone.
const OWNED_MAX: usize = 256;

static FILE: OnceLock<usize> = OnceLock::new();
/// The offsets of the names that this execution owns.
static OWNED: [AtomicI64; OWNED_MAX] = [const { AtomicI64::new(-1) }; OWNED_MAX];
static N_OWNED: AtomicUsize = AtomicUsize::new(0);

/// Opens the shared file. Without it, nothing is claimed.
pub(super) fn open(path: &CStr) {
    if let Ok(file) = Descriptor::open(path, c::O_RDWR).and_then(|file| file.out_of_the_way()) {
        FILE.get_or_init(|| file);
    }
}

/// Claims a name and all below it, or ends the execution.
pub(super) fn take(name: &[u8]) {
    if needs_no_claim(name) {
        return;
    }
    let owner = offset(name);
    lock(c::F_OFD_SETLK, c::F_RDLCK, owner, 1);
    share(name);
    end_if_locked(owner + 1, name);
    if let Some(slot) = OWNED.get(N_OWNED.fetch_add(1, Ordering::AcqRel)) {
        slot.store(owner, Ordering::Release);
    }
}

/// Keeps other tests from owning a name and those above it, or ends the execution.
pub(super) fn share(name: &[u8]) {
    if needs_no_claim(name) {
        return;
    }
    for ancestor in ancestors(name) {
        let owner = offset(ancestor);
        lock(c::F_OFD_SETLK, c::F_RDLCK, owner + 1, 1);
        end_if_locked(owner, ancestor);
    }
}

/// Claims an older file for the rest of the search, or ends the execution.
pub(super) fn hold(file: &Status, path: &Path) {
    // Files that were made together get neighbouring bytes, whose locks the kernel joins.
    let number = (mix(file.device, 0) >> 4) + (file.file.id.inode & (u64::MAX >> 4));
    let offset = FILES_OFFSET + number as i64;
    lock(c::F_OFD_SETLK, c::F_RDLCK, offset, 1);
    end_if_locked(offset, path.as_os_str().as_bytes());
}

/// Gives up the claims on names.
pub(super) fn release() {
    lock(c::F_OFD_SETLK, c::F_UNLCK, 0, FILES_OFFSET);
}

fn needs_no_claim(name: &[u8]) -> bool {
    let n_owned = N_OWNED.load(Ordering::Acquire);
    if FILE.get().is_none() || n_owned >= OWNED_MAX {
        return true;
    }
    ancestors(name).map(offset).any(|owner| {
        OWNED[..n_owned]
            .iter()
            .any(|slot| slot.load(Ordering::Acquire) == owner)
    })
}

/// Returns the directories above a name, outermost first, and then the name.
fn ancestors(name: &[u8]) -> impl Iterator<Item = &[u8]> {
    (1..=name.len())
        .filter(|end| matches!(name.get(*end), None | Some(b'/')))
        .map(|end| &name[..end])
}

/// Returns the offset of the first of a name's two bytes.
fn offset(name: &[u8]) -> i64 {
    let hash = name.iter().fold(0, |hash, byte| mix(hash, (*byte).into()));
    (hash >> 3) as i64 * 2
}

fn end_if_locked(offset: i64, name: &[u8]) {
    if lock(c::F_OFD_GETLK, c::F_WRLCK, offset, 1) == Some(c::F_RDLCK) {
        journal::stop(EntryKind::Collided, OsStr::from_bytes(name).as_ref());
    }
}

/// Makes a request about a range of the file, and returns the type of lock in the answer.
fn lock(command: c_int, kind: c_int, start: i64, length: i64) -> Option<c_int> {
    let mut request = c::flock {
        l_type: kind as c_short,
        l_whence: 0,
        l_start: start,
        l_len: length,
        l_pid: 0,
    };
    let arguments = [*FILE.get()?, command as usize, (&raw mut request) as usize];
    // SAFETY: the request is a local variable.
    unsafe { kernel::call(c::SYS_fcntl, arguments) }.ok()?;
    Some(request.l_type.into())
}
