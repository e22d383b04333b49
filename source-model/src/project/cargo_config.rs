//! Reads cargo's configuration files. Cargo itself runs elsewhere and does not see those of the tree.
//!
//! `cargo-config2` (0.1.45) cannot do this here: it reads neither `include`, `[patch]` nor
//! `[profile]`, and by default runs the `rustc` and the wrappers that the tree names.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use toml::{Table, Value};

use super::metadata::BUILD_DIR_VARIABLE;
use super::{LoadOptions, manifest, platform};
use crate::base::cfg::CfgSet;
use crate::base::real_path::RealPath;
use crate::project::sources::relative;

/// A file of cargo's configuration, or the root manifest.
pub(super) struct SettingsFile {
    /// The directory at which the file's relative paths start.
    pub(super) base: PathBuf,
    pub(super) table: Table,
}

impl SettingsFile {
    /// Returns the value at a path of keys.
    pub(super) fn get(&self, keys: &[&str]) -> Option<&Value> {
        let (first, rest) = keys.split_first()?;
        rest.iter().try_fold(self.table.get(*first)?, Value::get)
    }
}

/// Returns the paths of cargo's files that hold in `directory`, with those that they include. An
/// included file may be missing.
#[must_use]
pub fn configuration_files(directory: &Path, options: &LoadOptions) -> Vec<PathBuf> {
    Vec::from_iter(files(directory, options).into_iter().map(|(path, _)| path))
}

/// Returns the program that cargo's files set for a key of the table `build`, such as `rustc-wrapper`.
#[must_use]
pub fn configured_program(options: &LoadOptions, key: &str) -> Option<PathBuf> {
    let files = read(&options.dir, options, &mut Vec::new());
    files.iter().find_map(|SettingsFile { base, table }| {
        let given = table.get("build")?.get(key)?.as_str()?;
        Some(if given.contains(['/', '\\']) {
            base.join(given)
        } else {
            given.into()
        })
    })
}

/// Returns the words of the command that cargo's files set as `target.TRIPLE.runner`. For this tool's own
/// platform, a table `cfg(..)` counts too.
#[must_use]
pub fn configured_runner(options: &LoadOptions, triple: &str) -> Option<Vec<String>> {
    let files = read(&options.dir, options, &mut Vec::new());
    let host = CfgSet::host();
    let applies = |key: &str| {
        key == triple || (platform::triple(&host) == triple && platform::applies(key, &host))
    };
    files.iter().find_map(|file| {
        let mut tables = file
            .get(&["target"])?
            .as_table()?
            .iter()
            .filter(|(key, _)| applies(key));
        let mut words: Vec<String> = match tables.find_map(|(_, table)| table.get("runner"))? {
            Value::String(text) => text.split_whitespace().map(str::to_owned).collect(),
            list => list.clone().try_into().ok()?,
        };
        if let Some(program) = words.first_mut().filter(|own| own.contains(['/', '\\'])) {
            *program = file.base.join(&program).display().to_string();
        }
        Some(words)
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
    for SettingsFile { base, mut table } in read(&options.dir, options, &mut Vec::new()) {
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
                .or_insert((base.clone(), Table::new()));
            let nearer = std::mem::replace(merged, keys);
            merged.extend(nearer);
        }
    }

    let set = variables.into_iter().filter_map(|(name, (base, keys))| {
        let is_on = |key: &str| keys.get(key) == Some(&Value::Boolean(true));
        let mut value = keys.get("value")?.as_str()?.to_owned();
        if is_on("relative") {
            value = base.join(value).display().to_string();
        }
        (is_on("force") || !is_inherited(&name)).then_some((name, value))
    });
    set.collect()
}

/// Reads the files that hold in `root`, the one with the highest priority first.
pub(super) fn read(
    root: &Path,
    options: &LoadOptions,
    notes: &mut Vec<String>,
) -> Vec<SettingsFile> {
    let mut read = Vec::new();
    for (file, table) in files(root, options) {
        let base = manifest::joined(&file, "../..");
        match table {
            Ok(table) => read.push(SettingsFile { base, table }),
            Err(reason) => notes.push(format!(
                "`{}` is not read, so its cfgs are off: {reason}",
                relative(root, &file)
            )),
        }
    }
    read
}

/// Returns `build.target-dir`, as an absolute path.
pub(super) fn target_directory(files: &[SettingsFile]) -> Option<PathBuf> {
    files.iter().find_map(|file| {
        let given = file.table.get("build")?.get("target-dir")?.as_str()?;
        (!given.is_empty()).then(|| file.base.join(given))
    })
}

/// Returns `build.build-dir`, or the variable for it, as an absolute path that may have cargo's placeholders. It
/// must be the one of a `cargo` that is typed here, so the files are those of the working directory.
pub(super) fn build_directory(options: &LoadOptions) -> Option<PathBuf> {
    let here = std::env::current_dir().ok()?;
    let files = read(&here, options, &mut Vec::new());
    let (base, given) = match std::env::var(BUILD_DIR_VARIABLE) {
        Ok(given) => (here, given),
        Err(_) => files.iter().find_map(|file| {
            let given = file.table.get("build")?.get("build-dir")?.as_str()?;
            Some((file.base.clone(), given.to_owned()))
        })?,
    };
    let is_rooted = ["{workspace-root}", "{cargo-cache-home}"]
        .iter()
        .any(|placeholder| given.starts_with(placeholder));
    match is_rooted {
        true => Some(given.into()),
        false => (!given.is_empty()).then(|| base.join(given)),
    }
}

/// Returns the files that hold in a directory, nearest first. A file precedes those that it
/// includes, and a later inclusion precedes an earlier one. Each file counts once.
fn files(directory: &Path, options: &LoadOptions) -> Vec<(PathBuf, Result<Table, String>)> {
    let folders = directory.ancestors().map(|above| above.join(".cargo"));
    let mut open = Vec::from_iter(
        folders
            .chain(options.cargo_home.clone())
            .filter_map(|folder| {
                let names = ["config", "config.toml"].map(|name| folder.join(name));
                Some((names.into_iter().find(|file| file.is_file())?, false))
            }),
    );
    open.reverse();

    let (mut files, mut seen) = (Vec::new(), BTreeSet::new());
    while let Some((file, is_optional)) = open.pop() {
        let table = match file.real_path().map(|real| seen.insert(real)) {
            Ok(false) => continue,
            Err(_) if is_optional => Ok(Table::new()),
            _ => manifest::table_at(&file),
        };
        let lists = table
            .iter()
            .filter_map(|own| own.get("include")?.as_array());
        open.extend(lists.flatten().filter_map(|entry| {
            let path = entry.get("path").unwrap_or(entry).as_str()?;
            let is_optional = entry.get("optional") == Some(&Value::Boolean(true));
            Some((manifest::joined(file.parent()?, path), is_optional))
        }));
        files.push((file, table));
    }
    files
}
