//! A mirror of the workspace, made of symbolic links, in which some manifests differ: they have the
//! added tests, and lack the dependencies that only benchmarks and examples use.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::io;
use std::path::{Path, PathBuf};

use cargo_metadata::{DependencyKind, Metadata, Package};
use toml::{Table, Value};

use crate::build::files::replace;
use crate::stand_ins::{OverlayError, test_name};
use crate::suite::{dependency_key, folder};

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
    remove_others(mirror).map_err(failed)?;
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

    let mut top = root;
    for package in metadata
        .packages
        .iter()
        .filter(|package| package.source.is_none())
    {
        top = top
            .ancestors()
            .find(|folder| package.manifest_path.starts_with(folder))
            .unwrap_or(top);
    }
    // A build script may read any file of the repository.
    let top = top
        .ancestors()
        .find(|folder| folder.join(".git").exists())
        .unwrap_or(top);
    let builds = (metadata.build_directory.iter()).chain([&metadata.target_directory]);
    let builds = Vec::from_iter(builds.map(|it| it.as_std_path()));
    link(top, mirror, &files, &builds).map_err(failed)?;
    Ok(Some(
        mirror
            .join(root.strip_prefix(top).unwrap_or(root))
            .join("Cargo.toml"),
    ))
}

/// Removes the mirrors of other workspaces. Cargo remembers a build's sources by their paths in the target
/// directory, so it would watch those of another checkout, and miss every edit of this one.
fn remove_others(mirror: &Path) -> io::Result<()> {
    let Some(mirrors) = mirror.parent().filter(|mirrors| mirrors.is_dir()) else {
        return Ok(());
    };
    for entry in std::fs::read_dir(mirrors)? {
        let other = entry?.path();
        if other != mirror {
            remove(&other)?;
        }
    }
    Ok(())
}

/// Returns the path that a path in a mirror stands for.
pub(super) fn original(path: &Path) -> Option<PathBuf> {
    path.ancestors().find_map(|folder| {
        let mut original = PathBuf::from(std::fs::read_to_string(folder.join(ORIGINAL)).ok()?);
        original.extend(path.strip_prefix(folder).ok()?);
        Some(original)
    })
}

/// Returns the variables in which cargo has told this process of a mirrored package, with their original paths.
pub(super) fn original_variables() -> impl Iterator<Item = (&'static str, OsString)> {
    let names = ["CARGO_MANIFEST_DIR", "CARGO_MANIFEST_PATH"].into_iter();
    names.filter_map(|name| Some((name, original(std::env::var_os(name)?.as_ref())?.into())))
}

/// Mirrors the directory `from`, with the content of `files` replaced and without the `builds`. All that is
/// right already stays, because a build script is run again if a file of its package is newer.
fn link(
    from: &Path,
    to: &Path,
    files: &BTreeMap<PathBuf, Vec<u8>>,
    builds: &[&Path],
) -> io::Result<()> {
    // A write must not reach the original through a link of an earlier mirror.
    if to.is_symlink() || !to.is_dir() {
        remove(to)?;
        std::fs::create_dir_all(to)?;
    }
    replace(&to.join(ORIGINAL), from.display().to_string().as_bytes())?;
    let mut names = BTreeSet::from([OsString::from(ORIGINAL)]);
    for entry in std::fs::read_dir(from)? {
        let name = entry?.file_name();
        let (from, to) = (from.join(&name), to.join(&name));
        if let Some(bytes) = files.get(&from) {
            if to.is_symlink() || !std::fs::read(&to).is_ok_and(|old| old == *bytes) {
                remove(&to)?;
                std::fs::write(&to, bytes)?;
            }
            std::fs::File::options()
                .write(true)
                .open(to)?
                .set_modified(std::fs::metadata(from)?.modified()?)?;
        } else if files.keys().any(|file| file.starts_with(&from)) {
            link(&from, &to, files, builds)?;
        } else if builds.contains(&from.as_path()) {
            continue;
        } else if !to.read_link().is_ok_and(|old| old == from) {
            remove(&to)?;
            symlink(&from, &to)?;
        }
        names.insert(name);
    }

    for entry in std::fs::read_dir(to)? {
        let entry = entry?;
        if !names.contains(&entry.file_name()) {
            remove(&entry.path())?;
        }
    }
    Ok(())
}

/// Removes a file, a link or a directory, if there is one.
fn remove(path: &Path) -> io::Result<()> {
    match path.symlink_metadata() {
        Ok(old) if old.is_dir() => std::fs::remove_dir_all(path),
        Ok(_) => std::fs::remove_file(path),
        Err(_) => Ok(()),
    }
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
        if let Value::Table(platform) = platform {
            remove_dev_dependencies(platform, &unused);
        }
    }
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
        for test in tests {
            let mut target = Table::new();
            target.insert("name".to_owned(), test_name(test).into());
            target.insert("path".to_owned(), test.display().to_string().into());
            known.push(target.into());
        }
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
    let mut untested = vec![root.join("benches"), root.join("examples")];
    untested.retain(|folder| !tested.iter().any(|file| file.starts_with(folder)));

    let mut used = String::new();
    let mut untested_text = String::new();
    let mut files: Vec<PathBuf> = tests
        .iter()
        .cloned()
        .chain(tested.iter().map(PathBuf::from))
        .collect();
    if untested.iter().any(|folder| folder.exists()) {
        rust_files(&root, &mut files);
    }
    for file in files {
        let text = if untested.iter().any(|folder| file.starts_with(folder)) {
            &mut untested_text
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

    let mut unused = Vec::new();
    for name in package.dependencies.iter().map(dependency_key) {
        let word = name.replace('-', "_");
        let is_only_for_development = package
            .dependencies
            .iter()
            .filter(|other| dependency_key(other) == name)
            .all(|other| other.kind == DependencyKind::Development);
        if is_only_for_development && untested_text.contains(&word) && !used.contains(&word) {
            unused.push(name.to_owned());
        }
    }
    unused
}

/// Adds the Rust files of a directory, without those of other packages and of builds.
fn rust_files(folder: &Path, files: &mut Vec<PathBuf>) {
    for entry in std::fs::read_dir(folder).into_iter().flatten().flatten() {
        let path = entry.path();
        if path.extension().is_some_and(|extension| extension == "rs") {
            files.push(path);
        } else if entry.file_type().is_ok_and(|kind| kind.is_dir())
            && !path.join("Cargo.toml").exists()
            && !path.join("CACHEDIR.TAG").exists()
        {
            rust_files(&path, files);
        }
    }
}
