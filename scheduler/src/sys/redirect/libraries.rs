//! The shared libraries of a test. The system's make their calls through the C library, except liburing. One of
//! the user's may make raw system calls, as `rustix` does, and the trap for those covers only the test binary.
//! So a test with such a library is traced.

use std::ffi::{CStr, c_int, c_void};
use std::sync::atomic::Ordering::Acquire;

use super::mailbox::Question;
use super::{IS_TRACED, mailbox_for_hooks, spawn};
use crate::sys::footprint::c;

/// The starts of the paths and of the names of libraries that are not the user's.
const SYSTEM_FOLDERS: [&[u8]; 3] = [b"/lib", b"/usr/lib", b"/nix/store/"];
const SYSTEM_NAMES: [&[u8]; 6] = [
    b"linux-vdso.",
    b"libc.",
    b"libm.",
    b"libgcc_s.",
    b"libstdc++.",
    b"libinterlock_scheduler.",
];

/// The flag of `dlopen` by which a library prefers its own dependencies to the program's symbols.
const RTLD_DEEPBIND: c_int = 8;

/// Has an execution traced, if it has loaded such a library, or an earlier one has.
pub(in crate::sys) fn trace_for_libraries() {
    unsafe extern "C" fn visit(library: *mut c::dl_phdr_info, _: usize, _: *mut c_void) -> c_int {
        // SAFETY: the loader passes a library with its name, which is empty for the program.
        let path = unsafe { CStr::from_ptr((*library).dlpi_name) }.to_bytes();
        (!path.is_empty() && may_make_raw_calls(path)).into()
    }

    let is_wanted =
        mailbox_for_hooks().is_some_and(|mailbox| mailbox.traces_executions.load(Acquire));
    // SAFETY: the function ignores its last argument.
    if is_wanted || unsafe { c::dl_iterate_phdr(Some(visit), std::ptr::null_mut()) } != 0 {
        spawn::trace_if_possible();
        refuse_unless_traced();
    }
}

/// Ends an execution that is about to load such a library, unless it is traced.
pub(in crate::sys) fn before_loading(path: &[u8], flags: c_int) {
    // A handle of the C library leads to its functions without their hooks, and so does a deep binding.
    let escapes_hooks =
        may_make_raw_calls(path) || path.ends_with(b"libc.so.6") || flags & RTLD_DEEPBIND != 0;
    if let Some(mailbox) = mailbox_for_hooks().filter(|_| escapes_hooks) {
        // The other answer is to go on.
        let _ = mailbox.take().ask(Question::LoadsLibrary);
        refuse_unless_traced();
    }
}

/// Ends an execution whose library could reach the real files. On aarch64, an emulator cannot trace at all.
fn refuse_unless_traced() {
    if let Some(mailbox) = mailbox_for_hooks()
        && cfg!(target_arch = "x86_64")
        && !IS_TRACED.load(Acquire)
        && mailbox.take().ask(Question::UntraceableLibrary).is_err()
    {
        crate::sys::exit(1);
    }
}

fn may_make_raw_calls(path: &[u8]) -> bool {
    let name = path.rsplit(|byte| *byte == b'/').next().unwrap_or(path);
    let is_systems = SYSTEM_FOLDERS.iter().any(|folder| path.starts_with(folder))
        || SYSTEM_NAMES.iter().any(|start| name.starts_with(start));
    !is_systems || name.starts_with(b"liburing")
}

#[cfg(test)]
mod tests {
    use super::may_make_raw_calls;

    #[test]
    fn the_users_libraries_and_liburing_are_traced() {
        assert!(may_make_raw_calls(b"/opt/libplugin.so"));
        assert!(may_make_raw_calls(b"/usr/lib/liburing.so.2"));
        assert!(!may_make_raw_calls(b"/usr/lib/libsqlite3.so.0"));
    }
}
