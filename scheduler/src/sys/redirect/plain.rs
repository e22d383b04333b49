//! The private copy of a run without the scheduler. The process that the runner has started stays the
//! test, so that the runner can watch it, and its supervisor is no child of it.

use std::io::{self, Read, Write};
use std::os::fd::AsRawFd;
use std::path::Path;
use std::sync::atomic::Ordering::Release;

use super::supervisor::Supervisor;
use super::{MAILBOX, spawn};
use crate::explore_request::FALLBACK_VARIABLE;
use crate::json::json;
use crate::private_copy::{Obstacle, Scope, Stop, texts, write_back};
use crate::private_folder::{Keeping, Part, PrivateFolder};
use crate::sys::exit;
use crate::sys::footprint::c;
use crate::sys::linux::kernel::{self, Errno};

/// The time between two looks at the test's process.
const POLL_MS: i32 = 10;

/// What becomes of a run that cannot be traced.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::sys) enum Fallback {
    Stop,
    /// It goes on as under `cargo test`, which is good enough for a listing of tests. With only the hooks,
    /// half of its changes might be real.
    RealFiles,
}

/// Gives this process a private copy. `temporary` is its `TMPDIR`, and `keep` is called in the supervisor.
///
/// # Safety
/// The process must have only one thread.
pub(in crate::sys) unsafe fn begin_plain_run(
    folder: &PrivateFolder,
    temporary: &Path,
    fallback: Fallback,
    keep: impl FnOnce(),
) -> io::Result<()> {
    super::prepare().ok_or_else(io::Error::last_os_error)?;
    let mailbox = *MAILBOX.get().expect("it has just been made");
    let test = std::process::id() as c::pid_t;
    mailbox.test_process.store(test, Release);
    let (mut reader, writer) = io::pipe()?;
    // SAFETY: there is only one thread, so a child inherits no held lock.
    unsafe {
        match c::fork() {
            ..0 => return Err(io::Error::last_os_error()),
            0 if c::fork() == 0 => {
                keep();
                supervise(folder, temporary, test, writer)
            }
            0 => exit(0),
            child => c::waitpid(child, std::ptr::null_mut(), 0),
        };
    }
    drop(writer);
    let mut error = String::new();
    reader.read_to_string(&mut error)?;
    if !error.is_empty() {
        return Err(io::Error::other(error));
    }

    super::activate();
    match spawn::try_to_trace(mailbox) {
        Ok(()) => super::IS_TRACED.store(true, Release),
        // An emulator has no ptrace, and the build for aarch64 makes no raw system calls.
        Err(Errno(c::ENOSYS)) if cfg!(target_arch = "aarch64") => {}
        Err(_) if fallback == Fallback::RealFiles => super::IS_ACTIVE.store(false, Release),
        Err(errno) => spawn::give_up(mailbox, errno),
    }
    Ok(())
}

/// Answers until the test has ended, and removes its files. `ready` gets the error if that cannot begin.
fn supervise(
    folder: &PrivateFolder,
    temporary: &Path,
    test: c::pid_t,
    mut ready: io::PipeWriter,
) -> ! {
    // The runner reads the test's output to its end, and kills the test's group.
    if let Ok(nothing) = std::fs::File::create("/dev/null") {
        // SAFETY: these calls take no pointers.
        unsafe {
            c::setpgid(0, 0);
            c::dup2(nothing.as_raw_fd(), 1);
            c::dup2(nothing.as_raw_fd(), 2);
        }
    }
    let stopped = folder.path(Part::Stopped);
    // Without the file, the runner takes the killed test for one that has crashed.
    let server = folder.path(Part::Server);
    let note_stop = move |stop: &Stop| {
        if matches!(stop, Stop::Server(_)) {
            let _ = std::fs::write(&server, "");
        }
        let _ = std::fs::write(&stopped, stop.to_string());
    };
    match Supervisor::start(folder, temporary, false, note_stop) {
        Ok(supervisor) => {
            let _ = std::fs::remove_file(folder.path(Part::Stopped));
            drop(ready);
            await_end(test);
            let keeping = supervisor.with_copy(|copy| copy.request().keeping);
            if keeping == Keeping::Now {
                keep_changes(supervisor, folder, test);
            } else {
                // The runner knows whether the run has failed.
                let doubt = supervisor.doubt().map(str::to_owned);
                if supervisor.with_copy(|copy| copy.has_reached_outside(test)) {
                    let _ = std::fs::write(folder.path(Part::Outside), "");
                }
                let stop = supervisor.end_execution(std::env::var_os(FALLBACK_VARIABLE).is_some());
                if let Some(doubt) = stop.map(|stop| stop.to_string()).or(doubt) {
                    let _ = std::fs::write(folder.path(Part::Doubt), doubt);
                }
                if keeping == Keeping::OnlyBuild {
                    let changes = supervisor.with_copy(|copy| copy.changes());
                    let differs = changes.is_cut
                        || [Scope::Project, Scope::Outside]
                            .into_iter()
                            .any(|scope| changes.paths(scope).next().is_some());
                    let inputs = supervisor.with_copy(|copy| copy.inputs()).into_iter();
                    let inputs =
                        String::from_iter(inputs.map(|(path, _)| format!("{}\0", path.display())));
                    let _ = std::fs::write(folder.path(Part::Inputs), inputs);
                    if changes.has_written() {
                        let _ = std::fs::write(folder.path(Part::Changed), "");
                    }
                    let found = supervisor.with_copy(|copy| copy.found_outside());
                    let used = changes.written().chain(&found);
                    let used = String::from_iter(used.map(|path| format!("{}\0", path.display())));
                    let _ = std::fs::write(folder.path(Part::Used), used);
                    if differs {
                        let _ = std::fs::write(folder.path(Part::Differs), "");
                    }
                }
            }
        }
        Err(error) => drop(ready.write_all(error.to_string().as_bytes())),
    }
    folder.clear();
    exit(0)
}

/// Writes the changes of an ended run to the user's files, if it has passed.
fn keep_changes(supervisor: &Supervisor, folder: &PrivateFolder, test: c::pid_t) {
    // The tracer learns of the end a moment later.
    while supervisor.traces(test) && supervisor.has_tracees() {
        kernel::poll(&mut [], 1);
    }
    let (has_succeeded, is_running) = (supervisor.has_succeeded(), supervisor.was_outlived());
    let uses_server = supervisor.uses_server();
    if let Some(stop) = supervisor.end_execution(has_succeeded) {
        let _ = std::fs::write(folder.path(Part::Stopped), stop.to_string());
        return;
    } else if !has_succeeded {
        return;
    }

    let result = supervisor.with_copy(|copy| {
        let changes = copy.changes();
        let paths = texts(changes.paths(Scope::Project));
        let written = if is_running {
            Err(Obstacle::Running)
        } else if changes.updated().next().is_none()
            && !changes.is_cut
            && copy.stale_file().is_none()
        {
            return json!({"result": "unchanged"});
        } else if uses_server {
            Err(Obstacle::Server)
        } else {
            write_back(copy, &changes, &folder.read_expected())
        };
        match written {
            Ok(old) => {
                json!({"result": "written", "paths": paths, "replaced": old.display().to_string()})
            }
            Err(obstacle) => json!({"result": "refused", "reason": obstacle.to_string()}),
        }
    });
    let _ = std::fs::write(folder.path(Part::WriteBack), result.to_string());
}

/// Waits for the end of a process that is no child of this one.
fn await_end(process: c::pid_t) {
    // SAFETY: the call takes no pointer.
    let handle = unsafe { kernel::call(c::SYS_pidfd_open, [process as usize]) };
    // Without a handle, which needs Linux 5.3, the process counts until the runner has waited for it.
    let mut requests = Vec::from_iter(handle.map(|handle| kernel::readable(handle as i32)));
    while kernel::poll(&mut requests, POLL_MS) <= 0 && kernel::has_process(process) {}
}
