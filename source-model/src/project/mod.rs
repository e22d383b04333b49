//! A workspace as Cargo sees it: packages with their targets, dependencies and features. Nothing is
//! built or run.

pub(crate) mod behaviours;
pub(crate) mod build_script;
pub(crate) mod cargo_config;
pub(crate) mod conditions;
pub(crate) mod declared_orders;
pub(crate) mod expansions;
mod features;
pub(crate) mod library_models;
mod lock_file;
pub(crate) mod macro_files;
mod manifest;
mod metadata;
mod path_dependencies;
pub(crate) mod platform;
pub(crate) mod profiles;
mod rustflags;
pub(crate) mod selection;
pub(crate) mod sources;
#[cfg(test)]
pub(crate) mod tests;
pub(crate) mod tool_directory;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use semver::{Version, VersionReq};

use crate::base::real_path::RealPath;
use crate::project::build_script::build_script_cfgs;
use crate::project::library_models::MODELS;
use crate::syntax::ir::Name;
use cargo_config::SettingsFile;
use lock_file::LockFile;
pub(crate) use platform::host_triple;

/// The command-line options that select what to load.
#[derive(Clone, Debug, Default)]
pub struct LoadOptions {
    /// `--manifest-path`.
    pub manifest_path: Option<PathBuf>,
    /// The directory in which the search for a manifest starts if none is given.
    pub dir: PathBuf,
    /// `--features`, each `feature` or `package/feature`.
    pub features: Vec<String>,
    /// `--all-features`.
    pub all_features: bool,
    /// `--no-default-features`.
    pub no_default_features: bool,
    /// `--cfg`, each `flag` or `key="value"`.
    pub cfgs: Vec<String>,
    /// `true` if tests, benches and examples are also loaded, with `cfg(test)` enabled.
    pub all_targets: bool,
    /// `--locked`.
    pub locked: bool,
    /// `--offline`.
    pub offline: bool,
    /// `true` if analysis results are read from and saved to a cache file under the target
    /// directory.
    pub use_cache: bool,
    /// `CARGO_TARGET_DIR`, which overrides the target directory that Cargo reports.
    pub target_directory: Option<PathBuf>,
    /// The compiler's flags from the environment, which override those of cargo's configuration.
    pub rustflags: Option<Vec<String>>,
    /// Cargo's home directory. Its `config.toml` has lower priority than those in the workspace and
    /// its parent directories.
    pub cargo_home: Option<PathBuf>,
}

/// A Cargo workspace, which is the unit of analysis.
#[derive(Clone, Debug)]
pub struct Project {
    /// The directory of the workspace's manifest, with symbolic links resolved.
    pub root: PathBuf,
    /// The name of the root package, or of the root directory if there is no root package.
    pub name: String,
    /// The members and their path dependencies, sorted by name.
    pub packages: Vec<Package>,
    /// Notes for the user on how the workspace was loaded.
    pub notes: Vec<String>,
    /// The number of build scripts, which are not analysed.
    pub n_build_scripts: usize,
    /// Cargo's target directory.
    pub target_directory: PathBuf,
    /// Cargo's `build.build-dir`, if that is set.
    pub(crate) build_directory: Option<PathBuf>,
    /// The newest version of each crate in `Cargo.lock`, by crate name.
    pub locked: BTreeMap<String, Version>,
    /// The compiler's flags, from the environment or from cargo's configuration.
    pub rustflags: Vec<String>,
    pub(crate) lock_file: LockFile,
    /// The name and version of each dependency that has a built-in library model. Dependencies of
    /// these libraries are included if they have a library model too.
    pub(crate) modelled_dependencies: BTreeSet<(String, Version)>,
    /// The manifests of the members and path dependencies that could not be read, with the reasons.
    pub(crate) unread: Vec<(PathBuf, String)>,
}

impl Project {
    /// Removes the packages that the named ones do not depend on, directly or indirectly.
    pub(crate) fn keep_packages(&mut self, names: &[String]) {
        let mut kept: BTreeSet<String> = names.iter().cloned().collect();
        let mut n_known = 0;
        while n_known < kept.len() {
            n_known = kept.len();
            let users = self
                .packages
                .iter()
                .filter(|package| kept.contains(&package.name));
            let needed: BTreeSet<&str> = users
                .flat_map(|package| &package.dependencies)
                .map(|dependency| dependency.crate_name.as_str())
                .collect();
            let is_needed =
                |package: &&Package| package.library().is_some_and(|lib| needed.contains(lib));
            let packages = self.packages.iter().filter(is_needed);
            kept.extend(packages.map(|package| package.name.clone()));
        }
        self.packages.retain(|package| kept.contains(&package.name));
    }

    /// Creates a project with one package per file, without any manifest.
    pub(crate) fn of_files(root: &Path, files: &[PathBuf], options: &LoadOptions) -> Project {
        let package = |file: &PathBuf| {
            let name = file
                .file_stem()
                .unwrap_or_default()
                .to_string_lossy()
                .replace(|c: char| !c.is_alphanumeric(), "_");
            let target = Target {
                crate_name: crate_name(&name),
                kind: TargetKind::Lib,
                root: file.clone(),
                edition: Edition::E2021,
            };
            let features_on = options.features.iter().cloned().collect();
            // Use a manifest path below the file itself. The package's directory is then empty, so
            // no other file is counted as belonging to no target.
            PackageDraft {
                name,
                manifest: file.join("Cargo.toml"),
                features_on,
                targets: vec![(target, Vec::new())],
                ..PackageDraft::default()
            }
        };

        let notes = vec![
            "no target of a package has these files: each is read as a crate of edition 2021"
                .to_owned(),
        ];
        finish(
            Draft {
                root: root.to_owned(),
                packages: files.iter().map(package).collect(),
                notes,
                ..Draft::default()
            },
            options,
        )
    }
}

/// The relation of a package to the workspace.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Membership {
    /// A member.
    #[default]
    Member,
    /// A path dependency in the workspace's repository.
    Repository,
    /// A path dependency outside the workspace's repository.
    External,
}

/// A member of the workspace, or a path dependency.
#[derive(Clone, Debug)]
pub struct Package {
    /// The package's name, as written in the manifest.
    pub name: String,
    /// Cargo's id for the package, if `cargo metadata` succeeded.
    pub id: Option<String>,
    /// The path of the package's manifest.
    pub manifest: PathBuf,
    /// The package's dependencies, excluding build dependencies.
    pub dependencies: Vec<Dependency>,
    /// The enabled features.
    pub features: BTreeSet<String>,
    /// The package's features that `default` enables, whether or not they are currently enabled.
    pub default_features: BTreeSet<String>,
    /// The package's targets, sorted by kind and name with the library first.
    pub targets: Vec<Target>,
    /// `true` if no crate outside the workspace can depend on the package: publishing is disabled,
    /// or it lacks the description that registries require.
    pub is_internal: bool,
    /// The package's relation to the workspace.
    pub membership: Membership,
    /// All features that the package declares.
    pub declared_features: BTreeSet<String>,
    /// The features that the workspace enables only for other platforms.
    pub(crate) foreign_features: BTreeSet<String>,
    /// The entries that the manifest lists for each feature.
    pub(crate) feature_lists: BTreeMap<String, Vec<String>>,
    /// The `cfg` options that the compiler's flags and the package's build script enable.
    pub cfgs: Vec<String>,
    /// The workspace manifest from which the package inherits settings. It is only set if Cargo did
    /// not resolve the inheritance.
    pub workspace_manifest: Option<PathBuf>,
    pub(crate) version: Option<Version>,
}

impl Package {
    /// Returns the crate name of the package's library.
    #[must_use]
    pub fn library(&self) -> Option<&str> {
        self.targets
            .iter()
            .find(|target| target.kind.is_library())
            .map(|target| target.crate_name.as_str())
    }
}

/// A dependency of a package.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Dependency {
    /// The name that the package's code uses.
    pub extern_name: Name,
    /// The name of the crate that `extern_name` refers to.
    pub crate_name: Name,
    /// The version that the package uses, if it is known.
    pub version: Option<Version>,
}

/// A crate of a package.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Target {
    /// The target's crate name, with hyphens replaced by underscores.
    pub crate_name: Name,
    /// The kind of target.
    pub kind: TargetKind,
    /// The target's root source file.
    pub root: PathBuf,
    /// The target's edition.
    pub edition: Edition,
}

/// The kind of a Cargo target.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum TargetKind {
    /// A library of any crate type other than a procedural macro.
    Lib,
    /// A procedural macro.
    ProcMacro,
    /// A binary.
    Bin,
    /// An integration test in `tests/`.
    Test,
    /// A benchmark in `benches/`.
    Bench,
    /// An example in `examples/`.
    Example,
}

impl TargetKind {
    /// Returns `true` if the package's other targets can use this target as a crate.
    #[must_use]
    pub fn is_library(self) -> bool {
        matches!(self, TargetKind::Lib | TargetKind::ProcMacro)
    }

    /// Returns `true` if the whole target counts as test code.
    #[must_use]
    pub fn is_test(self) -> bool {
        matches!(
            self,
            TargetKind::Test | TargetKind::Bench | TargetKind::Example
        )
    }
}

/// A Rust edition.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Edition {
    /// 2015, the default for a manifest without an edition.
    #[default]
    E2015,
    /// 2018.
    E2018,
    /// 2021.
    E2021,
    /// 2024 and later.
    E2024,
}

impl Edition {
    fn parse(text: &str) -> Edition {
        match text {
            "2015" => Edition::E2015,
            "2018" => Edition::E2018,
            "2021" => Edition::E2021,
            _ => Edition::E2024,
        }
    }
}

/// The reason why a workspace could not be loaded. The message completes "failed to load: ...".
#[derive(Debug, thiserror::Error)]
pub enum LoadError {
    /// Neither the directory nor any of its ancestors contains a manifest.
    #[error("no Cargo.toml in `{0}` or any folder above it; give one with --manifest-path")]
    NoManifest(PathBuf),
    /// The path given with `--manifest-path` does not exist.
    #[error("the manifest `{0}` does not exist; --manifest-path takes the path of a Cargo.toml")]
    ManifestMissing(PathBuf),
    /// The path given with `--manifest-path` is a directory.
    #[error("`{folder}` is a folder; --manifest-path takes a file, such as `{file}`", folder = .0.display(), file = .0.join("Cargo.toml").display())]
    ManifestIsFolder(PathBuf),
    /// The manifest cannot be read.
    #[error("the manifest `{path}` cannot be read: {source}")]
    ManifestUnreadable {
        /// The manifest.
        path: PathBuf,
        /// The underlying I/O error.
        source: std::io::Error,
    },
    /// The manifest is not TOML.
    #[error("the manifest `{path}` is not valid TOML; correct it and try again\n{message}")]
    ManifestBroken {
        /// The manifest.
        path: PathBuf,
        /// The parser's error message.
        message: String,
    },
    /// There is nothing to analyse.
    #[error(
        "the workspace of `{path}` has no packages; name the manifest of a package or add members{detail}"
    )]
    NoPackages {
        /// The manifest.
        path: PathBuf,
        /// The notes collected while loading, each preceded by a newline. May be empty.
        detail: String,
    },
    /// `--features` names a feature that no package has.
    #[error("no package of the workspace has the feature `{0}`; check --features")]
    UnknownFeature(String),
}

/// Loads the workspace of the given manifest, or of the nearest manifest in or above the start
/// directory.
pub fn discover(options: &LoadOptions) -> Result<Project, LoadError> {
    let path = find_manifest(options)?;
    let text = std::fs::read_to_string(&path).map_err(|source| LoadError::ManifestUnreadable {
        path: path.clone(),
        source,
    })?;
    let table = parse_manifest(&path, &text)?;
    let mut draft = match metadata::read(&path, options) {
        Ok(draft) => draft,
        Err(reason) => manifest::read(&path, &table, reason),
    };
    if draft.packages.is_empty() {
        let detail = draft.notes.iter().map(|note| format!("\n{note}")).collect();
        return Err(LoadError::NoPackages { path, detail });
    }

    let by_name =
        |a: &PackageDraft, b: &PackageDraft| (&a.name, &a.manifest).cmp(&(&b.name, &b.manifest));
    draft.packages.sort_by(by_name);
    draft.settings = cargo_config::read(&draft.root, options, &mut draft.notes);
    draft.target_directory =
        cargo_config::target_directory(&draft.settings).or(draft.target_directory);
    draft.build_directory = cargo_config::build_directory(options)
        .and_then(|template| metadata::build_directory(&path, options, &template));
    draft.rustflags = rustflags::of(&draft.settings, options);
    draft.cfgs = rustflags::cfgs(&draft.rustflags);
    match platform::processor_cfgs(&draft.rustflags, options) {
        Ok(cfgs) => draft.cfgs.extend(cfgs),
        Err(reason) => draft
            .notes
            .push(format!("target features are unknown: {reason}")),
    }
    let base = draft.root.clone();
    let table = manifest::table_at(&base.join("Cargo.toml")).unwrap_or_default();
    let resolver = features::Resolver::of(&table, &draft.cfgs, options);
    draft.settings.push(SettingsFile { base, table });
    let mut search = path_dependencies::Search::of(&draft);

    // Features enable dependencies, which in turn ask for features.
    let mut outcome = resolver.turn_on(&mut draft.packages);
    while search.add_next(&mut draft, &resolver) {
        outcome = resolver.turn_on(&mut draft.packages);
    }
    outcome?;
    resolver.mark_foreign(&mut draft.packages);

    draft.packages.sort_by(by_name);
    Ok(finish(draft, options))
}

fn find_manifest(options: &LoadOptions) -> Result<PathBuf, LoadError> {
    let found = match &options.manifest_path {
        Some(given) if given.is_dir() => return Err(LoadError::ManifestIsFolder(given.clone())),
        Some(given) if given.is_file() => given.clone(),
        Some(given) => return Err(LoadError::ManifestMissing(given.clone())),
        None => nearest_manifest(&options.dir)
            .ok_or_else(|| LoadError::NoManifest(options.dir.clone()))?,
    };
    found
        .real_path()
        .map_err(|source| LoadError::ManifestUnreadable {
            path: found,
            source,
        })
}

fn nearest_manifest(dir: &Path) -> Option<PathBuf> {
    let dir = std::path::absolute(dir).ok()?;
    dir.ancestors()
        .map(|folder| folder.join("Cargo.toml"))
        .find(|path| path.is_file())
}

fn parse_manifest(path: &Path, text: &str) -> Result<toml::Table, LoadError> {
    text.parse()
        .map_err(|error: toml::de::Error| LoadError::ManifestBroken {
            path: path.to_owned(),
            message: error.to_string(),
        })
}

/// A workspace as its manifests describe it, before features are resolved.
#[derive(Default)]
struct Draft {
    root: PathBuf,
    /// The target directory that Cargo reports. `None` means `target` under the root.
    target_directory: Option<PathBuf>,
    build_directory: Option<PathBuf>,
    packages: Vec<PackageDraft>,
    notes: Vec<String>,
    rustflags: Vec<String>,
    /// Cargo's configuration files, nearest first, and then the root manifest.
    settings: Vec<SettingsFile>,
    /// The `cfg` options that `rustflags` set in every package.
    cfgs: Vec<String>,
    unread: Vec<(PathBuf, String)>,
}

/// A package before feature resolution, with all its optional dependencies and targets.
#[derive(Default)]
struct PackageDraft {
    name: String,
    id: Option<String>,
    manifest: PathBuf,
    dependencies: Vec<DependencyDraft>,
    /// Every feature with the entries it enables, including the implicit features of optional
    /// dependencies.
    features: std::collections::BTreeMap<String, Vec<String>>,
    features_on: BTreeSet<String>,
    /// The enabled entries of feature lists, such as `dep:key` and `key/feature`.
    entries_on: BTreeSet<String>,
    foreign_features: BTreeSet<String>,
    targets: Vec<(Target, Vec<String>)>,
    build_script: Option<PathBuf>,
    is_internal: bool,
    version: Option<Version>,
    membership: Membership,
    workspace_manifest: Option<PathBuf>,
}

impl PackageDraft {
    fn library(&self) -> Option<&Name> {
        self.targets
            .iter()
            .map(|(target, _)| target)
            .find(|target| target.kind.is_library())
            .map(|lib| &lib.crate_name)
    }
}

/// A dependency as written in a manifest.
struct DependencyDraft {
    package: String,
    rename: Option<String>,
    kind: cargo_metadata::DependencyKind,
    optional: bool,
    default_features: bool,
    features: Vec<String>,
    requirement: VersionReq,
    /// The directory of a path dependency.
    path: Option<PathBuf>,
    is_from_crates_io: bool,
    /// The key of the `[target]` table that declares the dependency.
    platform: Option<String>,
}

impl DependencyDraft {
    /// Returns `true` if `version` meets the dependency's version requirement. If there is no
    /// requirement, even a pre-release is allowed.
    fn allows(&self, version: &Version) -> bool {
        self.requirement.comparators.is_empty() || self.requirement.matches(version)
    }

    /// Returns the dependency's key in the manifest, which is the name that features refer to.
    fn key(&self) -> &str {
        self.rename.as_deref().unwrap_or(&self.package)
    }
}

fn finish(draft: Draft, options: &LoadOptions) -> Project {
    let mut notes = draft.notes;
    let name = project_name(&draft.root, &draft.packages);
    let n_build_scripts = draft
        .packages
        .iter()
        .filter(|package| package.build_script.is_some())
        .count();
    let lock_file = LockFile::read(&draft.root, &mut notes);
    let flag_cfgs = rustflags::cfgs(&draft.rustflags);
    if !flag_cfgs.is_empty() {
        notes.push(format!(
            "cargo's rustflags turn on: {}",
            flag_cfgs.join(", ")
        ));
    }

    let dependencies: Vec<_> = draft
        .packages
        .iter()
        .map(|package| dependencies(package, &draft.packages, &lock_file, options))
        .collect();

    let mut packages = Vec::new();
    for (package, dependencies) in draft.packages.into_iter().zip(dependencies) {
        let targets = targets(&package, options, &mut notes);
        let default_features = features::defaults(&package);
        let mut cfgs = profiles::cfgs(options, &draft.settings, &draft.rustflags, &package);
        cfgs.extend_from_slice(&draft.cfgs);
        cfgs.extend(build_script_cfgs(&package, &cfgs, options, &mut notes));
        let declared_features = package.features.keys().cloned().collect();
        let PackageDraft {
            membership,
            workspace_manifest,
            version,
            name,
            id,
            manifest,
            features_on: features,
            is_internal,
            ..
        } = package;
        packages.push(Package {
            name,
            id,
            manifest,
            dependencies,
            features,
            default_features,
            targets,
            is_internal,
            membership,
            declared_features,
            feature_lists: package.features,
            foreign_features: package.foreign_features,
            cfgs,
            workspace_manifest,
            version,
        });
    }

    let given = options.target_directory.clone().or(draft.target_directory);
    let target_directory = given.unwrap_or_else(|| draft.root.join("target"));
    Project {
        modelled_dependencies: modelled_dependencies(&packages, &lock_file),
        root: draft.root,
        name,
        packages,
        notes,
        n_build_scripts,
        target_directory,
        build_directory: draft.build_directory,
        locked: lock_file.newest(),
        rustflags: draft.rustflags,
        lock_file,
        unread: draft.unread,
    }
}

fn modelled_dependencies(packages: &[Package], lock: &LockFile) -> BTreeSet<(String, Version)> {
    let direct = packages.iter().flat_map(|package| &package.dependencies);
    let mut open: Vec<(String, Version)> = direct
        .filter_map(|dependency| {
            Some((
                dependency.crate_name.to_string(),
                dependency.version.clone()?,
            ))
        })
        .collect();
    let mut found = BTreeSet::new();
    while let Some(library) = open.pop() {
        if MODELS.iter().any(|(name, _)| *name == library.0) && found.insert(library.clone()) {
            open.extend(lock.dependencies(&library.0, &library.1));
        }
    }
    found
}

fn project_name(root: &Path, packages: &[PackageDraft]) -> String {
    let manifest = root.join("Cargo.toml");
    let folder = || {
        root.file_name().map_or_else(
            || "workspace".to_owned(),
            |name| name.to_string_lossy().into_owned(),
        )
    };
    packages
        .iter()
        .find(|package| package.manifest == manifest)
        .map_or_else(folder, |package| package.name.clone())
}

fn dependencies(
    package: &PackageDraft,
    members: &[PackageDraft],
    lock_file: &LockFile,
    options: &LoadOptions,
) -> Vec<Dependency> {
    let used = package
        .dependencies
        .iter()
        .filter(|dependency| selection::uses(options, dependency));
    let named: BTreeSet<Dependency> = used
        .map(|dependency| {
            let member = members
                .iter()
                .find(|member| member.name == dependency.package);
            let library = member.and_then(PackageDraft::library);
            let on_disk = member.filter(|_| dependency.path.is_some());
            let version = on_disk.and_then(|member| member.version.clone());
            let crate_name = library
                .cloned()
                .unwrap_or_else(|| crate_name(&dependency.package));
            let extern_name = dependency
                .rename
                .as_deref()
                .map_or_else(|| crate_name.clone(), self::crate_name);
            Dependency {
                extern_name,
                crate_name,
                version: version.or_else(|| lock_file.version_of(package, dependency)),
            }
        })
        .collect();
    named.into_iter().collect()
}

fn targets(package: &PackageDraft, options: &LoadOptions, notes: &mut Vec<String>) -> Vec<Target> {
    let mut kept = Vec::new();
    for (target, required) in &package.targets {
        if !selection::includes(options, target) {
            continue;
        }
        match required
            .iter()
            .find(|feature| !package.entries_on.contains(*feature))
        {
            Some(feature) => notes.push(format!(
                "target `{}` of package `{}` is not read: it requires the feature `{feature}`",
                target.crate_name, package.name
            )),
            None => kept.push(target.clone()),
        }
    }
    kept.sort_by(|a, b| (a.kind, &a.crate_name, &a.root).cmp(&(b.kind, &b.crate_name, &b.root)));
    kept
}

fn crate_name(name: &str) -> Name {
    name.replace('-', "_").into()
}
