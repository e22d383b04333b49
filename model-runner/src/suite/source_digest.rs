//! The digest of a model's source, for a model that is listed without being built.
//!
//! A model's process computes the same digest in `loom-models/src/source.rs`, which the runner may
//! not link. `tests/builds/model_list.rs` compares the two.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use interlock_source::internal::RealPath;
use toml::{Table, Value};

/// The model checker crates. A recorded schedule is valid only for the same versions of these
/// crates.
const ENGINES: [&str; 6] = [
    "generator",
    "loom",
    "shuttle",
    "shuttle-engine",
    "shuttle-schedulers",
    "shuttle-std",
];

/// Returns the digest of the package in this directory, as text. Returns `None` without a lock
/// file, because a build would first choose the checker's version.
pub(crate) fn digest(package: &Path) -> Option<String> {
    let engines = engines(package)?;
    let mut packages = BTreeSet::new();
    collect(package, &mut packages);

    let mut sum = START;
    for folder in &packages {
        let mut files = Vec::new();
        list(folder, &mut files);
        files.sort();
        for file in files {
            let name = file
                .strip_prefix(folder)
                .unwrap_or(&file)
                .to_string_lossy()
                .replace('\\', "/");
            sum = add(sum, name.as_bytes());
            sum = add(sum, &std::fs::read(&file).unwrap_or_default());
        }
    }

    Some(format!("{:016x}", add(sum, engines.as_bytes())))
}

/// Adds the package in `folder` and, recursively, its path dependencies.
fn collect(folder: &Path, packages: &mut BTreeSet<PathBuf>) {
    let Ok(folder) = folder.real_path() else {
        return;
    };
    let Some(manifest) = manifest(&folder.join("Cargo.toml")) else {
        return;
    };
    if !packages.insert(folder.clone()) {
        return;
    }

    for kind in ["dependencies", "dev-dependencies", "build-dependencies"] {
        let Some(dependencies) = manifest.get(kind).and_then(Value::as_table) else {
            continue;
        };
        for (name, dependency) in dependencies {
            if let Some(path) = dependency.get("path").and_then(Value::as_str) {
                collect(&folder.join(path), packages);
            } else if dependency.get("workspace").and_then(Value::as_bool) == Some(true)
                && let Some(path) = inherited(&folder, name)
            {
                collect(&path, packages);
            }
        }
    }
}

/// Reads a manifest.
pub(crate) fn manifest(file: &Path) -> Option<Table> {
    std::fs::read_to_string(file).ok()?.parse().ok()
}

/// Returns the directory of a path dependency that is inherited from the enclosing workspace.
fn inherited(folder: &Path, name: &str) -> Option<PathBuf> {
    folder.ancestors().find_map(|root| {
        let manifest = manifest(&root.join("Cargo.toml"))?;
        let dependencies = manifest.get("workspace")?.get("dependencies")?;
        Some(root.join(dependencies.get(name)?.get("path")?.as_str()?))
    })
}

/// Collects the package's Rust files below a directory, skipping `target` and nested packages.
fn list(folder: &Path, files: &mut Vec<PathBuf>) {
    let Ok(entries) = std::fs::read_dir(folder) else {
        return;
    };
    for path in entries.flatten().map(|entry| entry.path()) {
        if path.is_dir() {
            if !path.ends_with("target") && !path.join("Cargo.toml").exists() {
                list(&path, files);
            }
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            files.push(path);
        }
    }
}

/// Returns the names and versions of the model checker crates in the nearest lock file.
fn engines(package: &Path) -> Option<String> {
    let lock = package
        .ancestors()
        .find_map(|folder| std::fs::read_to_string(folder.join("Cargo.lock")).ok())?;
    let mut versions = Vec::new();
    for name in ENGINES {
        if let Some((_, rest)) = lock.split_once(&format!("name = \"{name}\"\nversion = \"")) {
            let version = rest.split('"').next().unwrap_or_default();
            versions.push(format!("{name} {version}"));
        }
    }
    Some(versions.join(", "))
}

const START: u64 = 0xcbf2_9ce4_8422_2325;

/// Adds bytes to an FNV-1a hash. The hash distinguishes sources, but is not cryptographically
/// secure.
fn add(sum: u64, bytes: &[u8]) -> u64 {
    let length = (bytes.len() as u64).to_le_bytes();
    bytes.iter().chain(&length).fold(sum, |sum, byte| {
        (sum ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3)
    })
}
