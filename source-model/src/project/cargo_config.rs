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

/// Returns the program that cargo's files set for a key of the table `build`, such as `rustc-wrapper`.
#[must_use]
pub fn configured_program(options: &LoadOptions, key: &str) -> Option<PathBuf> {
    files(&options.dir, options).find_map(|(folder, file)| {
        let table = super::manifest::table_at(&file).ok()?;
        let given = table.get("build")?.get(key)?.as_str()?;
        Some(if given.contains(['/', '\\']) {
            folder.parent()?.join(given)
        } else {
            given.into()
        })
    })
}

/// Returns the files that hold in a directory, nearest first, each after its folder.
fn files(directory: &Path, options: &LoadOptions) -> impl Iterator<Item = (PathBuf, PathBuf)> {
    let mut folders: Vec<_> = directory
        .ancestors()
        .map(|above| above.join(".cargo"))
        .collect();
    let home = options.cargo_home.clone();
    folders.extend(home.filter(|home| !folders.contains(home)));
    folders.into_iter().filter_map(|folder| {
        let names = ["config", "config.toml"].map(|name| folder.join(name));
        Some((folder, names.into_iter().find(|file| file.is_file())?))
    })
}

pub(super) fn read(root: &Path, options: &LoadOptions, notes: &mut Vec<String>) -> CargoConfig {
    let mut config = CargoConfig::default();
    for (folder, file) in files(root, options) {
        match super::manifest::table_at(&file) {
            Ok(table) => {
                config.target_directory = config.target_directory.or_else(|| {
                    let given = table.get("build")?.get("target-dir")?.as_str()?;
                    Some(folder.parent()?.join(given)).filter(|_| !given.is_empty())
                });
                config.files.push(table);
            }
            Err(reason) => notes.push(format!(
                "`{}` is not read, so its cfgs are off: {reason}",
                relative(root, &file)
            )),
        }
    }
    config
}
