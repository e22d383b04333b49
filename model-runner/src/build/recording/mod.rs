//! Recorded builds. Cargo builds the unchanged workspace through a compiler wrapper, which gives every
//! crate the runtime (`recorder/`) as its `std`, and compiles edited copies of the lock libraries.

mod canary;
pub(crate) mod private_steps;

use std::env::consts::EXE_SUFFIX;
use std::ffi::OsString;
use std::io;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus};

use cargo_metadata::Message;

use self::private_steps::{PrivateSteps, StepPlan};
use crate::build::files::{digest, lock, replace, shared_folder};
use crate::build::macros::start_server_of;
use crate::build::patches::Profile;
use crate::build::private_step::{SCHEDULER_VARIABLE, STOPS_VARIABLE, USERS_BUILD_VARIABLE};
use crate::build::wrapper::patch_report::PatchReport;
use crate::build::wrapper::{self, RUSTC, RUSTDOC, Shim};

/// The variable that names the folder of a process's record. An empty value turns recording off.
pub const RECORD_VARIABLE: &str = "INTERLOCK_RECORD";

/// The variable that tells a recorded process that it runs tests, so that a deadlock ends it.
pub const TESTS_VARIABLE: &str = "INTERLOCK_RECORDS_TESTS";

/// The target directory of recorded builds.
#[derive(Debug)]
pub struct RecordedBuild {
    folder: PathBuf,
    /// `None` if build scripts and macros work on the files that cargo sees.
    steps: Option<PrivateSteps>,
}

impl RecordedBuild {
    /// Prepares a directory below `parent`. `command` is a program that first calls
    /// `run_as_wrapper`, and `runtime` has the runtime's sources. `configured` is as for
    /// [`RecordedBuild::cargo`].
    ///
    /// # Errors
    /// A file cannot be written, or the scheduler that `plan` needs does not build.
    pub fn prepare(
        parent: &Path,
        command: &Path,
        runtime: &[(String, Vec<u8>)],
        plan: Option<StepPlan>,
        configured: impl Fn(&str) -> Option<PathBuf>,
    ) -> io::Result<RecordedBuild> {
        let users_wrapper = RUSTC.users_program(configured);
        let wrapper = wrapper::fingerprint(Profile::Record, &users_wrapper);
        let package = match shared_folder().map(|shared| write_runtime(&shared, runtime)) {
            Some(Ok(package)) => package,
            _ => write_runtime(parent, runtime)?,
        };
        let package = package.to_str().ok_or(io::ErrorKind::InvalidFilename)?;
        // Only a build with private steps has stubs for its scripts.
        let name = digest((package, wrapper, plan.is_some()));
        let folder = parent.join(format!("recorded-{}", &name[..8]));
        replace(&folder.join(wrapper::RUNTIME_FILE), package.as_bytes())?;

        let steps = plan.map(|plan| plan.apply(parent, &folder)).transpose()?;
        if steps.is_some() {
            start_server_of(&users_wrapper);
        }
        let build = RecordedBuild { folder, steps };
        for shim in [RUSTC, RUSTDOC] {
            #[cfg(unix)]
            {
                let new = build.folder.join(format!("new-{}", std::process::id()));
                std::os::unix::fs::symlink(command, &new)?;
                std::fs::rename(new, build.path_of(&shim))?;
            }
            // Another build may be running the file, which Windows then refuses to replace.
            #[cfg(not(unix))]
            replace(&build.path_of(&shim), &std::fs::read(command)?)?;
        }
        Ok(build)
    }

    /// Returns the command `cargo SUBCOMMAND ARGUMENTS`. `configured` gives the program that the
    /// user's configuration sets for a key of the table `build`.
    ///
    /// The settings are flags, because a cargo that a test starts would inherit variables.
    pub fn cargo(
        &self,
        subcommand: &[&str],
        arguments: &[OsString],
        configured: impl Fn(&str) -> Option<PathBuf>,
    ) -> Command {
        self.cargo_in(&self.folder, subcommand, arguments, configured)
    }

    fn cargo_in(
        &self,
        folder: &Path,
        subcommand: &[&str],
        arguments: &[OsString],
        configured: impl Fn(&str) -> Option<PathBuf>,
    ) -> Command {
        let mut cargo = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
        cargo.args(subcommand).arg("--target-dir").arg(folder);
        // The last `--config` wins, and the user's must not replace these.
        let n_options = arguments.iter().take_while(|word| *word != "--").count();
        let (options, of_program) = arguments.split_at(n_options);
        cargo.args(options).arg(setting("build-dir", folder));
        for shim in [RUSTC, RUSTDOC] {
            cargo
                .arg(setting(shim.key, &self.path_of(&shim)))
                .env(shim.inner_variable, shim.users_program(&configured))
                .env_remove(shim.variable);
        }
        for inherited in [SCHEDULER_VARIABLE, STOPS_VARIABLE, USERS_BUILD_VARIABLE] {
            cargo.env_remove(inherited);
        }
        if let Some(steps) = &self.steps {
            steps.configure(&mut cargo);
        }
        cargo.args(of_program);
        cargo
    }

    /// Makes the user's own build, if the steps are known to need its files. The arguments are those of [`RecordedBuild::cargo`].
    ///
    /// # Errors
    /// It fails.
    pub fn make_users_build_if_due(
        &self,
        subcommand: &[&str],
        arguments: &[OsString],
        configured: impl Fn(&str) -> Option<PathBuf>,
    ) -> io::Result<()> {
        let Some(steps) = self.steps.as_ref().filter(|steps| steps.need_users_build()) else {
            return Ok(());
        };
        // A command that cargo refuses runs no script, although a build with its options might.
        let probe = self.cargo_in(
            &self.folder.join("probe"),
            subcommand,
            arguments,
            configured,
        );
        if steps.is_accepted(probe)? {
            steps.make_users_build()?;
        }
        Ok(())
    }

    /// Returns cargo's messages in JSON, if the user's build has failed.
    #[must_use]
    pub fn users_failure(&self) -> Option<&[u8]> {
        Some(self.steps.as_ref()?.users_build.failure.get()?)
    }

    /// Runs a command of [`RecordedBuild::cargo`]. If a step turns out to need the user's build, the command starts again
    /// after that.
    ///
    /// # Errors
    /// Cargo cannot be started, or the user's build fails.
    pub fn run(&self, command: impl Fn() -> Command) -> io::Result<ExitStatus> {
        let status = command().status()?;
        if let Some(steps) = self.steps.as_ref().filter(|steps| steps.take_stop()) {
            steps.make_users_build()?;
            return command().status();
        }
        Ok(status)
    }

    /// Returns a sentence for each library of the lock file that was compiled without its edits. If the
    /// lock file is empty, because cargo keeps it elsewhere, every such library is named.
    #[must_use]
    pub fn uninstrumented(&self, lock_file: &str) -> Vec<String> {
        let lock_file = lock_file.replace('\r', "");
        let mut notes = Vec::new();
        for report in PatchReport::all(&self.folder) {
            match report {
                Ok(PatchReport {
                    package,
                    version,
                    problem: Some(problem),
                    ..
                }) => {
                    let entry = format!("name = \"{package}\"\nversion = \"{version}\"");
                    if lock_file.is_empty() || lock_file.contains(&entry) {
                        notes.push(format!(
                            "the locks of {package} {version} are not recorded: {problem}"
                        ));
                    }
                }
                Ok(_) => {}
                Err(error) => notes.push(format!(
                    "the locks of a library may not be recorded: {error}"
                )),
            }
        }
        notes.sort_unstable();
        notes.dedup();
        notes
    }

    fn path_of(&self, shim: &Shim) -> PathBuf {
        self.folder.join(format!("{}{EXE_SUFFIX}", shim.name))
    }
}

/// Writes the runtime's sources below a directory, and returns its package. The wrapper builds it there,
/// once for each compiler.
fn write_runtime(parent: &Path, runtime: &[(String, Vec<u8>)]) -> io::Result<PathBuf> {
    // The variable decides whether the runtime has its unstable features.
    let name = digest((runtime, std::env::var_os("RUSTC_BOOTSTRAP")));
    let package = parent.join(format!("recorder-{}/runtime", &name[..8]));
    let _lock = lock(&package)?;
    for (path, bytes) in runtime {
        replace(&package.join(path), bytes)?;
    }
    Ok(package)
}

/// Returns the flag of cargo that sets a key of the table `build`.
fn setting(key: &str, path: &Path) -> String {
    let value = toml::Value::from(path.display().to_string());
    format!("--config=build.{key}={value}")
}

/// Runs a build of cargo that prints JSON, and returns its programs.
///
/// # Errors
/// Cargo fails.
pub fn built_programs(cargo: &mut Command) -> io::Result<Vec<PathBuf>> {
    let output = cargo.output()?;
    if !output.status.success() {
        return Err(io::Error::other(String::from_utf8_lossy(&output.stderr)));
    }
    let programs = Message::parse_stream(&output.stdout[..]).filter_map(|message| match message {
        Ok(Message::CompilerArtifact(artifact)) => artifact.executable.map(PathBuf::from),
        _ => None,
    });
    Ok(programs.collect())
}
