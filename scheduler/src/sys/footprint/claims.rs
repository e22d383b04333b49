//! The claims of tests that run side by side, on ports, abstract addresses of sockets, and servers. An execution
//! that meets another test's claim ends before its call, so the other test is not disturbed.
//!
//! A name has two bytes in a file that all searches share: one is locked by the name's owner, and the other
//! by those who connect to it. The locks belong to the search's open file description (fcntl(2)). So they
//! last until the search has cleaned up after the execution, and end if it is killed.
//!
//! All are read locks, because a second lock of one description would replace its first. Each side
//! locks its byte before it looks at the other's, so at least one of two rivals sees the other.

use std::ffi::{CStr, c_int, c_short};
use std::sync::OnceLock;

use super::{c, copy_out_of_the_way, open};
use crate::random::mix;
use crate::sys::linux::kernel;
use crate::sys::redirect;

static FILE: OnceLock<usize> = OnceLock::new();

/// Opens the shared file. Without it, nothing is claimed.
pub(super) fn share_with(path: &CStr) {
    if let Ok(file) = open(path, c::O_RDWR).and_then(|file| copy_out_of_the_way(file.0 as c_int)) {
        FILE.get_or_init(|| file);
    }
}

/// Claims a name, or ends the execution.
pub(super) fn take(name: &[u8]) {
    let owner = offset(name);
    lock(c::F_OFD_SETLK, c::F_RDLCK, owner, 1);
    share(name);
    end_if_locked(owner + 1, name);
}

/// Keeps other tests from owning a name, or ends the execution.
pub(super) fn share(name: &[u8]) {
    let owner = offset(name);
    lock(c::F_OFD_SETLK, c::F_RDLCK, owner + 1, 1);
    end_if_locked(owner, name);
}

/// Claims a name for the current execution. Returns `false` if another test has claimed it too.
pub(crate) fn try_take(name: &[u8]) -> bool {
    let owner = offset(name);
    lock(c::F_OFD_SETLK, c::F_RDLCK, owner, 1);
    !is_locked(owner)
}

/// Gives up the claims of the last execution.
pub(crate) fn release() {
    lock(c::F_OFD_SETLK, c::F_UNLCK, 0, 0);
}

/// Returns the offset of the first of a name's two bytes.
fn offset(name: &[u8]) -> i64 {
    let hash = name.iter().fold(0, |hash, byte| mix(hash, (*byte).into()));
    (hash >> 3) as i64 * 2
}

fn end_if_locked(offset: i64, name: &[u8]) {
    if is_locked(offset) {
        redirect::collide(name);
    }
}

/// Returns `true` if another search has locked a byte.
fn is_locked(offset: i64) -> bool {
    lock(c::F_OFD_GETLK, c::F_WRLCK, offset, 1) == Some(c::F_RDLCK)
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
