//! Builds a suite's test binaries with cargo, in a separate target directory.
//!
//! `--test NAME` turns on the target's `required-features`. Targets that need different features
//! are built separately, so one command can name a shuttle target and a loom target.
//!
//! This repository's profile `interlock-model` builds loom and shuttle at
//! `opt-level` 3 and the rest at 1, which saves a third of the time.

pub(crate) mod canary;
pub(crate) mod files;
mod generated_features;
mod generated_files;
pub(crate) mod instrument;
mod invocation;
pub(crate) mod launcher;
mod macros;
mod mirror;
pub(crate) mod patches;
mod private_cargo;
pub(crate) mod private_run;
pub(crate) mod private_step;
pub(crate) mod recording;
pub(crate) mod saving;
mod scripts;
pub(crate) mod shared_folder;
mod users_build;
pub(crate) mod wrapper;

use std::io::BufReader;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Stdio};

use cargo_metadata::{Artifact, BuildScript, Message, Package};
use interlock_source::internal::configured_environment;

use crate::build::instrument::environment::{self, Environment};
use crate::process::late_builds::Steps;
use crate::process::private_copy::{PrivateCopies, PrivateCopy};
use crate::suite::cargo_flags::{BuildOptions, CargoFlags};
use crate::suite::instrumented::{PrivateRuns, UsersBuild};
use crate::suite::target_filter::TargetKind;
use crate::suite::{ModelWorkspace, Suite, SuiteError, configuration_at};

/// The environment variable that marks a build as intended for model checking. `interlock-sync`
/// refuses its model features without it, so they cannot slip into a production build.
pub(crate) const BUILD_VARIABLE: &str = "INTERLOCK_MODEL_BUILD";

/// The variable for cargo's `build.build-dir`. Unlike that key, it causes no warning in an older cargo.
pub(crate) const BUILD_DIR_VARIABLE: &str = "CARGO_BUILD_BUILD_DIR";

/// The default build profile: optimised, with assertions, overflow checks and line tables. A
/// workspace can replace it by defining the profile `interlock-model`. It inherits from `dev`,
/// because a workspace's release settings (abort on panic, link-time optimisation) do not suit
/// tests.
const PROFILE: [&str; 3] = [
    "profile.interlock-model.inherits=\"dev\"",
    "profile.interlock-model.opt-level=3",
    "profile.interlock-model.debug=\"line-tables-only\"",
];

/// An error while building a suite.
#[derive(Debug, thiserror::Error)]
pub enum BuildError {
    /// The package no longer exists.
    #[error(transparent)]
    Suite(#[from] SuiteError),
    /// Cargo cannot be started, or its output cannot be read.
    #[error("failed to run cargo: {0}")]
    Cargo(std::io::Error),
    /// The build failed. Cargo has printed the reason to stderr.
    #[error("failed to build the tests of `{package}`{label}: cargo ended with {status}")]
    Failed {
        /// The package.
        package: String,
        /// The features and cfgs of the build.
        label: String,
        /// Cargo's exit status.
        status: String,
    },
}

// With `#[from]`, the error would also be the source, and be printed twice.
impl From<std::io::Error> for BuildError {
    fn from(error: std::io::Error) -> BuildError {
        BuildError::Cargo(error)
    }
}

/// A test binary.
#[derive(Clone, Debug, Default)]
pub(crate) struct TestBinary {
    /// The target's name.
    pub(crate) name: String,
    /// The id of its package.
    pub(crate) package: String,
    pub(crate) kind: TargetKind,
    pub(crate) executable: PathBuf,
    /// The variables that cargo sets for the test: all if it is instrumented, and otherwise those
    /// of the table `env`.
    pub(crate) environment: Environment,
    /// `true` if cargo would start it through a runner of the user's.
    pub(crate) lacks_runner: bool,
    /// The variables that this runner removes.
    pub(crate) unset_variables: Vec<String>,
    /// The command that starts the binary, if it is built for another platform.
    pub(crate) runner: Vec<String>,
    /// The reason why a pass means nothing, if the overlay's canary has failed.
    pub(crate) misfit: Option<String>,
    /// The private copies of its tests, and the scheduler's library, if it is instrumented.
    pub(crate) copies: Option<PrivateCopies>,
    pub(crate) scheduler: PathBuf,
    /// The private copies of its tests, if it is not instrumented and belongs to an audit.
    pub(crate) private_runs: Option<PrivateRuns>,
    pub(crate) users_build: Option<UsersBuild>,
    /// `true` if the user's profile optimises the binary or one of its libraries.
    pub(crate) is_optimised: bool,
    /// The options `--schedules` and `--preemptions` of an instrumented overlay.
    pub(crate) schedules: Option<u64>,
    pub(crate) preemptions: Option<u32>,
    /// The longest delay of a thread, unless a test has its own.
    pub(crate) max_delay: std::time::Duration,
    /// The arguments, if this is a program and no test.
    pub(crate) program: Option<Vec<std::ffi::OsString>>,
}

impl TestBinary {
    /// Returns `true` unless the list of the binary's functions lacks `Command::new`, in either mangling. The
    /// harness's own call of it is inlined.
    pub(crate) fn starts_processes(&self) -> bool {
        let Ok(functions) = std::fs::read_to_string(self.executable.with_extension("functions"))
        else {
            return true;
        };
        functions.contains("std::process::Command::new")
            || functions.contains("<std::process::Command>::new")
    }

    /// Returns the products of the user's own build, if this command has made it. Another one might run its
    /// scripts again.
    pub(crate) fn users_artifacts(&self) -> Option<&[Artifact]> {
        self.users_build.as_ref()?.artifacts().ok()?
    }

    /// Gives one of its commands a private copy of the user's files, if it is instrumented.
    pub(crate) fn attach_copy(
        &self,
        command: &mut Command,
    ) -> std::io::Result<Option<PrivateCopy>> {
        let Some(mut copies) = self.copies.clone() else {
            return Ok(None);
        };
        if self.program.is_some() {
            copies.mark_as_program();
        }
        copies.attach(command).map(Some)
    }

    /// Returns the command that starts the binary in its environment.
    pub(crate) fn command(&self) -> Command {
        let mut words = Vec::from_iter(self.runner.iter().map(Path::new));
        words.push(&self.executable);
        let mut command = Command::new(words[0]);
        command.args(&words[1..]).envs(&self.environment);
        for name in &self.unset_variables {
            command.env_remove(name);
        }
        command
    }
}

/// The products of a suite's build.
pub(crate) struct BuiltSuite {
    /// The test binaries, sorted by name.
    pub(crate) binaries: Vec<TestBinary>,
    pub(crate) libraries: Vec<Artifact>,
    /// The other products, the tests among them.
    programs: Vec<Artifact>,
}

/// The result of a build that is not instrumented.
#[derive(Clone)]
pub(crate) struct Products {
    pub(crate) status: ExitStatus,
    pub(crate) artifacts: Vec<Artifact>,
    /// The build scripts that have succeeded, or were not due.
    pub(crate) scripts: Vec<BuildScript>,
    /// Cargo's messages, as it has printed them.
    pub(crate) stdout: Vec<u8>,
}

impl Products {
    /// Like [`Products::of`], for an ordinary build on the user's real files.
    pub(crate) fn of_ordinary(
        cargo: &Command,
        steps: Steps,
        flags: &CargoFlags,
    ) -> std::io::Result<Products> {
        saving::ordinary_build(&|| private_step::copy_of(cargo), steps, |mut cargo| {
            let products = Products::of(cargo.stderr(flags.stderr()))?;
            Ok((products.status.success(), products))
        })
    }

    /// Runs a command of cargo that builds. It may have chosen a format of JSON.
    pub(crate) fn of(cargo: &mut Command) -> std::io::Result<Products> {
        let is_format =
            |word: &std::ffi::OsStr| word.as_encoded_bytes().starts_with(b"--message-format=");
        if !cargo.get_args().any(is_format) {
            cargo.arg("--message-format=json-render-diagnostics");
        }
        let output = cargo.stdin(Stdio::null()).output()?;
        let mut products = Products {
            status: output.status,
            artifacts: Vec::new(),
            scripts: Vec::new(),
            stdout: Vec::new(),
        };
        for message in Message::parse_stream(output.stdout.as_slice()) {
            match message? {
                Message::CompilerArtifact(artifact) => products.artifacts.push(artifact),
                Message::BuildScriptExecuted(script) => products.scripts.push(script),
                _ => {}
            }
        }
        Ok(Products {
            stdout: output.stdout,
            ..products
        })
    }
}

/// Builds a suite. Cargo's diagnostics go straight to stderr.
pub(crate) fn build(
    workspace: &ModelWorkspace,
    suite: &Suite,
    options: BuildOptions,
) -> Result<BuiltSuite, BuildError> {
    let mut built = run_cargo(workspace, suite, options);
    let instrumented = workspace.instrumented.as_ref();
    let Some(users_build) = instrumented.and_then(|build| build.users_build.as_ref()) else {
        return built;
    };
    // A step may have turned out to write files, which the build or the tests need.
    if users_build.make_if_due() {
        built = run_cargo(workspace, suite, options);
    }

    generated_features::unify(workspace, users_build, suite, built?, |workspace, suite| {
        run_cargo(workspace, suite, options)
    })
}

fn run_cargo(
    workspace: &ModelWorkspace,
    suite: &Suite,
    options: BuildOptions,
) -> Result<BuiltSuite, BuildError> {
    let package = workspace.package(&suite.package)?;
    let private = workspace.for_models_of(&suite.package, options)?;
    let workspace = private.as_ref().unwrap_or(workspace);
    let mut command = reporting_command(workspace, package, suite, options)?;
    let mut child = command
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .spawn()?;

    let mut variables = workspace.flags.variables.clone();
    variables.extend(env_table(&workspace.configured_folder()));
    let mut binaries = Vec::new();
    let (mut libraries, mut programs) = (Vec::new(), Vec::new());
    let mut is_optimised = false;
    if let Some(stdout) = child.stdout.take() {
        for message in Message::parse_stream(BufReader::new(stdout)) {
            let message = message?;
            if let Message::CompilerArtifact(artifact) = &message {
                is_optimised |=
                    artifact.profile.opt_level != "0" && is_under_test(artifact, workspace);
            }
            match message {
                Message::CompilerArtifact(artifact) if artifact.executable.is_none() => {
                    libraries.push(artifact)
                }
                Message::CompilerArtifact(artifact) => {
                    programs.push(artifact.clone());
                    let program = &workspace.flags.program;
                    let is_wanted = (artifact.profile.test || program.is_some())
                        && is_explored(workspace, package, &artifact);
                    let executable = artifact.executable.filter(|_| is_wanted);
                    binaries.extend(executable.map(|path| TestBinary {
                        kind: TargetKind::of(&artifact.target),
                        name: artifact.target.name,
                        package: artifact.package_id.repr,
                        executable: path.into(),
                        program: program.clone(),
                        environment: variables.clone(),
                        private_runs: workspace.private_runs.clone(),
                        ..TestBinary::default()
                    }));
                }
                Message::TextLine(line) => add_environment(&mut binaries, &line),
                _ => {}
            }
        }
    }

    let status = child.wait()?;
    if !status.success() {
        return Err(failure_of(workspace, suite, status));
    }

    binaries.sort_by(|a, b| (&a.name, &a.executable).cmp(&(&b.name, &b.executable)));
    if let Some(instrumented) = &workspace.instrumented {
        instrumented.finish(&mut binaries, &workspace.target, is_optimised)?;
    }
    Ok(BuiltSuite {
        binaries,
        libraries,
        programs,
    })
}

/// Returns the command of cargo that prints the products of a suite and their environment. A program is built first.
fn reporting_command(
    workspace: &ModelWorkspace,
    package: &Package,
    suite: &Suite,
    options: BuildOptions,
) -> std::io::Result<Command> {
    let prepared = |words: &[&str], options| {
        let mut command = command(words, workspace, package, suite, options);
        if let Some(instrumented) = &workspace.instrumented {
            instrumented.prepare(&mut command, workspace, options)?;
        }
        std::io::Result::Ok(command)
    };
    if workspace.flags.program.is_none() {
        let mut command = prepared(
            &["test", "--message-format=json-render-diagnostics"],
            options,
        )?;
        if workspace.flags.builds_together {
            // If a cargo does not give the tests of a macro to the runner, they must not run on the real files.
            command.args(["--", "--list"]);
        }
        return Ok(command);
    }

    let status = prepared(&["build"], options)?
        .stdin(Stdio::null())
        .status()?;
    if !status.success() {
        return Err(std::io::Error::other(format!(
            "the program did not build ({status})"
        )));
    }
    // Only `run` tells the program's environment. It would print the command line of the runner.
    let quiet = BuildOptions {
        quiet: true,
        ..options
    };
    prepared(&["run", "--message-format=json"], quiet)
}

/// Returns `true` if a product of the build for `package` belongs to a member whose tests are wanted.
fn is_explored(workspace: &ModelWorkspace, package: &Package, artifact: &Artifact) -> bool {
    let mut members = workspace.packages.iter();
    artifact.package_id == package.id
        || workspace.flags.builds_together
            && members.any(|it| {
                it.id == artifact.package_id && workspace.overlaid.contains_key(it.name.as_str())
            })
}

fn failure_of(workspace: &ModelWorkspace, suite: &Suite, status: ExitStatus) -> BuildError {
    let label = suite.label();
    let label = if label.is_empty() {
        label
    } else {
        format!(" ({label})")
    };
    BuildError::Failed {
        package: match workspace.flags.builds_together {
            true => workspace.name(),
            false => suite.package.clone(),
        },
        label,
        status: status.to_string(),
    }
}

/// Returns `true` for a crate that is instrumented, unlike macros and build scripts.
fn is_under_test(artifact: &Artifact, workspace: &ModelWorkspace) -> bool {
    workspace.instrumented.as_ref().is_some_and(|instrumented| {
        let folder = workspace.target.join(&instrumented.platform.triple);
        (artifact.filenames.iter()).any(|file| file.starts_with(&folder))
    })
}

/// Returns cargo, with the configuration and the toolchain that hold in `folder`.
pub(crate) fn cargo(folder: &Path) -> Command {
    let mut cargo = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    // Cargo sets the variable for this command. A build script that watches it would be due again.
    cargo.current_dir(folder).env_remove("CARGO");
    cargo
}

/// Makes cargo build a package that this command has written. The user's configuration must neither
/// fail it over a warning nor let it overwrite the user's lock file.
pub(crate) fn use_own_package(cargo: &mut Command, folder: &Path) {
    cargo
        .arg("--manifest-path")
        .arg(folder.join("Cargo.toml"))
        .env("CARGO_BUILD_WARNINGS", "warn")
        .env("CARGO_RESOLVER_LOCKFILE_PATH", folder.join("Cargo.lock"));
}

/// Keeps all files of a build in `folder`. In a configured `build.build-dir`, they would replace those
/// of the user's own builds.
pub(crate) fn build_in(cargo: &mut Command, folder: &Path) {
    cargo.arg("--target-dir").arg(folder);
    // Cargo would read a brace as the start of a template.
    if !folder.to_string_lossy().contains(['{', '}']) {
        cargo.env(BUILD_DIR_VARIABLE, folder);
    }
}

/// Points `CARGO_TARGET_DIR` at `folder`, if it is set. A script may generate code there, and in a temporary copy
/// no other build would renew that.
fn redirect_target_variable(cargo: &mut Command, folder: &Path) {
    const VARIABLE: &str = "CARGO_TARGET_DIR";
    if std::env::var_os(VARIABLE).is_some() || cargo.get_envs().any(|(name, _)| name == VARIABLE) {
        cargo.env(VARIABLE, folder);
    }
}

/// Returns the variables of cargo's table `env`. The files are read directly: asking cargo would
/// start the tests without any limit if the workspace has a runner of its own.
pub(crate) fn env_table(root: &Path) -> Environment {
    configured_environment(&configuration_at(root), |name| {
        std::env::var_os(name).is_some()
    })
}

/// Stores the environment that a line of cargo's output reports for one of the binaries.
fn add_environment(binaries: &mut [TestBinary], line: &str) {
    if let Some((name, variables)) = environment::parse(line)
        && let Some(binary) = binaries
            .iter_mut()
            .find(|binary| binary.executable.ends_with(&name))
    {
        binary.environment = variables;
    }
}

fn command(
    words: &[&str],
    workspace: &ModelWorkspace,
    package: &Package,
    suite: &Suite,
    options: BuildOptions,
) -> Command {
    let mut command = workspace.launched(cargo(&workspace.configured_folder()));
    command.args(words).stderr(workspace.flags.stderr());
    command.envs(&workspace.flags.variables);
    if workspace.flags.program.is_some() {
        // The canary is a test, which cannot link libraries that abort. A panic fails the program anyway.
        let profile = workspace.flags.profile.as_deref().unwrap_or("dev");
        command.arg(format!("--config=profile.{profile}.panic='unwind'"));
    }
    let instrumented = workspace.instrumented.as_ref();
    let mirrored_manifest = instrumented.and_then(|it| it.mirrored_manifest.clone());
    let is_mirrored = mirrored_manifest.is_some();
    // The lock file is up to date, unless the user has since edited a manifest.
    let is_resolved = instrumented.is_some() && !workspace.flags.is_copy;
    let mut members = vec![package];
    if workspace.flags.builds_together {
        members = workspace.joint_members().collect();
        let root = mirrored_manifest.unwrap_or_else(|| workspace.root.join("Cargo.toml"));
        command.arg("--manifest-path").arg(root);
        command.args(workspace.flags.all_features.then_some("--all-features"));
    } else {
        command.arg("--manifest-path").arg(&package.manifest_path);
    }
    let owners = workspace.feature_owners(&suite.package, &suite.features);
    for member in members.iter().copied().chain(owners) {
        command.args(["-p", &member.id.repr]);
    }
    command.args(workspace.flags.profile_argument());
    build_in(&mut command, &target_directory(workspace, suite));
    if workspace.flags.is_copy {
        redirect_target_variable(&mut command, &workspace.target);
    }
    if instrumented.is_none() {
        command.arg("--no-run");
        select_model_build(&mut command, workspace, suite);
    }

    if !suite.features.is_empty() {
        command.args(["--features", &suite.features.join(",")]);
    }
    let filters = &workspace.flags.targets;
    for filter in filters {
        if members.iter().any(|member| filter.applies_to(member)) {
            command.arg(filter.to_string());
        }
    }
    command.args(&workspace.flags.passed_on);
    let (lib, tests) = match workspace.replaced_target(suite) {
        Some(_) => (false, &[][..]),
        None => (suite.lib, &suite.tests[..]),
    };
    for (is_on, flag) in [
        (suite.no_default_features, "--no-default-features"),
        (lib, "--lib"),
        (!lib && tests.is_empty() && filters.is_empty(), "--tests"),
        ((options.locked || is_resolved) && !is_mirrored, "--locked"),
        (options.offline, "--offline"),
        (options.quiet, "--quiet"),
    ] {
        if is_on {
            command.arg(flag);
        }
    }
    for test in tests {
        command.args(["--test", test]);
    }
    command
}

/// Adds the profile, the environment and the compiler flags of models.
fn select_model_build(command: &mut Command, workspace: &ModelWorkspace, suite: &Suite) {
    match &workspace.flags.profile {
        // The stand-ins read a failure's steps from the stack.
        Some(name) if suite.overlaid.is_some() => {
            let settings = ["debug='line-tables-only'", "strip=false"];
            command.args(settings.map(|setting| format!("--config=profile.{name}.{setting}")));
        }
        Some(_) => {}
        None => {
            if !has_profile(workspace) {
                command.args(PROFILE.iter().flat_map(|setting| ["--config", setting]));
            }
            command.args(["--profile", "interlock-model"]);
        }
    }
    command.env(BUILD_VARIABLE, "1");
    if !suite.cfgs.is_empty() || suite.overlaid.is_some() {
        command
            .env(
                "CARGO_ENCODED_RUSTFLAGS",
                rust_flags(&workspace.flags, suite),
            )
            .env_remove("RUSTFLAGS");
    }
}

/// Returns `true` if the workspace defines its own profile for models. An unreadable manifest is
/// left for cargo to report.
fn has_profile(workspace: &ModelWorkspace) -> bool {
    std::fs::read_to_string(workspace.root.join("Cargo.toml"))
        .is_ok_and(|manifest| declares_profile(&manifest))
}

fn declares_profile(manifest: &str) -> bool {
    let manifest: toml::Table = manifest.parse().unwrap_or_default();
    let profile = manifest
        .get("profile")
        .and_then(|profiles| profiles.get("interlock-model"));
    // Without `inherits`, the table is not a complete profile and only adjusts the default one.
    profile.is_some_and(|profile| profile.get("inherits").is_some())
}

/// Returns the target directory for building `suite`. Changing a `--cfg` flag rebuilds every
/// dependency, so each combination of flags has its own directory.
fn target_directory(workspace: &ModelWorkspace, suite: &Suite) -> PathBuf {
    if suite.cfgs.is_empty() {
        return workspace.target.clone();
    }
    let mut name = String::from("cfg");
    for cfg in &suite.cfgs {
        name.push('-');
        name.push_str(&cfg.replace(|char: char| !char.is_ascii_alphanumeric(), "_"));
    }
    workspace.target.join(name)
}

/// Returns the flags from the environment plus the suite's `--cfg` flags, encoded for
/// `CARGO_ENCODED_RUSTFLAGS`. If the crate is built with replaced dependencies, lints are capped at
/// `warn`, because the replacements may trigger lints that the crate denies.
fn rust_flags(cargo: &CargoFlags, suite: &Suite) -> String {
    let [encoded, plain] = ["CARGO_ENCODED_RUSTFLAGS", "RUSTFLAGS"].map(|name| {
        let value = cargo.variable(name).unwrap_or_default();
        value.into_string().unwrap_or_default()
    });
    let mut flags = if encoded.is_empty() {
        plain.split_whitespace().collect()
    } else {
        vec![encoded.as_str()]
    };
    for cfg in &suite.cfgs {
        flags.extend(["--cfg", cfg]);
    }
    if suite.overlaid.is_some() {
        flags.extend(["--cap-lints", "warn"]);
    }
    flags.join("\x1f")
}

#[cfg(test)]
mod tests {
    use super::declares_profile;

    #[test]
    fn a_profile_is_seen_in_the_manifest() {
        assert!(declares_profile(
            "[profile.interlock-model]\ninherits = \"dev\"\n"
        ));
        assert!(!declares_profile(
            "[profile.release]\nlto = true\n[package]\nname = \"interlock-model\"\n"
        ));
        assert!(!declares_profile(
            "[profile.interlock-model.package.pool]\nopt-level = 0\n"
        ));
        assert!(!declares_profile("[profile"));
    }
}
