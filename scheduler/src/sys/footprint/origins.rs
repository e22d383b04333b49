//! The origin of each file that a test touches: private, made by the execution, or older.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use super::journal;
use super::paths::{AbsolutePath, Status};
use crate::random::mix;
use crate::sys::linux::kernel;
use crate::undo::internal::Part;

/// The directories whose files hold no data.
const VIRTUAL: [&str; 2] = ["/proc", "/sys"];
const N_SLOTS: usize = 1 << 16;
/// The number of slots that are tried for a file. One that finds none counts as `Older`.
const N_PROBES: usize = 64;

/// The executions' private `TMPDIR`, which the fork server empties.
static TEMPORARY: OnceLock<AbsolutePath> = OnceLock::new();
/// `true` once an older file may be in that directory.
static IS_TEMPORARY_EXPOSED: AtomicBool = AtomicBool::new(false);
/// A hash table of files. The lowest bit of a slot is set for a new one.
static KNOWN: [AtomicU64; N_SLOTS] = [const { AtomicU64::new(0) }; N_SLOTS];
static IS_ANY_KNOWN: AtomicBool = AtomicBool::new(false);
/// The date at which the first process was started.
static FIRST_SPAWN_NS: AtomicU64 = AtomicU64::new(u64::MAX);

/// What a rollback needs of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Origin {
    /// The execution or one of its processes has made the file, so it needs no copy.
    New,
    /// The file is older, and the journal has a copy of its content.
    Copied,
    Older,
}

/// Returns `true` if no other test and no later execution can see the file at this path.
pub(super) fn is_private(path: &AbsolutePath) -> bool {
    let is_virtual = VIRTUAL.iter().any(|name| path.as_path().starts_with(name));
    is_virtual || (is_temporary(path) && !IS_TEMPORARY_EXPOSED.load(Ordering::Acquire))
}

/// Watches `TMPDIR` from now on, if `path` is in it.
pub(super) fn expose(path: &AbsolutePath) {
    if is_temporary(path) {
        IS_TEMPORARY_EXPOSED.store(true, Ordering::Release);
    }
}

/// Finds the private `TMPDIR`, if the journal's executions have one.
pub(super) fn locate_temporary() {
    let path = AbsolutePath::of_link(journal::path_of(Part::Temporary).at());
    if !path.is_cut {
        TEMPORARY.get_or_init(|| path);
    }
}

pub(super) fn of(status: &Status) -> Origin {
    match slot_of(status) {
        Some(value) if value & 1 == 1 => Origin::New,
        Some(_) => Origin::Copied,
        None if is_of_process(status) => Origin::New,
        None => Origin::Older,
    }
}

/// Returns `true` if a file has appeared, without a watched call, since a process was started.
pub(super) fn is_of_process(status: &Status) -> bool {
    status.file.id.birth_ns > FIRST_SPAWN_NS.load(Ordering::Acquire) && slot_of(status).is_none()
}

/// Notes that a file is `New` or `Copied`.
pub(super) fn set(status: &Status, origin: Origin) {
    let key = key(status);
    let value = key | u64::from(origin == Origin::New);
    IS_ANY_KNOWN.store(true, Ordering::Release);
    for slot in slots(key) {
        let update = |old: u64| (old == 0 || old & !1 == key).then_some(value);
        if (slot.fetch_update(Ordering::AcqRel, Ordering::Acquire, update)).is_ok() {
            return;
        }
    }
}

/// Returns `false` if [`set`] was never called.
pub(super) fn is_any_known() -> bool {
    IS_ANY_KNOWN.load(Ordering::Acquire)
}

/// Takes all files that are born from now on for those of a process. Returns the present date, or `None`
/// if it did so already.
pub(super) fn note_spawn() -> Option<u64> {
    if FIRST_SPAWN_NS.load(Ordering::Acquire) != u64::MAX {
        return None;
    }
    let now_ns = date_before_changes();
    FIRST_SPAWN_NS.store(now_ns, Ordering::Release);
    Some(now_ns)
}

/// Returns the present date. Each later change to a file has a later one.
pub(super) fn date_before_changes() -> u64 {
    // Files are dated by a coarse clock, which must pass this moment first.
    let now_ns = kernel::real_date_ns();
    while kernel::coarse_date_ns() <= now_ns && kernel::real_date_ns() >= now_ns {
        kernel::poll(&mut [], 1);
    }
    now_ns
}

/// Returns a hash of a file's identity, which is even and not zero.
fn key(status: &Status) -> u64 {
    let id = status.file.id;
    mix(mix(status.device, id.inode), id.birth_ns) & !1 | 2
}

fn slot_of(status: &Status) -> Option<u64> {
    let key = key(status);
    let values = slots(key).map(|slot| slot.load(Ordering::Acquire));
    values
        .take_while(|value| *value != 0)
        .find(|value| value & !1 == key)
}

/// Returns `true` for a path in the private `TMPDIR`.
pub(super) fn is_temporary(path: &AbsolutePath) -> bool {
    within_temporary(path).is_some()
}

/// Returns the rest of a path in the private `TMPDIR`.
pub(super) fn within_temporary(path: &AbsolutePath) -> Option<&std::path::Path> {
    path.as_path().strip_prefix(TEMPORARY.get()?.as_path()).ok()
}

fn slots(key: u64) -> impl Iterator<Item = &'static AtomicU64> {
    (0..N_PROBES).map(move |step| &KNOWN[((key >> 32) as usize + step) % N_SLOTS])
}
