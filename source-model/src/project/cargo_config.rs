//! Reads cargo's configuration files. Cargo itself runs elsewhere and does not see those of the tree.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use toml::{Table, Value};

use super::LoadOptions;
use crate::project::sources::relative;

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

/// Returns the variables that the table `env` of cargo's files sets for a test. A variable for which
/// `is_inherited` holds is left out, unless it has `force`.
#[must_use]
pub fn configured_environment(
    options: &LoadOptions,
    is_inherited: impl Fn(&str) -> bool,
) -> BTreeMap<String, String> {
    // Cargo merges a variable's keys over all files, and a relative path starts at the nearest one.
    let mut variables: BTreeMap<String, (PathBuf, Table)> = BTreeMap::new();
    for (folder, file) in files(&options.dir, options) {
        let mut table = super::manifest::table_at(&file).unwrap_or_default();
        let Some(Value::Table(env)) = table.remove("env") else {
            continue;
        };
        for (name, given) in env {
            let keys = match given {
                Value::Table(keys) => keys,
                value => Table::from_iter([("value".to_owned(), value)]),
            };
            let (_, merged) = variables
                .entry(name)
                .or_insert((folder.clone(), Table::new()));
            let nearer = std::mem::replace(merged, keys);
            merged.extend(nearer);
        }
    }

    let set = variables.into_iter().filter_map(|(name, (folder, keys))| {
        let is_on = |key: &str| keys.get(key) == Some(&Value::Boolean(true));
        let mut value = keys.get("value")?.as_str()?.to_owned();
        if is_on("relative") {
            value = folder.parent()?.join(value).display().to_string();
        }
        (is_on("force") || !is_inherited(&name)).then_some((name, value))
    });
    set.collect()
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
