//! Reads cargo's configuration files. Cargo itself runs elsewhere and does not see those of the tree.

use std::path::{Path, PathBuf};

use toml::Table;

use super::LoadOptions;
use crate::sources::relative;

/// Cargo's configuration of a workspace.
#[derive(Default)]
pub(super) struct CargoConfig {
    /// The files in and above the workspace and in cargo's home, nearest first.
    pub(super) files: Vec<Table>,
    /// `build.target-dir`, as an absolute path.
    pub(super) target_directory: Option<PathBuf>,
}

pub(super) fn read(root: &Path, options: &LoadOptions, notes: &mut Vec<String>) -> CargoConfig {
    let mut folders: Vec<_> = root.ancestors().map(|above| above.join(".cargo")).collect();
    let home = options.cargo_home.clone();
    folders.extend(home.filter(|home| !folders.contains(home)));

    let mut config = CargoConfig::default();
    for folder in folders {
        let names = ["config", "config.toml"].map(|name| folder.join(name));
        let Some(file) = names.iter().find(|file| file.is_file()) else {
            continue;
        };
        match super::manifest::table_at(file) {
            Ok(table) => {
                config.target_directory = config.target_directory.or_else(|| {
                    let given = table.get("build")?.get("target-dir")?.as_str()?;
                    Some(folder.parent()?.join(given)).filter(|_| !given.is_empty())
                });
                config.files.push(table);
            }
            Err(reason) => notes.push(format!(
                "`{}` is not read, so its cfgs are off: {reason}",
                relative(root, file)
            )),
        }
    }
    config
}
