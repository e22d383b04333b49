//! The build that `cargo test` makes, beside the instrumented one.
//!
//! An instrumented build has its own target directory, where `CARGO_BIN_EXE_<name>` points. A test
//! that spells out `target/debug/<name>` needs the ordinary build as well. So does a test that never
//! passes, to tell whether it fails for the user too.

use std::collections::BTreeSet;
use std::io;
use std::path::PathBuf;
use std::process::{Command, Stdio};

use cargo_metadata::Target;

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
        let mut examined = BTreeSet::new();
        let mut built = BTreeSet::new();
        for test in tests {
            let package = &test.id.package;
            if examined.insert(&test.binary.executable)
                && self.may_be_needed(package, &test.binary)
                && built.insert(package)
            {
                self.build_test(test)?;
            }
        }
        Ok(())
    }

    /// Builds the binary of a test and the examples that it may start, and returns its path. Cargo's
    /// progress goes straight to stderr.
    ///
    /// # Errors
    /// Cargo cannot be started, or the build fails.
    pub fn build(&self, test: &FoundModel) -> io::Result<PathBuf> {
        let package = self.workspace.package(&test.id.package);
        if package.is_ok_and(|package| package.targets.iter().any(Target::is_example))
            && test.binary.starts_processes()
            && test.binary.users_artifacts().is_none()
        {
            // Plain `cargo test` builds these too. One that does not compile may be of no concern to the test.
            self.command(&["build"], "--examples")
                .args(
                    self.workspace
                        .flags
                        .profile
                        .is_none()
                        .then_some("--profile=test"),
                )
                .stdout(Stdio::null())
                .status()?;
        }
        self.build_test(test)
    }

    fn build_test(&self, test: &FoundModel) -> io::Result<PathBuf> {
        let package = self
            .workspace
            .package(&test.id.package)
            .map_err(io::Error::other)?;
        let binary = &test.binary;
        let artifacts = match binary.users_artifacts() {
            Some(artifacts) => artifacts.to_vec(),
            None => {
                let mut cargo =
                    self.command(&["test", "--no-run"], &test.target_filter().to_string());
                let built = Products::of(cargo.stderr(self.workspace.flags.stderr()))?;
                if !built.status.success() {
                    return Err(io::Error::other(format!(
                        "cargo ended with {}",
                        built.status
                    )));
                }
                built.artifacts
            }
        };
        let built = artifacts.into_iter().find(|artifact| {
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

    /// Returns `true` if `cargo test` builds programs before it runs this binary, which may start them.
    fn may_be_needed(&self, package: &str, binary: &TestBinary) -> bool {
        let package = self.workspace.package(package);
        binary.kind == TargetKind::Test
            && package.is_ok_and(|package| package.targets.iter().any(Target::is_bin))
            && binary.starts_processes()
    }

    /// Returns cargo's command for the targets of `filter`.
    fn command(&self, subcommand: &[&str], filter: &str) -> Command {
        let target = TestTarget {
            features: self.features.clone(),
            no_default_features: self.no_default_features,
            ..TestTarget::default()
        };
        let (folder, arguments) = self.workspace.ordinary_arguments(target, self.options);
        let mut command = cargo(&folder);
        command
            .args(subcommand)
            .arg(filter)
            .args(arguments)
            .stdin(Stdio::null());
        command
    }
}
