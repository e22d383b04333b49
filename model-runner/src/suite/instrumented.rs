//! The settings of an instrumented overlay, which `build/instrument` chooses and applies.

use std::ffi::OsString;
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use cargo_metadata::{Artifact, Package, PackageId, Target};
use interlock_source::internal::RealPath;

use crate::process::private_copy::PrivateCopies;
use crate::suite::cargo_flags::CargoFlags;
use crate::suite::platform::Platform;

/// The tools and search options of an instrumented overlay.
#[derive(Clone, Debug, Default)]
pub struct Instrumentation {
    /// A program that calls [`run_as_compiler`](crate::run_as_compiler) before anything else.
    pub wrapper: PathBuf,
    /// The files of the scheduler's package, by their paths in it. `TRIPLE.so` is its library for that platform.
    pub scheduler: Vec<(String, Vec<u8>)>,
    /// `true` if the default features are disabled.
    pub no_default_features: bool,
    /// The number of sampled schedules, if not that of the scale.
    pub schedules: Option<u64>,
    /// The bound of a systematic search that replaces sampling.
    pub preemptions: Option<u32>,
    /// The longest time by which the clock may run ahead of a thread.
    pub max_delay: Duration,
    /// `true` if tokio runtimes are built exactly as the tests ask.
    pub keeps_runtime: bool,
}

/// The part of a workspace's description that makes its builds instrumented.
#[derive(Clone, Debug)]
pub(crate) struct Instrumented {
    pub(crate) tools: Instrumentation,
    pub(crate) platform: Platform,
    /// The user's compiler wrapper, or an empty path.
    pub(crate) users_wrapper: PathBuf,
    /// The scheduler's options, as JSON.
    pub(crate) options: String,
    /// `true` if even the libraries that only compute are unoptimised.
    pub(crate) optimises_nothing: bool,
    /// The root manifest of a mirror of the workspace, if cargo builds that. Its lock file may lose entries.
    pub(crate) mirrored_manifest: Option<PathBuf>,
    /// `None` if the files are not the user's.
    pub(crate) users_build: Option<UsersBuild>,
    pub(crate) copies: PrivateCopies,
}

/// The build that cargo would make without this command (`build/users_build.rs`).
#[derive(Clone, Debug)]
pub(crate) struct UsersBuild {
    /// Cargo's working directory and arguments.
    pub(crate) folder: PathBuf,
    pub(crate) arguments: Vec<OsString>,
    pub(crate) flags: CargoFlags,
    /// `true` if the arguments turn features on.
    pub(crate) has_features: bool,
    /// The directory of the instrumented build.
    pub(crate) instrumented: PathBuf,
    pub(crate) local: Vec<LocalPackage>,
    /// Cargo's messages, if it has failed.
    pub(crate) failure: Arc<OnceLock<Vec<u8>>>,
    /// The products or the error, once it has been made.
    pub(crate) result: Arc<OnceLock<Result<UsersProducts, String>>>,
}

/// A member or path dependency.
#[derive(Clone, Debug)]
pub(crate) struct LocalPackage {
    pub(crate) id: PackageId,
    pub(crate) name: String,
    /// Its real directory.
    pub(crate) folder: PathBuf,
    pub(crate) has_script: bool,
}

impl LocalPackage {
    pub(crate) fn of(package: &Package) -> LocalPackage {
        let folder = super::folder(package);
        LocalPackage {
            id: package.id.clone(),
            name: package.name.to_string(),
            folder: folder.real_path().unwrap_or(folder),
            has_script: package.targets.iter().any(Target::is_custom_build),
        }
    }
}

/// The result of a [`UsersBuild`] whose scripts have all run.
#[derive(Debug)]
pub(crate) struct UsersProducts {
    pub(crate) artifacts: Vec<Artifact>,
    /// `true` if a target has failed, so that the programs in the target directory may be stale.
    pub(crate) has_failed: bool,
    /// The variables with the stamps of the local packages (`build/generated_files.rs`).
    pub(crate) stamps: Vec<(String, String)>,
}

/// The means to run cargo on a private copy (`build/private_cargo.rs`).
#[derive(Clone, Debug)]
pub(crate) struct PrivateCargo {
    /// This command, and the scheduler's library.
    pub(crate) wrapper: PathBuf,
    pub(crate) scheduler: PathBuf,
    /// The tool's directory in cargo's target directory.
    pub(crate) folder: PathBuf,
}

/// The means to run a workspace's ordinary binaries on a private copy (`build/private_run.rs`).
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct PrivateRuns {
    /// The scheduler's library.
    pub(crate) scheduler: PathBuf,
    /// Cargo's target directory.
    pub(crate) target: PathBuf,
    /// The tool's directory in that.
    pub(crate) tool: PathBuf,
    /// The user's runner, whose variables may choose the tests' database.
    pub(crate) runner: Vec<String>,
    /// `true` if the runs have a bug put back. Their failure counts only beside a pass without it, on the same kind of copy.
    pub has_bug: bool,
    /// As in [`CargoFlags`].
    pub checks_servers: bool,
}
