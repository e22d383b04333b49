//! The build of the scheduler. It depends on nothing in the user's workspace, so all workspaces share
//! one build in cargo's home directory.

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use super::{PLATFORM, digest};
use crate::build::BuildOptions;

const LIBRARY: &str = "libinterlock_scheduler.so";

/// The environment variable that names another directory for the shared build.
const CACHE_VARIABLE: &str = "INTERLOCK_SCHEDULER_DIR";

/// Puts the scheduler's library into `target`, where the tests look for it.
pub(super) fn install(
    files: &[(String, Vec<u8>)],
    target: &Path,
    options: BuildOptions,
) -> io::Result<()> {
    let shared = shared_folder().filter(|folder| lock(folder).is_ok());
    let cache = shared.unwrap_or_else(|| target.join("scheduler"));
    let _lock = lock(&cache)?;
    let built = cache.join(format!("{}.so", digest(files)));
    if !built.exists() {
        replace(&built, &build(files, &cache, options)?)?;
    }
    replace(&target.join(LIBRARY), &std::fs::read(built)?)
}

fn shared_folder() -> Option<PathBuf> {
    let variable = |name| {
        std::env::var_os(name)
            .filter(|value| !value.is_empty())
            .map(PathBuf::from)
    };
    let home = || variable("CARGO_HOME").or_else(|| Some(std::env::home_dir()?.join(".cargo")));
    let folder = variable(CACHE_VARIABLE).or_else(|| Some(home()?.join("interlock-scheduler")))?;
    std::path::absolute(folder).ok()
}

fn lock(folder: &Path) -> io::Result<File> {
    std::fs::create_dir_all(folder)?;
    let file = File::create(folder.join("lock"))?;
    file.lock()?;
    Ok(file)
}

/// Builds the scheduler, and returns its library.
fn build(files: &[(String, Vec<u8>)], cache: &Path, options: BuildOptions) -> io::Result<Vec<u8>> {
    let (package, target) = (cache.join("package"), cache.join("target"));
    for (path, bytes) in files {
        replace(&package.join(path), bytes)?;
    }
    let mut cargo = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    cargo
        .current_dir(&package)
        .args([
            "build",
            "--release",
            "--locked",
            "--target",
            PLATFORM,
            "--target-dir",
        ])
        .arg(&target)
        .args(options.offline.then_some("--offline"))
        .args(options.quiet.then_some("--quiet"))
        // The user's flags and profiles are meant for the code under test.
        .env("CARGO_ENCODED_RUSTFLAGS", "")
        .env("CARGO_PROFILE_RELEASE_PANIC", "unwind");
    let status = cargo.stdin(Stdio::null()).stdout(Stdio::null()).status()?;
    if !status.success() {
        return Err(io::Error::other(format!(
            "the build of the overlay's scheduler ended with {status}"
        )));
    }
    std::fs::read(target.join(PLATFORM).join("release").join(LIBRARY))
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
