//! The patches of `parking_lot`. Its locks are those of `lock_api`.

use super::Patch;
use super::Profile::Record;
use super::library_copy::{EditResult, LibraryCopy, any_of};

pub(super) const PATCHES: &[Patch] = &[
    Patch::new("condvar", Record, condvar).before((0, 13)),
    Patch::new("send-guard", Record, send_guard),
];

/// Edits the condition variable, which has moved from `parking_lot` to `lock_api` 0.5.
pub(super) fn condvar(copy: &mut LibraryCopy) -> EditResult {
    let file = "condvar.rs";
    let field = "$0 recorded: H::Channel,";
    any_of(
        ["pub struct Condvar {", "pub struct Condvar<C> {"]
            .map(|start| copy.replace(file, start, field)),
    )?;
    let value = " recorded: H::Channel::new(H::ChannelKind::Condvar),$0";
    any_of(
        [" state: AtomicPtr::new(", " inner: C::INIT"]
            .map(|other| copy.replace(file, other, value)),
    )?;
    copy.track_caller(file, "pub const fn new(")?;
    copy.track_caller(file, "fn default(")?;

    copy.prefix(file, "pub fn notify_", "self.recorded.send();")?;
    let wait = "let _wait = H::CondvarWait::begin(&self.recorded, MutexGuard::mutex(mutex_guard));";
    copy.prefix(file, "pub fn wait", wait)
}

/// Tells the recorder, before any thread blocks, that a guard may have left its thread.
fn send_guard(copy: &mut LibraryCopy) -> EditResult {
    let hook = "#[cfg(feature = \"send_guard\")] H::raw_guards_move();";
    copy.prefix("raw_mutex.rs", "fn lock_slow", hook)?;
    copy.prefix("raw_rwlock.rs", "fn lock_exclusive_slow", hook)?;
    copy.prefix("raw_rwlock.rs", "fn lock_shared_slow", hook)
}
