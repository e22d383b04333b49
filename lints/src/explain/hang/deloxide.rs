//! Reads the `DeadlockInfo` of deloxide, printed as JSON or with `Debug`.

use super::lines::digits;

const FIELD: &str = "thread_waiting_for_locks";

/// A cycle that deloxide reports. It has only the detector's own numbers for threads and locks.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct DetectedCycle {
    /// Each thread with the lock that it waits for.
    pub waits: Vec<(u64, u64)>,
    /// `true` if the threads are blocked, `false` if the detector only saw contradicting orders.
    pub is_blocked: bool,
}

/// Returns the different cycles that the text reports.
pub(super) fn cycles(text: &str) -> Vec<DetectedCycle> {
    let mut lines = text.lines();
    let mut cycles = Vec::new();
    let mut is_blocked = true;
    while let Some(line) = lines.next() {
        is_blocked &= !line.contains("LockOrderViolation");
        let Some((_, rest)) = line.split_once(FIELD) else {
            continue;
        };
        let numbers: Vec<u64> = if rest.trim_end().ends_with('[') {
            let list = lines.by_ref().take_while(|line| !is_next_field(line));
            list.filter_map(last_number).collect()
        } else {
            let list = rest.split(char::is_alphabetic).next().unwrap_or_default();
            let words = list.split(|char: char| !char.is_ascii_digit());
            words.filter_map(|word| word.parse().ok()).collect()
        };
        let pairs = numbers.as_chunks().0.iter();
        let waits: Vec<(u64, u64)> = pairs.map(|[thread, lock]| (*thread, *lock)).collect();
        if !waits.is_empty() {
            cycles.push(DetectedCycle { waits, is_blocked });
        }
        is_blocked = true;
    }
    cycles.sort();
    cycles.dedup();
    cycles
}

fn is_next_field(line: &str) -> bool {
    line.contains("lock_order_cycle") || line.contains("timestamp")
}

fn last_number(line: &str) -> Option<u64> {
    match digits(line.split_whitespace().next_back()?)? {
        (number, "" | ",") => number.parse().ok(),
        _ => None,
    }
}
