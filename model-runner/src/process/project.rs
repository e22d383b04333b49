//! The places that are the user's own, and those that cargo can fill again.

use std::path::{Path, PathBuf};

use interlock_source::internal::RealPath;

use super::temporary_copy::TEMPORARY_COPY_MARKER;

/// The variable with which the user lets a step or a draft's test that can have no copy write to the real files.
pub(crate) const REAL_FILES_VARIABLE: &str = "INTERLOCK_REAL_FILES";

/// Returns `true` if the user has set [`REAL_FILES_VARIABLE`].
pub(crate) fn may_use_real_files() -> bool {
    std::env::var_os(REAL_FILES_VARIABLE).is_some_and(|value| value == "1")
}

/// Returns `true` if the user allows all servers. Those of a CI job are made for it, and its audits need them.
pub(crate) fn may_use_servers() -> bool {
    may_use_real_files() || std::env::var_os("CI").is_some()
}

/// Returns the repository that a workspace is in, or else its root. A repository of dotfiles does not count.
pub(super) fn project_of(root: &Path) -> PathBuf {
    let home = std::env::home_dir().and_then(|home| home.real_path().ok());
    let holds_home = |folder: &Path| home.as_ref().is_some_and(|home| home.starts_with(folder));
    // The repository that holds the temporary directory is not that of a copy.
    let is_in_project = |folder: &&Path| !folder.join(TEMPORARY_COPY_MARKER).exists();
    let repository = root
        .ancestors()
        .take_while(is_in_project)
        .find(|folder| folder.join(".git").exists());
    repository
        .filter(|folder| !holds_home(folder))
        .unwrap_or(root)
        .to_owned()
}

/// Returns the places in cargo's home that hold only what it can make again.
pub(super) fn caches() -> Vec<PathBuf> {
    const NAMES: [&str; 6] = [
        ".global-cache",
        ".global-cache-journal",
        ".package-cache",
        ".package-cache-mutate",
        "git",
        "registry",
    ];
    let chosen = std::env::var_os("CARGO_HOME").map(PathBuf::from);
    let home = chosen.or_else(|| Some(std::env::home_dir()?.join(".cargo")));
    let home = home.and_then(|home| home.real_path().ok());
    home.iter()
        .flat_map(|home| NAMES.map(|name| home.join(name)))
        .collect()
}
