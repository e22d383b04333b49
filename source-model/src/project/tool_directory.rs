//! The place of the tool's own files.

use std::path::{Path, PathBuf};

use super::Project;
use crate::base::real_path::RealPath;

impl Project {
    /// Returns the directory of the tool's own files.
    #[doc(hidden)]
    #[must_use]
    pub fn tool_directory(&self) -> PathBuf {
        tool_directory(
            &self.root,
            &self.target_directory,
            self.build_directory.as_deref(),
        )
    }

    /// Returns the place of that directory in 0.3.0, whose stored data may still be there.
    #[doc(hidden)]
    #[must_use]
    pub fn former_tool_directory(&self) -> PathBuf {
        tool_directory(&self.root, &self.target_directory, None)
    }
}

/// Returns the directory of the tool's own files for the workspace at `root`.
///
/// With a `build.build-dir`, `cargo test` leaves the target directory alone, and a write there would be news to a build
/// script that watches it. So they go among cargo's intermediate files, a directory that many workspaces may share.
#[must_use]
pub fn tool_directory(root: &Path, target: &Path, build_directory: Option<&Path>) -> PathBuf {
    let real = |path: &Path| path.real_path().unwrap_or_else(|_| path.to_owned());
    let is_within = || target.ancestors().any(|above| real(above) == real(root));
    match build_directory.filter(|it| *it != target && is_within()) {
        Some(builds) => {
            let digest = blake3::hash(real(root).as_os_str().as_encoded_bytes());
            builds.join(format!("interlock-{}", &digest.to_hex()[..16]))
        }
        None => target.join("interlock"),
    }
}
