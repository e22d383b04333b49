//! Cargo's selection of packages, targets and the profile.
//!
//! `LoadOptions` is released and cannot gain fields, so a selection is stored among its `cfgs`, under
//! reserved keys.

use cargo_metadata::DependencyKind;
use semver::{Version, VersionReq};

use super::{
    DependencyDraft, LoadOptions, Package, PackageDraft, Project, Target, TargetKind, crate_name,
    features,
};

const PROFILE_PREFIX: &str = "__interlock_profile=";
const TARGETS_PREFIX: &str = "__interlock_targets=";
const PACKAGE_PREFIX: &str = "__interlock_package=";
const EXCLUDE_PREFIX: &str = "__interlock_exclude=";
const VARIABLE_PREFIX: &str = "__interlock_variable=";

/// Returns the reserved `cfg` option for `--profile`.
#[must_use]
pub fn profile_cfg(name: &str) -> String {
    format!("{PROFILE_PREFIX}{name}")
}

/// Returns the profile that a reserved `cfg` option selects.
#[must_use]
pub fn profile_of_cfg(cfg: &str) -> Option<&str> {
    cfg.strip_prefix(PROFILE_PREFIX)
}

/// Returns the reserved `cfg` options for `--package` and `--exclude`.
#[must_use]
pub fn packages_cfgs(packages: &[String], excluded: &[String]) -> Vec<String> {
    let packages = packages.iter().map(|own| format!("{PACKAGE_PREFIX}{own}"));
    let excluded = excluded.iter().map(|own| format!("{EXCLUDE_PREFIX}{own}"));
    packages.chain(excluded).collect()
}

/// Returns the reserved `cfg` option for an environment variable that sets flags or a profile.
#[must_use]
pub fn variable_cfg(name: &str, value: &str) -> Option<String> {
    let key = name.strip_prefix("CARGO_")?;
    (key.starts_with("PROFILE_") || key.ends_with("_RUSTFLAGS"))
        .then(|| format!("{VARIABLE_PREFIX}{key}={value}"))
}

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
    matches_spec(spec, &package.name, package.version.as_ref())
}

/// Returns the positions of the members that `--package` and `--exclude` select.
pub(super) fn members(options: &LoadOptions, packages: &[PackageDraft]) -> Vec<usize> {
    let is_open = reserved(options, PACKAGE_PREFIX).next().is_none();
    let mut members = features::members(packages);
    members.retain(|idx| {
        let PackageDraft { name, version, .. } = &packages[*idx];
        let selects = |spec| matches_spec(spec, name, version.as_ref());
        (is_open || reserved(options, PACKAGE_PREFIX).any(selects))
            && !reserved(options, EXCLUDE_PREFIX).any(selects)
    });
    members
}

/// Returns the name of the selected profile.
pub(super) fn profile(options: &LoadOptions) -> &str {
    reserved(options, PROFILE_PREFIX).last().unwrap_or("dev")
}

/// Returns the environment's value for a path of keys in cargo's configuration.
pub(super) fn variable<'a>(options: &'a LoadOptions, keys: &[&str]) -> Option<&'a str> {
    let start = keys.join("_").to_uppercase().replace(['-', '.'], "_") + "=";
    reserved(options, VARIABLE_PREFIX).find_map(|own| own.strip_prefix(&start))
}

fn matches_spec(spec: &str, package: &str, version: Option<&Version>) -> bool {
    let Some((name, wanted)) = spec.split_once('@') else {
        return matches_pattern(spec, package);
    };
    let version = version.cloned().unwrap_or(Version::new(0, 0, 0));
    matches_pattern(name, package)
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

/// Returns `true` if the selected targets can name a dependency of this kind.
pub(super) fn uses(options: &LoadOptions, dependency: &DependencyDraft) -> bool {
    match dependency.kind {
        DependencyKind::Development => {
            has_tests(options) || flags(options).any(|flag| flag.starts_with("--example"))
        }
        kind => kind != DependencyKind::Build,
    }
}

fn flags(options: &LoadOptions) -> impl Iterator<Item = &str> {
    reserved(options, TARGETS_PREFIX)
}

fn reserved<'a>(options: &'a LoadOptions, prefix: &str) -> impl Iterator<Item = &'a str> {
    options
        .cfgs
        .iter()
        .filter_map(move |cfg| cfg.strip_prefix(prefix))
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
    // The lengths of the prefixes of `name` that match the pattern so far, in ascending order.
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
