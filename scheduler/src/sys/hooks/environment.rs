//! The hooks that note a test's [uses](crate::uses) of the environment and of the current directory. See
//! setenv(3), chdir(2) and getcwd(3).

use std::ffi::{CStr, c_char, c_int};

use super::original::Original;
use crate::execution::{step_outside, with};
use crate::sys::footprint::c;
use crate::sys::linux::kernel::Errno;
use crate::sys::redirect;
use crate::uses::{Effect, ResourceKind};

/// # Safety
/// The name must be null or a C string.
pub(super) unsafe fn note_variable(name: *const c_char, effect: Effect) {
    if !name.is_null() {
        // SAFETY: the caller guarantees the name.
        let name = unsafe { CStr::from_ptr(name) }.to_bytes();
        with(|execution, me| execution.note_use(me, ResourceKind::Variable, name, effect));
    }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn setenv(name: *const c_char, value: *const c_char, overwrites: c_int) -> c_int {
    static ORIGINAL: Original = Original::new(c"setenv");
    // SAFETY: the original has this signature, and the caller guarantees the arguments.
    unsafe {
        note_variable(name, Effect::Writes);
        ORIGINAL.get::<unsafe extern "C" fn(_, _, _) -> c_int>()(name, value, overwrites)
    }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn unsetenv(name: *const c_char) -> c_int {
    static ORIGINAL: Original = Original::new(c"unsetenv");
    // SAFETY: as above.
    unsafe {
        note_variable(name, Effect::Writes);
        ORIGINAL.get::<unsafe extern "C" fn(_) -> c_int>()(name)
    }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn chdir(path: *const c_char) -> c_int {
    with(|execution, me| execution.note_use(me, ResourceKind::Directory, b"", Effect::Writes));
    // SAFETY: as above.
    unsafe { super::files::unscheduled(c::SYS_chdir, [path as usize]) as c_int }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn getcwd(buffer: *mut c_char, size: usize) -> *mut c_char {
    static ORIGINAL: Original = Original::new(c"getcwd");
    with(|execution, me| execution.note_use(me, ResourceKind::Directory, b"", Effect::Reads));
    // The tokens of single tests have no step here.
    if with(|execution, _| execution.is_pair()) == Some(true) {
        step_outside();
    }
    // SAFETY: the original has this signature, and the caller passes a buffer of this size or null.
    let result = redirect::working_directory(|name| unsafe {
        let start = match name {
            None => ORIGINAL.get::<unsafe extern "C" fn(_, _) -> *mut c_char>()(buffer, size),
            Some(name) if size <= name.len() && (size > 0 || !buffer.is_null()) => {
                return Err(Errno(c::ERANGE));
            }
            Some(name) => super::files::give_name(name, buffer),
        };
        (!start.is_null())
            .then_some(start as usize)
            .ok_or_else(Errno::last)
    });
    result.inspect_err(|errno| errno.set_last()).unwrap_or(0) as *mut c_char
}
