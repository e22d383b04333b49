//! The claims of tests that run side by side, on fixed ports, abstract addresses of sockets, and servers.
//!
//! A claim is a lock on a byte of a file that all searches share. It belongs to the search's open file
//! description (fcntl(2)), so it lasts until that search ends or is killed, and its owner is never disturbed.
//!
//! Servers keep their state, so a test that has reached one must not lose a later claim before its clean-up. It
//! therefore claims everything at once: each other claim shares a byte which this one takes for itself.

use std::ffi::{CStr, c_int, c_short};
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};

use super::{c, copy_out_of_the_way, open};
use crate::random::mix;
use crate::sys::linux::kernel;

/// The byte that stands for everything.
const EVERYTHING: i64 = 0;

static FILE: OnceLock<usize> = OnceLock::new();
/// Guards the changes of this search's locks, for one call. It is taken last.
static CLAIMED: Mutex<Claimed> = Mutex::new(Claimed::Nothing);

/// The extent of a search's claims.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Claimed {
    Nothing,
    Names,
    Everything,
}

/// Opens the shared file. Without it, every claim is granted.
pub(super) fn share_with(path: &CStr) {
    if let Ok(file) = open(path, c::O_RDWR).and_then(|file| copy_out_of_the_way(file.0 as c_int)) {
        FILE.get_or_init(|| file);
    }
}

/// Claims a name. Returns `false` if another test has it.
pub(crate) fn take_name(name: &str) -> bool {
    let mut claimed = claimed();
    let Some(file) = FILE.get().filter(|_| *claimed != Claimed::Everything) else {
        return true;
    };
    *claimed = Claimed::Names;
    let hash = name.bytes().fold(0, |hash, byte| mix(hash, byte.into()));
    lock(*file, c::F_RDLCK, EVERYTHING) && lock(*file, c::F_WRLCK, 1 + (hash >> 2) as i64)
}

/// Claims everything, if a call needs that. Returns `false` if another test has any claim.
pub(crate) fn take_everything(is_needed: impl FnOnce() -> bool) -> bool {
    let mut claimed = claimed();
    let Some(file) = (FILE.get()).filter(|_| *claimed != Claimed::Everything && is_needed()) else {
        return true;
    };
    let is_granted = lock(*file, c::F_WRLCK, EVERYTHING);
    if is_granted {
        *claimed = Claimed::Everything;
    }
    is_granted
}

pub(crate) fn has_any() -> bool {
    *claimed() != Claimed::Nothing
}

fn claimed() -> MutexGuard<'static, Claimed> {
    CLAIMED.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Returns `true` if a byte of the file could be locked without a wait.
fn lock(file: usize, kind: c_int, offset: i64) -> bool {
    let request = c::flock {
        l_type: kind as c_short,
        l_whence: 0,
        l_start: offset,
        l_len: 1,
        l_pid: 0,
    };
    let arguments = [file, c::F_OFD_SETLK as usize, (&raw const request) as usize];
    // SAFETY: the request is a local variable.
    unsafe { kernel::call(c::SYS_fcntl, arguments) }.is_ok()
}
