//! The features of the members whose build scripts write files. Those files come from the user's build, which
//! unifies the features of all selected members. A suite is built alone, and with other features it would test a
//! mix that cargo never does.

use std::collections::BTreeSet;
use std::io;

use cargo_metadata::{Artifact, PackageId};

use super::{BuildError, BuiltSuite, scripts};
use crate::suite::instrumented::UsersBuild;
use crate::suite::{ModelWorkspace, Suite};

/// Returns `built`, or the result of `build` with further features, so that each such member has those of the
/// user's build.
///
/// # Errors
/// The second build fails, or a member's features still differ.
pub(super) fn unify(
    workspace: &ModelWorkspace,
    users_build: &UsersBuild,
    suite: &Suite,
    built: BuiltSuite,
    build: impl FnOnce(&Suite) -> Result<BuiltSuite, BuildError>,
) -> Result<BuiltSuite, BuildError> {
    let members = differing(workspace, users_build, &built)?;
    if members.is_empty() {
        return Ok(built);
    }

    let (package, mut unified) = (&suite.package, suite.clone());
    for (name, features) in members {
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
    let Some((name, _)) = differing(workspace, users_build, &built)?.pop() else {
        return Ok(built);
    };
    let problem = format!(
        "the build script of `{name}` has written its files for other features than the tests of `{package}` have; select one package at a time, as with `-p {package}`"
    );
    Err(io::Error::other(problem).into())
}

/// Returns the names of such members whose features differ in a suite, with those of the user's build.
fn differing<'a>(
    workspace: &ModelWorkspace,
    users_build: &'a UsersBuild,
    built: &BuiltSuite,
) -> io::Result<Vec<(&'a str, &'a [String])>> {
    let ordinary = users_build.artifacts()?.unwrap_or_default();
    let mut members = Vec::new();
    for (id, name) in &users_build.members {
        // In a mirror, the member has another id.
        if scripts::has_had_changes(&users_build.instrumented, name)
            && let Ok(member) = workspace.package(name)
            && let Some(wanted) = tested_features(ordinary, id)
        {
            let mut present = (built.libraries.iter())
                .filter(|artifact| artifact.package_id == member.id)
                .peekable();
            let is_ordinary = |ours: &Artifact| {
                (ordinary.iter())
                    .any(|users| users.package_id == *id && users.features == ours.features)
            };
            if present.peek().is_some() && !present.any(is_ordinary) {
                members.push((name.as_str(), wanted));
            }
        }
    }
    Ok(members)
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
