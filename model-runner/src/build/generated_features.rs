//! The features of the packages whose scripts or macros write files. Those files come from the user's build, which
//! unifies the features of all selected members. If a suite is built alone, with other features it would test a
//! mix that cargo never does.

use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;

use cargo_metadata::camino::Utf8Path;
use cargo_metadata::{Artifact, Package};
use interlock_source::internal::RealPath;

use super::{BuildError, BuiltSuite, generated_files, mirror};
use crate::stand_ins::is_macro;
use crate::suite::instrumented::{LocalPackage, UsersBuild};
use crate::suite::{ModelWorkspace, Suite};

/// Returns `built`, unless its steps would write other files than the real ones. Then it calls `build` for the
/// suite together with all the members that the user has selected.
///
/// # Errors
/// That build fails, or a package with other files still has other features.
pub(super) fn unify(
    workspace: &ModelWorkspace,
    users_build: &UsersBuild,
    suite: &Suite,
    mut built: BuiltSuite,
    build: impl FnOnce(&ModelWorkspace, &Suite) -> Result<BuiltSuite, BuildError>,
) -> Result<BuiltSuite, BuildError> {
    let Some(ordinary) = users_build.artifacts()? else {
        return Ok(built);
    };
    let mut others = selected_members(workspace, ordinary);
    others.retain(|(member, _)| member.name != suite.package);
    if !workspace.flags.builds_together
        && !others.is_empty()
        && !differing(users_build, &built).is_empty()
    {
        let (mut together, mut unified) = (workspace.clone(), suite.clone());
        for (member, features) in others {
            together
                .flags
                .passed_on
                .push(format!("--package={}", member.id.repr));
            let named = features
                .iter()
                .map(|feature| format!("{}?/{feature}", member.name));
            // Cargo also applies them to a build dependency of that name.
            unified
                .features
                .extend(named.filter(|_| users_build.has_features));
        }
        built = build(&together, &unified)?;
    }

    // A program cannot be built together with other members, and the suite of a member that the user has not
    // selected may turn further features on.
    let has_other_dependencies =
        workspace.flags.program.is_some() && has_other_features(&built.libraries, ordinary);
    for (package, ours) in differing(users_build, &built) {
        let is_same =
            |users: &Artifact| users.package_id == package.id && users.features == ours.features;
        if has_other_dependencies || !ordinary.iter().any(is_same) {
            let (name, explored) = (&package.name, &suite.package);
            let problem = format!(
                "the build of `{name}` writes other files for `{explored}` alone than in the ordinary build; select one package at a time, as with `-p {explored}`"
            );
            return Err(io::Error::other(problem).into());
        }
    }
    Ok(built)
}

/// Returns `true` if a package is in both builds, with other features.
fn has_other_features(libraries: &[Artifact], ordinary: &[Artifact]) -> bool {
    libraries.iter().any(|ours| {
        let mut users = ordinary
            .iter()
            .filter(|users| users.package_id == ours.package_id)
            .peekable();
        users.peek().is_some() && users.all(|users| users.features != ours.features)
    })
}

/// Returns the members that the user's build has selected, with the features of their tests.
fn selected_members<'a>(
    workspace: &'a ModelWorkspace,
    ordinary: &'a [Artifact],
) -> Vec<(&'a Package, &'a [String])> {
    let tests = ordinary.iter().filter(|artifact| artifact.profile.test);
    let features = BTreeMap::from_iter(
        tests.map(|test| (real_folder(&test.manifest_path), test.features.as_slice())),
    );
    // The tests of a macro are built for the host, where cargo might run them.
    let members = workspace.packages.iter().filter(|member| !is_macro(member));
    Vec::from_iter(members.filter_map(|member| {
        // With `--test NAME`, a member may be selected and have no test.
        let is_selected = workspace.flags.program.is_none()
            && workspace.overlaid.contains_key(member.name.as_str());
        let tested = features.get(&real_folder(&member.manifest_path)).copied();
        Some((member, tested.or(is_selected.then_some(&[]))?))
    }))
}

/// Returns the products of a suite whose steps would write other files, with their packages.
fn differing<'a>(
    users_build: &'a UsersBuild,
    built: &'a BuiltSuite,
) -> Vec<(&'a LocalPackage, &'a Artifact)> {
    let products = built.libraries.iter().chain(&built.programs);
    Vec::from_iter(products.filter_map(|artifact| {
        let folder = real_folder(&artifact.manifest_path);
        let package = users_build
            .local
            .iter()
            .find(|package| package.folder == folder)?;
        generated_files::differ(&users_build.instrumented, &package.name, &artifact.features)
            .then_some((package, artifact))
    }))
}

/// Returns the directory of a manifest, also if that is mirrored.
fn real_folder(manifest: &Utf8Path) -> PathBuf {
    let folder = manifest.as_std_path().with_file_name("");
    let original = mirror::original(&folder).unwrap_or(folder);
    original.real_path().unwrap_or(original)
}
