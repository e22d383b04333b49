//! Checks which small programs hang on the real lock and map libraries, using real threads and a
//! watchdog. The locks and the map for model checking emulate this behaviour, so the same programs
//! must hang under the checker.
#![cfg(not(any(feature = "model-loom", feature = "model-shuttle")))]
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod programs;
mod watchdog;

use std::sync::Arc;
use std::time::Duration;

use interlock_sync::map::ConcurrentMap;
use programs::{Environment, MapOfTwo, Verdict, programs};
use watchdog::Watched;

/// The time for which all threads of a program sleep before it counts as hanging.
const HANGING: Duration = Duration::from_secs(4);
/// The time for which a new thread sleeps before it counts as blocked.
const BLOCKED: Duration = Duration::from_millis(500);

struct Threads;

impl Environment for Threads {
    fn beside(work: impl FnOnce() + Send + 'static) -> Box<dyn FnOnce()> {
        let thread = Watched::spawn(work);
        let _ended_or_blocked = thread.ends(BLOCKED, || 0);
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

fn verdict(program: fn()) -> Verdict {
    // If the program hangs, its thread is leaked.
    let running = Watched::spawn(program);
    if running.ends(HANGING, || 0) {
        running.join().unwrap();
        Verdict::Ends
    } else {
        Verdict::Hangs
    }
}

#[test]
#[cfg(target_os = "linux")]
fn a_thread_that_waits_for_a_working_one_does_not_hang() {
    let waiting = Watched::spawn(|| {
        let begun = std::time::Instant::now();
        std::thread::spawn(move || while begun.elapsed() < 2 * BLOCKED {}).join()
    });
    assert!(waiting.ends(BLOCKED, || 0));
}

#[test]
fn the_real_locks_and_the_real_map_hang_where_the_rules_say_so() {
    let threads = programs::<Threads>().map(|(name, expected, program)| {
        std::thread::spawn(move || (name, expected, verdict(program)))
    });
    for thread in threads {
        let (name, expected, seen) = thread.join().unwrap();
        assert_eq!(seen, expected, "{name}");
    }
}
