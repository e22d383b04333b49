//! The files, ports and processes that a test uses outside its own process (`model-runner/docs/isolation.md`).
//!
//! An execution [`claims`] each path and port before it uses one, and notes its changes of files in a
//! [`journal`]. These are undone by the search after each execution, by the fork server if the search
//! is killed, and by the runner if both are.
//!
//! The code that runs inside a test takes no step and does not allocate, because either would
//! change the schedule that a replay token stands for.

pub(super) mod c;
pub(super) mod children;
mod claims;
pub(super) mod files;
mod journal;
mod origins;
pub(super) mod paths;
mod sockets;
pub(super) mod system_calls;
pub(super) mod traced;
pub(super) mod used;

use std::ffi::{CStr, OsStr, c_long};
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;
use std::sync::OnceLock;

use paths::{AbsolutePath, At, Descriptor};

use super::linux::kernel::{self, Arguments, Result};
use crate::undo::internal::{Aftermath, Ending, Entry, EntryKind, Journal, Part};

/// The variables of `model-runner/src`: `process/journal.rs`, `run/isolation.rs` and `run/plain.rs`.
const JOURNAL_VARIABLE: &CStr = c"INTERLOCK_OVERLAY_JOURNAL";
const CLAIMS_VARIABLE: &CStr = c"INTERLOCK_OVERLAY_CLAIMS";
const PLAIN_VARIABLE: &CStr = c"INTERLOCK_OVERLAY_PLAIN";
/// The variable with the protocol's file, and the line by which an execution announces a process.
const OUT_VARIABLE: &CStr = c"INTERLOCK_MODEL_OUT";
const SPAWNING_LINE: &str = "{\"line\":\"spawning\"}\n";

static OUT: OnceLock<&'static CStr> = OnceLock::new();
/// The descriptor through which the search and the fork server lock the journal's entries.
static LOCK: OnceLock<usize> = OnceLock::new();

/// Starts a process that has no request: a plain run, or a program that a test starts.
///
/// # Safety
/// The process must have only one thread.
pub(super) unsafe fn begin_unscheduled() {
    extern "C" fn before_fork() {
        note_spawn();
    }

    watch();
    if let Some(preload) = variable(PLAIN_VARIABLE) {
        end_with_command();
        if journal::is_open() {
            note_gap(EntryKind::Unscheduled, origins::date_before_changes());
        }
        // SAFETY: there is only one thread.
        unsafe {
            // The runner may have put this library before the user's own.
            match OsStr::from_bytes(preload.to_bytes()) {
                preload if preload.is_empty() => std::env::remove_var("LD_PRELOAD"),
                preload => std::env::set_var("LD_PRELOAD", preload),
            }
            std::env::remove_var(OsStr::from_bytes(PLAIN_VARIABLE.to_bytes()));
        }
    }
    // SAFETY: the handler has the required signature.
    unsafe { c::pthread_atfork(Some(before_fork), None, None) };
}

/// Prepares a search, before it forks the server.
pub(super) fn before_search() {
    if let Some(path) = variable(CLAIMS_VARIABLE) {
        claims::open(path);
    }
    if let Some(path) = variable(OUT_VARIABLE) {
        OUT.get_or_init(|| path);
    }
    // The runner waits for this lock before it touches the journal.
    if let Some(Ok(lock)) = lock(Part::Entries).map(|lock| lock?.out_of_the_way()) {
        LOCK.get_or_init(|| lock);
    }
    end_with_command();
}

/// Returns `true` in the executions of a search, where one thread runs at a time.
fn is_in_search() -> bool {
    OUT.get().is_some()
}

/// Tells the journal which directory is the executions' private `TMPDIR`.
pub(super) fn share_temporary(temporary: &Path) -> io::Result<()> {
    let Some(journal) = journal() else {
        return Ok(());
    };
    let name = std::ffi::CString::new(temporary.as_os_str().as_bytes())?;
    // SAFETY: the name is a C string.
    let real = unsafe { At::working_directory(name.as_ptr() as usize).resolve() };
    let link = journal.path(Part::Temporary);
    // A debugger may start the test again.
    let _ = std::fs::remove_file(&link);
    std::os::unix::fs::symlink(real.as_path(), link)
}

/// Watches the calls of this process from now on.
pub(super) fn watch() {
    // A process that the test forks must not keep the runner waiting.
    drop(LOCK.get().map(|lock| Descriptor(*lock)));
    if let Some(folder) = variable(JOURNAL_VARIABLE) {
        journal::open(folder);
        origins::locate_temporary();
    }
}

/// Notes that this process is about to start another, and has the runner say so.
pub(super) fn note_spawn() {
    let Some(now_ns) = journal::is_open().then(origins::note_spawn).flatten() else {
        return;
    };
    note_gap(EntryKind::Spawning, now_ns);
    if let Some(Ok(out)) = (OUT.get()).map(|out| Descriptor::open(out, c::O_WRONLY | c::O_APPEND)) {
        let line = SPAWNING_LINE;
        // SAFETY: the buffer is a constant of this size. The search reports a file that it cannot write.
        let _ = unsafe { kernel::call(c::SYS_write, [out.0, line.as_ptr() as usize, line.len()]) };
    }
}

/// Undoes or keeps the changes of the last execution, and gives up its claims.
pub(crate) fn settle(ending: Ending) -> io::Result<Aftermath> {
    let aftermath = journal()
        .map(|journal| journal.settle(ending))
        .transpose()?;
    claims::release();
    Ok(aftermath.unwrap_or_default())
}

/// Returns a copy of a descriptor, with a number that the test is unlikely to need.
pub(super) fn copy_out_of_the_way(descriptor: i32) -> Result<usize> {
    std::mem::ManuallyDrop::new(Descriptor(descriptor as usize)).out_of_the_way()
}

/// Returns `true` if the running execution has changed a file outside its `TMPDIR`.
pub(super) fn has_changes() -> io::Result<bool> {
    let entries = journal().map(|journal| std::fs::metadata(journal.path(Part::Entries)));
    Ok(entries.transpose()?.is_some_and(|file| file.len() > 0))
}

/// Makes a system call through `call`, and notes its effect on files and ports.
///
/// # Safety
/// The call must be sound. A pointer that the kernel would refuse is allowed.
pub(super) unsafe fn around(
    number: c_long,
    arguments: Arguments,
    call: impl FnOnce() -> Result,
) -> Result {
    if !journal::is_open() {
        return call();
    }
    // SAFETY: the caller vouches for the arguments.
    unsafe {
        match number {
            c::SYS_bind => sockets::bind(arguments, call),
            c::SYS_connect => sockets::connect(arguments, call),
            _ => files::with_effect(system_calls::effect_of(number, arguments), call),
        }
    }
}

/// Notes that the journal may lack changes from now on.
fn note_gap(cause: EntryKind, now_ns: u64) {
    let mut entry = Entry::new(cause);
    entry.file.modified_ns = now_ns as i64;
    if journal::append(&entry).is_err() {
        journal::stop(EntryKind::NotCopied, "the files of a program".as_ref());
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

/// Takes a shared lock on a file of the journal, if there is one, without waiting.
fn lock(part: Part) -> Option<Result<Descriptor>> {
    let path = AbsolutePath::join(variable(JOURNAL_VARIABLE)?, part.name());
    Some(path.at().open(c::O_RDONLY).and_then(|file| {
        // SAFETY: the call takes no pointer.
        unsafe { kernel::call(c::SYS_flock, [file.0, (c::LOCK_SH | c::LOCK_NB) as usize]) }?;
        Ok(file)
    }))
}

fn journal() -> Option<Journal> {
    let folder = variable(JOURNAL_VARIABLE)?;
    Some(Journal::at(OsStr::from_bytes(folder.to_bytes()).as_ref()))
}

/// Returns a variable of the environment without copying it to the heap.
fn variable(name: &CStr) -> Option<&'static CStr> {
    // SAFETY: the name is a C string, and the GNU C library never frees a variable's value.
    unsafe {
        let value = c::getenv(name.as_ptr());
        (!value.is_null()).then(|| CStr::from_ptr(value))
    }
}
