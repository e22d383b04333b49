//! Suites: the test binaries to build, their build options, and which of their tests are models.

pub(crate) mod cargo_flags;
pub(crate) mod features;
pub(crate) mod instrumented;
pub(crate) mod known_cfg;
pub(crate) mod platform;
pub(crate) mod source_digest;
pub(crate) mod target_filter;
pub(crate) mod test_target;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use cargo_metadata::{Dependency, DependencyKind, Metadata, Package, TargetKind};
use interlock_source::LoadOptions;
use interlock_source::internal::tool_directory;

use crate::suite::cargo_flags::CargoFlags;
use crate::suite::instrumented::Instrumented;

/// The features with which a package marks its tests as models.
pub(crate) const MODEL_FEATURES: [&str; 2] = ["model-shuttle", "model-loom"];
/// The library that models are written with.
const MODEL_LIBRARY: &str = "interlock-models";

/// The kind of test that counts as a model.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum ModelKind {
    /// A test whose path ends in `::interlock_model`. It implements the protocol.
    #[default]
    Interlock,
    /// Any test, treated as a model of another library. It reports only pass or fail.
    OwnTest,
    /// Any test of a crate that is rebuilt with the checker's replacement dependencies. It
    /// implements the protocol if the replacement `#[test]` could wrap it.
    Overlaid,
}

/// The test binaries of one package, built with one configuration.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Suite {
    /// The package's name.
    pub package: String,
    /// The features to enable.
    pub features: Vec<String>,
    /// `true` if the default features are disabled.
    pub no_default_features: bool,
    /// The cfgs to enable for every crate in the build.
    pub cfgs: Vec<String>,
    /// The test targets. If this is empty and `lib` is unset, all test targets and the library are
    /// built.
    pub tests: Vec<String>,
    /// `true` if the library's unit tests are built.
    pub lib: bool,
    /// The kind of test that counts as a model in this suite.
    pub kind: ModelKind,
    /// `true` if the suite was derived from the features that the package's test targets require.
    pub is_derived: bool,
    /// The location of the original package, if it is rebuilt with the checker's replacement
    /// dependencies.
    pub overlaid: Option<OverlaidFrom>,
}

impl Suite {
    /// Returns the suite's features and cfgs as text, which is empty for a default build.
    #[must_use]
    pub fn label(&self) -> String {
        let cfgs = self.cfgs.iter().map(|cfg| format!("--cfg {cfg}"));
        self.features
            .iter()
            .cloned()
            .chain(cfgs)
            .collect::<Vec<_>>()
            .join(" ")
    }

    /// Returns `true` if it is an error for this binary to have `n_tests` tests and no model. A
    /// target that the user named must contain models. A target that only requires a model feature
    /// may contain other tests instead, but must not be empty.
    pub(crate) fn expects(&self, binary: &str, n_tests: usize) -> bool {
        self.tests.iter().any(|test| test == binary) && (n_tests == 0 || !self.is_derived)
    }
}

/// The original location of a package that is rebuilt for the model checker: the working directory
/// of its tests, and its source directories.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct OverlaidFrom {
    /// The directory of the package's original manifest.
    pub folder: PathBuf,
    /// The workspace's directory, and the directories of test files outside it.
    pub sources: Vec<PathBuf>,
    /// `true` if the checker cannot observe or reset some of the package's state. The notes give
    /// details.
    pub is_partly_real: bool,
}

/// The suites requested on the command line.
#[derive(Clone, Debug, Default)]
pub struct SuiteRequest {
    /// The packages to build. Empty means the whole workspace.
    pub packages: Vec<String>,
    /// Explicit targets and build options. Setting any of them overrides the suites that the
    /// packages declare.
    pub explicit: Suite,
}

impl SuiteRequest {
    fn selects(&self, package: &str) -> bool {
        self.packages.is_empty() || self.packages.iter().any(|name| name == package)
    }
}

/// An error while determining what to build.
#[derive(Debug, thiserror::Error)]
pub enum SuiteError {
    /// `cargo metadata` failed.
    #[error("failed to read the workspace: {0}")]
    Metadata(#[from] cargo_metadata::Error),
    /// No package has the given name.
    #[error("no package is called `{name}`")]
    NoPackage {
        /// The requested name.
        name: String,
        /// The names of the existing packages.
        known: Vec<String>,
    },
}

/// Returns the directory of the tool's own files for a workspace.
pub(crate) fn tool_directory_of(metadata: &Metadata) -> PathBuf {
    let build_directory = metadata.build_directory.as_ref().map(|it| it.as_std_path());
    let (root, target) = (&metadata.workspace_root, &metadata.target_directory);
    tool_directory(root.as_std_path(), target.as_std_path(), build_directory)
}

/// A workspace, as cargo describes it.
#[derive(Clone, Debug)]
pub struct ModelWorkspace {
    /// The workspace's root directory.
    pub root: PathBuf,
    /// The target directory for all model builds.
    pub target: PathBuf,
    /// The flags of every build.
    #[doc(hidden)]
    pub flags: CargoFlags,
    /// Cargo's own target directory.
    pub(crate) cargo_target: PathBuf,
    pub(crate) packages: Vec<Package>,
    /// The original location of each package, by name, if this workspace was generated to rebuild
    /// them for the model checker.
    pub(crate) overlaid: BTreeMap<String, OverlaidFrom>,
    /// The instrumentation of every build, if this is an instrumented overlay.
    pub(crate) instrumented: Option<Instrumented>,
    /// `None` if cargo works on the real files.
    pub(crate) private_cargo: Option<instrumented::PrivateCargo>,
    /// The tools with which a build of models keeps its scripts from the user's files.
    pub(crate) script_tools: Option<instrumented::Instrumentation>,
    /// `None` if models that are not instrumented work on the real files.
    pub(crate) private_runs: Option<instrumented::PrivateRuns>,
    name: String,
    default_members: Vec<String>,
}

impl ModelWorkspace {
    /// Loads the workspace with `cargo metadata`. Unlike the static analysis, this respects the
    /// workspace's toolchain file, because the workspace's tests are about to be run.
    ///
    /// # Errors
    /// Cargo cannot read the manifest.
    pub fn load(manifest: Option<&Path>) -> Result<ModelWorkspace, SuiteError> {
        ModelWorkspace::load_with(manifest, CargoFlags::default())
    }

    pub(crate) fn load_with(
        manifest: Option<&Path>,
        flags: CargoFlags,
    ) -> Result<ModelWorkspace, SuiteError> {
        let metadata: Metadata = flags.metadata_command(manifest).no_deps().exec()?;
        crate::process::late_builds::note_workspace(&metadata);
        let target = tool_directory_of(&metadata);
        let mut default_members = Vec::new();
        if metadata.workspace_default_members.is_available() {
            for package in metadata.workspace_default_packages() {
                default_members.push(package.name.to_string());
            }
        }
        Ok(ModelWorkspace {
            default_members,
            name: metadata
                .workspace_root
                .file_name()
                .unwrap_or_default()
                .to_owned(),
            root: metadata.workspace_root.into(),
            target,
            flags,
            cargo_target: metadata.target_directory.into(),
            packages: metadata.packages,
            overlaid: BTreeMap::new(),
            instrumented: None,
            private_cargo: None,
            script_tools: None,
            private_runs: None,
        })
    }

    /// Returns the directory of the tool's files, if these values of `--config` give it another one.
    #[doc(hidden)]
    #[must_use]
    pub fn moved_tool_directory(manifest: Option<&Path>, settings: &[String]) -> Option<PathBuf> {
        let with = |settings: &[String]| {
            let mut cargo = CargoFlags::default().metadata_command(manifest);
            cargo.other_options(Vec::from_iter(
                settings.iter().map(|it| format!("--config={it}")),
            ));
            cargo.no_deps().exec().ok()
        };
        let (given, plain) = (with(settings)?, with(&[])?);
        let has_own = given.build_directory.as_ref() != Some(&given.target_directory);
        (has_own && given.build_directory != plain.build_directory)
            .then(|| tool_directory_of(&given))
    }

    /// Loads the workspace that was generated in `root` to rebuild `over` for the model checker.
    /// The result has the name of `over`, and builds under the target directory of `over`.
    pub(crate) fn overlaid(
        root: &Path,
        over: &Metadata,
        overlaid: BTreeMap<String, OverlaidFrom>,
    ) -> Result<ModelWorkspace, SuiteError> {
        let generated = ModelWorkspace::load(Some(&root.join("Cargo.toml")))?;
        let target = tool_directory_of(over).join("overlaid");
        let name = over
            .workspace_root
            .file_name()
            .unwrap_or_default()
            .to_owned();
        Ok(ModelWorkspace {
            target,
            name,
            overlaid,
            ..generated
        })
    }

    /// Returns the workspace's name, which is that of its directory.
    #[must_use]
    pub fn name(&self) -> String {
        self.name.clone()
    }

    /// Returns the members that cargo selects without `--package` or `--workspace`.
    #[doc(hidden)]
    #[must_use]
    pub fn default_members(&self) -> &[String] {
        &self.default_members
    }

    /// Returns the only `default-run` of these members, or of the default members if none is named. `cargo run` builds only
    /// that program, and without one the libraries of all those members.
    #[doc(hidden)]
    #[must_use]
    pub fn default_run(&self, members: &[String]) -> Option<&str> {
        let specs = if members.is_empty() {
            &self.default_members
        } else {
            members
        };
        let mut programs = specs.iter().filter_map(|spec| {
            self.package(spec.split('@').next()?)
                .ok()?
                .default_run
                .as_deref()
        });
        programs.next().filter(|_| programs.next().is_none())
    }

    /// Checks that each name is that of a member.
    ///
    /// # Errors
    /// One is not.
    #[doc(hidden)]
    pub fn check_members(&self, names: &[String]) -> Result<(), SuiteError> {
        names
            .iter()
            .try_for_each(|name| self.package(name).map(drop))
    }

    /// Returns the number of members.
    #[doc(hidden)]
    #[must_use]
    pub fn n_members(&self) -> usize {
        self.packages.len()
    }

    /// Returns `true` if a member has a build script.
    #[doc(hidden)]
    #[must_use]
    pub fn has_build_script(&self) -> bool {
        let mut targets = self.packages.iter().flat_map(|member| &member.targets);
        targets.any(|target| target.is_custom_build())
    }

    /// Returns the directories of a package and of the path dependencies that its tests are built
    /// from.
    #[must_use]
    pub fn source_folders(&self, package: &str) -> BTreeSet<PathBuf> {
        let mut folders = BTreeSet::new();
        let mut open: Vec<&Package> = self.package(package).into_iter().collect();
        folders.extend(open.iter().copied().map(folder));
        while let Some(next) = open.pop() {
            for dependency in &next.dependencies {
                let is_built =
                    dependency.kind != DependencyKind::Development || *next.name == *package;
                if let Some(folder) = dependency.path.clone().filter(|_| is_built)
                    && folders.insert(folder.into())
                {
                    open.extend(self.package(&dependency.name));
                }
            }
        }
        folders
    }

    /// Returns the package with this name.
    pub(crate) fn package(&self, name: &str) -> Result<&Package, SuiteError> {
        let found = self
            .packages
            .iter()
            .find(|package| package.name.as_str() == name);
        found.ok_or_else(|| SuiteError::NoPackage {
            name: name.to_owned(),
            known: self
                .packages
                .iter()
                .map(|package| package.name.to_string())
                .collect(),
        })
    }
}

/// Returns the suites to build: the requested ones, or else those that the packages and the
/// configuration declare.
///
/// # Errors
/// A package does not exist.
pub fn suites(
    workspace: &ModelWorkspace,
    request: &SuiteRequest,
    configured: &[Suite],
) -> Result<Vec<Suite>, SuiteError> {
    for name in request
        .packages
        .iter()
        .chain(configured.iter().map(|suite| &suite.package))
    {
        workspace.package(name)?;
    }

    let packages = workspace
        .packages
        .iter()
        .filter(|package| request.selects(package.name.as_str()));
    if request.explicit != Suite::default() {
        return Ok(packages
            .map(|package| Suite {
                package: package.name.to_string(),
                ..request.explicit.clone()
            })
            .filter(|suite| has_targets(workspace, suite))
            .map(|suite| workspace.with_selected_features(suite))
            .collect());
    }

    let mut suites: Vec<Suite> = packages.flat_map(declared_suites).collect();
    suites.extend(
        configured
            .iter()
            .filter(|suite| request.selects(&suite.package))
            .cloned(),
    );
    // A declared suite's features are its package's alone.
    if workspace.flags.all_features {
        suites = Vec::from_iter(
            suites
                .into_iter()
                .map(|suite| workspace.with_selected_features(suite)),
        );
    }
    Ok(suites)
}

/// Returns `true` if the suite's package has all the targets that the suite names. Selected
/// packages that lack them are not built.
pub(crate) fn has_targets(workspace: &ModelWorkspace, suite: &Suite) -> bool {
    let Ok(package) = workspace.package(&suite.package) else {
        return false;
    };
    let filters = &workspace.flags.targets;
    if !filters.is_empty() {
        return filters.iter().any(|filter| filter.applies_to(package));
    }
    let has_test = |name: &String| {
        package
            .targets
            .iter()
            .any(|target| target.is_test() && target.name == *name)
    };
    let has_lib = package
        .targets
        .iter()
        .any(|target| !target.is_test() && target.test && is_library(&target.kind));
    suite.tests.iter().all(has_test) && (!suite.lib || has_lib)
}

/// Returns the options with which the files of cargo's configuration are found from `root`.
pub(crate) fn configuration_at(root: &Path) -> LoadOptions {
    let home = std::env::var_os("CARGO_HOME").filter(|home| !home.is_empty());
    LoadOptions {
        dir: root.to_owned(),
        cargo_home: home
            .map(|home| root.join(home))
            .or_else(|| Some(std::env::home_dir()?.join(".cargo"))),
        ..LoadOptions::default()
    }
}

/// Returns the name under which a manifest lists a dependency.
pub(crate) fn dependency_key(dependency: &Dependency) -> &str {
    dependency.rename.as_ref().unwrap_or(&dependency.name)
}

pub(crate) fn folder(package: &Package) -> PathBuf {
    package
        .manifest_path
        .parent()
        .map(|folder| folder.as_std_path().to_owned())
        .unwrap_or_default()
}

pub(crate) fn is_library(kinds: &[TargetKind]) -> bool {
    kinds.iter().any(|kind| {
        matches!(
            kind,
            TargetKind::Lib
                | TargetKind::RLib
                | TargetKind::CDyLib
                | TargetKind::DyLib
                | TargetKind::ProcMacro
        )
    })
}

/// Returns the suites that a package declares: test targets that require a model feature, or else
/// all tests if it depends on the model library.
fn declared_suites(package: &Package) -> Vec<Suite> {
    let mut by_feature = Vec::new();
    for feature in MODEL_FEATURES {
        let mut tests = Vec::new();
        let mut features = BTreeSet::new();
        for target in &package.targets {
            if target.is_test() && target.required_features.iter().any(|name| name == feature) {
                tests.push(target.name.clone());
                features.extend(target.required_features.iter().cloned());
            }
        }
        if !tests.is_empty() {
            by_feature.push(Suite {
                package: package.name.to_string(),
                features: features.into_iter().collect(),
                tests,
                is_derived: true,
                ..Suite::default()
            });
        }
    }

    let uses_library = package
        .dependencies
        .iter()
        .any(|dependency| dependency.name == MODEL_LIBRARY);
    if by_feature.is_empty() && uses_library {
        return vec![Suite {
            package: package.name.to_string(),
            ..Suite::default()
        }];
    }
    by_feature
}
