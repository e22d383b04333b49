//! Canaries: small crates with known bugs, built with the user's compiler, configuration and tokio. No
//! run passes unless its canary's bugs were found.
//!
//! A canary runs again whenever cargo has built it again, so cargo decides what counts as a change.

use std::fs::File;
use std::hash::Hash;
use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::build::files::{digest, lock, replace};
use crate::build::invocation::Invocation;
use crate::build::recording::built_programs;
use crate::build::use_own_package;

/// The environment variable that gives a compiler wrapper the root of the user's workspace.
const ROOT_VARIABLE: &str = "INTERLOCK_CANARY_OF";

const MANIFEST: &str = "[workspace]
[package]
name = 'interlock-canary'
version = '0.0.0'
edition = '2021'
";

/// The package of a canary, which no other run uses meanwhile.
#[derive(Debug)]
pub struct Canary {
    folder: PathBuf,
    _lock: File,
}

impl Canary {
    /// Writes the package into a folder below `target` that is named after `variant`. `tables` are
    /// added to its manifest.
    pub(crate) fn write(
        target: &Path,
        variant: impl Hash,
        source: &str,
        tables: &str,
    ) -> io::Result<Canary> {
        let name = &digest((variant, tables))[..8];
        let folder = target.join("canary").join(name);
        let lock = lock(&folder)?;
        // Cargo tells the root packages of different workspaces apart only by name and version.
        let manifest = MANIFEST.replace("0.0.0", &format!("0.0.0-v{name}")) + tables;
        replace(&folder.join("Cargo.toml"), manifest.as_bytes())?;
        replace(&folder.join("src/main.rs"), source.as_bytes())?;
        Ok(Canary {
            folder,
            _lock: lock,
        })
    }

    /// Returns the package's directory.
    #[must_use]
    pub fn folder(&self) -> &Path {
        &self.folder
    }

    /// Makes a command of cargo apply to the canary of the workspace at `root`.
    pub fn select(&self, cargo: &mut Command, root: &Path) {
        use_own_package(cargo, &self.folder);
        cargo
            .args(["--bin=interlock-canary", "--offline"])
            .env(ROOT_VARIABLE, root);
    }

    /// Runs a command of cargo that builds the canary and prints JSON, and returns its binary.
    ///
    /// # Errors
    /// The build fails. The error names the file with cargo's output.
    pub fn build(&self, cargo: &mut Command) -> io::Result<PathBuf> {
        let built = built_programs(cargo)
            .and_then(|mut programs| programs.pop().ok_or(io::ErrorKind::NotFound.into()));
        built.map_err(|error| self.failure("it does not build", &error.to_string()))
    }

    /// Returns an error that states `problem`, and names a file with the `output` that shows it.
    #[must_use]
    pub fn failure(&self, problem: &str, output: &str) -> io::Error {
        let log = self.folder.join("output.log");
        io::Error::other(match std::fs::write(&log, output) {
            Ok(()) => format!("{problem}; see {}", log.display()),
            Err(_) => format!("{problem}: {output}"),
        })
    }

    /// Calls `run`, unless that has succeeded with this build of `binary` and this `setting`.
    ///
    /// # Errors
    /// `run` fails, or its success cannot be stored.
    pub fn run_once<E: From<io::Error>>(
        &self,
        binary: &Path,
        setting: impl Hash,
        run: impl FnOnce() -> Result<(), E>,
    ) -> Result<(), E> {
        let marker = binary.with_extension("passed");
        let stamp = digest((std::fs::metadata(binary)?.modified()?, setting));
        if !std::fs::read_to_string(&marker).is_ok_and(|passed| passed == stamp) {
            run()?;
            replace(&marker, stamp.as_bytes())?;
        }
        Ok(())
    }
}

/// Makes a compiler wrapper compile a canary in the root of the user's workspace, where relative paths
/// in the user's flags start. Other crates are left alone.
pub(crate) fn compile_in_users_root(rustc: &mut Invocation) -> io::Result<()> {
    let is_canary = rustc.crate_name() == "interlock_canary";
    let Some(root) = std::env::var_os(ROOT_VARIABLE).filter(|_| is_canary) else {
        return Ok(());
    };
    let package = std::env::current_dir()?;
    for argument in &mut rustc.arguments {
        if Path::new(argument) == Path::new("src/main.rs") {
            *argument = package.join(&argument).into();
        }
    }
    // The recorder knows a workspace's own files by their relative paths.
    rustc
        .arguments
        .push(format!("--remap-path-prefix={}=", package.display()).into());
    std::env::set_current_dir(root)
}
