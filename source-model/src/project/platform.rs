//! The analysed platform: its `cfg` options, and the `[target.KEY]` tables that apply to it.

use std::process::Command;

use super::metadata::NEUTRAL_FOLDER;
use super::{LoadOptions, rustflags};
use crate::base::cfg::CfgSet;
use crate::syntax::lower::parse_predicate;

/// The reserved `cfg` key for the value of `--target`.
const TRIPLE_KEY: &str = "__interlock_triple";

/// Asks rustc for the `cfg` options that turn the host into the platform `triple`, whose standard
/// library need not be installed.
///
/// # Errors
/// Rustc does not run, or does not know the platform.
pub fn platform_cfgs(triple: &str) -> Result<Vec<String>, String> {
    let cfg = ask_rustc(triple, &[])?;
    Ok(CfgSet::host().changes_to(&cfg.with_flag(&format!("{TRIPLE_KEY}={triple}"))))
}

/// Returns the changes to `target_feature` that the compiler's flags make. Only rustc knows what a
/// processor or a feature implies. It gets no other flag, because some make it load a program.
pub(super) fn processor_cfgs(
    flags: &[String],
    options: &LoadOptions,
) -> Result<Vec<String>, String> {
    let named = |name| rustflags::codegen(flags, name).map(move |own| format!("-C{name}={own}"));
    let flags = Vec::from_iter(named("target-cpu").chain(named("target-feature")));
    if flags.is_empty() {
        return Ok(Vec::new());
    }
    let cfg = CfgSet::host().with_flags(&options.cfgs);
    let mut changes = cfg.changes_to(&ask_rustc(&triple(&cfg), &flags)?);
    changes.retain(|change| change.contains("target_feature="));
    Ok(changes)
}

fn ask_rustc(triple: &str, flags: &[String]) -> Result<CfgSet, String> {
    let output = Command::new(std::env::var_os("RUSTC").unwrap_or_else(|| "rustc".into()))
        .args(["--print=cfg", &format!("--target={triple}")])
        .args(flags)
        .current_dir(NEUTRAL_FOLDER)
        .output()
        .map_err(|error| format!("failed to ask rustc for the platform's cfgs: {error}"))?;
    if !output.status.success() {
        let said = String::from_utf8_lossy(&output.stderr);
        let reason = said
            .lines()
            .next()
            .unwrap_or("failed")
            .trim_start_matches("error: ");
        return Err(format!("rustc: {reason}; see `rustc --print target-list`"));
    }

    let printed = String::from_utf8_lossy(&output.stdout);
    Ok(printed.lines().fold(CfgSet::default(), CfgSet::with_flag))
}

/// Returns the target triple of the platform of `cfg`.
pub(crate) fn triple(cfg: &CfgSet) -> String {
    cfg.values_of(TRIPLE_KEY)
        .next()
        .map_or_else(host_triple, str::to_owned)
}

/// Returns the options with which a build script is compiled: it runs on the host.
pub(crate) fn of_build_script(cfg: &CfgSet) -> CfgSet {
    if cfg.values_of(TRIPLE_KEY).next().is_none() {
        return cfg.clone();
    }
    let is_of_platform = |change: &&String| {
        let option = change.trim_start_matches("not(").trim_end_matches(')');
        option.starts_with("target_") || matches!(option, "unix" | "windows")
    };
    cfg.clone().with_flags(
        cfg.changes_to(&CfgSet::host())
            .iter()
            .filter(is_of_platform),
    )
}

/// Returns `true` if `key`, a `cfg(..)` or a target triple, selects the platform of `cfg`.
pub(super) fn applies(key: &str, cfg: &CfgSet) -> bool {
    match key.trim().strip_prefix("cfg") {
        Some(predicate) => {
            parse_predicate(&format!("all{predicate}")).is_some_and(|parsed| cfg.matches(&parsed))
        }
        None => key == triple(cfg),
    }
}

/// Returns the target triple of the platform that this tool was built for.
pub(crate) fn host_triple() -> String {
    env!("INTERLOCK_HOST").to_owned()
}
