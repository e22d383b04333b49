//! The analysed platform: its `cfg` options, and the `[target.KEY]` tables that apply to it.

use std::env::consts::{ARCH, OS};
use std::process::Command;

use super::metadata::NEUTRAL_FOLDER;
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
    let output = Command::new(std::env::var_os("RUSTC").unwrap_or_else(|| "rustc".into()))
        .args(["--print=cfg", &format!("--target={triple}")])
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
    let cfg = printed.lines().fold(CfgSet::default(), CfgSet::with_flag);
    Ok(CfgSet::host().changes_to(&cfg.with_flag(&format!("{TRIPLE_KEY}={triple}"))))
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
    let arch = match ARCH {
        "x86" => "i686",
        "riscv64" => "riscv64gc",
        other => other,
    };
    let rest = match OS {
        "macos" => "apple-darwin",
        "windows" if cfg!(target_env = "gnu") => "pc-windows-gnu",
        "windows" => "pc-windows-msvc",
        "linux" if cfg!(target_env = "musl") => "unknown-linux-musl",
        "linux" => "unknown-linux-gnu",
        other => return format!("{arch}-unknown-{other}"),
    };
    format!("{arch}-{rest}")
}
