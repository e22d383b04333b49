//! The edits that an overlay makes to a copy of tokio 1. With them, the scheduler can give worker
//! threads to a test's current-thread runtime, so that its tasks run in parallel.

use super::library_copy::LibraryCopy;

/// A file below `src`, a piece of its text, and the replacement. No edit changes a line's number.
type Edit = (&'static str, &'static str, &'static str);

/// The edits. The first is required; the others concern only some releases.
pub(super) const EDITS: [Edit; 3] = [
    (
        "runtime/builder.rs",
        "pub fn build(&mut self) -> io::Result<Runtime> {",
        "pub fn build(&mut self) -> io::Result<Runtime> { \
         extern \"C\" { fn __interlock_tokio_workers() -> usize; fn __interlock_tokio_is_parallel() -> bool; } \
         let is_parallel = unsafe { __interlock_tokio_is_parallel() }; \
         if is_parallel && matches!(self.kind, Kind::CurrentThread) && !self.start_paused { \
             let n = unsafe { __interlock_tokio_workers() }; \
             if n > 0 { self.kind = Kind::MultiThread; self.worker_threads = Some(n); } \
         }",
    ),
    // A task in a worker's LIFO slot cannot start before the task that woke it has yielded.
    (
        "runtime/builder.rs",
        "disable_lifo_slot: self.disable_lifo_slot,",
        "disable_lifo_slot: self.disable_lifo_slot || { \
         extern \"C\" { fn __interlock_tokio_is_parallel() -> bool; } unsafe { __interlock_tokio_is_parallel() } },",
    ),
    // Before 1.39, the feature `rt-multi-thread` needs a dependency that cargo may not have built.
    (
        "loom/std/mod.rs",
        "num_cpus::get()",
        "std::thread::available_parallelism().map_or(1, usize::from)",
    ),
];

/// Edits the copy. Returns `None` if this release is not understood; a test's verdict then says that
/// its tasks ran in one order.
pub(super) fn apply(mut copy: LibraryCopy) -> Option<LibraryCopy> {
    copy.text(EDITS[0].0)
        .filter(|builder| builder.contains("start_paused: bool"))?;
    let [required, ..] = EDITS.map(|(file, old, new)| copy.replace(file, old, new));
    required.map(|()| copy)
}
