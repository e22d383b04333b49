//! A target directory in which a workspace and its copies share the builds of their dependencies.
//!
//! Cargo names the files of a package after its path within the workspace, and judges them by their
//! times. So the original would take a copy's newer binary, with its bug, for its own. The profile is
//! part of that name too, so a copy builds its own packages with an unusual number of codegen units.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::process::Command;

use toml::{Table, Value};

use crate::build::{build_in, cargo};
use crate::suite::ModelWorkspace;
use crate::suite::cargo_flags::BuildOptions;

/// The number of codegen units from which copies count down. Cargo's default is 256.
const N_CODEGEN_UNITS: u32 = 242;

/// The use that one tree makes of a shared target directory.
#[derive(Clone, Debug)]
pub struct SharedFolder {
    /// The directory.
    pub path: PathBuf,
    /// The arguments of cargo that keep the tree's own packages apart.
    pub arguments: Vec<String>,
    /// 0 for the original, 1 for a copy, and 2 for a copy of that.
    depth: u32,
}

impl SharedFolder {
    /// Returns the tool's directory in the user's workspace.
    #[must_use]
    pub fn of(workspace: &ModelWorkspace) -> SharedFolder {
        SharedFolder {
            path: workspace.target.clone(),
            arguments: Vec::new(),
            depth: 0,
        }
    }

    /// Returns the directory for a copy of this tree. If the copy's packages are not known, it
    /// shares nothing and keeps its own target directory.
    #[must_use]
    pub fn for_copy(&self, copy: &ModelWorkspace, options: BuildOptions) -> SharedFolder {
        let depth = self.depth + 1;
        let Some(packages) = packages_by_path(copy, options) else {
            return SharedFolder {
                depth,
                ..SharedFolder::of(copy)
            };
        };
        let profile = copy.flags.profile.as_deref().unwrap_or("test");
        let n_units = N_CODEGEN_UNITS - depth;
        let setting =
            |name| format!("--config=profile.{profile}.package.\"{name}\".codegen-units={n_units}");
        SharedFolder {
            path: self.path.clone(),
            arguments: packages.iter().map(setting).collect(),
            depth,
        }
    }

    /// Returns `true` if the tree is a copy.
    #[must_use]
    pub fn is_for_copy(&self) -> bool {
        self.depth > 0
    }

    /// Returns `cargo test` for an ordinary build of the tree.
    #[must_use]
    pub fn cargo_test(&self, workspace: &ModelWorkspace) -> Command {
        let mut command = cargo(&workspace.root);
        command.arg("test").args(&self.arguments);
        build_in(&mut command, &self.path.join("tests"));
        command
    }
}

/// Returns the members of a copy, and the patches and excluded packages that its lock file names.
fn packages_by_path(copy: &ModelWorkspace, options: BuildOptions) -> Option<BTreeSet<String>> {
    let file = copy.root.join("Cargo.lock");
    if !file.exists() {
        let mut command = cargo(&copy.root);
        command
            .args(["update", "--workspace"])
            .args(options.offline.then_some("--offline"));
        command.output().ok()?;
    }
    let lock: Table = std::fs::read_to_string(file).ok()?.parse().ok()?;
    let mut names = BTreeSet::from_iter(copy.packages.iter().map(|member| member.name.to_string()));
    for package in lock.get("package")?.as_array()? {
        if package.get("source").is_none() {
            names.insert(package.get("name").and_then(Value::as_str)?.to_owned());
        }
    }
    Some(names)
}
