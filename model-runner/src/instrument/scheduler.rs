//! The build of the scheduler. It depends on nothing in the user's workspace, so all workspaces share
//! one build in cargo's home directory.

use std::ffi::OsStr;
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use cargo_metadata::semver::Version;

use super::{PLATFORM, digest};
use crate::build::{BuildOptions, build_in};

const LIBRARY: &str = "libinterlock_scheduler.so";

/// The environment variable that names another directory for the shared build.
const CACHE_VARIABLE: &str = "INTERLOCK_SCHEDULER_DIR";

/// The scheduler's `rust-version`.
const RUST_VERSION: Version = Version::new(1, 88, 0);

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
    let mut cargo = recent_cargo(&package)?;
    cargo
        .current_dir(&package)
        .args(["build", "--release", "--locked", "--target", PLATFORM])
        .args(options.offline.then_some("--offline"))
        .args(options.quiet.then_some("--quiet"))
        // The user's flags and profiles are meant for the code under test.
        .env("CARGO_ENCODED_RUSTFLAGS", "")
        .env("CARGO_PROFILE_RELEASE_PANIC", "unwind");
    build_in(&mut cargo, &target);
    let status = cargo.stdin(Stdio::null()).stdout(Stdio::null()).status()?;
    if !status.success() {
        return Err(io::Error::other(format!(
            "the build of the overlay's scheduler ended with {status}"
        )));
    }
    std::fs::read(target.join(PLATFORM).join("release").join(LIBRARY))
}

/// Returns a cargo that can build the scheduler: the project's, or else one that rustup has installed.
/// Tests call the library through C functions, so they may have another compiler.
fn recent_cargo(package: &Path) -> io::Result<Command> {
    let printed = |program: &OsStr, arguments: &[&str]| {
        let output = Command::new(program)
            .args(arguments)
            .current_dir(package)
            .output()
            .ok()?;
        Some(String::from_utf8(output.stdout).ok()?.trim().to_owned())
    };
    let version = |rustc: &OsStr| Version::parse(printed(rustc, &["-V"])?.split(' ').nth(1)?).ok();
    let [cargo, rustc] = ["cargo", "rustc"]
        .map(|name| std::env::var_os(name.to_uppercase()).unwrap_or_else(|| name.into()));
    let Some(old) = version(&rustc).filter(|own| *own < RUST_VERSION) else {
        return Ok(Command::new(cargo));
    };

    let rustup = |arguments: &[&str]| printed("rustup".as_ref(), arguments).unwrap_or_default();
    for line in rustup(&["toolchain", "list"]).lines() {
        let toolchain = line.split(' ').next().unwrap_or_default();
        let rustc = rustup(&["which", "--toolchain", toolchain, "rustc"]);
        if version(rustc.as_ref()).is_some_and(|own| own >= RUST_VERSION) {
            let mut cargo = Command::new("rustup");
            cargo.args(["run", toolchain, "cargo"]).env("RUSTC", rustc);
            return Ok(cargo);
        }
    }
    Err(io::Error::other(format!(
        "the overlay's scheduler needs Rust {RUST_VERSION}, and the project has {old}: install a newer toolchain with rustup; the project can keep its own"
    )))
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
