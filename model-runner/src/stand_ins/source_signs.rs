//! Scans a package's source for constructs that the model checker cannot observe or reset. Each
//! gets a note, and no search then counts as complete. The scan is textual, not semantic;
//! `model-runner/docs/overlay.md` lists what it misses.

use std::path::{Path, PathBuf};

/// Text patterns of shared-memory accesses at which the model checker cannot switch tasks, each
/// with the note to print.
const NO_STEPS: [(&[&str], &str); 3] = [
    (
        &["core::sync::atomic"],
        "threads are not switched at atomics of `core`",
    ),
    (
        &["core::hint::spin_loop"],
        "`core::hint::spin_loop` does not let another thread run",
    ),
    (
        &[
            "strong_count(",
            "Arc::try_unwrap(",
            "Arc::into_inner(",
            ".upgrade()",
        ],
        "threads are not switched where the count of an `Arc` changes",
    ),
];

/// Returns the Rust files under a directory, recursively, or the path itself if it is a file.
pub(super) fn rust_files(path: &Path) -> Vec<PathBuf> {
    if !path.is_dir() {
        return path
            .is_file()
            .then(|| path.to_owned())
            .into_iter()
            .collect();
    }
    let Ok(entries) = std::fs::read_dir(path) else {
        return Vec::new();
    };
    let mut paths: Vec<PathBuf> = entries.flatten().map(|entry| entry.path()).collect();
    paths.sort();
    let is_rust = |path: &PathBuf| {
        path.is_dir() || path.extension().is_some_and(|extension| extension == "rs")
    };
    paths
        .iter()
        .filter(|path| is_rust(path))
        .flat_map(|path| rust_files(path))
        .collect()
}

/// Returns one note for each kind of construct found in a file, with the line of its first
/// occurrence.
pub(super) fn notes(file: &Path, name: &str) -> Vec<String> {
    let text = std::fs::read_to_string(file).unwrap_or_default();
    let numbered = || {
        text.lines()
            .map(str::trim)
            .zip(1..)
            .filter(|(line, _)| !line.starts_with("//"))
    };

    let mut notes = Vec::new();
    let mut before = "";
    let mut first_static = None;
    for (line, number) in numbered() {
        if first_static.is_none() && !before.contains("thread_local!") && is_static(line) {
            first_static = Some(number);
        }
        before = if line.is_empty() { before } else { line };
    }
    let outlives = "a `static` keeps its value from one execution to the next";
    notes.extend(first_static.map(|line| format!("{name}:{line}: {outlives}")));

    for (patterns, says) in NO_STEPS {
        let found = patterns
            .iter()
            .find_map(|pattern| numbered().find(|(line, _)| line.contains(pattern)));
        if let Some((_, line)) = found {
            notes.push(format!("{name}:{line}: {says}"));
        }
    }
    notes
}

/// Returns `true` if a line declares a `static` that may change: it is `mut`, or its type is not
/// just numbers and strings.
fn is_static(line: &str) -> bool {
    let line = line.strip_prefix("pub").map_or(line, |rest| {
        rest.trim_start_matches(|char| char != ' ').trim_start()
    });
    let Some(declared) = line.strip_prefix("static ") else {
        return false;
    };
    let kind = declared.split_once(':').map_or(declared, |(_, kind)| kind);
    let kind = kind.split('=').next().unwrap_or(kind);
    declared.starts_with("mut ") || kind.chars().any(char::is_uppercase)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_static_that_may_change_is_seen() {
        for line in [
            "static A: Mutex<u32> = Mutex::new(0);",
            "pub(crate) static B: OnceLock<u8> =",
            "static mut C: u32 = 0;",
        ] {
            assert!(is_static(line), "{line}");
        }
        for line in [
            "static A: &str = \"A\";",
            "static TABLE: [u8; 2] = [1, 2];",
            "fn f(x: &'static Mutex<u8>) {}",
        ] {
            assert!(!is_static(line), "{line}");
        }
    }
}
