//! The record of the local packages whose steps would write other files than the user's build has made.
//!
//! The command gives the steps a *stamp* of each local package, which changes when that build runs the package's
//! script or gives it other features. A step then runs again, and compares its files anew.

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use super::Products;
use super::files::{digest, replace};
use crate::process::cargo_layout::script_output;
use crate::suite::instrumented::LocalPackage;

/// The start of the names of the variables with the stamps.
pub(super) const STAMP_PREFIX: &str = "INTERLOCK_STAMP_";

/// Returns the variable with a package's stamp, and its value.
pub(super) fn stamp_of(package: &LocalPackage, built: &Products) -> (String, String) {
    let artifacts = built
        .artifacts
        .iter()
        .filter(|artifact| artifact.package_id == package.id);
    // The hashes in the names cover the features of the dependencies too.
    let names = BTreeSet::from_iter(artifacts.flat_map(|artifact| &artifact.filenames));
    let scripts = built
        .scripts
        .iter()
        .filter(|script| script.package_id == package.id);
    let outputs =
        scripts.filter_map(|script| script_output(script.out_dir.as_ref()).metadata().ok());
    let last_run = outputs.filter_map(|output| output.modified().ok()).max();
    // Another choice of targets changes the names too, and must not repeat a long script.
    let stamp = if package.has_script {
        digest(last_run)
    } else {
        digest(names)
    };
    (stamp_variable(&package.name), stamp)
}

/// Returns the same in a step, if its package is local and the user's build is made.
pub(super) fn current_stamp() -> Option<(String, String)> {
    let variable = stamp_variable(&current_package());
    let value = std::env::var(&variable).ok()?;
    Some((variable, value))
}

/// Notes whether the files of this `step` differ, for these features of its package.
pub(super) fn note(
    folder: &Path,
    step: &str,
    features: &[String],
    differs: bool,
) -> io::Result<()> {
    let marker = markers(folder, &current_package(), features).join(step);
    match current_stamp() {
        Some(_) if differs => replace(&marker, b""),
        Some(_) if marker.exists() => fs::remove_file(marker),
        _ => Ok(()),
    }
}

/// Returns `true` if those of any step do.
pub(super) fn differ(folder: &Path, package: &str, features: &[String]) -> bool {
    fs::read_dir(markers(folder, package, features)).is_ok_and(|mut steps| steps.next().is_some())
}

/// Returns the directory with an empty file for each such step.
fn markers(folder: &Path, package: &str, features: &[String]) -> PathBuf {
    // A build script knows its features only in this spelling.
    let features = BTreeSet::from_iter(
        features
            .iter()
            .map(|name| name.to_uppercase().replace('-', "_")),
    );
    folder.join("differing").join(digest((package, features)))
}

fn stamp_variable(package: &str) -> String {
    format!("{STAMP_PREFIX}{}", digest(package))
}

fn current_package() -> String {
    std::env::var("CARGO_PKG_NAME").unwrap_or_default()
}
