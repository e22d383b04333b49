//! The features of the members whose build scripts write files. Those files come from the user's build, which
//! unifies the features of all selected members. A suite is built alone, and with other features it would test a
//! mix that cargo never does.

use std::collections::BTreeSet;
use std::io;

use cargo_metadata::{Artifact, PackageId};

use super::scripts;
use crate::suite::instrumented::UsersBuild;
use crate::suite::{ModelWorkspace, Suite};

/// Returns the values of `--features` that a suite lacks. `built` are its libraries and scripts.
///
/// # Errors
/// Cargo cannot turn them on without others.
pub(super) fn missing(
    workspace: &ModelWorkspace,
    users_build: &UsersBuild,
    suite: &Suite,
    built: &[Artifact],
) -> io::Result<Vec<String>> {
    let package = &suite.package;
    let ordinary = users_build.artifacts()?.unwrap_or_default();
    let mut missing = Vec::new();
    for (id, name) in &users_build.members {
        // In a mirror, the member has another id.
        let (Ok(member), Some(wanted)) = (workspace.package(name), tested_features(ordinary, id))
        else {
            continue;
        };
        let present = Vec::from_iter(
            built
                .iter()
                .filter(|artifact| artifact.package_id == member.id),
        );
        if !scripts::has_had_changes(&users_build.instrumented, name)
            || present.iter().any(|artifact| artifact.features == wanted)
        {
            continue;
        }

        let owner = if name == package {
            String::new()
        } else {
            format!("{name}?/")
        };
        let is_absent = |feature: &&String| {
            present
                .iter()
                .any(|artifact| !artifact.features.contains(feature))
        };
        let absent = Vec::from_iter(
            wanted
                .iter()
                .filter(is_absent)
                .map(|feature| format!("{owner}{feature}")),
        );
        // An indirect dependency must be selected for that, which turns on its default features.
        let lacks_defaults = member.features.contains_key("default")
            && !wanted.iter().any(|feature| feature == "default");
        if lacks_defaults
            && !suite.no_default_features
            && workspace.feature_owners(package, &absent).next().is_some()
        {
            return Err(io::Error::other(format!(
                "the build script of `{name}` has written its files for features that `{package}` alone does not use; select one package at a time, as with `-p {package}`"
            )));
        }
        missing.extend(absent);
    }
    Ok(missing)
}

/// Returns the features that a package has in the tests of a build. As a dependency of a script or macro it may
/// have others too. Then only its own tests tell them apart, and its files belong to neither set.
fn tested_features<'a>(artifacts: &'a [Artifact], id: &PackageId) -> Option<&'a [String]> {
    let of_package = || {
        artifacts
            .iter()
            .filter(|artifact| artifact.package_id == *id)
    };
    if let Some(test) = of_package().find(|artifact| artifact.profile.test) {
        return Some(&test.features);
    }
    let mut sets = BTreeSet::from_iter(of_package().map(|artifact| artifact.features.as_slice()));
    sets.pop_first().filter(|_| sets.is_empty())
}
