//! The edits that an overlay makes to a copy of tokio 1. With them, the scheduler can give worker
//! threads to a test's current-thread runtime, so that its tasks run in parallel.

use std::io;
use std::path::Path;

use super::scheduler::replace;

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

/// Writes the edited copy of the directory `source` to `copy`. Returns `false` if this release is
/// not understood; a test's verdict then says that its tasks ran in one order.
pub(super) fn write(source: &Path, copy: &Path) -> io::Result<bool> {
    let (file, required, _) = EDITS[0];
    let builder = std::fs::read_to_string(source.join(file)).unwrap_or_default();
    if !builder.contains(required) || !builder.contains("start_paused: bool") {
        return Ok(false);
    }
    copy_folder(source, copy, Path::new(""))?;
    Ok(true)
}

fn copy_folder(source: &Path, copy: &Path, folder: &Path) -> io::Result<()> {
    for entry in std::fs::read_dir(source.join(folder))? {
        let path = folder.join(entry?.file_name());
        if source.join(&path).is_dir() {
            copy_folder(source, copy, &path)?;
            continue;
        }
        let mut bytes = std::fs::read(source.join(&path))?;
        for (_, old, new) in EDITS.iter().filter(|(file, ..)| path == Path::new(file)) {
            bytes = String::from_utf8_lossy(&bytes)
                .replace(old, new)
                .into_bytes();
        }
        replace(&copy.join(&path), &bytes)?;
        // Cargo builds a crate again if one of its files is newer than the start of its last build.
        let modified = std::fs::metadata(source.join(&path))?.modified()?;
        std::fs::File::options()
            .write(true)
            .open(copy.join(&path))?
            .set_modified(modified)?;
    }
    Ok(())
}
