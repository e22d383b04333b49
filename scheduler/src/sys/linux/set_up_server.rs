//! An execution that takes the fork server's place after an expensive set-up (`execution/set_up.rs`).
//!
//! It *offers* itself on the server's socket. The search accepts if the set-up has left nothing outside
//! the process's own memory, since the forks would share that.

use std::collections::BTreeSet;
use std::io::{self, Read, Write};
use std::os::fd::{AsRawFd, FromRawFd};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use super::c;
use super::fork_server::{Command, stay_on_one_processor};
use super::kernel::Errno;
use crate::shared::Shared;
use crate::sys::carrier::Fork;
use crate::sys::footprint::{self, children};
use crate::sys::{hooks, running};

/// The bit of `SIGCHLD` in a mask of proc_pid_status(5). A process that ignores it cannot wait for a fork.
const CHILD_SIGNAL_BIT: u64 = 1 << 16;

/// The server's socket, and the processors that executions may use.
static INHERITED: OnceLock<(usize, c::cpu_set_t)> = OnceLock::new();

/// Keeps a copy of the server's socket for an offer.
pub(super) fn inherit(socket: &UnixStream, processors: c::cpu_set_t) {
    if let Ok(copy) = footprint::copy_out_of_the_way(socket.as_raw_fd()) {
        INHERITED.get_or_init(|| (copy, processors));
    }
}

/// Offers this process as the server. Returns in each of its forks, with the id of the new carrier, or
/// at once with `None`. The search changes `shared` meanwhile. An execution may call this only once.
pub(crate) fn serve_from_here(shared: &mut Shared) -> Option<i32> {
    let (socket, processors) = INHERITED.get()?;
    let errno = Errno::last();
    let fork = Fork::prepare()?;
    // SAFETY: nothing else owns the copy.
    let mut socket = unsafe { UnixStream::from_raw_fd(*socket as i32) };

    // No exit status is negative.
    let mut answer = -(std::process::id() as i32);
    loop {
        let mut command = [Command::Leave as u8];
        // If the search has ended, so does this process.
        let _ = socket
            .write_all(&answer.to_ne_bytes())
            .and_then(|()| socket.read_exact(&mut command));
        std::hint::black_box(&mut *shared);
        if command == [Command::GoOn as u8] {
            errno.set_last();
            return None;
        } else if command != [Command::Execute as u8] {
            super::process::exit(0);
        }

        children::adopt_orphans();
        stay_on_one_processor();
        // SAFETY: the search has seen that there are only two threads.
        answer = match unsafe { fork.run() } {
            Err(_) => c::SIGKILL,
            Ok(0) => break,
            Ok(child) => children::wait_for(child as c::pid_t),
        };
        // SAFETY: the size is that of the set.
        unsafe { c::sched_setaffinity(0, size_of_val(processors), processors) };
    }
    // SAFETY: the call takes no pointer.
    unsafe { c::prctl(c::PR_SET_PDEATHSIG, c::SIGKILL) };
    hooks::trap_system_calls();
    errno.set_last();
    Some(running::id_of(0))
}

/// Returns `true` if the forks of a process would share no more than those of the server do.
pub(super) fn is_safe(process: c::pid_t, server: c::pid_t, temporary: &Path) -> io::Result<bool> {
    let status = std::fs::read_to_string(format!("/proc/{process}/status"))?;
    let field = |name: &str| {
        let value = status.lines().find_map(|line| line.strip_prefix(name))?;
        u64::from_str_radix(value.trim(), 16).ok()
    };
    Ok(field("Threads:") == Some(2)
        && field("SigIgn:").is_some_and(|ignored| ignored & CHILD_SIGNAL_BIT == 0)
        && open_files(process)?.is_subset(&open_files(server)?)
        && count_shared_mappings(process)? == count_shared_mappings(server)?
        && std::fs::read_dir(temporary)?.next().is_none())
}

fn open_files(process: c::pid_t) -> io::Result<BTreeSet<PathBuf>> {
    std::fs::read_dir(format!("/proc/{process}/fd"))?
        .map(|entry| std::fs::read_link(entry?.path()))
        .collect()
}

fn count_shared_mappings(process: c::pid_t) -> io::Result<usize> {
    let maps = std::fs::read_to_string(format!("/proc/{process}/maps"))?;
    let modes = maps.lines().filter_map(|line| line.split(' ').nth(1));
    Ok(modes.filter(|mode| mode.ends_with('s')).count())
}
