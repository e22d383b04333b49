//! Builds a workspace's ordinary tests, and runs one named test in its own process.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

use cargo_metadata::camino::Utf8PathBuf;
use cargo_metadata::{Message, PackageId, Target};
use tempfile::NamedTempFile;

use crate::build::private_run::run_privately;
use crate::build::recording::{RECORD_VARIABLE, TESTS_VARIABLE};
use crate::build::saving::ordinary_build;
use crate::build::{BUILD_DIR_VARIABLE, build_in, env_table};
use crate::discover::LIST_LIMITS;
use crate::process::child::{self, Ended, Limits, Liveness, Stop, Termination};
use crate::process::late_builds::Steps;
use crate::run::{KEPT_BYTES, RunOptions};
use crate::suite::ModelWorkspace;
use crate::suite::cargo_flags::BuildOptions;
use crate::suite::instrumented::PrivateRuns;
use crate::suite::platform::Platform;
use crate::suite::target_filter::TargetKind;
use crate::suite::test_target::TestTarget;

/// The line that the test harness prints if exactly one test ran and passed.
const ONE_PASSED: &str = "test result: ok. 1 passed;";

/// The script that cargo runs instead of each test binary. It prints the binary's path as `BINARY_VARIABLE`, and then the
/// environment that cargo has prepared.
const PRINTING_RUNNER: &str = r#"printf "\000INTERLOCK_TEST_BINARY=%s\000" "$1"; env -0"#;
const BINARY_VARIABLE: &str = "INTERLOCK_TEST_BINARY";

/// The built binaries of a [`TestTarget`].
#[derive(Clone, Debug)]
pub struct TestBinaries(Vec<Binary>);

#[derive(Clone, Debug)]
struct Binary {
    package: String,
    folder: PathBuf,
    executable: PathBuf,
    variables: BTreeMap<String, String>,
    tests: BTreeSet<String>,
    /// The reason why it has not listed its tests.
    unlisted: Option<String>,
    /// `None` if its tests work on the real files.
    private: Option<PrivateRuns>,
}

/// The result of running one test.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum TestVerdict {
    /// The test ran and passed.
    Passed,
    /// The test failed or crashed.
    Failed {
        /// The first panic, or else the exit status.
        message: String,
        /// The start and the end of the test's output.
        output: String,
    },
    /// The test was stopped because it used no processor time.
    Hung(String),
    /// The test gave no result: it is ignored, left early or exceeded a limit.
    NoResult(String),
}

impl TestBinaries {
    /// Builds `target` as `cargo test` would, in `target_directory` if one is given. Cargo's
    /// diagnostics go straight to stderr.
    ///
    /// # Errors
    /// Cargo cannot be started, or the build fails.
    pub fn build(
        workspace: &ModelWorkspace,
        target: &TestTarget,
        target_directory: Option<&Path>,
        options: BuildOptions,
    ) -> std::io::Result<TestBinaries> {
        TestBinaries::build_with(workspace, target, options, None, &|| {
            let mut command = ordinary_cargo_test();
            if let Some(folder) = target_directory {
                build_in(&mut command, folder);
            }
            command
        })
    }

    /// Builds as the user's own `cargo test` does, on the real files.
    ///
    /// # Errors
    /// The build fails, or would have to write after the user has edited a file.
    #[doc(hidden)]
    pub fn build_ordinary(
        workspace: &ModelWorkspace,
        target: &TestTarget,
        options: BuildOptions,
        private: Option<&PrivateRuns>,
    ) -> std::io::Result<TestBinaries> {
        let cargo_test = || for_target(ordinary_cargo_test(), workspace, target, options);
        // A second call of cargo might run a script again.
        let printed = ordinary_build(&cargo_test, Steps::MayWrite, |mut cargo| {
            cargo.args(reporting_arguments(options));
            let script = print_environments(&workspace.root, &mut cargo)?;
            cargo.args(script.is_none().then_some("--no-run"));
            Ok((true, printed_by(cargo, workspace)?))
        })?;
        let built = test_binaries(&printed, workspace, target)?;
        let environments = environments_in(&printed, &workspace.root)?;
        Ok(TestBinaries::of(built, environments, workspace, private))
    }

    /// Builds `target` with a prepared `cargo test`. With `private`, each run gets a private copy of the user's files.
    #[doc(hidden)]
    pub fn build_with(
        workspace: &ModelWorkspace,
        target: &TestTarget,
        options: BuildOptions,
        private: Option<&PrivateRuns>,
        cargo_test: &dyn Fn() -> Command,
    ) -> std::io::Result<TestBinaries> {
        let cargo_test = || for_target(cargo_test(), workspace, target, options);
        let mut cargo = cargo_test();
        cargo.arg("--no-run").args(reporting_arguments(options));
        let built = test_binaries(&printed_by(cargo, workspace)?, workspace, target)?;

        let mut cargo = cargo_test();
        let printed = match print_environments(&workspace.root, cargo.env(RECORD_VARIABLE, ""))? {
            Some(_script) => cargo.output()?.stdout,
            None => Vec::new(),
        };
        let environments = environments_in(&printed, &workspace.root)?;
        Ok(TestBinaries::of(built, environments, workspace, private))
    }

    /// Lists the tests of the built binaries, whose `environments` are by their paths.
    fn of(
        built: Vec<(PackageId, Utf8PathBuf)>,
        mut environments: BTreeMap<String, BTreeMap<String, String>>,
        workspace: &ModelWorkspace,
        private: Option<&PrivateRuns>,
    ) -> TestBinaries {
        let mut binaries = Vec::new();
        for (id, executable) in built {
            let Some(package) = workspace.packages.iter().find(|package| package.id == id) else {
                continue;
            };
            let Some(folder) = package.manifest_path.parent() else {
                continue;
            };
            let least = [
                ("CARGO_MANIFEST_DIR", folder.to_string()),
                ("CARGO_PKG_NAME", package.name.to_string()),
                ("CARGO_PKG_VERSION", package.version.to_string()),
            ];
            let least = least.map(|(name, value)| (name.to_owned(), value));
            let mut binary = Binary {
                package: package.name.to_string(),
                variables: environments.remove(executable.as_str()).unwrap_or_else(|| {
                    env_table(&workspace.root)
                        .into_iter()
                        .chain(least)
                        .collect()
                }),
                executable: executable.into(),
                folder: folder.into(),
                tests: BTreeSet::new(),
                unlisted: None,
                private: private.cloned(),
            };
            match binary.listed() {
                Ok(tests) => binary.tests = tests,
                Err(reason) => binary.unlisted = Some(reason),
            }
            binaries.push(binary);
        }
        TestBinaries(binaries)
    }

    /// Returns the name of every test, with its package.
    pub fn tests(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().flat_map(|binary| {
            let tests = binary.tests.iter();
            tests.map(|test| (test.as_str(), binary.package.as_str()))
        })
    }

    /// Returns the reason why a binary has not listed its tests, if one has not.
    #[doc(hidden)]
    #[must_use]
    pub fn unlisted(&self) -> Option<&str> {
        self.0.iter().find_map(|binary| binary.unlisted.as_deref())
    }

    /// Runs the test called `name`, with `variable` set in its environment if one is given.
    #[must_use]
    pub fn run(
        &self,
        name: &str,
        variable: Option<(&str, &str)>,
        options: &RunOptions,
    ) -> TestVerdict {
        self.run_with(name, variable, None, options)
    }

    /// Runs a test. A recorded build writes to the folder `record`.
    #[doc(hidden)]
    #[must_use]
    pub fn run_with(
        &self,
        name: &str,
        variable: Option<(&str, &str)>,
        record: Option<&Path>,
        options: &RunOptions,
    ) -> TestVerdict {
        let Some(binary) = self.0.iter().find(|binary| binary.tests.contains(name)) else {
            return TestVerdict::NoResult("no binary lists the test".to_owned());
        };
        let mut command = binary.command();
        command
            .args(["--exact", name, "--nocapture", "--test-threads=1"])
            .args(["--color", "never"])
            // A backtrace names functions, which could be mistaken for the expected symptom.
            .env("RUST_BACKTRACE", "0")
            .envs(variable);
        if let Some(folder) = record {
            command
                .env(RECORD_VARIABLE, folder)
                .env(TESTS_VARIABLE, "1");
        }

        let limits = Limits {
            time: options.budget,
            silence: options.silence,
            memory_bytes: options.memory_bytes,
            kept_bytes: KEPT_BYTES,
        };
        let run = |command: &mut Command| {
            child::run(command, None, limits, Liveness::Processor, &mut |_| ())
        };
        let private = binary.private.clone().map(|private| PrivateRuns {
            has_bug: private.has_bug || variable.is_some(),
            ..private
        });
        match run_privately(private.as_ref(), &mut command, record, run) {
            Ok(ended) => verdict(&ended, options),
            Err(reason) => TestVerdict::NoResult(reason),
        }
    }
}

impl Binary {
    fn command(&self) -> Command {
        let mut command = Command::new(&self.executable);
        command.current_dir(&self.folder).envs(&self.variables);
        command
    }

    fn listed(&self) -> Result<BTreeSet<String>, String> {
        let mut command = self.command();
        command
            .args(["--list", "--format", "terse"])
            .env(RECORD_VARIABLE, "");
        // A constructor runs even for a listing, and so does all of a test without the usual harness.
        let list = |command: &mut Command| {
            child::run(command, None, LIST_LIMITS, Liveness::Lines, &mut |_| ())
        };
        let text = run_privately(self.private.as_ref(), &mut command, None, list)?.stdout_text();
        let names = text.lines().filter_map(|line| line.strip_suffix(": test"));
        Ok(names.map(str::to_owned).collect())
    }
}

/// Returns the user's own `cargo test`.
fn ordinary_cargo_test() -> Command {
    let mut command = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    command.arg("test");
    command
}

fn reporting_arguments(options: BuildOptions) -> impl Iterator<Item = &'static str> {
    let quiet = options.quiet.then_some("--quiet");
    ["--message-format=json-render-diagnostics"]
        .into_iter()
        .chain(quiet)
}

/// Runs a command of cargo that must succeed, and returns its stdout.
fn printed_by(mut cargo: Command, workspace: &ModelWorkspace) -> std::io::Result<Vec<u8>> {
    let Output { status, stdout, .. } = cargo.stderr(workspace.flags.stderr()).output()?;
    match status.success() {
        true => Ok(stdout),
        false => Err(std::io::Error::other(format!("cargo ended with {status}"))),
    }
}

/// Returns the test binaries of `target` that cargo's messages name, with their packages.
fn test_binaries(
    printed: &[u8],
    workspace: &ModelWorkspace,
    target: &TestTarget,
) -> std::io::Result<Vec<(PackageId, Utf8PathBuf)>> {
    let is_wanted = |own: &Target| {
        (target.name.as_ref()).is_none_or(|name| {
            !workspace.needs_all_tests(name) || TargetKind::of(own).is_called(&own.name, name)
        })
    };
    let mut built = Vec::new();
    for message in Message::parse_stream(printed) {
        match message? {
            Message::CompilerArtifact(artifact)
                if artifact.profile.test && is_wanted(&artifact.target) =>
            {
                built.extend(artifact.executable.map(|path| (artifact.package_id, path)));
            }
            Message::BuildFinished(_) => break,
            _ => {}
        }
    }

    // Other members may be selected only for their features.
    if let Some(Ok(package)) = target.package.as_ref().map(|name| workspace.package(name)) {
        built.retain(|(id, _)| *id == package.id);
    }
    Ok(built)
}

/// Adds the arguments that select `target` to a `cargo test`.
fn for_target(
    cargo_test: Command,
    workspace: &ModelWorkspace,
    target: &TestTarget,
    options: BuildOptions,
) -> Command {
    let mut command = workspace.launched(cargo_test);
    command.current_dir(&workspace.root).stdin(Stdio::null());
    command.args(workspace.exact_test_arguments(target));
    command.args(options.locked.then_some("--locked"));
    command.args(options.offline.then_some("--offline"));
    command
}

/// Has `cargo test` print the environment of each binary in place of running it, for as long as the returned script exists.
/// There is none without a Unix shell. Tests are not run through cargo, because its child could then be neither watched nor stopped.
fn print_environments(
    root: &Path,
    cargo_test: &mut Command,
) -> std::io::Result<Option<NamedTempFile>> {
    // A read-only build can write to no other temporary folder than cargo's.
    let mut variables = cargo_test.get_envs();
    let temporary = variables.find_map(|(name, value)| value.filter(|_| name == "TMPDIR"));
    let mut script =
        NamedTempFile::new_in(temporary.map_or_else(std::env::temp_dir, PathBuf::from))?;
    script.write_all(PRINTING_RUNNER.as_bytes())?;
    let Some(path) = script
        .path()
        .to_str()
        .filter(|path| cfg!(unix) && !path.contains(char::is_whitespace))
    else {
        return Ok(None);
    };
    // Only the variable overrules every runner of the user's, which would start the binaries on the real files.
    let runner_variable = Platform::of(root, None)?.runner_variable();
    cargo_test
        .args([
            "--config",
            &format!("target.'cfg(unix)'.runner = 'sh {path}'"),
            "--",
            "--list",
        ])
        .env(&runner_variable, format!("sh {path}"));
    Ok(Some(script))
}

/// Returns the environments that this script has printed, by the paths of their binaries.
fn environments_in(
    printed: &[u8],
    root: &Path,
) -> std::io::Result<BTreeMap<String, BTreeMap<String, String>>> {
    let runner_variable = Platform::of(root, None)?.runner_variable();
    let entries = printed.split(|byte| *byte == 0);
    let entries = entries.filter_map(|entry| str::from_utf8(entry).ok()?.split_once('='));

    let mut all: Vec<(String, BTreeMap<String, String>)> = Vec::new();
    for (name, value) in entries {
        match (name, all.last_mut()) {
            (BINARY_VARIABLE, _) => all.push((value.to_owned(), BTreeMap::new())),
            // The job server has ended with cargo, and a test's own builds belong elsewhere.
            ("CARGO_MAKEFLAGS" | BUILD_DIR_VARIABLE, _) | (_, None) => {}
            _ if name == runner_variable => {}
            (_, Some((_, variables))) => drop(variables.insert(name.to_owned(), value.to_owned())),
        }
    }
    Ok(all.into_iter().collect())
}

fn verdict(ended: &Ended, options: &RunOptions) -> TestVerdict {
    let why = match &ended.ending {
        Termination::Ended(status) if !status.success() => {
            let output = ended.stderr_text();
            let returned = output.lines().rfind(|line| line.starts_with("Error: "));
            let message = ended.first_panic().or(returned.map(str::to_owned));
            return TestVerdict::Failed {
                message: message.unwrap_or_else(|| status.to_string()),
                output,
            };
        }
        Termination::Ended(_) if ended.stdout_text().contains(ONE_PASSED) => {
            return TestVerdict::Passed;
        }
        Termination::Stopped(Stop::Silent { after, .. }) => {
            return TestVerdict::Hung(format!("hung: it took no processor time for {after:?}"));
        }
        Termination::Ended(_) => "it is ignored, or exited before its end".to_owned(),
        Termination::NotStarted(error) => format!("it did not start: {error}"),
        Termination::Stopped(Stop::OutOfMemory { bytes }) => {
            format!("it was stopped at {} MiB of memory", bytes >> 20)
        }
        Termination::Stopped(Stop::Interrupted) => "it was interrupted".to_owned(),
        Termination::Stopped(Stop::OutOfTime | Stop::TooManyLines) => {
            format!("it was still busy after {:?}", options.budget)
        }
    };
    TestVerdict::NoResult(why)
}
