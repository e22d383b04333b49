//! The packages of this project that a user's crate needs to run under the model checker. They are
//! embedded in the command and unpacked into the generated workspace (the overlay).

use std::path::Path;

use toml::{Table, Value};

use super::OverlayError;

/// The directory of the library's packages, relative to the overlay.
const FOLDER: &str = "library";
/// The directory of the replacement crates, relative to the overlay.
pub(super) const SHIMS: &str = "library/loom-models/overlay";
/// The library packages that are members of the overlay's workspace.
const MEMBERS: [&str; 6] = [
    "sync",
    "loom-models",
    "loom-models/overlay/parking_lot",
    "loom-models/overlay/std",
    "loom-models/overlay/test",
    "loom-models/overlay/tokio",
];

/// The library sources embedded in the command: paths relative to this project's workspace, with
/// their contents.
#[derive(Clone, Debug, Default)]
pub struct OverlayLibrary {
    /// The files of the packages `sync` and `loom-models`.
    pub files: Vec<(String, Vec<u8>)>,
    /// The workspace manifest of this project.
    pub manifest: String,
}

impl OverlayLibrary {
    /// Writes the packages into the overlay's directory.
    pub(super) fn unpack(&self, overlay: &Path) -> Result<(), OverlayError> {
        for (path, bytes) in &self.files {
            let target = overlay.join(FOLDER).join(path);
            match path.ends_with("Cargo.toml") {
                true => super::write(&target, without_tests(path, bytes)?.as_bytes())?,
                false => super::write(&target, bytes)?,
            }
        }
        Ok(())
    }

    /// Builds the manifest of the generated workspace. Its members are this project's support
    /// packages and the user's `members`. It also has the settings that the support packages
    /// inherit, and `patches`.
    pub(super) fn workspace(
        &self,
        members: &[String],
        patches: Table,
    ) -> Result<String, OverlayError> {
        let ours: Table = self
            .manifest
            .parse()
            .map_err(|error| unreadable("Cargo.toml", &error))?;
        let mut workspace = ours
            .get("workspace")
            .and_then(Value::as_table)
            .cloned()
            .unwrap_or_default();
        let own = MEMBERS.iter().map(|member| format!("{FOLDER}/{member}"));
        workspace.insert(
            "members".to_owned(),
            Value::from(own.chain(members.iter().cloned()).collect::<Vec<_>>()),
        );
        workspace.remove("default-members");
        workspace.remove("exclude");

        if let Some(dependencies) = workspace
            .get_mut("dependencies")
            .and_then(Value::as_table_mut)
        {
            for (_, dependency) in dependencies.iter_mut() {
                let path = dependency
                    .get("path")
                    .and_then(Value::as_str)
                    .map(|path| format!("{FOLDER}/{path}"));
                if let (Some(path), Some(dependency)) = (path, dependency.as_table_mut()) {
                    dependency.insert("path".to_owned(), path.into());
                }
            }
        }

        let parts = [
            ("workspace".to_owned(), Value::Table(workspace)),
            ("patch".to_owned(), Value::Table(patches)),
        ];
        Ok(Table::from_iter(parts).to_string())
    }
}

/// Returns a package's manifest without its tests, whose dependencies are not unpacked.
fn without_tests(path: &str, manifest: &[u8]) -> Result<String, OverlayError> {
    let text = String::from_utf8_lossy(manifest);
    let mut manifest: Table = text.parse().map_err(|error| unreadable(path, &error))?;
    manifest.remove("dev-dependencies");
    manifest.remove("test");
    if let Some(package) = manifest.get_mut("package").and_then(Value::as_table_mut) {
        package.insert("autotests".to_owned(), false.into());
    }
    Ok(manifest.to_string())
}

fn unreadable(path: &str, error: &toml::de::Error) -> OverlayError {
    OverlayError::Library(format!("{path}: {error}"))
}
