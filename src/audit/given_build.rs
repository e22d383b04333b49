//! Applies the command line's flags of cargo to the builds of an audit.

use std::path::Path;

use anyhow::Context;
use interlock_claims::internal::Build;
use interlock_model_runner::internal::CargoFlags;
use interlock_source::internal::discover;

use super::decide::load_options;
use crate::args::{CargoArgs, PackageArgs};

/// Returns the build that the command line asks for, without its packages.
pub(super) fn given_build(cargo: &CargoArgs, cfgs: &[String]) -> Build {
    let mut build = Build::default();
    extend_build(&mut build, cargo, cfgs);
    build
}

/// Adds features and cfgs to a build, and replaces its profile.
pub(super) fn extend_build(build: &mut Build, cargo: &CargoArgs, cfgs: &[String]) {
    build.features.extend(cargo.feature_names());
    build.cfgs.extend_from_slice(cfgs);
    build.no_default_features |= cargo.no_default_features;
    build.all_features |= cargo.all_features;
    if let Some(profile) = &cargo.profile {
        build.profile = Some(profile.clone());
    }
}

/// Replaces the packages of a build of the workspace in `root`, if the command line selects any.
pub(super) fn select_packages(
    build: &mut Build,
    selection: &PackageArgs,
    root: &Path,
) -> anyhow::Result<()> {
    if selection.narrows() {
        build.packages = members(selection, root)?;
    } else if selection.whole_workspace {
        build.packages.clear();
    }
    Ok(())
}

/// Returns the flags for the models and tests of an audit whose first build is `build`.
pub(super) fn cargo_flags(
    build: &Build,
    selection: &PackageArgs,
    root: &Path,
) -> anyhow::Result<CargoFlags> {
    Ok(CargoFlags {
        packages: match *selection == PackageArgs::default() {
            true => Vec::new(),
            false => members(selection, root)?,
        },
        audits_workspace: build.builds_workspace,
        audited_packages: build.packages.clone(),
        audited_features: build.features.clone(),
        all_features: build.all_features,
        profile: build.profile.clone(),
        ..CargoFlags::default()
    })
}

fn members(selection: &PackageArgs, root: &Path) -> anyhow::Result<Vec<String>> {
    let project = discover(&load_options(&Build::default(), root));
    Ok(selection.members(&project.context("failed to load the audited workspace")?)?)
}
