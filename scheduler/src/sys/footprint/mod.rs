//! The files, ports and processes that a test uses outside its own process (`model-runner/docs/isolation.md`).
//!
//! Its files are private ([`redirect`]). It [`claims`] each fixed port before it uses one, and the
//! [`children`] that it leaves are killed.
//!
//! The code that runs inside a test takes no step and does not allocate, because either would
//! change the schedule that a replay token stands for.

pub(super) mod c;
pub(super) mod children;
pub(crate) mod claims;
mod sockets;
pub(super) mod traced;
pub(super) mod used;

use std::ffi::{CStr, CString, OsStr, OsString, c_int, c_long};
use std::io;
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;

use super::linux::kernel::{self, Arguments, Errno, Result};
use super::redirect::{self, Fallback, Supervisor};
use crate::private_folder::{
    ANNOUNCED_LINK, FOLDER_VARIABLE, Part, PrivateFolder, TEMPORARY_PREFIX,
};

/// The variables of `model-runner/src`: `run/isolation.rs`, `run/plain.rs` and `discover/mod.rs`.
const CLAIMS_VARIABLE: &CStr = c"INTERLOCK_OVERLAY_CLAIMS";
const PLAIN_VARIABLE: &CStr = c"INTERLOCK_OVERLAY_PLAIN";
/// The variable of a process that only gets the private copy, and then becomes the program in its arguments.
const LAUNCH_VARIABLE: &CStr = c"INTERLOCK_OVERLAY_LAUNCH";
const LISTING_VARIABLE: &CStr = c"INTERLOCK_OVERLAY_LISTING";

/// The descriptor through which the search and the fork server lock [`Part::Users`].
static LOCK: OnceLock<usize> = OnceLock::new();

/// An open file, which is closed when it is dropped.
struct Descriptor(usize);

/// Starts a process that has no request: a plain run, a listing, or a program that a test starts.
///
/// # Safety
/// The process must have only one thread.
pub(super) unsafe fn begin_unscheduled() {
    let (preload, is_listing) = (
        variable(PLAIN_VARIABLE),
        variable(LISTING_VARIABLE).is_some(),
    );
    let Some(folder) = folder().filter(|_| preload.is_some() || is_listing) else {
        return;
    };
    end_with_command();
    super::files::forbid_core_dumps();
    let name = |variable: &'static CStr| OsStr::from_bytes(variable.to_bytes());
    let is_launcher = variable(LAUNCH_VARIABLE).is_some();
    let fallback = if is_listing {
        Fallback::RealFiles
    } else {
        Fallback::Stop
    };
    // SAFETY: there is only one thread.
    let begun = unsafe {
        // The runner may have put this library before the user's own.
        match preload.map(name) {
            Some(preload) if preload.is_empty() => std::env::remove_var("LD_PRELOAD"),
            Some(preload) => std::env::set_var("LD_PRELOAD", preload),
            None => {}
        }
        [PLAIN_VARIABLE, LISTING_VARIABLE, LAUNCH_VARIABLE]
            .map(name)
            .into_iter()
            .for_each(|own| std::env::remove_var(own));
        new_temporary()
            .ok_or_else(io::Error::last_os_error)
            .and_then(|temporary| {
                if !folder.read_request()?.keeping.is_as_under_cargo() {
                    std::env::set_var("TMPDIR", &temporary);
                    detach_inherited_files();
                }
                redirect::begin_plain_run(&folder, &temporary, fallback, hold_folder)
            })
    };
    let error = match begun {
        Ok(()) if is_launcher => {
            let mut words = std::env::args_os().skip(1);
            Command::new(words.next().unwrap_or_default())
                .args(words)
                .exec()
        }
        Ok(()) => return trace_forks(),
        // The search then meets the same error, and reports it for each test.
        Err(_) if is_listing => return,
        Err(error) => error,
    };
    // The runner has written this file, and would keep its text.
    let _ = std::fs::write(folder.path(Part::Stopped), error.to_string());
    super::exit(101);
}

/// Prepares a search, before it forks the server.
pub(super) fn before_search() {
    if let Some(path) = variable(CLAIMS_VARIABLE) {
        claims::share_with(path);
    }
    hold_folder();
    end_with_command();
    super::files::forbid_core_dumps();
    detach_inherited_files();
}

/// Makes the private copy of a search. `temporary` is the executions' `TMPDIR`.
pub(super) fn supervise(temporary: &Path, is_debugged: bool) -> io::Result<&'static Supervisor> {
    let folder = folder().ok_or(io::ErrorKind::NotFound)?;
    Supervisor::start(&folder, temporary, !is_debugged, move |stop| {
        if is_debugged {
            eprintln!("the test is stopped, because {stop}");
        }
    })
}

/// Redirects the paths of an execution from now on.
pub(super) fn begin_execution() {
    // A process that the test forks must not keep the runner waiting.
    drop(LOCK.get().map(|lock| Descriptor(*lock)));
    redirect::activate();
    redirect::trace_for_libraries();
    trace_forks();
}

/// Removes the private files.
pub(super) fn clear() {
    folder().inspect(PrivateFolder::clear);
}

/// Creates a private directory among the system's temporary files.
pub(super) fn new_temporary() -> Option<PathBuf> {
    const N_LETTERS: usize = 6;
    const LETTERS: &[u8] = b"abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789";

    let pattern = std::env::temp_dir().join(TEMPORARY_PREFIX.to_owned() + "XXXXXX");
    let pattern = CString::new(pattern.into_os_string().into_vec()).ok()?;
    let mut path = pattern.into_bytes_with_nul();
    // `mkdtemp` tells the name only afterwards, so a kill could leave a directory of which nobody knows.
    loop {
        let mut random = [0_u8; N_LETTERS];
        // SAFETY: the buffer has this length.
        let drawn = unsafe {
            kernel::call(
                c::SYS_getrandom,
                [random.as_mut_ptr() as usize, N_LETTERS, 0],
            )
        };
        for (letter, byte) in path.iter_mut().rev().skip(1).zip(random) {
            *letter = LETTERS[usize::from(byte) % LETTERS.len()];
        }
        let name = CStr::from_bytes_with_nul(&path).ok()?;
        match drawn.and_then(|_| announce_and_create(name)) {
            Ok(_) => break,
            Err(Errno(c::EEXIST)) => {}
            Err(errno) => {
                errno.set_last();
                return None;
            }
        }
    }
    path.pop();
    Some(OsString::from_vec(path).into())
}

/// Creates a directory, after a link to it in the private folder.
fn announce_and_create(directory: &CStr) -> Result<usize> {
    let (path, link) = (
        directory.as_ptr() as usize,
        ANNOUNCED_LINK.as_ptr() as usize,
    );
    // SAFETY: the names are C strings.
    unsafe {
        // Without the link, only the clean-up after a kill is incomplete.
        if let Some(Ok(folder)) = variable(FOLDER_VARIABLE).map(|folder| open(folder, c::O_PATH)) {
            let _ = kernel::call(c::SYS_unlinkat, [folder.0, link, 0]);
            let _ = kernel::call(c::SYS_symlinkat, [path, folder.0, link]);
        }
        kernel::call(c::SYS_mkdirat, [c::AT_FDCWD as usize, path, 0o700])
    }
}

/// Returns a copy of a descriptor, with a number so high that a test's own descriptors keep theirs.
pub(super) fn copy_out_of_the_way(descriptor: i32) -> Result<usize> {
    const DESCRIPTOR_MIN: usize = 255;
    let arguments = [
        descriptor as usize,
        c::F_DUPFD_CLOEXEC as usize,
        DESCRIPTOR_MIN,
    ];
    // SAFETY: the call takes no pointer.
    unsafe { kernel::call(c::SYS_fcntl, arguments) }
}

/// Claims the address that a system call is about to use.
///
/// # Safety
/// The call must be sound. A pointer that the kernel would refuse is allowed.
#[inline]
pub(super) unsafe fn before_call(number: c_long, arguments: Arguments) {
    // SAFETY: the caller guarantees the arguments.
    unsafe {
        match number {
            c::SYS_bind if redirect::is_active() => sockets::before_bind(arguments),
            c::SYS_connect if redirect::is_active() => sockets::before_connect(arguments),
            _ => {}
        }
    }
}

fn trace_forks() {
    extern "C" fn before_fork() {
        redirect::note_spawn();
    }

    // SAFETY: the handlers have the required signature.
    unsafe { c::pthread_atfork(Some(before_fork), None, Some(redirect::trace_this_process)) };
}

/// Keeps the runner from removing the private folder while this process or one of its forks lives.
fn hold_folder() {
    if let Some(Ok(lock)) = lock(Part::Users).map(|lock| copy_out_of_the_way(lock?.0 as c_int)) {
        LOCK.get_or_init(|| lock);
    }
}

/// Discards the writes to files that the user's shell has opened, as with `7>>log`. They name no path that
/// could be redirected.
fn detach_inherited_files() {
    const DESCRIPTORS: std::ops::Range<c_int> = 3..256;
    for descriptor in DESCRIPTORS {
        let is_writable =
            kernel::flags(descriptor).is_some_and(|flags| flags & c::O_ACCMODE != c::O_RDONLY);
        // SAFETY: these calls take no pointer.
        unsafe {
            // A pipe, socket or terminal has no position.
            let is_users = is_writable
                && kernel::call(c::SYS_fcntl, [descriptor as usize, c::F_GETFD as usize]) == Ok(0)
                && kernel::call(c::SYS_lseek, [descriptor as usize, 0, c::SEEK_CUR as usize])
                    .is_ok();
            if is_users && let Ok(nothing) = open(c"/dev/null", c::O_RDWR) {
                c::dup2(nothing.0 as c_int, descriptor);
            }
        }
    }
}

/// Has this process killed when the command ends, even if that is killed itself (prctl(2)).
fn end_with_command() {
    // SAFETY: the call takes no pointer.
    unsafe { c::prctl(c::PR_SET_PDEATHSIG, c::SIGKILL) };
    // The command may have ended already.
    if let Some(Ok(_)) = lock(Part::Owner) {
        super::exit(1);
    }
}

/// Takes a shared lock on a file of the private folder, if there is one, without waiting. The folder's
/// path stays off the heap, whose layout must not depend on its length.
fn lock(part: Part) -> Option<Result<Descriptor>> {
    let folder = open(variable(FOLDER_VARIABLE)?, c::O_PATH).ok()?;
    let name = CString::new(part.name()).ok()?;
    let flags = (c::O_RDONLY | c::O_CLOEXEC) as usize;
    // SAFETY: the name is a C string.
    Some(unsafe {
        kernel::call(c::SYS_openat, [folder.0, name.as_ptr() as usize, flags])
            .map(Descriptor)
            .and_then(|file| {
                kernel::call(c::SYS_flock, [file.0, (c::LOCK_SH | c::LOCK_NB) as usize])?;
                Ok(file)
            })
    })
}

fn folder() -> Option<PrivateFolder> {
    let folder = OsStr::from_bytes(variable(FOLDER_VARIABLE)?.to_bytes());
    Some(PrivateFolder::at(folder.as_ref()))
}

/// Opens a file that exists, without the hooks.
fn open(path: &CStr, flags: c_int) -> Result<Descriptor> {
    let arguments = [
        c::AT_FDCWD as usize,
        path.as_ptr() as usize,
        (flags | c::O_CLOEXEC) as usize,
    ];
    // SAFETY: the path is a C string.
    unsafe { kernel::call(c::SYS_openat, arguments) }.map(Descriptor)
}

/// Returns a variable of the environment without copying it to the heap.
fn variable(name: &CStr) -> Option<&'static CStr> {
    // SAFETY: the name is a C string, and the GNU C library never frees a variable's value.
    unsafe {
        let value = c::getenv(name.as_ptr());
        (!value.is_null()).then(|| CStr::from_ptr(value))
    }
}

impl Drop for Descriptor {
    fn drop(&mut self) {
        // SAFETY: this value owns the descriptor, which Linux closes even after an error.
        let _ = unsafe { kernel::call(c::SYS_close, [self.0]) };
    }
}
