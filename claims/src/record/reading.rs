//! The inputs of an audit besides its manifest: source files, builds, the user's library models,
//! and skipped crates.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use interlock_source::Workspace;
use interlock_source::internal::RealPath;

use crate::base::digests::sha256;
use crate::internal::Build;

/// A record of everything that the audit read from the target.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Reading {
    /// SHA-256 over the names and contents of the source files, the Cargo manifests and the user's
    /// library models.
    pub digest: String,
    /// The builds in which the claims were decided.
    pub builds: Vec<Build>,
    /// The library models that the target defines, each as its crate name and location.
    pub models: Vec<String>,
    /// Path dependencies that were not read, because they are missing or not part of the build.
    pub unread_dependencies: Vec<String>,
    /// Differences between the working tree and its commit, or the manifest's commit. Filled in by
    /// the caller.
    pub differences: Vec<String>,
}

impl Reading {
    pub(crate) fn of(builds: &[Build], workspaces: &[&Workspace]) -> Reading {
        let first = workspaces[0];
        let files = workspaces.iter().flat_map(|workspace| workspace.files());
        let mut digests: BTreeMap<String, String> = files
            .map(|file| (file.path.clone(), sha256(file.text())))
            .collect();

        let folders: BTreeSet<String> = first
            .packages()
            .into_iter()
            .map(|(_, folder)| folder)
            .chain([String::new()])
            .collect();
        let members: BTreeSet<PathBuf> = folders
            .iter()
            .filter_map(|folder| first.root().join(folder).real_path().ok())
            .collect();
        let mut unread = BTreeSet::new();
        for name in &folders {
            let folder = first.root().join(name);
            // A workspace built from in-memory text has no `Cargo.toml`.
            let Ok(text) = std::fs::read_to_string(folder.join("Cargo.toml")) else {
                continue;
            };
            digests.insert(format!("{name}/Cargo.toml"), sha256(&text));
            let is_member = |path: &Path| {
                folder
                    .join(path)
                    .real_path()
                    .is_ok_and(|path| members.contains(&path))
            };
            add_path_dependencies(&text.parse().unwrap_or_default(), &is_member, &mut unread);
        }

        let mut models = Vec::new();
        for model in first.user_models() {
            let file = Path::new(&model.file);
            let place = format!(
                "`{}` at {}:{}",
                model.krate,
                file.strip_prefix(first.root())
                    .unwrap_or(file)
                    .to_string_lossy()
                    .replace(std::path::MAIN_SEPARATOR, "/"),
                model.line
            );
            digests.insert(place.clone(), sha256(&model.text));
            models.push(place);
        }

        let lines: Vec<String> = digests
            .iter()
            .map(|(name, digest)| format!("{digest}  {name}\n"))
            .collect();
        let (builds, unread_dependencies) = (
            builds.iter().take(workspaces.len()).cloned().collect(),
            unread.into_iter().collect(),
        );
        Reading {
            digest: sha256(&lines.concat()),
            builds,
            models,
            unread_dependencies,
            differences: Vec::new(),
        }
    }
}

/// Collects the unread path dependencies from every `[dependencies]` table, including those under
/// `[workspace]` and `[target]`.
fn add_path_dependencies(
    table: &toml::Table,
    is_member: &dyn Fn(&Path) -> bool,
    into: &mut BTreeSet<String>,
) {
    for (key, inner) in table
        .iter()
        .filter_map(|(key, value)| Some((key, value.as_table()?)))
    {
        if key != "dependencies" {
            add_path_dependencies(inner, is_member, into);
            continue;
        }
        let paths = inner
            .iter()
            .filter_map(|(name, entry)| Some((name, entry.get("path")?.as_str()?)));
        into.extend(
            paths
                .filter(|(_, path)| !is_member(Path::new(path)))
                .map(|(name, _)| name.clone()),
        );
    }
}
