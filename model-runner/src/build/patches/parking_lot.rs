//! The patches of `parking_lot`. Its locks are those of `lock_api`.

use super::Patch;
use super::Profile::Record;
use super::library_copy::{EditResult, LibraryCopy};

pub(super) const PATCHES: &[Patch] = &[
    Patch::new("condvar", Record, condvar).before((0, 13)),
    Patch::new("send-guard", Record, send_guard),
];

/// Edits the condition variable, which has moved from `parking_lot` to `lock_api` 0.5.
pub(super) fn condvar(copy: &mut LibraryCopy) -> EditResult {
    let wait = "let _wait = H::CondvarWait::begin(MutexGuard::mutex(mutex_guard));";
    copy.prefix("condvar.rs", "pub fn wait", wait)
}

/// Tells the recorder, before any thread blocks, that a guard may have left its thread.
fn send_guard(copy: &mut LibraryCopy) -> EditResult {
    let hook = "#[cfg(feature = \"send_guard\")] H::raw_guards_move();";
    copy.prefix("raw_mutex.rs", "fn lock_slow", hook)?;
    copy.prefix("raw_rwlock.rs", "fn lock_exclusive_slow", hook)?;
    copy.prefix("raw_rwlock.rs", "fn lock_shared_slow", hook)
}
