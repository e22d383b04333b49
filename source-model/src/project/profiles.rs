//! Reads the build profiles of a workspace's manifest.

use std::path::Path;

/// Returns `true` if the release profile of the workspace at `root` ends the process on a panic.
#[must_use]
pub fn aborts_on_panic(root: &Path) -> bool {
    let aborts = || {
        let manifest: toml::Table = std::fs::read_to_string(root.join("Cargo.toml"))
            .ok()?
            .parse()
            .ok()?;
        Some(
            manifest
                .get("profile")?
                .get("release")?
                .get("panic")?
                .as_str()?
                == "abort",
        )
    };
    aborts() == Some(true)
}
