//! Finds the flags that cargo passes to the compiler, and the `cfg` options among them.

use std::collections::BTreeSet;

use toml::Value;

use super::cargo_config::SettingsFile;
use super::{LoadOptions, platform, selection};
use crate::base::cfg::CfgSet;

/// Returns the flags of the first source that has any: the environment, the `[target]` tables of
/// cargo's configuration, or its `[build]` table.
pub(super) fn of(configs: &[SettingsFile], options: &LoadOptions) -> Vec<String> {
    if let Some(given) = &options.rustflags {
        return given.clone();
    }

    let at = |keys: &[&str]| {
        let mut flags = merged(configs.iter().filter_map(|file| file.get(keys)));
        flags.extend(
            selection::variable(options, keys)
                .into_iter()
                .flat_map(words),
        );
        flags
    };
    let or_of_build = |flags: Vec<String>| match flags.is_empty() {
        true => at(&["build", "rustflags"]),
        false => flags,
    };
    let cfg = CfgSet::host().with_flags(&options.cfgs);
    let mut flags = at(&["target", &platform::triple(&cfg), "rustflags"]);

    let tables = configs
        .iter()
        .filter_map(|file| file.table.get("target")?.as_table());
    let mut keys = BTreeSet::from_iter(tables.flat_map(|table| table.keys()));
    keys.retain(|key| key.starts_with("cfg"));
    // A `cfg(..)` table sees the options of the flags that would hold without such tables.
    let cfg = cfg.with_flags(&cfgs(&or_of_build(flags.clone())));
    for key in keys.into_iter().filter(|key| platform::applies(key, &cfg)) {
        flags.extend(at(&["target", key, "rustflags"]));
    }
    or_of_build(flags)
}

/// Returns the value of each `--cfg` among the flags.
pub(super) fn cfgs(flags: &[String]) -> Vec<String> {
    values(flags, &["--cfg"]).map(str::to_owned).collect()
}

/// Returns the value of each `-C name=value` among the flags. It is empty for a bare `-C name`.
pub(super) fn codegen<'f>(flags: &'f [String], name: &str) -> impl Iterator<Item = &'f str> {
    values(flags, &["-C", "--codegen"]).filter_map(move |option| {
        let (key, value) = option.split_once('=').unwrap_or((option, ""));
        (key.replace('_', "-") == name).then_some(value)
    })
}

/// Returns the values of the flag that has these spellings.
fn values<'f>(flags: &'f [String], spellings: &[&str]) -> impl Iterator<Item = &'f str> {
    flags.iter().enumerate().filter_map(|(idx, flag)| {
        let flag = if flag == "-O" { "-Copt-level=3" } else { flag };
        match spellings.iter().find_map(|name| flag.strip_prefix(name))? {
            "" => flags.get(idx + 1).map(String::as_str),
            rest => Some(rest.trim_start_matches('=')),
        }
    })
}

/// Merges the `rustflags` values of several files, given nearest first. Arrays are concatenated
/// with the nearest last, whereas a string hides the more distant values.
fn merged<'a>(values: impl Iterator<Item = &'a Value>) -> Vec<String> {
    let mut flags = Vec::new();
    for value in values {
        if let Some(text) = value.as_str() {
            return words(text).chain(flags).collect();
        }
        flags.splice(
            ..0,
            super::manifest::strings(Some(value)).map(str::to_owned),
        );
    }
    flags
}

fn words(text: &str) -> impl Iterator<Item = String> {
    text.split_whitespace().map(str::to_owned)
}
