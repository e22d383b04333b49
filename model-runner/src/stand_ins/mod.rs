//! Overlays of stand-ins, for the platforms that `instrument` does not support. A crate that was not written for model checking is built from its unchanged source
//! with replaced dependencies, so that its locks, threads, tasks and tests run under the checker.
//!
//! An overlay is a separate workspace in the target directory. Its packages use the source files of
//! the user's packages, with manifests that replace `std`, tokio, `parking_lot`, dashmap and rand
//! by other crates under the same names.
//!
//! Where the scheduler does not run, `model-runner/src/stand_ins` generates a workspace that builds
//! the user's sources against shuttle's stand-ins, with the embedded `sync` and `loom-models`. A
//! replay reads its steps from the stack (`explore/watch`) and from shuttle's trace
//! (`explore/trace`).

mod library;
mod manifest;
mod patch;
mod source_signs;
mod swap;
mod unmodelled;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::path::{Path, PathBuf};

use cargo_metadata::{Metadata, Package, PackageId, Target, TargetKind};
use interlock_source::internal::RealPath;

pub use library::OverlayLibrary;
use manifest::Overlaid;
pub(crate) use manifest::{is_library, test_name};

use crate::suite::cargo_flags::{BuildOptions, CargoFlags};
use crate::suite::{
    ModelKind, ModelWorkspace, OverlaidFrom, Suite, SuiteError, folder, has_targets,
};

/// The options for creating an overlay: a workspace that builds unchanged source with the model
/// checker's replacement dependencies.
#[derive(Clone, Debug, Default)]
pub struct OverlayRequest {
    /// The packages whose tests are run. Empty means the whole workspace.
    pub packages: Vec<String>,
    /// Additional test files that do not belong to the package.
    pub tests: Vec<PathBuf>,
    /// Registry dependencies to rebuild with the replacement crates too, so that the checker
    /// controls their locks and threads.
    pub also: Vec<String>,
    /// The features to enable.
    pub features: Vec<String>,
    /// `true` if the real standard library is kept.
    pub keeps_std: bool,
}

/// A generated workspace on disk that builds the user's unchanged source with the model checker's
/// replacement dependencies.
#[derive(Debug)]
pub struct Overlay {
    /// The overlay's workspace.
    pub workspace: ModelWorkspace,
    /// The packages whose tests are run.
    pub packages: Vec<String>,
    /// The target names of the additional test files.
    pub added_tests: Vec<String>,
    /// Notes on the code that the checker does not control, and on what was omitted.
    pub notes: Vec<String>,
    /// The directory lock. It is held while the overlay's files and binaries are in use, because
    /// another run would overwrite them.
    pub lock: File,
}

/// An error while creating an overlay.
#[derive(Debug, thiserror::Error)]
pub enum OverlayError {
    /// Cargo failed, or the package does not exist.
    #[error(transparent)]
    Suite(#[from] SuiteError),
    /// A file cannot be written or read.
    #[error("failed to write the generated file {path}: {error}")]
    File {
        /// The file.
        path: String,
        /// The underlying I/O error.
        error: std::io::Error,
    },
    /// The library sources embedded in the command are invalid.
    #[error("the tool's built-in replacements for std and tokio cannot be read: {0}")]
    Library(String),
    /// A dependency that was named for rebuilding with the replacement crates does not come from
    /// crates.io.
    #[error("`{0}` is not a dependency from crates.io, so `--also` cannot include it")]
    NoDependency(String),
    /// A test file does not exist.
    #[error("there is no test file {0}")]
    NoTest(String),
    /// An additional test file has the same name as one of the package's.
    #[error("the package has a test file called `{0}` already: give the other one another name")]
    SameName(String),
    /// Additional test files need exactly one package, whose dependencies they use.
    #[error("test files belong to one package: name it with --package")]
    WhosePackage,
}

/// Creates an overlay: a workspace that builds the user's source with the model checker's
/// replacement dependencies. It is written to `interlock/overlay` under the target directory. Calls
/// `waits` if another run holds that directory.
///
/// # Errors
/// Cargo cannot read the workspace, or a file cannot be written.
pub fn overlay(
    manifest: Option<&Path>,
    request: &OverlayRequest,
    library: &OverlayLibrary,
    options: BuildOptions,
    waits: &dyn Fn(),
) -> Result<Overlay, OverlayError> {
    overlay_with(
        manifest,
        (request, &CargoFlags::default()),
        library,
        options,
        waits,
    )
}

/// Like [`overlay`], with further flags of cargo.
///
/// # Errors
/// As for [`overlay`].
pub fn overlay_with(
    manifest: Option<&Path>,
    (request, flags): (&OverlayRequest, &CargoFlags),
    library: &OverlayLibrary,
    options: BuildOptions,
    waits: &dyn Fn(),
) -> Result<Overlay, OverlayError> {
    let metadata = metadata(manifest, (request, flags), options)?;
    let mut notes = Vec::new();
    let asked = asked(&metadata, &request.packages, &mut notes)?;
    if !request.tests.is_empty() && asked.len() != 1 {
        return Err(OverlayError::WhosePackage);
    }

    let also = also(&metadata, &request.also)?;
    let packages: Vec<&Package> = by_path(&metadata, &asked)
        .into_iter()
        .chain(also.iter().copied())
        .collect();
    let root = crate::suite::tool_directory_of(&metadata).join("overlay");
    let folders = packages
        .iter()
        .map(|package| (folder(package), folder_name(package)))
        .collect();
    let tests = existing(&request.tests)?;
    let overlaid = Overlaid {
        folders: &folders,
        tests: &tests,
        with_std: !request.keeps_std,
    };
    check_unique_test_names(&metadata, &asked, &tests)?;

    let lock = lock(&root, waits)?;
    library.unpack(&root)?;
    for package in &packages {
        let text = overlaid.manifest(package, asked.contains(&package.id), &mut notes);
        write(
            &root
                .join("crates")
                .join(folder_name(package))
                .join("Cargo.toml"),
            text.as_bytes(),
        )?;
    }
    write_workspace_manifest(&root, &metadata, library, &folders, &also, flags)?;
    copy_lock(metadata.workspace_root.as_std_path(), &root)?;

    let names = metadata
        .packages
        .iter()
        .filter(|package| asked.contains(&package.id));
    let names: Vec<String> = names.map(|package| package.name.to_string()).collect();
    let from_each = origins(&metadata, &packages, &asked, &tests, &mut notes);
    notes.sort();
    notes.dedup();

    let mut workspace = ModelWorkspace::overlaid(&root, &metadata, from_each)?;
    // The stand-ins are members too, and keep their features.
    workspace.flags = CargoFlags {
        packages: names.clone(),
        ..flags.clone()
    };
    let added_tests = tests.iter().map(|test| manifest::test_name(test)).collect();
    Ok(Overlay {
        workspace,
        packages: names,
        added_tests,
        notes,
        lock,
    })
}

impl Overlay {
    /// Returns a copy of the suite `asked` for each selected package that has the test targets
    /// named in `asked`.
    #[must_use]
    pub fn suites(&self, asked: &Suite) -> Vec<Suite> {
        let suite = |package: &String| {
            let overlaid = self.workspace.overlaid.get(package).cloned();
            Suite {
                package: package.clone(),
                kind: ModelKind::Overlaid,
                overlaid,
                ..asked.clone()
            }
        };
        self.packages
            .iter()
            .map(suite)
            .filter(|suite| has_targets(&self.workspace, suite))
            .map(|suite| self.workspace.with_selected_features(suite))
            .collect()
    }
}

/// Writes the manifest of the overlay's workspace, which lists the members and the patches.
fn write_workspace_manifest(
    root: &Path,
    metadata: &Metadata,
    library: &OverlayLibrary,
    folders: &BTreeMap<PathBuf, String>,
    also: &[&Package],
    flags: &CargoFlags,
) -> Result<(), OverlayError> {
    let members: Vec<String> = folders
        .values()
        .map(|name| format!("crates/{name}"))
        .collect();
    let of_registry = also
        .iter()
        .map(|package| (folder_name(package), package.name.to_string()))
        .collect();
    let patches = patch::patches(metadata.workspace_root.as_std_path(), folders, &of_registry);
    let mut text = library.workspace(&members, patches)?;
    if flags.profile.is_some() {
        let original = metadata.workspace_root.join("Cargo.toml");
        let mut profiles =
            crate::suite::source_digest::manifest(original.as_std_path()).unwrap_or_default();
        profiles.retain(|key, _| key == "profile");
        text += &profiles.to_string();
    }
    write(&root.join("Cargo.toml"), text.as_bytes())
}

/// Returns the original directories of each package, by package name. Code that the checker does
/// not control is reported in `notes`.
fn origins(
    metadata: &Metadata,
    packages: &[&Package],
    asked: &BTreeSet<PackageId>,
    tests: &[PathBuf],
    notes: &mut Vec<String>,
) -> BTreeMap<String, OverlaidFrom> {
    let ids = packages.iter().map(|package| package.id.clone()).collect();
    let real = unmodelled::notes(metadata, asked, &ids);
    let has_real = !real.is_empty();
    notes.extend(real);
    let mut from_each = BTreeMap::new();
    for package in packages {
        let signs = unmodelled::source_notes(package, packages, tests);
        let is_partly_real = has_real || !signs.is_empty();
        from_each.insert(
            package.name.to_string(),
            from(package, metadata, tests, is_partly_real),
        );
        notes.extend(signs.into_iter().filter(|_| asked.contains(&package.id)));
    }
    from_each
}

fn metadata(
    manifest: Option<&Path>,
    (request, flags): (&OverlayRequest, &CargoFlags),
    options: BuildOptions,
) -> Result<Metadata, OverlayError> {
    let mut command = flags.metadata_command(manifest);
    let flags = [
        (options.locked, "--locked"),
        (options.offline, "--offline"),
        (flags.all_features, "--all-features"),
    ];
    let mut flags: Vec<String> = flags
        .iter()
        .filter(|(is_on, _)| *is_on)
        .map(|(_, flag)| (*flag).to_owned())
        .collect();
    // The features determine which optional dependencies are resolved.
    if !request.features.is_empty() {
        flags.extend(["--features".to_owned(), request.features.join(",")]);
    }
    command.other_options(flags);
    Ok(command.exec().map_err(SuiteError::from)?)
}

/// Returns the requested packages that can be rebuilt for the model checker. Adds a note for each
/// package or binary that cannot.
fn asked(
    metadata: &Metadata,
    names: &[String],
    notes: &mut Vec<String>,
) -> Result<BTreeSet<PackageId>, OverlayError> {
    let members: Vec<&Package> = metadata.workspace_packages();
    let known = || {
        members
            .iter()
            .map(|package| package.name.to_string())
            .collect()
    };
    for name in names {
        if !members.iter().any(|package| package.name.as_str() == name) {
            return Err(SuiteError::NoPackage {
                name: name.clone(),
                known: known(),
            }
            .into());
        }
    }

    let is_asked = |package: &&&Package| {
        names.is_empty() || names.iter().any(|name| package.name.as_str() == name)
    };
    let mut asked = BTreeSet::new();
    for package in members.iter().filter(is_asked) {
        let has = |is_one: fn(&Target) -> bool| package.targets.iter().any(is_one);
        let name = &package.name;
        if is_macro(package) {
            notes.push(format!(
                "{name} is a proc-macro crate, so its tests are not explored"
            ));
        } else if !has(manifest::is_library) && !has(Target::is_test) {
            notes.push(format!(
                "{name} has neither a library nor test files, so it is not explored"
            ));
        } else {
            asked.insert(package.id.clone());
        }
        if has(Target::is_bin) {
            notes.push(format!(
                "the unit tests of the binaries of {name} are not explored"
            ));
        }
    }

    Ok(asked)
}

/// Returns the requested packages and their transitive path dependencies. Procedural macros are
/// left out, because they run in the compiler and not under the checker.
fn by_path<'a>(metadata: &'a Metadata, asked: &BTreeSet<PackageId>) -> Vec<&'a Package> {
    let mut found: Vec<&Package> = metadata
        .packages
        .iter()
        .filter(|package| asked.contains(&package.id))
        .collect();

    let mut at = 0;
    while let Some(package) = found.get(at).copied() {
        let paths = package
            .dependencies
            .iter()
            .filter_map(|dependency| dependency.path.as_ref());
        let next = paths.filter_map(|path| {
            metadata
                .packages
                .iter()
                .find(|known| known.manifest_path.parent() == Some(path))
        });
        for package in next.filter(|package| !is_macro(package)) {
            if !found.iter().any(|known| known.id == package.id) {
                found.push(package);
            }
        }
        at += 1;
    }
    found
}

/// Returns the crates.io packages listed in `names`, which are rebuilt for the model checker along
/// with the path dependencies.
fn also<'a>(metadata: &'a Metadata, names: &[String]) -> Result<Vec<&'a Package>, OverlayError> {
    let mut found = Vec::new();
    for name in names {
        let is_it = |package: &&Package| {
            package.name.as_str() == name
                && package
                    .source
                    .as_ref()
                    .is_some_and(|source| source.is_crates_io())
        };
        let before = found.len();
        found.extend(
            metadata
                .packages
                .iter()
                .filter(is_it)
                .filter(|package| !is_macro(package)),
        );
        if found.len() == before {
            return Err(OverlayError::NoDependency(name.clone()));
        }
    }
    Ok(found)
}

pub(crate) fn is_macro(package: &Package) -> bool {
    package
        .targets
        .iter()
        .any(|target| target.kind.contains(&TargetKind::ProcMacro))
}

fn folder_name(package: &Package) -> String {
    format!("{}-{}", package.name, package.version)
}

/// Returns the working directory of a package's tests, and the source directories of its workspace.
fn from(
    package: &Package,
    metadata: &Metadata,
    tests: &[PathBuf],
    is_partly_real: bool,
) -> OverlaidFrom {
    let root = metadata.workspace_root.as_std_path().to_owned();
    let elsewhere = tests
        .iter()
        .filter_map(|test| test.parent())
        .filter(|folder| !folder.starts_with(&root));
    let sources = std::iter::once(root.clone())
        .chain(elsewhere.map(Path::to_owned))
        .collect();
    OverlaidFrom {
        folder: folder(package),
        sources,
        is_partly_real,
    }
}

/// Checks that no additional test file has the same name as an existing test.
pub(crate) fn check_unique_test_names(
    metadata: &Metadata,
    asked: &BTreeSet<PackageId>,
    tests: &[PathBuf],
) -> Result<(), OverlayError> {
    let packages = metadata
        .packages
        .iter()
        .filter(|package| asked.contains(&package.id));
    let own: Vec<&str> = packages
        .flat_map(|package| &package.targets)
        .filter(|target| target.is_test())
        .map(|test| test.name.as_str())
        .collect();
    let twice = tests
        .iter()
        .map(|test| manifest::test_name(test))
        .find(|name| own.contains(&name.as_str()));
    twice.map_or(Ok(()), |name| Err(OverlayError::SameName(name)))
}

pub(crate) fn existing(tests: &[PathBuf]) -> Result<Vec<PathBuf>, OverlayError> {
    let absolute = |path: &PathBuf| {
        path.real_path()
            .map_err(|_| OverlayError::NoTest(path.display().to_string()))
    };
    tests.iter().map(absolute).collect()
}

/// Copies the user's lock file whenever it has changed, so that the overlay starts from the same
/// versions. Cargo adds the overlay's extra dependencies.
fn copy_lock(workspace: &Path, root: &Path) -> Result<(), OverlayError> {
    let (theirs, seen, ours) = (
        workspace.join("Cargo.lock"),
        root.join("Cargo.lock.seen"),
        root.join("Cargo.lock"),
    );
    let Ok(lock) = std::fs::read(&theirs) else {
        return Ok(());
    };
    if std::fs::read(&seen).is_ok_and(|before| before == lock) && ours.exists() {
        return Ok(());
    }
    write(&ours, &lock)?;
    write(&seen, &lock)
}

/// Locks the overlay's directory, waiting until no other run uses it.
pub(crate) fn lock(root: &Path, waits: &dyn Fn()) -> Result<File, OverlayError> {
    let path = root.join("lock");
    let fail = |error| OverlayError::File {
        path: path.display().to_string(),
        error,
    };
    std::fs::create_dir_all(root).map_err(fail)?;
    let file = File::create(&path).map_err(fail)?;
    if file.try_lock().is_err() {
        waits();
        file.lock().map_err(fail)?;
    }
    Ok(file)
}

/// Writes a file unless it already has this content, because rewriting it would make cargo rebuild.
fn write(path: &Path, bytes: &[u8]) -> Result<(), OverlayError> {
    if std::fs::read(path).is_ok_and(|before| before == bytes) {
        return Ok(());
    }
    let fail = |error| OverlayError::File {
        path: path.display().to_string(),
        error,
    };
    if let Some(folder) = path.parent() {
        std::fs::create_dir_all(folder).map_err(fail)?;
    }
    let temp_path = path.with_extension("new");
    std::fs::write(&temp_path, bytes)
        .and_then(|()| std::fs::rename(&temp_path, path))
        .map_err(fail)
}
