//! The build that `cargo test` makes, beside the instrumented one.
//!
//! An instrumented build has its own target directory, where `CARGO_BIN_EXE_<name>` points. A test
//! that spells out `target/debug/<name>` needs the ordinary build as well. So does a test that never
//! passes, to tell whether it fails for the user too.

use std::collections::BTreeSet;
use std::io;
use std::path::PathBuf;

use cargo_metadata::{Artifact, CrateType, Target};

use crate::build::{Products, TestBinary, cargo};
use crate::discover::FoundModel;
use crate::process::cargo_layout;
use crate::process::late_builds::Steps;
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
    /// Builds the programs and libraries that these tests may start or load, for each package once.
    ///
    /// # Errors
    /// Cargo cannot be started, or the build fails.
    pub fn build_programs(&self, tests: &[FoundModel]) -> io::Result<()> {
        // Their files may be stale. Any test may load a library.
        let (has_program, has_library) =
            (self.has_built(program_files), self.has_built(library_files));
        let mut examined = BTreeSet::new();
        let mut built = BTreeSet::new();
        for test in tests {
            let package = &test.id.package;
            let may_start_program = || {
                (has_program || self.comes_with_programs(package, &test.binary))
                    && test.binary.starts_processes()
            };
            if examined.insert(&test.binary.executable)
                && (has_library || may_start_program())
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
            && !users_build.flags.tests_a_dependency()
            && (self.workspace.flags.typed.is_some() || test.binary.users_artifacts().is_some())
        {
            let built = users_build.make()?;
            if built.has_failed {
                return Err(io::Error::other("the ordinary build has failed"));
            }
            return Ok(built.artifacts.clone());
        }
        let target = TestTarget {
            features: self.features.clone(),
            no_default_features: self.no_default_features,
            ..TestTarget::default()
        };
        let (folder, arguments) = self.workspace.ordinary_arguments(target, self.options);
        let mut cargo = self.workspace.launched(cargo(&folder));
        cargo
            .args(["test", "--no-run", &test.target_filter().to_string()])
            .args(arguments)
            .stderr(self.workspace.flags.stderr());
        let is_real = self.workspace.private_cargo.is_none() && !self.workspace.flags.is_copy;
        let built = match is_real {
            true => Products::of_ordinary(&cargo, Steps::MayWrite, &self.workspace.flags)?,
            false => Products::of(&mut cargo)?,
        };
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

    /// Returns `true` if an earlier build has left one of the `files` of any member's target, for any profile.
    fn has_built(&self, files: fn(&Target) -> Vec<String>) -> bool {
        let intermediates = self.workspace.target.with_file_name("");
        let builds = [self.workspace.cargo_target.clone(), intermediates].map(|mut folder| {
            folder.extend(&self.workspace.flags.target);
            folder
        });
        let targets = (self.workspace.packages.iter()).flat_map(|package| &package.targets);
        let names = Vec::from_iter(targets.flat_map(files));
        let profiles = builds
            .iter()
            .flat_map(std::fs::read_dir)
            .flatten()
            .flatten();
        let mut folders = profiles.map(|it| it.path()).flat_map(|profile| {
            let shared = ["", "deps", "examples"].map(|name| profile.join(name));
            let packages = self.workspace.packages.iter();
            let own =
                packages.flat_map(move |package| cargo_layout::out_dirs(&profile, &package.name));
            shared.into_iter().chain(own)
        });
        folders.any(|folder| names.iter().any(|name| folder.join(name).is_file()))
    }
}

/// Returns the name of a target's file, if that is a program.
fn program_files(target: &Target) -> Vec<String> {
    Vec::from_iter((target.is_bin() || target.is_example()).then(|| target.name.clone()))
}

/// Returns the names of a target's libraries that are not linked by cargo alone.
fn library_files(target: &Target) -> Vec<String> {
    let extensions = target.crate_types.iter().filter_map(|kind| match kind {
        CrateType::CDyLib | CrateType::DyLib => Some("so"),
        CrateType::StaticLib => Some("a"),
        _ => None,
    });
    let name = target.name.replace('-', "_");
    Vec::from_iter(extensions.map(|extension| format!("lib{name}.{extension}")))
}
