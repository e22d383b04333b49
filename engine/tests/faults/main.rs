//! Runs servers as processes under real faults: a full volume, a file size limit, a volume that
//! becomes read-only, and repeated kills. Every acknowledged message must survive, and the health
//! check must report the fault for as long as it lasts.
//!
//! Plain `cargo test` leaves these tests out. One fails if the machine does not let it set up its
//! fault.
//!
//! - **Full volume** (2 MiB, or one block on a full volume): a single-replica stream fails but
//!   stays readable. If the leader of three replicas fills its volume (6 MiB), its engine shuts
//!   down, and does so again if restarted without free space.
//! - **Full volume with a reserve** (16 MiB): messages are refused before a write fails, and
//!   deleting or purging a stream makes room.
//! - **Few file descriptors** (`ulimit -n`, `prlimit`): new streams are refused, and no write fails.
//! - **File size limit** (`ulimit -f`, SIGXFSZ ignored): only the stream's store, or the leader's
//!   raft node, fails.
//! - **Read-only volume** (`mount -o bind,ro`, or a write-protected folder): open files stay
//!   writable, and creating the next file shuts the engine down. A server started on such a volume
//!   serves reads until its first write.
//! - **`kill -9`:** each round kills a random server. A quarter of the rounds kill two, and another
//!   quarter pause a second server (SIGSTOP) for longer than an election. Six clients publish to
//!   streams of one and three replicas, and an operator creates, uses and deletes other streams.
//!   After each round, clients must resume without loss, all servers must become healthy, and no
//!   deleted stream may remain. CI runs six rounds and `INTERLOCK_SCALE=full` runs 200.
//!
//! The other two replicas must elect a leader and take over its clients when a fault stops the
//! leader of three.
//!
//! `cargo test --test faults` runs server processes, built with the features
//! `mutation` and `shared-lock`, on failing disks. Each test then clears the fault and restarts the
//! server. Every acknowledged message must be on every replica exactly once, at its acknowledged
//! sequence and in its publisher's order. With the bug M-61 switched on, failed writes are
//! acknowledged, and this check must find lost messages.
//!
//! Mounting volumes needs user namespaces or root. Killing a process leaves the page
//! cache intact, so only the simulated disk tests power loss.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod descriptors;
mod file_size;
mod full_volume;
mod killed;
#[path = "../ports/mod.rs"]
mod ports;
mod private_volume;
mod publishers;
mod read_only;
mod reserve;
#[path = "../retries/mod.rs"]
mod retries;
#[path = "../scenarios/scale.rs"]
mod scale;
mod servers;

use std::io::Write;
use std::time::{Duration, Instant};

use retries::LIMIT;

/// Interval between two polls of a condition.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Prints a line to stderr, bypassing the test harness's output capture.
fn report(text: &str) {
    // Nothing can be done if stderr is closed.
    let _told = writeln!(std::io::stderr(), "faults: {text}");
}

/// Polls until the closure returns a value, and panics after `LIMIT`.
#[track_caller]
fn until<T>(what: &str, look: impl FnMut() -> Option<T>) -> T {
    within(LIMIT, look).unwrap_or_else(|| panic!("never: {what}"))
}

fn within<T>(limit: Duration, mut look: impl FnMut() -> Option<T>) -> Option<T> {
    let deadline = Instant::now() + limit;
    loop {
        if let Some(found) = look() {
            return Some(found);
        }
        if Instant::now() >= deadline {
            return None;
        }
        std::thread::sleep(POLL_INTERVAL);
    }
}
