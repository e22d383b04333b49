//! One target directory for each running test. The next test takes it over, so the tool's self-test and
//! the dependencies are built once for each directory, and no test waits for another's build.

use std::cell::OnceCell;
use std::fs::{self, File};
use std::path::{Path, PathBuf};

thread_local! {
    /// The directory of this thread's test, with the lock that keeps other tests out.
    static LEASE: OnceCell<(PathBuf, File)> = const { OnceCell::new() };
}

/// Gives this thread a directory until it ends. Only the builds of earlier tests are left in it.
pub(crate) fn lease() {
    LEASE.with(|lease| {
        let (folder, _) = lease.get_or_init(lock_free_folder);
        remove_all_but(&folder.join("interlock"), |name| {
            name.starts_with("instrumented-") || name.starts_with("recorded-")
        });
        remove_all_but(folder, |name| name == "interlock");
    });
}

/// Returns this thread's directory, if it has one.
pub(crate) fn leased() -> Option<PathBuf> {
    LEASE.with(|lease| lease.get().map(|(folder, _)| folder.clone()))
}

/// Creates a folder, or removes those of its entries whose names `stays` rejects.
pub(crate) fn remove_all_but(folder: &Path, stays: impl Fn(&str) -> bool) {
    fs::create_dir_all(folder).unwrap();
    for entry in folder.read_dir().unwrap().map(Result::unwrap) {
        if stays(&entry.file_name().to_string_lossy()) {
            continue;
        }
        if entry.file_type().unwrap().is_dir() {
            fs::remove_dir_all(entry.path()).unwrap();
        } else {
            fs::remove_file(entry.path()).unwrap();
        }
    }
}

fn lock_free_folder() -> (PathBuf, File) {
    let parent = Path::new(env!("CARGO_TARGET_TMPDIR")).join("targets");
    fs::create_dir_all(&parent).unwrap();
    let mut free = (0..1_000).filter_map(|number| {
        let lock = File::create(parent.join(format!("{number}.lock"))).unwrap();
        lock.try_lock().ok()?;
        Some((parent.join(number.to_string()), lock))
    });
    free.next().unwrap()
}
