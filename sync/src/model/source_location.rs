//! Source locations for reports. Each location is in the code under test, not in a library that
//! this code calls.
//!
//! `#[track_caller]` gives the direct caller. If that is generic code of `std`
//! (`Arc::<Mutex<T>>::default()`, `entry(..).or_default()`, `map(Mutex::new)`), the location is a
//! line of `std`, identical for every lock created that way. The nearest stack frame outside the
//! libraries is then used instead. The stack is only inspected while an execution is recorded,
//! never during a search.

use std::backtrace::Backtrace;
use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;

use super::recorder::Place;

/// A file and a line in the source code.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SourceLocation {
    file: &'static str,
    line: u32,
}

impl SourceLocation {
    /// Converts the location that the compiler reported, unchanged.
    pub(crate) fn of(place: Place) -> SourceLocation {
        SourceLocation {
            file: place.file(),
            line: place.line(),
        }
    }

    /// Returns the file path as it was passed to the compiler, or an absolute path if it came from
    /// a backtrace.
    #[must_use]
    pub fn file(self) -> &'static str {
        self.file
    }

    /// Returns the line number, starting at 1.
    #[must_use]
    pub fn line(self) -> u32 {
        self.line
    }
}

/// The maximum number of backtraces per recording; each takes about a millisecond. Beyond this
/// limit, locations inside `std` are reported unchanged.
const STACKS_MAX: u32 = 2_000;

thread_local! {
    static N_STACKS: Cell<u32> = const { Cell::new(0) };
    /// Interned file names from backtraces. There are few of them, and they are leaked for the life
    /// of the process.
    static FILES: RefCell<BTreeSet<&'static str>> = const { RefCell::new(BTreeSet::new()) };
}

/// Resets the backtrace count for a new recording.
pub(crate) fn restart() {
    N_STACKS.set(0);
}

/// Returns `place` if it is in the code under test. If `place` is in a library, returns the nearest
/// caller in the code under test.
pub(crate) fn source_location(place: Place) -> SourceLocation {
    let told = SourceLocation::of(place);
    if !is_foreign(told.file) {
        told
    } else {
        nearest().unwrap_or(told)
    }
}

/// Returns `true` if the file belongs to the standard library, a downloaded dependency or this
/// crate.
fn is_foreign(file: &str) -> bool {
    // All paths of this crate have the same form as this file's: relative in its own workspace,
    // absolute otherwise.
    let own = file!()
        .strip_suffix("model/source_location.rs")
        .unwrap_or(file!());
    let of_libraries = [
        "/rustc/",
        "/lib/rustlib/src/",
        "/registry/src/",
        "/git/checkouts/",
    ];
    file.starts_with(own)
        || file.starts_with(concat!(env!("CARGO_MANIFEST_DIR"), "/src/"))
        || of_libraries
            .iter()
            .any(|part| file.replace('\\', "/").contains(part))
}

/// Returns the location of the innermost stack frame that is in the code under test. Requires debug
/// info with line tables.
fn nearest() -> Option<SourceLocation> {
    let n_stacks = N_STACKS.get();
    if n_stacks == STACKS_MAX {
        return None;
    }
    N_STACKS.set(n_stacks + 1);
    let stack = Backtrace::force_capture();
    // Symbolise on a new thread: it needs a large stack, and the checker's tasks have small ones.
    let text = std::thread::spawn(move || stack.to_string()).join().ok()?;
    let (file, line) = text
        .lines()
        .filter_map(frame)
        .find(|(file, _)| !is_foreign(file))?;
    Some(SourceLocation {
        file: interned(file),
        line,
    })
}

/// Parses the file and line from a backtrace line of the form `at FILE:LINE:COLUMN`.
fn frame(line: &str) -> Option<(String, u32)> {
    let place = line.trim_start().strip_prefix("at ")?;
    let mut parts = place.rsplitn(3, ':');
    let (_column, line, file) = (parts.next()?, parts.next()?.parse().ok()?, parts.next()?);
    // Paths below the current directory are printed relative to it.
    let file = match file.strip_prefix("./") {
        Some(below) => std::env::current_dir()
            .ok()?
            .join(below)
            .display()
            .to_string(),
        None => file.to_owned(),
    };
    Some((file, line))
}

fn interned(file: String) -> &'static str {
    FILES.with_borrow_mut(|files| {
        if let Some(known) = files.get(file.as_str()) {
            return *known;
        }
        let file: &'static str = Box::leak(file.into_boxed_str());
        files.insert(file);
        file
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_frame_is_read_with_and_without_its_directory() {
        let below = std::env::current_dir()
            .unwrap()
            .join("src/lib.rs")
            .display()
            .to_string();
        assert_eq!(
            frame("             at ./src/lib.rs:14:9"),
            Some((below, 14))
        );
        assert_eq!(
            frame("  at /w/engine/src/a.rs:3:1"),
            Some(("/w/engine/src/a.rs".to_owned(), 3))
        );
        assert_eq!(frame("   7: bank::main"), None);
    }

    #[test]
    fn what_is_of_a_library_is_told_from_the_modelled_code() {
        let places = [
            ("/rustc/5980/library/core/src/ops/function.rs", true),
            (
                "/home/a/.rustup/toolchains/stable/lib/rustlib/src/rust/library/alloc/src/sync.rs",
                true,
            ),
            (
                "/home/a/.cargo/registry/src/index/shuttle-0.9.9/src/lib.rs",
                true,
            ),
            (file!(), true),
            ("engine/src/stream/mod.rs", false),
            ("/w/engine/src/stream/mod.rs", false),
        ];
        for (file, expected) in places {
            assert_eq!(is_foreign(file), expected, "{file}");
        }
    }
}
