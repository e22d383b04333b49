//! Fits the `[target]` of an audit that is not strict to a workspace that has moved, or has lost a
//! feature or package. The checks then tell whether their subjects are still there.

use std::path::{Path, PathBuf};

use interlock_claims::internal::{Build, Manifest};
use interlock_claims::{Method, TargetSource};
use interlock_source::LoadError;
use interlock_source::internal::{RealPath, discover};

use super::decide::{load, load_options};
use super::manifests::Loaded;
use super::tree_files::relative;
use crate::git::repository_root;
use crate::output::print_stderr;

/// The depth of directories to which a moved workspace is sought.
const DEPTH_MAX: usize = 3;

/// Updates the target of a manifest in memory, with a note for each change. A target that cannot be
/// loaded stays as it is, for the audit to report.
pub(super) fn follow_target(loaded: &mut Loaded, given: Option<&Path>) {
    let Ok(mut root) = loaded.root_or(given) else {
        return;
    };
    let note = |text: String| print_stderr(&format!("note: {}: {text}", loaded.file.display()));
    let manifest = &mut loaded.manifest;
    if given.is_none()
        && !root.is_file()
        && !root.join("Cargo.toml").exists()
        && let Ok(folder) = loaded.file.with_file_name(".").real_path()
        && let Some(found) = moved_workspace(manifest, &folder, &root)
    {
        let path = relative(&folder, &found);
        note(format!("the workspace has moved: write `path = {path:?}`"));
        (manifest.target.source, root) = (TargetSource::Path(path), found);
    }

    let Ok(project) = discover(&load_options(&Build::default(), &root)) else {
        return;
    };
    let is_gone = |name: &String| project.packages.iter().all(|package| package.name != *name);
    let mut lost = Vec::new();
    for build in &mut manifest.builds {
        if let Some(name) = build.packages.iter().find(|name| is_gone(name)) {
            note(format!("the package `{name}` is gone, so all are analysed"));
            build.packages.clear();
        }
        while let Some(name) = unknown_feature(build, &root) {
            note(format!("the feature `{name}` is gone, and is left out"));
            build.features.retain(|feature| *feature != name);
            lost.push(name);
        }
    }

    manifest.target.features.retain(|name| !lost.contains(name));
    for method in manifest
        .claims
        .iter_mut()
        .flat_map(|claim| &mut claim.methods)
    {
        if let Method::Test(test)
        | Method::OverlaidTest(test)
        | Method::RecordedTest(test)
        | Method::ExploredTest(test, _) = method
        {
            test.target.features.retain(|name| !lost.contains(name));
            test.target.package.take_if(|name| is_gone(name));
        }
    }
}

fn unknown_feature(build: &Build, root: &Path) -> Option<String> {
    build.features.first()?;
    match load(build, root).err()?.downcast_ref() {
        Some(LoadError::UnknownFeature(name)) if build.features.contains(name) => {
            Some(name.clone())
        }
        _ => None,
    }
}

/// Returns the only workspace that has the files of the manifest's old code. It is sought in the
/// repository of the manifest's `folder`, or else near its `former` place.
fn moved_workspace(manifest: &Manifest, folder: &Path, former: &Path) -> Option<PathBuf> {
    let nearest = || former.ancestors().find_map(|above| above.real_path().ok());
    let top = repository_root(folder)
        .map(Path::to_owned)
        .or_else(nearest)?;
    let bugs = manifest.claims.iter().flat_map(|claim| &claim.bugs);
    let edits = bugs
        .filter_map(|bug| bug.by.undo())
        .flat_map(|undo| &undo.edits);
    let files = Vec::from_iter(edits.flat_map(|edit| &edit.file));

    let mut found = workspaces(&top, DEPTH_MAX);
    if found.len() > 1 {
        found.retain(|root| files.iter().all(|file| root.join(file).exists()));
    }
    found.pop().filter(|_| found.is_empty())
}

/// Returns the topmost directories that have a `Cargo.toml`.
fn workspaces(folder: &Path, depth: usize) -> Vec<PathBuf> {
    if folder.join("Cargo.toml").is_file() {
        return vec![folder.to_owned()];
    }
    let entries = std::fs::read_dir(folder)
        .into_iter()
        .flatten()
        .flatten()
        .take_while(|_| depth > 0);
    let folders = entries.filter(|entry| {
        let name = entry.file_name();
        entry.file_type().is_ok_and(|kind| kind.is_dir())
            && name != "target"
            && !name.to_string_lossy().starts_with('.')
    });
    folders
        .flat_map(|entry| workspaces(&entry.path(), depth - 1))
        .collect()
}
