//! A mirror of the workspace, made of symbolic links, in which some manifests differ: they have the
//! added tests, and lack the dependencies that only benchmarks and examples use.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

use cargo_metadata::{DependencyKind, Metadata, Package};
use toml::{Table, Value};

use crate::stand_ins::{OverlayError, test_name};
use crate::suite::folder;

/// The file that names the original, in each directory of a mirror that is not a link.
const ORIGINAL: &str = ".interlock-original";

/// Creates the mirror in `mirror` and returns its root manifest, or `None` if no manifest differs.
pub(super) fn create(
    metadata: &Metadata,
    asked: &[Package],
    tests: &[PathBuf],
    mirror: &Path,
) -> Result<Option<PathBuf>, OverlayError> {
    let failed = |error| OverlayError::File {
        path: mirror.display().to_string(),
        error,
    };
    let mut files = BTreeMap::new();
    for package in asked {
        let edited = edited_manifest(package, tests).map_err(failed)?;
        files.extend(edited.map(|text| (package.manifest_path.clone().into(), text.into_bytes())));
    }
    if files.is_empty() {
        return Ok(None);
    }
    let root = metadata.workspace_root.as_std_path();
    let lock = root.join("Cargo.lock");
    files.insert(lock.clone(), std::fs::read(&lock).map_err(failed)?);

    let by_path = metadata
        .packages
        .iter()
        .filter(|package| package.source.is_none());
    let contains_all = |top: &&Path| {
        by_path
            .clone()
            .all(|package| package.manifest_path.starts_with(top))
    };
    let top = root.ancestors().find(contains_all).unwrap_or(root);
    // A build script may read any file of the repository.
    let top = top
        .ancestors()
        .find(|folder| folder.join(".git").exists())
        .unwrap_or(top);
    if mirror.exists() {
        std::fs::remove_dir_all(mirror).map_err(failed)?;
    }
    link(top, mirror, &files, metadata.target_directory.as_std_path()).map_err(failed)?;
    Ok(Some(
        mirror
            .join(root.strip_prefix(top).unwrap_or(root))
            .join("Cargo.toml"),
    ))
}

/// Returns the directory that a directory of a mirror stands for.
pub(super) fn original(folder: &Path) -> Option<PathBuf> {
    std::fs::read_to_string(folder.join(ORIGINAL))
        .ok()
        .map(PathBuf::from)
}

/// Mirrors the directory `from`, with the content of `files` replaced and without `target`.
fn link(
    from: &Path,
    to: &Path,
    files: &BTreeMap<PathBuf, Vec<u8>>,
    target: &Path,
) -> io::Result<()> {
    std::fs::create_dir_all(to)?;
    std::fs::write(to.join(ORIGINAL), from.display().to_string())?;
    for entry in std::fs::read_dir(from)? {
        let entry = entry?;
        let (from, to) = (entry.path(), to.join(entry.file_name()));
        if let Some(bytes) = files.get(&from) {
            std::fs::write(&to, bytes)?;
            // A build script is run again if a file of its package is newer.
            std::fs::File::options()
                .write(true)
                .open(to)?
                .set_modified(std::fs::metadata(from)?.modified()?)?;
        } else if files.keys().any(|file| file.starts_with(&from)) {
            link(&from, &to, files, target)?;
        } else if from != target {
            symlink(&from, &to)?;
        }
    }
    Ok(())
}

#[cfg(unix)]
use std::os::unix::fs::symlink;

#[cfg(not(unix))]
fn symlink(_: &Path, _: &Path) -> io::Result<()> {
    Err(io::ErrorKind::Unsupported.into())
}

/// Returns the package's manifest for the mirror, or `None` if it stays as it is.
fn edited_manifest(package: &Package, tests: &[PathBuf]) -> io::Result<Option<String>> {
    let unused = only_for_benchmarks(package, tests);
    if unused.is_empty() && tests.is_empty() {
        return Ok(None);
    }
    let text = std::fs::read_to_string(&package.manifest_path)?;
    let mut manifest: Table = text.parse().map_err(io::Error::other)?;
    remove_dev_dependencies(&mut manifest, &unused);
    let platforms = manifest.get_mut("target").and_then(Value::as_table_mut);
    for (_, platform) in platforms.into_iter().flatten() {
        platform
            .as_table_mut()
            .into_iter()
            .for_each(|platform| remove_dev_dependencies(platform, &unused));
    }
    let added = tests.iter().map(|test| {
        let fields = [
            ("name", test_name(test)),
            ("path", test.display().to_string()),
        ];
        Value::Table(
            fields
                .into_iter()
                .map(|(key, value)| (key.to_owned(), value.into()))
                .collect(),
        )
    });
    if !manifest.contains_key("test")
        && let Some(Value::Table(head)) = manifest.get_mut("package")
    {
        // In the edition 2015, a list of tests would turn their discovery off.
        head.entry("autotests").or_insert(true.into());
    }
    if let Value::Array(known) = manifest
        .entry("test")
        .or_insert_with(|| Value::Array(Vec::new()))
    {
        known.extend(added);
    }
    Ok(Some(manifest.to_string()))
}

fn remove_dev_dependencies(section: &mut Table, names: &[String]) {
    for key in ["dev-dependencies", "dev_dependencies"] {
        if let Some(dependencies) = section.get_mut(key).and_then(Value::as_table_mut) {
            dependencies.retain(|name, _| !names.iter().any(|unused| unused == name));
        }
    }
}

/// Returns the dev-dependencies whose name occurs in a benchmark or example, and in no other source
/// file or feature. One that no file names may be there for the features that it turns on.
fn only_for_benchmarks(package: &Package, tests: &[PathBuf]) -> Vec<String> {
    let root = folder(package);
    let tested: Vec<&Path> = package
        .targets
        .iter()
        .filter(|target| target.test)
        .map(|target| target.src_path.as_std_path())
        .collect();
    let is_untested = |folder: &PathBuf| !tested.iter().any(|file| file.starts_with(folder));
    let aside: Vec<PathBuf> = ["benches", "examples"]
        .iter()
        .map(|name| root.join(name))
        .filter(is_untested)
        .collect();
    let (mut used, mut aside_text) = (String::new(), String::new());
    let mut files: Vec<PathBuf> = tests
        .iter()
        .cloned()
        .chain(tested.iter().map(PathBuf::from))
        .collect();
    if aside.iter().any(|folder| folder.exists()) {
        rust_files(&root, &mut files);
    }
    for file in files {
        let text = if aside.iter().any(|folder| file.starts_with(folder)) {
            &mut aside_text
        } else {
            &mut used
        };
        text.push_str(&String::from_utf8_lossy(
            &std::fs::read(file).unwrap_or_default(),
        ));
    }
    // A test can include an example as a module.
    if used.contains("examples/") || used.contains("benches/") {
        return Vec::new();
    }
    used.extend(
        package
            .features
            .values()
            .flatten()
            .map(|value| format!(" {}", value.replace('-', "_"))),
    );

    let key = |dependency: &cargo_metadata::Dependency| {
        dependency
            .rename
            .clone()
            .unwrap_or_else(|| dependency.name.clone())
    };
    let (development, others): (Vec<_>, Vec<_>) = package
        .dependencies
        .iter()
        .partition(|dependency| dependency.kind == DependencyKind::Development);
    let is_unused = |name: &String| {
        let word = name.replace('-', "_");
        aside_text.contains(&word)
            && !used.contains(&word)
            && !others.iter().any(|other| key(other) == *name)
    };
    development.into_iter().map(key).filter(is_unused).collect()
}

/// Adds the Rust files of a directory, without those of other packages and of builds.
fn rust_files(folder: &Path, files: &mut Vec<PathBuf>) {
    for entry in std::fs::read_dir(folder).into_iter().flatten().flatten() {
        let path = entry.path();
        let is_foreign = || {
            ["Cargo.toml", "CACHEDIR.TAG"]
                .iter()
                .any(|name| path.join(name).exists())
        };
        if path.extension().is_some_and(|extension| extension == "rs") {
            files.push(path);
        } else if entry.file_type().is_ok_and(|kind| kind.is_dir()) && !is_foreign() {
            rust_files(&path, files);
        }
    }
}
