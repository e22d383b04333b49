//! The hooks that note a test's [uses](crate::uses) of the environment and of the current directory. See
//! setenv(3), chdir(2) and getcwd(3).

use std::ffi::{CStr, c_char, c_int};

use super::original::Original;
use crate::execution::{step_outside, with};
use crate::uses::{Effect, ResourceKind};

/// # Safety
/// The name must be null or a C string.
pub(super) unsafe fn note_variable(name: *const c_char, effect: Effect) {
    if !name.is_null() {
        // SAFETY: the caller vouches for the name.
        let name = unsafe { CStr::from_ptr(name) }.to_bytes();
        with(|execution, me| execution.note_use(me, ResourceKind::Variable, name, effect));
    }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn setenv(name: *const c_char, value: *const c_char, overwrites: c_int) -> c_int {
    static ORIGINAL: Original = Original::new(c"setenv");
    // SAFETY: the original has this signature, and the caller vouches for the arguments.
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
    static ORIGINAL: Original = Original::new(c"chdir");
    with(|execution, me| execution.note_use(me, ResourceKind::Directory, b"", Effect::Writes));
    // SAFETY: as above.
    unsafe { ORIGINAL.get::<unsafe extern "C" fn(_) -> c_int>()(path) }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn getcwd(buffer: *mut c_char, size: usize) -> *mut c_char {
    static ORIGINAL: Original = Original::new(c"getcwd");
    with(|execution, me| execution.note_use(me, ResourceKind::Directory, b"", Effect::Reads));
    // The tokens of single tests have no step here.
    if with(|execution, _| execution.is_pair()) == Some(true) {
        step_outside();
    }
    // SAFETY: as above.
    unsafe { ORIGINAL.get::<unsafe extern "C" fn(_, _) -> *mut c_char>()(buffer, size) }
}
