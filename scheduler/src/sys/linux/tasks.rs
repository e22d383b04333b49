//! The states of threads and processes, as proc(5) shows them.

use std::path::Path;

use super::c::pid_t;

/// The length of a tick of processor time. `_SC_CLK_TCK` is 100 on both processors.
const TICK_MS: u64 = 10;

/// The processes that an execution has started, with their own children.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Descendants {
    /// `true` if one is alive, or has not been waited for.
    pub(crate) exist: bool,
    /// `true` if one has not ended.
    pub(crate) are_alive: bool,
    /// `true` if one runs, or waits for a processor or a disk.
    pub(crate) are_busy: bool,
    pub(crate) processor_time_ms: u64,
}

/// The fields of a `stat` file that the scheduler uses.
#[derive(Debug, PartialEq, Eq)]
struct Status {
    state: char,
    parent: pid_t,
    /// The processor time, with that of the children that were waited for.
    n_ticks: u64,
}

impl Status {
    fn read(file: impl AsRef<Path>) -> Option<Status> {
        Status::parse(&String::from_utf8_lossy(&std::fs::read(file).ok()?))
    }

    fn parse(line: &str) -> Option<Status> {
        // The program's name may hold spaces and brackets.
        let (_, fields) = line.rsplit_once(") ")?;
        let mut fields = fields.split(' ');
        Some(Status {
            state: fields.next()?.parse().ok()?,
            parent: fields.next()?.parse().ok()?,
            n_ticks: fields.skip(9).take(4).flat_map(str::parse::<u64>).sum(),
        })
    }
}

/// Looks at the descendants of the calling execution.
pub(crate) fn descendants() -> Descendants {
    let me = std::process::id() as pid_t;
    let server = std::os::unix::process::parent_id() as pid_t;
    let mut found = Descendants::default();
    // The fork server adopts the orphans.
    let mut parents = vec![me, server];
    while let Some(parent) = parents.pop() {
        for process in children(parent).into_iter().filter(|child| *child != me) {
            let Some(status) = Status::read(format!("/proc/{process}/stat")) else {
                continue;
            };
            found.exist |= status.state != 'Z' || parent == me;
            found.are_alive |= status.state != 'Z';
            found.are_busy |=
                has_busy_thread(process) || (status.state == 'Z' && awaits_tracer(process));
            found.processor_time_ms += status.n_ticks * TICK_MS;
            parents.push(process);
        }
    }
    found
}

fn children(parent: pid_t) -> Vec<pid_t> {
    // The lists need `CONFIG_PROC_CHILDREN`.
    if !Path::new("/proc/thread-self/children").exists() {
        return Vec::from_iter(numbers_in("/proc").filter(|process| {
            Status::read(format!("/proc/{process}/stat"))
                .is_some_and(|status| status.parent == parent)
        }));
    }
    let mut children = Vec::new();
    for thread in numbers_in(format!("/proc/{parent}/task")) {
        // The thread may have ended.
        let list = std::fs::read_to_string(format!("/proc/{parent}/task/{thread}/children"));
        children.extend(
            list.unwrap_or_default()
                .split(' ')
                .flat_map(str::parse::<pid_t>),
        );
    }
    children
}

/// Returns `true` if another thread of this process runs, as one does in a signal handler.
pub(crate) fn has_busy_sibling() -> bool {
    has_busy_thread(std::process::id() as pid_t)
}

/// Returns `true` if a thread of a process is busy. The calling thread does not count.
pub(super) fn has_busy_thread(process: pid_t) -> bool {
    let me = super::kernel::thread_id();
    numbers_in(format!("/proc/{process}/task"))
        .filter(|thread| *thread != me)
        .filter_map(|thread| Status::read(format!("/proc/{process}/task/{thread}/stat")))
        .any(|status| match status.state {
            // It waits for the tracer to redirect a call.
            't' => !crate::sys::redirect::is_suspended(process),
            state => matches!(state, 'R' | 'D'),
        })
}

/// Returns `true` if a process has ended, and its parent will learn that only after its tracer.
fn awaits_tracer(process: pid_t) -> bool {
    let status = std::fs::read(format!("/proc/{process}/status")).unwrap_or_default();
    let has_line = |line: &[u8]| status.split(|byte| *byte == b'\n').any(|own| own == line);
    has_line(b"Threads:\t1") && !has_line(b"TracerPid:\t0")
}

/// Returns the entries of a directory whose names are numbers.
pub(crate) fn numbers_in(directory: impl AsRef<Path>) -> impl Iterator<Item = i32> {
    let entries = std::fs::read_dir(directory).into_iter().flatten().flatten();
    entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_programs_name_is_not_taken_for_its_state() {
        let line = "7 (a) R 1) S 3 7 7 0 -1 4 9 9 9 9 1 20 300 4000 20 0";
        let expected = Status {
            state: 'S',
            parent: 3,
            n_ticks: 4_321,
        };
        assert_eq!(Status::parse(line), Some(expected));
    }
}
