//! The build scripts and macros of a recorded build, which run as a `private_step` each.
//!
//! One command of cargo builds and runs the tests, so the user's build cannot come between the two. If a step turns
//! out to need that build, it stops cargo, which is then started again.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Arc;

use cargo_metadata::Package;
use interlock_source::internal::RealPath;

use super::canary::LockFile;
use crate::build::instrument::scheduler::{self, Destination};
use crate::build::private_step::{SCHEDULER_VARIABLE, STOPS_VARIABLE, USERS_BUILD_VARIABLE};
use crate::build::wrapper::PROBE_VARIABLE;
use crate::process::private_copy::{Places, PrivateCopies};
use crate::stand_ins::is_macro;
use crate::suite::ModelWorkspace;
use crate::suite::cargo_flags::{BuildOptions, CargoFlags};
use crate::suite::instrumented::{LocalPackage, UsersBuild};
use crate::suite::platform::Platform;

/// The means to keep the steps of a recorded build from the user's files.
#[derive(Debug)]
pub struct StepPlan {
    root: PathBuf,
    platform: Platform,
    local: Vec<LocalPackage>,
    /// `true` if the user's build comes first, because a local package has a script or may have one.
    is_first: bool,
    /// The arguments of cargo for the user's build.
    arguments: Vec<OsString>,
    scheduler: Vec<(String, Vec<u8>)>,
}

/// A [`StepPlan`] that is applied to the directory of a build.
#[derive(Debug)]
pub(super) struct PrivateSteps {
    library: PathBuf,
    /// `true` if the user's build comes first, because a local package has a script or may have one.
    is_first: bool,
    pub(super) users_build: UsersBuild,
    /// The file by which a step says that it has stopped this command's cargo.
    stop_file: PathBuf,
    /// The lock by which other commands leave the steps' copies alone.
    _in_use: File,
}

impl StepPlan {
    /// Plans for the workspace at `root`, of which cargo may have read the `members`. Cargo makes the user's build
    /// with `arguments`. Returns `None` if the build has no such steps, if the platform has no private copies, or if
    /// the user does without them.
    #[must_use]
    pub fn new(
        root: &Path,
        members: Option<&ModelWorkspace>,
        arguments: Vec<OsString>,
        scheduler: Vec<(String, Vec<u8>)>,
    ) -> Option<StepPlan> {
        let packages = members.map(|workspace| workspace.packages.as_slice());
        let local = local_packages(root, packages.unwrap_or_default());
        let may_have_macros =
            |member: &Package| is_macro(member) || !member.dependencies.is_empty();
        let has_steps = local.iter().any(|package| package.has_script)
            || packages.is_none_or(|members| members.iter().any(may_have_macros));
        if !has_steps || crate::process::project::may_use_real_files() {
            return None;
        }

        let is_first =
            local.iter().any(|package| package.has_script) || has_other_local_package(root, &local);
        let platform = Platform::of(Path::new("."), None).ok()?;
        scheduler::is_available(Path::new("."), &platform).then(|| StepPlan {
            root: root.to_owned(),
            platform,
            local,
            is_first,
            arguments,
            scheduler,
        })
    }

    /// Returns `true` if the scheduler must first be built for a recorded build below `parent`.
    #[must_use]
    pub fn lacks_scheduler(&self, parent: &Path) -> bool {
        !scheduler::is_built(&self.scheduler, &self.platform, parent)
    }

    /// Prepares `folder`, which is the directory of a build below `parent`.
    pub(super) fn apply(self, parent: &Path, folder: &Path) -> io::Result<PrivateSteps> {
        let here = std::env::current_dir()?;
        let destination = Destination {
            configured: &here,
            target: parent,
        };
        // The scheduler has no dependencies, and the user may have asked for no network.
        let options = BuildOptions {
            offline: true,
            ..BuildOptions::default()
        };
        scheduler::install(&self.scheduler, &self.platform, destination, options)?;

        // Recorded programs may run for long, and side by side. Only the first clears up after killed ones.
        let in_use = File::options()
            .read(true)
            .append(true)
            .create(true)
            .open(folder.join("in-use"))?;
        if in_use.try_lock().is_ok() {
            PrivateCopies::prepare(&Places {
                root: &self.root,
                target: parent.parent().unwrap_or(parent),
                intermediates: None,
                tool: folder,
                build: folder,
            })?;
        }
        in_use.lock_shared()?;

        let stop_file = folder.join(format!("stopped-{}", std::process::id()));
        // A killed command may have had the same id.
        let _ = std::fs::remove_file(&stop_file);
        Ok(PrivateSteps {
            stop_file,
            is_first: self.is_first,
            library: scheduler::library(parent, &self.platform.host),
            users_build: UsersBuild {
                folder: here,
                arguments: self.arguments,
                flags: CargoFlags::default(),
                has_features: false,
                instrumented: folder.to_owned(),
                local: self.local,
                failure: Arc::default(),
                result: Arc::default(),
            },
            _in_use: in_use,
        })
    }
}

impl PrivateSteps {
    /// Returns `true` if the steps are known to need the user's build.
    pub(super) fn need_users_build(&self) -> bool {
        self.is_first || self.users_build.may_write_files()
    }

    /// Returns `true` if cargo accepts a command, whose directory must have no build. The wrapper ends it at the first crate.
    pub(super) fn is_accepted(&self, mut cargo: Command) -> io::Result<bool> {
        cargo
            .env(PROBE_VARIABLE, &self.stop_file)
            .stdin(Stdio::null())
            .output()?;
        Ok(self.take_stop())
    }

    pub(super) fn make_users_build(&self) -> io::Result<()> {
        let made = self.users_build.make();
        if self.users_build.failure.get().is_some() {
            return Err(io::Error::other(
                "the ordinary build has failed; it comes first, for the files of your build scripts and macros",
            ));
        }
        made.map(drop)
    }

    /// Returns `true`, once, if a step has stopped cargo before any test or program has run.
    pub(super) fn take_stop(&self) -> bool {
        std::fs::remove_file(&self.stop_file).is_ok()
    }

    /// Tells the steps of a command of cargo about the copies and the user's build.
    pub(super) fn configure(&self, cargo: &mut Command) {
        cargo.env(SCHEDULER_VARIABLE, &self.library);
        match self.users_build.result.get() {
            Some(Ok(made)) => cargo
                .env(USERS_BUILD_VARIABLE, "1")
                .envs(made.stamps.iter().cloned()),
            _ => cargo.env(STOPS_VARIABLE, &self.stop_file),
        };
    }
}

/// Returns the members, and the packages that they or a `[patch]` name by a path. Unlike the whole graph, these can be read
/// without the network and without a change to the lock file.
fn local_packages(root: &Path, members: &[Package]) -> Vec<LocalPackage> {
    let paths = |package: &Package| {
        Vec::from_iter(
            package
                .dependencies
                .iter()
                .filter_map(|it| it.path.clone().map(PathBuf::from)),
        )
    };
    let mut local = Vec::from_iter(members.iter().map(LocalPackage::of));
    let mut seen = BTreeSet::from_iter(local.iter().map(|package| package.folder.clone()));
    let mut open = Vec::from_iter(members.iter().flat_map(paths).chain(patched_folders(root)));
    while let Some(folder) = open.pop() {
        let Some(folder) = folder.real_path().ok().filter(|it| seen.insert(it.clone())) else {
            continue;
        };
        // Cargo reports a manifest that it cannot read.
        let others = ModelWorkspace::load(Some(&folder.join("Cargo.toml")));
        for package in others.iter().flat_map(|workspace| &workspace.packages) {
            let found = LocalPackage::of(package);
            if found.folder == folder {
                open.extend(paths(package));
                local.push(found);
            }
        }
    }
    local
}

fn patched_folders(root: &Path) -> Vec<PathBuf> {
    let manifest = std::fs::read_to_string(root.join("Cargo.toml")).unwrap_or_default();
    let manifest: toml::Table = manifest.parse().unwrap_or_default();
    let registries = manifest.get("patch").and_then(toml::Value::as_table);
    let patches = registries
        .into_iter()
        .flatten()
        .filter_map(|(_, patches)| patches.as_table());
    Vec::from_iter(
        patches
            .flatten()
            .filter_map(|(_, patch)| Some(root.join(patch.get("path")?.as_str()?))),
    )
}

/// Returns `true` if the lock file has a further package without a source, such as one that cargo's configuration patches in.
fn has_other_local_package(root: &Path, known: &[LocalPackage]) -> bool {
    let lock_file = std::fs::read_to_string(root.join("Cargo.lock")).unwrap_or_default();
    let locked: LockFile = toml::from_str(&lock_file).unwrap_or_default();
    let mut local = locked
        .package
        .iter()
        .filter(|package| package.source.is_none());
    local.any(|package| known.iter().all(|it| it.name != package.name))
}
