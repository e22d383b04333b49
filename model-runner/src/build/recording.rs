//! Recorded builds. Cargo builds the unchanged workspace through a compiler wrapper, which gives every
//! crate the runtime (`recorder/`) as its `std`, and compiles edited copies of the lock libraries.

mod blame;
mod canary;
mod wrapper;

use std::env::consts::EXE_SUFFIX;
use std::ffi::OsString;
use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;

use cargo_metadata::Message;

pub use self::wrapper::run_as_recording_compiler;
use crate::build::instrument::digest;
use crate::build::instrument::scheduler::replace;
use crate::build::patches::{self, Profile};

/// The variable that names the folder of a process's record. An empty value turns recording off.
pub const RECORD_VARIABLE: &str = "INTERLOCK_RECORD";

/// The variable that tells a recorded process that it runs tests, so that a deadlock ends it.
pub const TESTS_VARIABLE: &str = "INTERLOCK_RECORDS_TESTS";

/// A program of the build that the command stands in for.
struct StandIn {
    /// The name under which cargo starts the command.
    name: &'static str,
    /// The key in cargo's table `build`, and the variable that overrides it.
    key: &'static str,
    variable: &'static str,
    /// The variable that hands the user's own choice to the stand-in.
    inner_variable: &'static str,
}

impl StandIn {
    /// Returns the program that the user has set in this one's place, or an empty path.
    fn users_choice(&self, configured: &impl Fn(&str) -> Option<PathBuf>) -> PathBuf {
        let names = [
            self.variable.to_owned(),
            format!("CARGO_BUILD_{}", self.variable),
        ];
        let set = names.iter().find_map(std::env::var_os).map(PathBuf::from);
        set.or_else(|| configured(self.key)).unwrap_or_default()
    }
}

const RUSTC: StandIn = StandIn {
    name: "interlock-rustc",
    key: "rustc-wrapper",
    variable: "RUSTC_WRAPPER",
    inner_variable: "INTERLOCK_RUSTC_WRAPPER",
};

const RUSTDOC: StandIn = StandIn {
    name: "interlock-rustdoc",
    key: "rustdoc",
    variable: "RUSTDOC",
    inner_variable: "INTERLOCK_RUSTDOC",
};

/// The target directory of recorded builds.
#[derive(Debug)]
pub struct RecordedBuild {
    folder: PathBuf,
}

impl RecordedBuild {
    /// Prepares a directory below `parent`. `command` is a program that first calls
    /// [`run_as_recording_compiler`], and `runtime` has the runtime's sources. `configured` is as for
    /// [`RecordedBuild::cargo`].
    ///
    /// # Errors
    /// A file cannot be written.
    pub fn prepare(
        parent: &Path,
        command: &Path,
        runtime: &[(String, Vec<u8>)],
        configured: impl Fn(&str) -> Option<PathBuf>,
    ) -> io::Result<RecordedBuild> {
        // Cargo does not notice a change of the runtime, the edits, the flags or the user's wrapper.
        let wrapper = RUSTC.users_choice(&configured);
        let edits = [
            include_str!("recording/wrapper.rs"),
            &patches::fingerprint(Profile::Record),
        ];
        let folder = parent.join(format!(
            "recorded-{}",
            &digest((runtime, edits, wrapper))[..8]
        ));
        for (path, bytes) in runtime {
            replace(&folder.join("runtime").join(path), bytes)?;
        }

        let build = RecordedBuild { folder };
        for stand_in in [RUSTC, RUSTDOC] {
            #[cfg(unix)]
            {
                let new = build.folder.join(format!("new-{}", std::process::id()));
                std::os::unix::fs::symlink(command, &new)?;
                std::fs::rename(new, build.path_of(&stand_in))?;
            }
            // Another build may be running the file, which Windows then refuses to replace.
            #[cfg(not(unix))]
            replace(&build.path_of(&stand_in), &std::fs::read(command)?)?;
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
        let mut cargo = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
        cargo.args(subcommand).arg("--target-dir").arg(&self.folder);
        let setting = |key: &str, path: &Path| {
            format!(
                "--config=build.{key}={}",
                toml::Value::from(path.display().to_string())
            )
        };
        cargo.arg(setting("build-dir", &self.folder));
        for stand_in in [RUSTC, RUSTDOC] {
            let inner = stand_in.users_choice(&configured);
            // Cargo starts the compiler in other directories.
            let absolute = std::path::absolute(&inner)
                .ok()
                .filter(|_| inner.iter().count() > 1);
            cargo
                .arg(setting(stand_in.key, &self.path_of(&stand_in)))
                .env(stand_in.inner_variable, absolute.unwrap_or(inner))
                .env_remove(stand_in.variable);
        }
        cargo.args(arguments);
        cargo
    }

    /// Returns a sentence for each library of the lock file that was compiled without its edits. If the
    /// lock file is empty, because cargo keeps it elsewhere, every such library is named.
    #[must_use]
    pub fn uninstrumented(&self, lock_file: &str) -> Vec<String> {
        let lock_file = lock_file.replace('\r', "");
        let entries = std::fs::read_dir(self.folder.join(wrapper::UNINSTRUMENTED));
        let mut notes =
            Vec::from_iter(entries.into_iter().flatten().flatten().filter_map(|entry| {
                let file = entry.file_name().into_string().ok()?;
                let (name, version) = file.split_once('@')?;
                let why = entry.path();
                let package = format!("name = \"{name}\"\nversion = \"{version}\"");
                (lock_file.is_empty() || lock_file.contains(&package)).then(|| {
                    format!(
                        "{name} {version} is not recorded; the cause is in {}",
                        why.display()
                    )
                })
            }));
        notes.sort_unstable();
        notes
    }

    fn path_of(&self, stand_in: &StandIn) -> PathBuf {
        self.folder.join(format!("{}{EXE_SUFFIX}", stand_in.name))
    }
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
