//! The build that cargo would make without this command. In no other may a build script or macro change the
//! user's files (`private_step`).
//!
//! A command makes it at most once. With a local build script it comes first, because a script that writes only
//! what differs leaves no sign on a copy. Otherwise it waits until a step has had changes, or a test needs it.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::io;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::{Arc, Mutex, PoisonError};

use cargo_metadata::{Artifact, PackageId};

use super::wrapper::{FOLDER_VARIABLE, PROBE_VARIABLE, RUSTC};
use super::{Products, build_in, cargo, generated_files, private_step, scripts};
use crate::process::late_builds::{self, Steps};
use crate::suite::ModelWorkspace;
use crate::suite::cargo_flags::BuildOptions;
use crate::suite::instrumented::{LocalPackage, UsersBuild, UsersProducts};
use crate::suite::test_target::TestTarget;

/// The directory and the arguments of a call of cargo.
type CargoCall = (PathBuf, Vec<OsString>);

/// The builds that have succeeded in this command.
static MADE: Mutex<BTreeMap<CargoCall, Products>> = Mutex::new(BTreeMap::new());

impl UsersBuild {
    /// Plans the build with the features of `target`.
    pub(super) fn plan(
        workspace: &ModelWorkspace,
        local: Vec<LocalPackage>,
        target: TestTarget,
        options: BuildOptions,
    ) -> UsersBuild {
        let flags = &workspace.flags;
        let has_features =
            flags.all_features || !target.features.is_empty() || !flags.audited_features.is_empty();
        let (folder, chosen) = workspace.ordinary_arguments(target, options);
        let mut arguments = match flags.program {
            Some(_) => vec!["build".into()],
            None => vec!["test".into(), "--no-run".into()],
        };
        let filter = flags.test_name.iter().filter(|_| flags.program.is_none());
        arguments.extend(filter.map(Into::into));
        arguments.extend(chosen);
        let targets = flags.targets.iter().filter(|_| !flags.is_only_program);
        arguments.extend(targets.map(|target| target.to_string().into()));
        // The selected members lack the targets of a dependency.
        match flags.tests_a_dependency() {
            true => arguments.push("--tests".into()),
            false => arguments.extend(flags.checked_targets.iter().map(Into::into)),
        }
        UsersBuild {
            folder,
            arguments,
            flags: flags.clone(),
            instrumented: workspace.target.clone(),
            local,
            has_features,
            failure: Arc::default(),
            result: Arc::default(),
        }
    }

    /// Names the program of a `run` that cargo would refuse, as for a missing feature. Cargo then says why, whereas a build of
    /// all targets would skip the program and run the scripts. `wrapper` is this command.
    pub(super) fn name_refused_program(&mut self, wrapper: &Path) {
        let program = Vec::from_iter(
            self.flags
                .targets
                .iter()
                .map(|target| OsString::from(target.to_string())),
        );
        let folder = self.instrumented.join("probe");
        let begun = folder.join("begun");
        let mut probe = cargo(&self.folder);
        let mut arguments = self.arguments.clone();
        if let Some(at) = arguments.iter().position(|word| word == "--target-dir") {
            arguments.drain(at..at + 2);
        }
        probe.args(arguments).args(&program);
        probe
            .env(RUSTC.variable, wrapper)
            .env(FOLDER_VARIABLE, &folder)
            .env(PROBE_VARIABLE, &begun);
        build_in(&mut probe, &folder);
        // The wrapper fails at the first crate, so only its file tells.
        let _ = probe.stdin(Stdio::null()).output();
        if std::fs::remove_file(begun).is_err() {
            self.arguments.extend(program);
        }
    }

    /// Returns `true` if a script or macro may write outside the target directory.
    pub(crate) fn may_write_files(&self) -> bool {
        self.local.iter().any(|package| package.has_script)
            || private_step::have_had_changes(&self.instrumented)
    }

    /// Makes the build if the steps need it and it is not made yet, and then returns `true`.
    pub(super) fn make_if_due(&self) -> bool {
        let is_due = self.result.get().is_none() && self.may_write_files();
        if is_due {
            // The error is kept, and ends the next instrumented build.
            let _ = self.make();
        }
        is_due
    }

    /// Makes the build unless it is made, and returns its products.
    ///
    /// # Errors
    /// It has failed, now or before.
    pub(crate) fn make(&self) -> io::Result<&UsersProducts> {
        let result =
            (self.result).get_or_init(|| self.run_cargo().map_err(|error| error.to_string()));
        result
            .as_ref()
            .map_err(|error| io::Error::other(error.clone()))
    }

    /// Returns the products, if the build has been made.
    ///
    /// # Errors
    /// It has failed.
    pub(super) fn artifacts(&self) -> io::Result<Option<&[Artifact]>> {
        self.result
            .get()
            .map(|_| Ok(self.make()?.artifacts.as_slice()))
            .transpose()
    }

    fn run_cargo(&self) -> io::Result<UsersProducts> {
        let built = self.products(match self.may_write_files() {
            true => Steps::MayWrite,
            false => Steps::OnlyRead,
        })?;
        let has_run = |id: &PackageId| built.scripts.iter().any(|script| script.package_id == *id);
        let has_failed = !built.status.success();
        if has_failed {
            self.failure.get_or_init(|| built.stdout.clone());
        }
        if has_failed
            && !self
                .local
                .iter()
                .all(|package| !package.has_script || has_run(&package.id))
        {
            return Err(io::Error::other(
                "the ordinary build has failed before the end of your build scripts, whose files may be stale; `-p` leaves out other members",
            ));
        }
        // Only a command that stands for one of cargo's is concerned with all the targets that this builds.
        if has_failed && self.flags.typed.is_some() {
            return Err(io::Error::other(
                "the ordinary build has failed; to leave out a target, choose the others, as with `--tests`",
            ));
        }

        let mut runs = Vec::from_iter(built.scripts.iter().filter_map(|script| {
            let package = self
                .local
                .iter()
                .find(|package| package.id == script.package_id)?;
            Some((package.folder.clone(), script.out_dir.clone().into()))
        }));
        runs.sort();
        scripts::note_ordinary_runs(&self.instrumented, &runs)?;
        Ok(UsersProducts {
            stamps: self
                .local
                .iter()
                .map(|package| generated_files::stamp_of(package, &built))
                .collect(),
            artifacts: built.artifacts,
            has_failed,
        })
    }

    fn products(&self, steps: Steps) -> io::Result<Products> {
        let mut cargo = cargo(&self.folder);
        if self.arguments.iter().any(|word| word == "--doc") {
            // Cargo has no `--no-run` for doctests. So rustdoc ends before it expands any macro.
            cargo.env("CARGO_ENCODED_RUSTDOCFLAGS", "--version");
        }
        late_builds::note_private_build(&self.instrumented);
        // An audit plans the same build for each of its trials. A script that is always due would run each time.
        let call = (self.folder.clone(), self.arguments.clone());
        let made = || MADE.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(products) = made().get(&call) {
            return Ok(products.clone());
        }
        let products = Products::of_ordinary(cargo.args(&self.arguments), steps, &self.flags)?;
        if products.status.success() && late_builds::is_one_command() {
            made().insert(call, products.clone());
        }
        Ok(products)
    }
}

impl ModelWorkspace {
    /// Makes the user's build for `target`. A private build does not keep the files of its scripts and macros.
    ///
    /// # Errors
    /// Cargo cannot be started. A failure is left to that private build.
    #[doc(hidden)]
    pub fn make_users_build(&self, target: &TestTarget, options: BuildOptions) -> io::Result<()> {
        let mut narrowed = self.clone();
        narrowed.flags = self.flags_for(target);
        UsersBuild::plan(&narrowed, Vec::new(), target.clone(), options)
            .products(Steps::MayWrite)?;
        Ok(())
    }
}
