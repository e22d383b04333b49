//! Cargo's selection of packages, targets and the release profile.
//!
//! `LoadOptions` is released and cannot gain fields, so a selection is stored among its `cfgs`, under
//! reserved keys.

use semver::{Version, VersionReq};
use toml::{Table, Value};

use super::{LoadOptions, Package, Project, Target, TargetKind, crate_name};

/// The reserved `cfg` option for `--release`.
pub const RELEASE_CFG: &str = "__interlock_release";

const TARGETS_PREFIX: &str = "__interlock_targets=";

/// Returns the reserved `cfg` option for one of cargo's flags, such as `--lib` or `--bin=NAME`.
#[must_use]
pub fn targets_cfg(flag: &str) -> String {
    format!("{TARGETS_PREFIX}{flag}")
}

/// Returns a flag that names a target which the project does not build.
#[must_use]
pub fn unmatched_target<'a>(project: &Project, options: &'a LoadOptions) -> Option<&'a str> {
    let targets = || project.packages.iter().flat_map(|package| &package.targets);
    flags(options)
        .filter(|flag| *flag == "--lib" || flag.contains('='))
        .find(|flag| !targets().any(|target| selects(flag, target)))
}

/// Returns `true` if `spec`, a name or pattern with an optional `@VERSION`, selects the package.
#[must_use]
pub fn selects_package(spec: &str, package: &Package) -> bool {
    let Some((name, wanted)) = spec.split_once('@') else {
        return matches_pattern(spec, &package.name);
    };
    let version = package.version.clone().unwrap_or(Version::new(0, 0, 0));
    matches_pattern(name, &package.name)
        && VersionReq::parse(&format!("={wanted}"))
            .is_ok_and(|requirement| requirement.matches(&version))
}

/// Returns `true` if the target is read. A library always is, because the other targets call it.
pub(super) fn includes(options: &LoadOptions, target: &Target) -> bool {
    options.all_targets
        || target.kind.is_library()
        || (flags(options).next().is_none() && !target.kind.is_test())
        || flags(options).any(|flag| selects(flag, target))
}

/// Returns `true` if `cfg(test)` is enabled.
pub(crate) fn has_tests(options: &LoadOptions) -> bool {
    options.all_targets
        || flags(options).any(|flag| flag.starts_with("--test") || flag.starts_with("--bench"))
}

pub(super) fn has_dev_dependencies(options: &LoadOptions) -> bool {
    has_tests(options) || flags(options).any(|flag| flag.starts_with("--example"))
}

/// Returns the `cfg` options by which `--release` changes a package. `settings` are the files that
/// may have a `[profile.release]`, the one with the highest priority first.
pub(super) fn profile_cfgs(
    options: &LoadOptions,
    settings: &[Table],
    package: &str,
) -> Vec<String> {
    if !options.cfgs.iter().any(|cfg| cfg == RELEASE_CFG) {
        return Vec::new();
    }
    let profiles = || {
        settings
            .iter()
            .filter_map(|file| file.get("profile")?.get("release"))
    };
    let setting = |key: &str| {
        let overrides = profiles().filter_map(|profile| profile.get("package")?.get(package));
        overrides
            .chain(profiles())
            .find_map(|profile| profile.get(key))
    };

    let mut cfgs = Vec::new();
    if setting("debug-assertions").and_then(Value::as_bool) != Some(true) {
        cfgs.push("not(debug_assertions)");
    }
    if setting("panic").and_then(Value::as_str) == Some("abort") {
        cfgs.extend(["not(panic=\"unwind\")", "panic=\"abort\""]);
    }
    cfgs.into_iter().map(str::to_owned).collect()
}

fn flags(options: &LoadOptions) -> impl Iterator<Item = &str> {
    options
        .cfgs
        .iter()
        .filter_map(|cfg| cfg.strip_prefix(TARGETS_PREFIX))
}

fn selects(flag: &str, target: &Target) -> bool {
    let (flag, pattern) = flag.split_once('=').unwrap_or((flag, "*"));
    let flags: &[&str] = match target.kind {
        TargetKind::Lib | TargetKind::ProcMacro => &["--lib"],
        TargetKind::Bin => &["--bin", "--bins", "--tests", "--benches"],
        TargetKind::Test => &["--test", "--tests"],
        TargetKind::Bench => &["--bench", "--benches"],
        TargetKind::Example => &["--example", "--examples"],
    };
    flags.contains(&flag)
        && matches_pattern(crate_name(pattern).as_str(), target.crate_name.as_str())
}

/// Matches a name against a pattern in which `*` is any text and `?` is any character.
pub(super) fn matches_pattern(pattern: &str, name: &str) -> bool {
    let name: Vec<char> = name.chars().collect();
    // The lengths of the beginnings of `name` that match the pattern so far, in ascending order.
    let mut ends = vec![0];
    for wanted in pattern.chars() {
        let fits = |end: &usize| {
            name.get(*end)
                .is_some_and(|char| wanted == '?' || wanted == *char)
        };
        ends = match (wanted, ends.first()) {
            ('*', Some(&first)) => (first..=name.len()).collect(),
            _ => ends.into_iter().filter(fits).map(|end| end + 1).collect(),
        };
    }
    ends.contains(&name.len())
}
