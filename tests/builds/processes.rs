//! Watches and signals the processes that a test has started.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::process::Command;
use std::time::{Duration, Instant};

const TIMEOUT: Duration = Duration::from_secs(600);

pub(crate) fn wait_until(condition: impl Fn() -> bool) {
    let start = Instant::now();
    while !condition() {
        assert!(start.elapsed() < TIMEOUT);
        std::thread::sleep(Duration::from_micros(200));
    }
}

/// Sends a signal to processes, or to groups with `-` before their ids. Some may have ended.
pub(crate) fn signal_to(signal: &str, targets: &[impl ToString]) {
    let targets = Vec::from_iter(targets.iter().map(ToString::to_string));
    let script = format!("kill -s {signal} -- {}", targets.join(" "));
    Command::new("sh").args(["-c", &script]).output().unwrap();
}

/// Stops a command and its descendants at a moment at which `condition` holds, and returns them all.
pub(crate) fn freeze_when(command: u32, condition: impl Fn() -> bool) -> Vec<u32> {
    let family = || [descendants(command), vec![command]].concat();
    let is_running =
        |process: &u32| status(*process).is_some_and(|(state, _)| state != "T" && state != "Z");
    loop {
        wait_until(&condition);
        let processes = family();
        signal_to("STOP", &processes);
        wait_until(|| !processes.iter().any(is_running));
        if processes == family() && condition() {
            return processes;
        }
        signal_to("CONT", &processes);
    }
}

/// Returns the state and the parent of a process (proc(5)).
fn status(process: u32) -> Option<(String, u32)> {
    let line = std::fs::read_to_string(format!("/proc/{process}/stat")).ok()?;
    let mut fields = line.rsplit_once(") ")?.1.split(' ');
    Some((fields.next()?.to_owned(), fields.next()?.parse().ok()?))
}

pub(crate) fn is_alive(process: u32) -> bool {
    status(process).is_some_and(|(state, _)| state != "Z")
}

/// Returns children before their parents. A stopped process is continued when its group is orphaned, so
/// that is the order in which to kill them.
pub(crate) fn descendants(ancestor: u32) -> Vec<u32> {
    let names = std::fs::read_dir("/proc").unwrap().flatten();
    let all = names.filter_map(|entry| entry.file_name().to_str()?.parse().ok());
    let parents =
        BTreeMap::from_iter(all.filter_map(|process| Some((process, status(process)?.1))));
    let depth = |process: u32| {
        std::iter::successors(parents.get(&process), |parent| parents.get(parent))
            .position(|own| *own == ancestor)
    };
    let mut found = Vec::from_iter(parents.keys().copied().filter(|own| depth(*own).is_some()));
    found.sort_by_key(|process| Reverse(depth(*process)));
    found
}
