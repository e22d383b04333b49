//! Finds the flags that cargo passes to the compiler, and the `cfg` options among them.

use std::path::Path;

use toml::{Table, Value};

use super::{LoadOptions, platform};
use crate::cfg::CfgSet;
use crate::sources::relative;

/// Returns the flags of the first source that has any: the environment, the `[target]` tables of
/// cargo's configuration, or its `[build]` table.
pub(super) fn of(root: &Path, options: &LoadOptions, notes: &mut Vec<String>) -> Vec<String> {
    if let Some(given) = &options.rustflags {
        return given.clone();
    }

    let configs = configs(root, options, notes);
    let of_build = merged(configs.iter().filter_map(|config| config.get("build")));
    let targets = || {
        let tables = configs.iter().filter_map(|config| config.get("target"));
        tables.filter_map(Value::as_table)
    };

    let host = CfgSet::host().with_flags(&options.cfgs);
    let mut keys: Vec<&String> = targets().flat_map(Table::keys).collect();
    keys.sort_unstable();
    keys.dedup();
    let of_targets: Vec<String> = keys
        .into_iter()
        .filter(|key| platform::applies(key, &host))
        .flat_map(|key| merged(targets().filter_map(|table| table.get(key))))
        .collect();

    if of_targets.is_empty() {
        of_build
    } else {
        of_targets
    }
}

/// Returns the value of each `--cfg` among the flags.
pub(super) fn cfgs(flags: &[String]) -> Vec<String> {
    let (mut flags, mut cfgs) = (flags.iter(), Vec::new());
    while let Some(flag) = flags.next() {
        match flag.strip_prefix("--cfg") {
            Some("") => cfgs.extend(flags.next().cloned()),
            Some(rest) => cfgs.extend(rest.strip_prefix('=').map(str::to_owned)),
            None => {}
        }
    }
    cfgs
}

/// Reads cargo's configuration files in and above `root` and in cargo's home, nearest first.
fn configs(root: &Path, options: &LoadOptions, notes: &mut Vec<String>) -> Vec<Table> {
    let mut folders: Vec<_> = root.ancestors().map(|above| above.join(".cargo")).collect();
    let home = options.cargo_home.clone();
    folders.extend(home.filter(|home| !folders.contains(home)));

    let mut configs = Vec::new();
    for folder in folders {
        let names = ["config", "config.toml"].map(|name| folder.join(name));
        let Some(file) = names.iter().find(|file| file.is_file()) else {
            continue;
        };
        match super::manifest::table_at(file) {
            Ok(config) => configs.push(config),
            Err(reason) => notes.push(format!(
                "`{}` is not read, so its cfgs are off: {reason}",
                relative(root, file)
            )),
        }
    }
    configs
}

/// Merges the `rustflags` values of one table from several configuration files, nearest file first.
/// Array values are concatenated. A string value is the last one used, so more distant files are
/// ignored.
fn merged<'a>(tables: impl Iterator<Item = &'a Value>) -> Vec<String> {
    let mut flags = Vec::new();
    for value in tables.filter_map(|table| table.get("rustflags")) {
        if let Some(text) = value.as_str() {
            flags.extend(text.split_whitespace().map(str::to_owned));
            break;
        }
        flags.extend(super::manifest::strings(Some(value)).map(str::to_owned));
    }
    flags
}
