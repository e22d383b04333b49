//! The features of the packages whose scripts or macros write files. Those files come from the user's build, which
//! unifies the features of all selected members. A suite is built alone, and with other features it would test a
//! mix that cargo never does.

use std::io;
use std::path::PathBuf;

use cargo_metadata::Artifact;
use interlock_source::internal::RealPath;

use super::{BuildError, BuiltSuite, generated_files, mirror};
use crate::suite::instrumented::UsersBuild;
use crate::suite::{ModelWorkspace, Suite};

/// Returns `built`, or the result of `build` with further features, so that each such package has those of the
/// user's build.
///
/// # Errors
/// The second build fails, or a package's features still differ.
pub(super) fn unify(
    workspace: &ModelWorkspace,
    users_build: &UsersBuild,
    suite: &Suite,
    built: BuiltSuite,
    build: impl FnOnce(&Suite) -> Result<BuiltSuite, BuildError>,
) -> Result<BuiltSuite, BuildError> {
    let packages = differing(users_build, &built, &[])?;
    if packages.is_empty() {
        return Ok(built);
    }

    let names = Vec::from_iter(packages.iter().map(|(name, _)| *name));
    let (package, mut unified) = (&suite.package, suite.clone());
    for (name, features) in packages
        .into_iter()
        .filter(|(name, _)| workspace.package(name).is_ok())
    {
        let owner = if name == package {
            String::new()
        } else {
            format!("{name}?/")
        };
        unified
            .features
            .extend(features.iter().map(|feature| format!("{owner}{feature}")));
    }
    let built = build(&unified)?;

    // Cargo can turn no feature off, and gives an indirect dependency its default ones too.
    // Only a member can be selected.
    let Some((name, _)) = differing(users_build, &built, &names)?.pop() else {
        return Ok(built);
    };
    let problem = format!(
        "the build of `{name}` writes other files for the tests of `{package}` than in the ordinary build; select one package at a time, as with `-p {package}`"
    );
    Err(io::Error::other(problem).into())
}

/// Returns the names of such packages whose features differ in a suite, with those of the user's build. The
/// `unified` packages must have just those, even if their files are now the same.
fn differing<'a>(
    users_build: &'a UsersBuild,
    built: &BuiltSuite,
    unified: &[&str],
) -> io::Result<Vec<(&'a str, &'a [String])>> {
    let Some(ordinary) = users_build.artifacts()? else {
        return Ok(Vec::new());
    };
    let products = built.libraries.iter().chain(&built.programs);
    let products = Vec::from_iter(products.map(|artifact| (real_folder(artifact), artifact)));

    let mut packages = Vec::new();
    for package in &users_build.local {
        let differs = |artifact: &&Artifact| {
            unified.contains(&package.name.as_str())
                || generated_files::differ(
                    &users_build.instrumented,
                    &package.name,
                    &artifact.features,
                )
        };
        let mut present = products
            .iter()
            .filter(|(folder, _)| *folder == package.folder)
            .map(|(_, artifact)| *artifact)
            .filter(differs);
        let users = Vec::from_iter(
            ordinary
                .iter()
                .filter(|artifact| artifact.package_id == package.id),
        );
        if present.any(|ours| {
            users
                .iter()
                .all(|artifact| artifact.features != ours.features)
        }) {
            // As a dependency of a script or macro it may have other features, which only its tests tell apart.
            let is_only_set = users
                .windows(2)
                .all(|pair| pair[0].features == pair[1].features);
            let tested = users
                .iter()
                .find(|artifact| artifact.profile.test || is_only_set);
            packages.push((
                package.name.as_str(),
                tested.map_or(&[][..], |artifact| &artifact.features),
            ));
        }
    }
    Ok(packages)
}

/// Returns the directory of a product's package, also if that is mirrored.
fn real_folder(artifact: &Artifact) -> PathBuf {
    let folder = artifact.manifest_path.as_std_path().with_file_name("");
    let original = mirror::original(&folder).unwrap_or(folder);
    original.real_path().unwrap_or(original)
}
