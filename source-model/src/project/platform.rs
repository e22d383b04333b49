//! Decides whether the key of a `[target.KEY]` table applies to the analysed platform.

use std::env::consts::{ARCH, OS};

use crate::cfg::CfgSet;
use crate::lower::parse_predicate;

/// Returns `true` if `key`, a `cfg(..)` or a target triple, selects the platform of `cfg`.
pub(super) fn applies(key: &str, cfg: &CfgSet) -> bool {
    match key.trim().strip_prefix("cfg") {
        Some(predicate) => {
            parse_predicate(&format!("all{predicate}")).is_some_and(|parsed| cfg.matches(&parsed))
        }
        None => key == host_triple(),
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
