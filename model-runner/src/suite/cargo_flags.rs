//! The flags of cargo that hold for all builds of a workspace, and their meaning for one package.
//!
//! Cargo applies features to all selected members at once, whereas models and audits build each member's
//! tests alone. There a member gets its own features, and `MEMBER?/FEATURE` for those that it depends on.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use cargo_metadata::{MetadataCommand, Package, Target};
use interlock_source::internal::RealPath;

use crate::suite::features::enabled;
use crate::suite::target_filter::{TargetFilter, TargetKind};
use crate::suite::test_target::TestTarget;
use crate::suite::{MODEL_FEATURES, ModelWorkspace, Suite, dependency_key, folder};

/// The options passed to cargo.
#[derive(Clone, Copy, Debug, Default)]
pub struct BuildOptions {
    /// `--locked`.
    pub locked: bool,
    /// `--offline`.
    pub offline: bool,
    /// `true` if only errors are printed to stderr.
    pub quiet: bool,
}

/// The flags that every build of a workspace gets.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CargoFlags {
    /// The selected members, to which features apply. Empty means all.
    pub packages: Vec<String>,
    /// The members that an audit reads, if its manifest names any. Its tests may be in others.
    pub audited_packages: Vec<String>,
    /// `true` if an audit builds a member's tests as `cargo test --workspace` does, and not alone.
    pub audits_workspace: bool,
    /// The features of an audit, of which a test has only those of its own member.
    pub audited_features: Vec<String>,
    /// The `--manifest-path` of an audit.
    pub given_manifest: Option<PathBuf>,
    /// The user's selection, if the tool has narrowed that to `packages`.
    pub users_selection: Option<UsersSelection>,
    /// The arguments that select the targets of an audit's check, to which the user's own build is limited.
    pub checked_targets: Vec<String>,
    /// `--all-features`.
    pub all_features: bool,
    /// `--profile`.
    pub profile: Option<String>,
    /// `--target`, which only an instrumented overlay takes.
    pub target: Option<String>,
    /// The options that select the targets of suites that name none.
    pub targets: Vec<TargetFilter>,
    /// Arguments that change no code, such as `--jobs`.
    pub passed_on: Vec<String>,
    /// `true` if an instrumented build optimises no library, as the replay of an older token needs.
    pub optimises_nothing: bool,
    /// `true` if an instrumented build has all selected members at once, and so the features of `cargo test`.
    pub builds_together: bool,
    /// The arguments of a program, if the only target is built as one and not as a test.
    pub program: Option<Vec<OsString>>,
    /// `true` if the user has not named that program, so that cargo would build the libraries of all selected members too.
    pub is_only_program: bool,
    /// Cargo's options as the user has typed them in this process's working directory, without those that
    /// select targets. `None` if the command stands for none of cargo's.
    pub typed: Option<Vec<OsString>>,
    /// `true` if cargo's configuration is that of the working directory. An audit's verdict must not depend on that.
    pub follows_working_folder: bool,
    /// The first filter before `--`, with which cargo leaves out the examples and doctests.
    pub test_name: Option<String>,
    /// `true` if the workspace is a temporary copy, whose files a build may change.
    pub is_copy: bool,
    /// `true` if the tool has chosen the tests and their features, so that they may not use the user's servers unasked.
    pub checks_servers: bool,
    /// `true` if no test may run, as one with its own harness would when it is asked for a list.
    pub only_builds: bool,
    /// `true` if not even cargo's errors are shown.
    pub is_silent: bool,
    /// The file to which cargo's progress and errors are appended instead of being shown.
    pub log: Option<PathBuf>,
    /// Variables that cargo and the tests get on top of this process's environment.
    pub variables: BTreeMap<String, String>,
}

/// The members and features of the user's own build. One member alone may get other features, and run its build
/// script again.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UsersSelection {
    pub(crate) packages: Vec<String>,
    pub(crate) features: Vec<String>,
}

impl CargoFlags {
    /// Returns `true` if the user's selection only depends on the member whose tests are built.
    pub(crate) fn tests_a_dependency(&self) -> bool {
        (self.users_selection.as_ref()).is_some_and(|selection| {
            !self
                .packages
                .iter()
                .all(|name| selection.packages.contains(name))
        })
    }

    /// Returns the place for cargo's progress and errors.
    pub(crate) fn stderr(&self) -> Stdio {
        let open = |path: &PathBuf| File::options().append(true).open(path).ok();
        match self.log.as_ref().and_then(open) {
            Some(log) => log.into(),
            None if self.is_silent => Stdio::null(),
            None => Stdio::inherit(),
        }
    }

    /// Returns the value of a variable in cargo's environment.
    pub(crate) fn variable(&self, name: &str) -> Option<OsString> {
        let own = self.variables.get(name).map(OsString::from);
        own.or_else(|| std::env::var_os(name))
    }

    /// Returns `cargo metadata` in the environment of the builds.
    pub(crate) fn metadata_command(&self, manifest: Option<&Path>) -> MetadataCommand {
        let mut command = MetadataCommand::new();
        if let Some(manifest) = manifest {
            command.manifest_path(manifest);
        }
        for (name, value) in &self.variables {
            command.env(name, value);
        }
        command
    }

    /// Returns the argument of cargo that selects the profile.
    #[must_use]
    pub fn profile_argument(&self) -> Option<String> {
        self.profile
            .as_ref()
            .map(|name| format!("--profile={name}"))
    }
}

impl ModelWorkspace {
    /// Returns the directory whose configuration of cargo holds for the tool's builds.
    pub(crate) fn configured_folder(&self) -> PathBuf {
        if self.flags.follows_working_folder {
            self.working_folder()
        } else {
            self.root.clone()
        }
    }

    /// Returns the directory in which the user has typed the command, if that is in the workspace, and otherwise
    /// the root.
    fn working_folder(&self) -> PathBuf {
        let root = self.root.real_path().unwrap_or_else(|_| self.root.clone());
        std::env::current_dir()
            .ok()
            .filter(|folder| *folder != root && folder.starts_with(&root))
            .unwrap_or_else(|| self.root.clone())
    }

    /// Returns the real path of an audit's `--manifest-path`, unless this workspace is a copy.
    fn given_manifest(&self) -> Option<PathBuf> {
        let manifest = self.flags.given_manifest.as_ref()?.real_path().ok()?;
        manifest
            .starts_with(self.root.real_path().ok()?)
            .then_some(manifest)
    }

    /// Returns the flags with which an audit builds `target`.
    #[doc(hidden)]
    #[must_use]
    pub fn flags_for(&self, target: &TestTarget) -> CargoFlags {
        let only_targets = TestTarget {
            name: (target.name.clone()).filter(|name| !self.needs_all_tests(name)),
            ..TestTarget::default()
        };
        let flags = CargoFlags {
            checked_targets: only_targets.arguments(),
            ..self.flags.clone()
        };
        let Some(name) = &target.package else {
            return flags;
        };
        if flags.audits_workspace {
            return CargoFlags {
                packages: Vec::new(),
                builds_together: true,
                ..flags
            };
        }
        let packages = self.users_packages();
        let is_built = (packages.iter())
            .filter_map(|member| self.package(member).ok())
            .flat_map(|member| self.built_members(member))
            .any(|built| built.name == name);
        let is_accepted = |feature: &&String| {
            let mut members = packages
                .iter()
                .filter_map(|member| self.package(member).ok());
            members.any(|member| self.accepts(member, feature))
        };
        let requested = target.features.iter().chain(&self.flags.audited_features);
        let features = requested.filter(is_accepted).cloned().collect();

        CargoFlags {
            packages: vec![name.clone()],
            users_selection: is_built.then_some(UsersSelection { packages, features }),
            ..flags
        }
    }

    /// Returns `true` if an audit cannot ask cargo for the [`TestTarget`] of this name. That would also select a namesake
    /// which `cargo test --workspace` leaves out, and which need not build.
    pub(crate) fn needs_all_tests(&self, name: &str) -> bool {
        let mut targets = self.packages.iter().flat_map(|member| &member.targets);
        self.flags.audits_workspace
            && targets.any(|target| {
                TargetKind::of(target).is_called(&target.name, name)
                    && !target.is_custom_build()
                    && !(target.test && target.required_features.is_empty())
            })
    }

    /// Returns the name of the one target of an audit's suite, if all tests are built in its place.
    pub(crate) fn replaced_target<'s>(&self, suite: &'s Suite) -> Option<&'s str> {
        let name = (suite.tests.first().map(String::as_str)).or(suite.lib.then_some("lib"));
        name.filter(|name| self.flags.builds_together && self.needs_all_tests(name))
    }

    /// Returns the members that the command line or the audit names, or else those that cargo would choose for the
    /// given manifest or in the working directory.
    fn users_packages(&self) -> Vec<String> {
        let named = [&self.flags.packages, &self.flags.audited_packages];
        if let Some(names) = named.into_iter().find(|names| !names.is_empty()) {
            return names.clone();
        }
        let start = self
            .given_manifest()
            .unwrap_or_else(|| self.working_folder());
        let around = self.packages.iter().filter(|member| {
            folder(member) != self.root
                && folder(member)
                    .real_path()
                    .is_ok_and(|real| start.starts_with(real))
        });
        match around.max_by_key(|member| folder(member)) {
            Some(innermost) => vec![innermost.name.to_string()],
            None => self.default_members().to_vec(),
        }
    }

    /// Returns the arguments of `cargo test` that build `target` with this workspace's flags.
    #[doc(hidden)]
    #[must_use]
    pub fn test_arguments(&self, target: &TestTarget) -> Vec<String> {
        self.test_arguments_with(target, str::to_owned)
    }

    /// Like [`ModelWorkspace::test_arguments`], with the ids of the members. A dependency may have a member's name.
    pub(crate) fn exact_test_arguments(&self, target: &TestTarget) -> Vec<String> {
        self.test_arguments_with(target, |name| {
            self.package(name)
                .map_or(name, |member| &member.id.repr)
                .to_owned()
        })
    }

    fn test_arguments_with(
        &self,
        target: &TestTarget,
        spec: impl Fn(&str) -> String,
    ) -> Vec<String> {
        let mut target = self.with_test_features(target);
        let mut more = Vec::new();
        if self.flags.audits_workspace && target.package.take().is_some() {
            target.name.take_if(|name| self.needs_all_tests(name));
            more.push("--workspace".to_owned());
            more.extend(self.flags.all_features.then(|| "--all-features".to_owned()));
        } else if let Some(package) = &target.package {
            let owners = self.feature_owners(package, &target.features);
            more.extend(owners.map(|member| format!("--package={}", spec(&member.name))));
        } else {
            more.extend(
                self.flags
                    .packages
                    .iter()
                    .map(|name| format!("--package={}", spec(name))),
            );
            more.extend(self.flags.all_features.then(|| "--all-features".to_owned()));
        }
        more.extend(self.flags.profile_argument());
        target.package = target.package.as_deref().map(spec);
        [target.arguments(), more].concat()
    }

    /// Returns the working directory and the arguments of the user's own build with the features of `target`,
    /// without those that select targets. It has all selected members: one alone may get other features, and
    /// run a build script again.
    pub(crate) fn ordinary_arguments(
        &self,
        mut target: TestTarget,
        options: BuildOptions,
    ) -> (PathBuf, Vec<OsString>) {
        let flags = &self.flags;
        if let Some(typed) = &flags.typed {
            let quiet = options.quiet.then(|| "--quiet".into());
            return (".".into(), typed.iter().cloned().chain(quiet).collect());
        }
        if let Some(selection) = &flags.users_selection {
            let mut selected = self.clone();
            selected.flags.users_selection = None;
            selected.flags.packages.clone_from(&selection.packages);
            target.features.clone_from(&selection.features);
            return selected.ordinary_arguments(target, options);
        }

        target.name = None;
        target.package = flags
            .packages
            .first()
            .filter(|_| flags.packages.len() == 1)
            .cloned();
        let mut arguments = self.exact_test_arguments(&target);
        arguments.retain(|word| word != "--tests");
        arguments.extend(
            flags
                .target
                .iter()
                .map(|triple| format!("--target={triple}")),
        );
        arguments.extend_from_slice(&flags.passed_on);
        for (is_on, flag) in [
            (flags.packages.is_empty(), "--workspace"),
            (options.locked, "--locked"),
            (options.offline, "--offline"),
            (options.quiet, "--quiet"),
        ] {
            arguments.extend(is_on.then(|| flag.to_owned()));
        }
        let mut arguments = Vec::from_iter(arguments.into_iter().map(OsString::from));
        arguments.extend([
            "--manifest-path".into(),
            self.root.join("Cargo.toml").into(),
        ]);
        (self.ordinary_folder(), arguments)
    }

    fn ordinary_folder(&self) -> PathBuf {
        match self.flags.follows_working_folder || self.given_manifest().is_some() {
            true => ".".into(),
            false => self.working_folder(),
        }
    }

    /// Returns `true` if cargo reads the same configuration in the user's own build as in the workspace's root.
    #[doc(hidden)]
    #[must_use]
    pub fn is_configured_as_at_root(&self) -> bool {
        let [own, root] = [self.ordinary_folder(), self.root.clone()].map(|folder| {
            let folder = folder.real_path().unwrap_or(folder);
            let names = [".cargo/config", ".cargo/config.toml"];
            let files = folder
                .ancestors()
                .flat_map(|above| names.map(|name| above.join(name)));
            Vec::from_iter(files.filter(|file| file.exists()))
        });
        own == root
    }

    /// Returns `target` with the features that its package is built with. One that the package has
    /// itself is not meant for other members.
    #[doc(hidden)]
    #[must_use]
    pub fn with_test_features(&self, target: &TestTarget) -> TestTarget {
        let mut target = target.clone();
        if !self.flags.audits_workspace
            && let Some(Ok(package)) = target.package.as_ref().map(|name| self.package(name))
        {
            let others = target
                .features
                .extract_if(.., |name| !package.features.contains_key(name));
            let suite = self.with_selected_features(Suite {
                package: package.name.to_string(),
                features: others.collect(),
                no_default_features: target.no_default_features,
                ..Suite::default()
            });
            target.features.extend(suite.features);
        }
        target
    }

    /// Turns the features that are asked of all selected members into those of one suite. A feature
    /// that no member has stays, so that cargo rejects it.
    pub(crate) fn with_selected_features(&self, mut suite: Suite) -> Suite {
        let Ok(package) = self.package(&suite.package) else {
            return suite;
        };
        if self.flags.builds_together {
            // Cargo would reject a feature of a member that is left out.
            suite.features.retain(|request| {
                let accepts = |member: &Package| self.accepts(member, request);
                self.joint_members().any(accepts) || !self.packages.iter().any(accepts)
            });
            return suite;
        }
        let requests = std::mem::take(&mut suite.features);
        for request in &requests {
            if !self.accepts(package, request)
                && self
                    .packages
                    .iter()
                    .any(|member| self.accepts(member, request))
            {
                continue;
            }
            // Cargo's resolver 1 rejects a package's own name before a feature.
            let feature = self
                .feature_of(package, request)
                .filter(|_| !has_dependency(package, &package.name));
            suite.features.push(feature.unwrap_or(request).to_owned());
        }

        let on = enabled(package, &suite);
        for member in self.built_members(package) {
            let name = &member.name;
            let wants_all = self.flags.all_features && self.is_selected(member);
            for feature in member.features.keys() {
                // The checkers exclude each other, and a derived suite has chosen one.
                let is_checker = suite.is_derived && MODEL_FEATURES.contains(&feature.as_str());
                let is_wanted = (wants_all && !is_checker)
                    || requests
                        .iter()
                        .any(|request| self.feature_of(member, request) == Some(feature.as_str()));
                if !is_wanted {
                    continue;
                }
                let entry = if member.id == package.id {
                    feature.clone()
                } else {
                    format!("{name}?/{feature}")
                };
                if !on.contains(&entry) && !on.contains(&format!("{name}/{feature}")) {
                    suite.features.push(entry);
                }
            }
        }
        suite
    }

    /// Returns the members of a joint build: also those without explored tests, since they turn features on. Cargo would run the
    /// tests of a macro if the build is for another platform.
    pub(crate) fn joint_members(&self) -> impl Iterator<Item = &Package> {
        let is_native = self.flags.target.is_none();
        let members = self.packages.iter();
        members.filter(move |member| {
            self.is_selected(member)
                && (is_native || !member.targets.iter().any(Target::is_proc_macro))
        })
    }

    /// Returns the indirect dependencies of `package` that `features` name. Cargo accepts those
    /// only if their members are selected too.
    pub(crate) fn feature_owners(
        &self,
        package: &str,
        features: &[String],
    ) -> impl Iterator<Item = &Package> {
        let package = self.package(package).ok();
        let names = features
            .iter()
            .filter_map(|feature| Some(feature.split_once("?/")?.0));
        names
            .filter(move |name| package.is_some_and(|member| !has_dependency(member, name)))
            .filter_map(|name| self.package(name).ok())
    }

    /// Returns a package and the members that its tests are built from.
    fn built_members(&self, package: &Package) -> impl Iterator<Item = &Package> {
        let folders = self.source_folders(&package.name);
        self.packages
            .iter()
            .filter(move |member| folders.contains(&folder(member)))
    }

    pub(super) fn is_selected(&self, member: &Package) -> bool {
        self.flags.packages.is_empty() || self.flags.packages.contains(&member.name)
    }

    /// Returns `true` if a value of `--features` is for a member or for one of its dependencies.
    fn accepts(&self, member: &Package, request: &str) -> bool {
        let is_of_dependency = split(request).is_some_and(|(key, _)| has_dependency(member, key));
        self.feature_of(member, request).is_some() || (is_of_dependency && self.is_selected(member))
    }

    /// Returns the member's own feature that a value of `--features` names.
    fn feature_of<'r>(&self, member: &Package, request: &'r str) -> Option<&'r str> {
        let (is_meant, feature) = match split(request) {
            Some((name, feature)) => (*member.name == *name, feature),
            None => (self.is_selected(member), request),
        };
        (is_meant && member.features.contains_key(feature)).then_some(feature)
    }
}

/// Splits `key/feature` or `key?/feature`.
fn split(request: &str) -> Option<(&str, &str)> {
    request.split_once("?/").or(request.split_once('/'))
}

fn has_dependency(package: &Package, key: &str) -> bool {
    package
        .dependencies
        .iter()
        .any(|dependency| dependency_key(dependency) == key)
}
