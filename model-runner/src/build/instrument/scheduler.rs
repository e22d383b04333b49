//! The build of the scheduler. A release of the command brings the library for its own platform. Any other
//! depends on nothing in the user's workspace, so all workspaces share one for each compiler, in cargo's home directory.

use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;

use cargo_metadata::semver::Version;

use crate::build::files::{digest, lock, replace, shared_folder};
use crate::build::{build_in, cargo, use_own_package};
use crate::process::late_builds;
use crate::suite::ModelWorkspace;
use crate::suite::cargo_flags::BuildOptions;
use crate::suite::instrumented::Instrumentation;
use crate::suite::platform::{Platform, SCHEDULED_PLATFORMS};

const LIBRARY: &str = "libinterlock_scheduler.so";

/// The scheduler's `rust-version`.
const RUST_VERSION: Version = Version::new(1, 88, 0);

/// The directories of a build that needs the scheduler.
#[derive(Clone, Copy)]
pub(crate) struct Destination<'a> {
    /// The directory whose toolchain file and configuration hold.
    pub(crate) configured: &'a Path,
    pub(crate) target: &'a Path,
}

impl Destination<'_> {
    pub(crate) fn of(workspace: &ModelWorkspace) -> Destination<'_> {
        Destination {
            configured: &workspace.root,
            target: &workspace.target,
        }
    }
}

/// Puts the scheduler's library into the build's target directory, where the tests look for it. The steps of
/// a build for another platform get one of their own.
pub(crate) fn install(
    files: &[(String, Vec<u8>)],
    platform: &Platform,
    destination: Destination<'_>,
    options: BuildOptions,
) -> io::Result<()> {
    if platform.triple != platform.host {
        let host = Platform {
            triple: platform.host.clone(),
            ..platform.clone()
        };
        install(files, &host, destination, options)?;
    }

    let installed = library(destination.target, &platform.triple);
    if let Some(bytes) = prebuilt(files, platform) {
        return replace(&installed, bytes);
    }

    let shared = shared_folder().filter(|folder| lock(folder).is_ok());
    let cache = shared.unwrap_or_else(|| destination.target.join("scheduler"));
    let _lock = lock(&cache)?;
    let built = cache.join(built_name(files, platform));
    if !built.exists() {
        let mut cargo = recent_cargo(destination.configured, platform)?;
        cargo
            .arg("build")
            .args(options.offline.then_some("--offline"));
        replace(&built, &build(cargo, files, platform, &cache)?)?;
    }
    replace(&installed, &std::fs::read(built)?)
}

/// Installs the library for a workspace's ordinary builds, and returns its path, unless it is unavailable. Those builds
/// then save the files that they replace.
pub(crate) fn install_for_host(
    workspace: &ModelWorkspace,
    tools: &Instrumentation,
    options: BuildOptions,
) -> io::Result<Option<PathBuf>> {
    let platform = Platform::of(&workspace.root, None)?;
    if !is_available(&workspace.root, &platform) {
        return Ok(None);
    }
    install(
        &tools.scheduler,
        &platform,
        Destination::of(workspace),
        options,
    )?;
    let library = library(&workspace.target, &platform.host);
    if workspace.flags.typed.is_none() && !workspace.flags.is_copy {
        late_builds::save_replaced_files(&library);
    }
    Ok(Some(library))
}

/// Returns the place of the library in a target directory.
pub(crate) fn library(target: &Path, triple: &str) -> PathBuf {
    target.join(triple).join(LIBRARY)
}

/// Returns `true` if the scheduler supports a platform, and an installed compiler can build it.
pub(crate) fn is_available(root: &Path, platform: &Platform) -> bool {
    SCHEDULED_PLATFORMS.contains(&platform.triple.as_str()) && recent_cargo(root, platform).is_ok()
}

/// Returns `true` if [`install`] will find the library, and need not build it.
pub(crate) fn is_built(files: &[(String, Vec<u8>)], platform: &Platform, target: &Path) -> bool {
    let name = built_name(files, platform);
    let mut caches = shared_folder()
        .into_iter()
        .chain([target.join("scheduler")]);
    prebuilt(files, platform).is_some() || caches.any(|cache| cache.join(&name).exists())
}

/// Returns the library that has come with the scheduler's files. Tests call it through C functions, so it serves any compiler.
fn prebuilt<'a>(files: &'a [(String, Vec<u8>)], platform: &Platform) -> Option<&'a [u8]> {
    let name = format!("{}.so", platform.triple);
    let (_, bytes) = files.iter().find(|(path, _)| *path == name)?;
    Some(bytes)
}

fn built_name(files: &[(String, Vec<u8>)], platform: &Platform) -> String {
    format!(
        "{}.so",
        digest((files, &platform.compiler, &platform.triple))
    )
}

/// Builds the scheduler with `cargo build`, and returns its library.
fn build(
    mut cargo: Command,
    files: &[(String, Vec<u8>)],
    platform: &Platform,
    cache: &Path,
) -> io::Result<Vec<u8>> {
    let package = cache.join("package");
    let target = cache.join("target");
    // Another release may have left other files.
    if package.exists() {
        std::fs::remove_dir_all(&package)?;
    }
    for (path, bytes) in files {
        match path.as_str() {
            "Cargo.lock" => {}
            "Cargo.toml" => replace(
                &package.join(path),
                without_dev_dependencies(bytes)?.as_bytes(),
            )?,
            _ => replace(&package.join(path), bytes)?,
        }
    }
    cargo
        .args(["--release", "--target", &platform.triple])
        // The user's flags and profiles are meant for the code under test, and a lint that a newer
        // compiler has added must not stop the build.
        .env("CARGO_ENCODED_RUSTFLAGS", "--cap-lints=allow")
        .env("RUSTC_WORKSPACE_WRAPPER", "")
        .env("CARGO_PROFILE_RELEASE_PANIC", "unwind");
    use_own_package(&mut cargo, &package);
    build_in(&mut cargo, &target);
    let output = cargo.output()?;
    if !output.status.success() {
        return Err(io::Error::other(format!(
            "the tool's thread scheduler does not build with {}:\n{}",
            platform.compiler,
            String::from_utf8_lossy(&output.stderr)
        )));
    }
    std::fs::read(target.join(&platform.triple).join("release").join(LIBRARY))
}

/// Returns a manifest for which cargo needs no registry.
fn without_dev_dependencies(manifest: &[u8]) -> io::Result<String> {
    let mut manifest: toml::Table = toml::from_slice(manifest).map_err(io::Error::other)?;
    manifest.remove("dev-dependencies");
    Ok(manifest.to_string())
}

/// Returns a cargo that can build the scheduler: the project's, or else one that rustup has installed.
/// Tests call the library through C functions, so they may have another compiler.
fn recent_cargo(root: &Path, platform: &Platform) -> io::Result<Command> {
    let Some(old) = version_of(&platform.compiler).filter(|version| *version < RUST_VERSION) else {
        return Ok(cargo(root));
    };

    for line in stdout_of("rustup", &["toolchain", "list"]).lines() {
        let toolchain = line.split(' ').next().unwrap_or_default();
        let rustc = stdout_of("rustup", &["which", "--toolchain", toolchain, "rustc"]);
        if version_of(&stdout_of(&rustc, &["-V"])).is_some_and(|version| version >= RUST_VERSION) {
            let mut cargo = Command::new("rustup");
            cargo
                .args(["run", toolchain, "cargo"])
                .env("RUSTC", rustc)
                .current_dir(root);
            return Ok(cargo);
        }
    }
    Err(io::Error::other(format!(
        "the tool's thread scheduler needs Rust {RUST_VERSION}, and the project has {old}: \
         install a newer toolchain with rustup; the project can keep its version"
    )))
}

/// Parses the output of `rustc -V`.
fn version_of(compiler: &str) -> Option<Version> {
    Version::parse(compiler.split(' ').nth(1)?).ok()
}

/// Returns a program's output, which is empty if it cannot be started.
fn stdout_of(program: &str, arguments: &[&str]) -> String {
    let output = Command::new(program).args(arguments).output();
    let bytes = output.map(|output| output.stdout).unwrap_or_default();
    String::from_utf8_lossy(&bytes).trim().to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_library_that_comes_with_the_sources_serves_only_its_platform() {
        let folder = tempfile::tempdir().unwrap();
        let target = folder.path();
        let platform = Platform::of(target, None).unwrap();
        let files = [(format!("{}.so", platform.triple), b"built".to_vec())];
        let destination = Destination {
            configured: target,
            target,
        };

        assert!(is_built(&files, &platform, target));
        install(&files, &platform, destination, BuildOptions::default()).unwrap();
        let installed = std::fs::read(library(target, &platform.triple));
        assert_eq!(installed.unwrap(), b"built");

        let other = Platform {
            triple: "riscv64gc-unknown-linux-gnu".to_owned(),
            ..platform
        };
        assert!(!is_built(&files, &other, target));
    }
}
