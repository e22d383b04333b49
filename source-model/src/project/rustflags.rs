//! Finds the flags that cargo passes to the compiler, and the `cfg` options among them.

use toml::{Table, Value};

use super::{LoadOptions, platform};
use crate::base::cfg::CfgSet;

/// Returns the flags of the first source that has any: the environment, the `[target]` tables of
/// cargo's configuration, or its `[build]` table.
pub(super) fn of(configs: &[Table], options: &LoadOptions) -> Vec<String> {
    if let Some(given) = &options.rustflags {
        return given.clone();
    }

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
