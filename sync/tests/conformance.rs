//! Checks which small programs hang on the real lock and map libraries, using real threads and a
//! watchdog. The locks and the map for model checking imitate this behaviour, so the same programs
//! must hang under the checker.
#![cfg(not(any(feature = "model-loom", feature = "model-shuttle")))]
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod programs;

use std::sync::Arc;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

use interlock_sync::map::ConcurrentMap;
use programs::{Environment, MapOfTwo, Verdict, programs};

/// The watchdog timeouts: the first for a program that is expected to hang, the second for one that
/// is expected to finish.
const WATCHDOG_TIMEOUTS: [Duration; 2] = [Duration::from_secs(6), Duration::from_secs(60)];

/// The time that a new thread gets to reach the point where it blocks.
const TIME_TO_BLOCK: Duration = Duration::from_millis(800);

struct Threads;

impl Environment for Threads {
    fn beside(work: impl FnOnce() + Send + 'static) -> Box<dyn FnOnce()> {
        let (begins, begun) = mpsc::channel();
        let thread = std::thread::spawn(move || {
            begins.send(()).unwrap();
            work();
        });
        begun.recv().unwrap();
        std::thread::sleep(TIME_TO_BLOCK);
        Box::new(move || thread.join().unwrap())
    }

    fn map_of_two(share_a_shard: bool) -> MapOfTwo {
        let map = ConcurrentMap::with_hasher_and_shard_amount(
            std::hash::BuildHasherDefault::default(),
            2,
        );
        map.insert(0, 0);
        let held = map.get_mut(&0);
        let other = (1..)
            .find(|key| map.try_get(key).is_locked() == share_a_shard)
            .unwrap();
        drop(held);
        map.insert(other, 0);
        let keys: Vec<u32> = map.iter().map(|entry| *entry.key()).collect();
        (Arc::new(map), [keys[0], keys[1]])
    }
}

fn verdict(program: fn(), expected: Verdict) -> Verdict {
    let (done, watched) = mpsc::channel();
    // If the program hangs, its thread is leaked.
    let running = std::thread::spawn(move || {
        program();
        done.send(()).ok();
    });
    match watched.recv_timeout(WATCHDOG_TIMEOUTS[usize::from(expected == Verdict::Ends)]) {
        Ok(()) => Verdict::Ends,
        Err(RecvTimeoutError::Timeout) => Verdict::Hangs,
        Err(RecvTimeoutError::Disconnected) => {
            std::panic::resume_unwind(running.join().unwrap_err())
        }
    }
}

#[test]
fn the_real_locks_and_the_real_map_hang_where_the_rules_say_so() {
    let threads = programs::<Threads>().map(|(name, expected, program)| {
        std::thread::spawn(move || (name, expected, verdict(program, expected)))
    });
    for thread in threads {
        let (name, expected, seen) = thread.join().unwrap();
        assert_eq!(seen, expected, "{name}");
    }
}
