//! Files and directories that several runs may use at once.

use std::fs::File;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::io;
use std::path::{Path, PathBuf};

/// The environment variable that names another directory for the shared builds.
const SHARED_VARIABLE: &str = "INTERLOCK_SCHEDULER_DIR";

/// Returns a hash for a directory's name. It may differ between releases of this command.
pub(crate) fn digest(value: impl Hash) -> String {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    format!("{:016x}", hasher.finish())
}

/// Creates a directory, and keeps other runs out of it while the file is open.
pub(crate) fn lock(folder: &Path) -> io::Result<File> {
    std::fs::create_dir_all(folder)?;
    let file = File::create(folder.join("lock"))?;
    file.lock()?;
    Ok(file)
}

/// Replaces a file in one step, unless it has this content.
pub(crate) fn replace(path: &Path, bytes: &[u8]) -> io::Result<()> {
    if std::fs::read(path).is_ok_and(|before| before == bytes) {
        return Ok(());
    }
    std::fs::create_dir_all(path.parent().unwrap_or(path))?;
    let new = path.with_extension(format!("new-{}", std::process::id()));
    std::fs::write(&new, bytes)?;
    std::fs::rename(new, path)
}

/// Returns the directory in which all workspaces share the builds of the scheduler and the recorder.
pub(crate) fn shared_folder() -> Option<PathBuf> {
    if let Some(folder) = path_variable(SHARED_VARIABLE) {
        return std::path::absolute(folder).ok();
    }
    let home =
        path_variable("CARGO_HOME").or_else(|| Some(std::env::home_dir()?.join(".cargo")))?;
    std::path::absolute(home.join("interlock-scheduler")).ok()
}

fn path_variable(name: &str) -> Option<PathBuf> {
    std::env::var_os(name)
        .filter(|value| !value.is_empty())
        .map(PathBuf::from)
}
