//! The build that `cargo test` makes, beside the instrumented one.
//!
//! An instrumented build has its own target directory, where `CARGO_BIN_EXE_<name>` points. A test
//! that spells out `target/debug/<name>` needs the ordinary build as well. So does a test that never
//! passes, to tell whether it fails for the user too.

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};

use cargo_metadata::{Artifact, Target};

use crate::build::{Products, TestBinary, cargo};
use crate::discover::FoundModel;
use crate::suite::ModelWorkspace;
use crate::suite::cargo_flags::BuildOptions;
use crate::suite::target_filter::TargetKind;
use crate::suite::test_target::TestTarget;

/// The build that `cargo test` makes with the user's arguments.
#[derive(Clone, Debug)]
pub struct OrdinaryBuild<'a> {
    /// The user's workspace, not a mirror of it.
    pub workspace: &'a ModelWorkspace,
    /// `--features`.
    pub features: Vec<String>,
    /// `--no-default-features`.
    pub no_default_features: bool,
    /// The other options of cargo.
    pub options: BuildOptions,
}

impl OrdinaryBuild<'_> {
    /// Builds the programs that these tests may start, for each package once.
    ///
    /// # Errors
    /// Cargo cannot be started, or the build fails.
    pub fn build_programs(&self, tests: &[FoundModel]) -> io::Result<()> {
        let may_be_stale = self.has_built_program();
        let mut examined = BTreeSet::new();
        let mut built = BTreeSet::new();
        for test in tests {
            let package = &test.id.package;
            if examined.insert(&test.binary.executable)
                && (may_be_stale || self.comes_with_programs(package, &test.binary))
                && test.binary.starts_processes()
                && built.insert(package)
            {
                self.artifacts_for(test)?;
            }
        }
        Ok(())
    }

    /// Builds the binary of a test, and returns its path. Cargo's progress goes straight to stderr.
    ///
    /// # Errors
    /// Cargo cannot be started, or the build fails.
    pub fn build(&self, test: &FoundModel) -> io::Result<PathBuf> {
        let package = self
            .workspace
            .package(&test.id.package)
            .map_err(io::Error::other)?;
        let binary = &test.binary;
        let built = self.artifacts_for(test)?.into_iter().find(|artifact| {
            artifact.profile.test
                && artifact.package_id == package.id
                && artifact.target.name == binary.name
                && TargetKind::of(&artifact.target) == binary.kind
        });
        let executable = built.and_then(|artifact| artifact.executable);
        executable
            .map(PathBuf::from)
            .ok_or_else(|| io::Error::other("cargo has built no such test"))
    }

    /// Makes the user's own build. A command that stands for none of cargo's builds only the test's target.
    fn artifacts_for(&self, test: &FoundModel) -> io::Result<Vec<Artifact>> {
        if let Some(users_build) = &test.binary.users_build
            && (self.workspace.flags.typed.is_some() || test.binary.users_artifacts().is_some())
        {
            return Ok(users_build.make()?.to_vec());
        }
        let target = TestTarget {
            features: self.features.clone(),
            no_default_features: self.no_default_features,
            ..TestTarget::default()
        };
        let (folder, arguments) = self.workspace.ordinary_arguments(target, self.options);
        let built = Products::of(
            cargo(&folder)
                .args(["test", "--no-run", &test.target_filter().to_string()])
                .args(arguments)
                .stderr(self.workspace.flags.stderr()),
        )?;
        match built.status.success() {
            true => Ok(built.artifacts),
            false => Err(io::Error::other(format!(
                "cargo ended with {}",
                built.status
            ))),
        }
    }

    /// Returns `true` if `cargo test` builds the programs of this binary's own package before it.
    fn comes_with_programs(&self, package: &str, binary: &TestBinary) -> bool {
        let package = self.workspace.package(package);
        binary.kind == TargetKind::Test
            && package.is_ok_and(|package| package.targets.iter().any(Target::is_bin))
    }

    /// Returns `true` if an earlier build has left a program or example of any member, for any profile.
    fn has_built_program(&self) -> bool {
        let mut builds = self.workspace.target.with_file_name("");
        builds.extend(&self.workspace.flags.target);
        let targets = (self.workspace.packages.iter()).flat_map(|package| &package.targets);
        let programs = Vec::from_iter(targets.filter_map(|target| {
            let folder = if target.is_example() { "examples" } else { "" };
            (target.is_bin() || target.is_example()).then(|| Path::new(folder).join(&target.name))
        }));
        let mut profiles = std::fs::read_dir(builds).into_iter().flatten().flatten();
        profiles.any(|profile| {
            programs
                .iter()
                .any(|name| profile.path().join(name).is_file())
        })
    }
}
