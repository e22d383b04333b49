//! Reads the build profiles of a workspace.

use std::path::Path;

use super::cargo_config::SettingsFile;
use super::selection::{self, RELEASE_CFG};
use super::{LoadOptions, Membership, PackageDraft, rustflags};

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

/// Returns the changes to `debug_assertions` and `panic` that the profile and the compiler's flags
/// make in a package.
pub(super) fn cfgs(
    options: &LoadOptions,
    settings: &[SettingsFile],
    flags: &[String],
    package: &PackageDraft,
) -> Vec<String> {
    let is_release = options.cfgs.iter().any(|cfg| cfg == RELEASE_CFG);
    let profile = if is_release { "release" } else { "dev" };
    let at = |keys: &[&str]| {
        let keys = [&["profile", profile], keys].concat();
        let written = settings.iter().find_map(|file| file.get(&keys));
        let given = selection::variable(options, &keys).or_else(|| written?.as_str());
        given
            .map(str::to_owned)
            .or(written.map(ToString::to_string))
    };
    let overrides = settings
        .iter()
        .filter_map(|file| file.get(&["profile", profile, "package"])?.as_table());
    let spec = overrides
        .flat_map(toml::Table::keys)
        .find(|spec| spec.split(['@', ':']).next() == Some(&package.name));
    let setting = |key| {
        at(&["package", spec.unwrap_or(&package.name), key])
            .or(at(&["package", "*", key]).filter(|_| package.membership != Membership::Member))
            .or(at(&[key]))
    };
    let flag = |name| rustflags::codegen(flags, name).last();

    let asserts = setting("debug-assertions").map_or(!is_release, |value| value == "true");
    let optimises = setting("opt-level").map_or(is_release, |level| level != "0");
    let asserts = match (flag("debug-assertions"), flag("opt-level")) {
        (Some(value), _) => matches!(value, "" | "y" | "yes" | "on" | "true"),
        // Cargo passes no flag for assertions where rustc derives them from the level.
        (None, Some(level)) if asserts != optimises => level == "0",
        _ => asserts,
    };

    let mut cfgs = Vec::from_iter((!asserts).then_some("not(debug_assertions)"));
    // Tests ignore the profile's strategy.
    let strategy = at(&["panic"]).filter(|_| !selection::has_tests(options));
    if flag("panic").or(strategy.as_deref()) == Some("abort") {
        cfgs.extend(["not(panic=\"unwind\")", "panic=\"abort\""]);
    }
    cfgs.into_iter().map(str::to_owned).collect()
}
