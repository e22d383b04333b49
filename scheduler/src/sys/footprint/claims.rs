//! The claims of tests that run side by side, on ports and on abstract addresses of sockets. An execution
//! that meets another test's claim ends before its call, so the other test is not disturbed.
//!
//! A name has two bytes in a file that all searches share: one is locked by the name's owner, and the other
//! by those who connect to it. The locks belong to the search's open file description (fcntl(2)). So they
//! last until the search has cleaned up after the execution, and end if it is killed.
//!
//! All are read locks, because a second lock of one description would replace its first. Each side
//! locks its byte before it looks at the other's, so at least one of two rivals sees the other.
//!
//! Servers keep their state, so a test that has reached one must not be stopped at the next. All servers
//! therefore share one *turn*: a write lock, which a search takes before it uses the first and keeps to its end.

use std::ffi::{CStr, c_int, c_short};
use std::sync::OnceLock;

use super::{c, copy_out_of_the_way, open};
use crate::random::mix;
use crate::sys::linux::kernel;
use crate::sys::redirect;

/// The byte of the turn, which follows those of all names.
const TURN: i64 = 1 << 62;

static FILE: OnceLock<usize> = OnceLock::new();
static HAS_TURN: OnceLock<()> = OnceLock::new();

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

/// Takes the turn if a call needs it. Returns `false` if another test has it.
pub(crate) fn take_turn(is_needed: impl FnOnce() -> bool) -> bool {
    if FILE.get().is_none() || HAS_TURN.get().is_some() || !is_needed() {
        return true;
    }
    lock(c::F_OFD_SETLK, c::F_WRLCK, TURN, 1).is_some() && HAS_TURN.set(()).is_ok()
}

/// Gives up the names of the last execution.
pub(crate) fn release() {
    lock(c::F_OFD_SETLK, c::F_UNLCK, 0, TURN);
}

/// Returns the offset of the first of a name's two bytes.
fn offset(name: &[u8]) -> i64 {
    let hash = name.iter().fold(0, |hash, byte| mix(hash, (*byte).into()));
    (hash >> 3) as i64 * 2
}

fn end_if_locked(offset: i64, name: &[u8]) {
    if lock(c::F_OFD_GETLK, c::F_WRLCK, offset, 1) == Some(c::F_RDLCK) {
        redirect::collide(name);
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
