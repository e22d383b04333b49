//! The package of the recorder's canary (`canaries/recorder.rs`). It depends on the user's release of
//! tokio, but builds its own, because the user's may be built for a profile that the canary cannot link.

use std::io;
use std::path::Path;

use cargo_metadata::semver::Version;
use serde::Deserialize;

use super::RecordedBuild;
use crate::build::canary::Canary;
use crate::build::wrapper::patch_report::PatchReport;

const SOURCE: &str = include_str!("../../../canaries/recorder.rs");
const CRATES_IO: &str = "registry+https://github.com/rust-lang/crates.io-index";

#[derive(Default, Deserialize)]
pub(super) struct LockFile {
    pub(super) package: Vec<LockedPackage>,
}

#[derive(Deserialize)]
pub(super) struct LockedPackage {
    pub(super) name: String,
    version: Version,
    pub(super) source: Option<String>,
}

impl RecordedBuild {
    /// Writes the canary for the workspace at `root`, which has this lock file. Returns its release of
    /// tokio too, if one is recorded.
    ///
    /// # Errors
    /// A file cannot be written.
    pub fn canary(&self, root: &Path, lock_file: &str) -> io::Result<(Canary, Option<Version>)> {
        let locked: LockFile = toml::from_str(lock_file).unwrap_or_default();
        let tokio = locked.package.into_iter().rfind(|package| {
            package.name == "tokio" && package.version.major > 0 && self.is_recorded(package)
        });
        let Some(LockedPackage {
            version,
            source: Some(source),
            ..
        }) = tokio
        else {
            return Ok((Canary::write(&self.folder, (), SOURCE, "")?, None));
        };

        let tables = format!(
            "[features]\ndefault = ['tokio']\n[dependencies.tokio]\nversion = '={version}'\n\
             features = ['rt', 'sync']\noptional = true\n{}{}",
            source_keys(&source),
            overrides(root)?
        );
        let canary = Canary::write(&self.folder, &source, SOURCE, &tables)?;
        // Cargo keeps these versions, which are the ones that it has downloaded.
        std::fs::write(canary.folder().join("Cargo.lock"), lock_file)?;
        Ok((canary, Some(version)))
    }

    /// Returns `true` if a package was built, and each time with its patches.
    fn is_recorded(&self, package: &LockedPackage) -> bool {
        let reports: Vec<PatchReport> = PatchReport::all(&self.folder)
            .flatten()
            .filter(|report| report.package == package.name && report.version == package.version)
            .collect();
        !reports.is_empty() && reports.iter().all(|report| report.problem.is_none())
    }
}

/// Returns the workspace's tables `patch` and `replace`, which may concern tokio's dependencies.
fn overrides(root: &Path) -> io::Result<toml::Table> {
    let manifest = std::fs::read_to_string(root.join("Cargo.toml"))?;
    let mut tables: toml::Table = manifest.parse().map_err(io::Error::other)?;
    tables.retain(|name, _| matches!(name, "patch" | "replace"));
    make_paths_absolute(root, &mut tables);
    Ok(tables)
}

fn make_paths_absolute(root: &Path, table: &mut toml::Table) {
    for (key, value) in table {
        match value {
            toml::Value::Table(inner) => make_paths_absolute(root, inner),
            toml::Value::String(path) if key == "path" => {
                *path = root.join(&path).display().to_string()
            }
            _ => {}
        }
    }
}

/// Returns the keys of a dependency that select a source of a lock file.
fn source_keys(source: &str) -> toml::Table {
    let mut keys = toml::Table::new();
    if let Some(git) = source.strip_prefix("git+") {
        let address = git.split('#').next().unwrap_or(git);
        let (repository, query) = address.split_once('?').unwrap_or((address, ""));
        keys.insert("git".to_owned(), repository.into());
        if let Some((kind, name)) = query.split_once('=') {
            let name = percent_encoding::percent_decode_str(name).decode_utf8_lossy();
            keys.insert(kind.to_owned(), name.as_ref().into());
        }
    } else if source != CRATES_IO {
        let index = source.trim_start_matches("registry+");
        keys.insert("registry-index".to_owned(), index.into());
    }
    keys
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_locked_source_becomes_a_dependency() {
        let keys = |source| source_keys(source).to_string();
        assert_eq!(keys(CRATES_IO), "");
        assert_eq!(
            keys("git+file:///tokio?branch=fix%2Fone#1a2b"),
            "branch = \"fix/one\"\ngit = \"file:///tokio\"\n"
        );
        assert_eq!(
            keys("sparse+https://example.com/"),
            "registry-index = \"sparse+https://example.com/\"\n"
        );
    }
}
