//! Child processes: their output, their limits, and their private copies of the user's files.

pub(crate) mod capture;
pub(crate) mod cargo_layout;
pub(crate) mod child;
pub(crate) mod interrupt;
#[cfg(unix)]
mod journal;
pub(crate) mod late_builds;
pub(crate) mod notice;
#[cfg_attr(not(unix), path = "no_private_copy.rs")]
pub(crate) mod private_copy;
#[cfg(unix)]
#[allow(dead_code, reason = "the scheduler uses other parts")]
mod private_folder;
pub(crate) mod project;
pub(crate) mod read_only;
pub(crate) mod saved_files;
mod silence;
mod standstill;
pub(crate) mod temporary_copy;
pub(crate) mod workspace_copy;

#[cfg(not(any(windows, target_os = "macos")))]
mod procfs;
#[cfg(any(windows, target_os = "macos"))]
mod table;

#[cfg(not(any(windows, target_os = "macos")))]
pub(crate) use procfs::{cpu_ms, is_runnable, memory_bytes};
#[cfg(any(windows, target_os = "macos"))]
pub(crate) use table::{cpu_ms, is_runnable, memory_bytes};

/// `true` if the memory of a process can be monitored on this platform.
pub(crate) const WATCHES_MEMORY: bool =
    cfg!(any(target_os = "linux", target_os = "macos", windows));

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn this_process_is_watched_where_that_is_said() {
        assert_eq!(
            memory_bytes(std::process::id()).is_some_and(|bytes| bytes > 100_000),
            WATCHES_MEMORY
        );
        assert_eq!(cpu_ms(std::process::id()).is_some(), WATCHES_MEMORY);
    }
}
pub(crate) mod used_files;
