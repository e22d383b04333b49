//! The compiler and the platform of an instrumented overlay.

use std::io;
use std::path::Path;
use std::process::Command;

use interlock_source::internal::{configured_program, configured_runner};

use crate::suite::configuration_at;

/// The platforms whose system calls the scheduler emulates.
pub const SCHEDULED_PLATFORMS: [&str; 2] = ["x86_64-unknown-linux-gnu", AARCH64];
pub(crate) const AARCH64: &str = "aarch64-unknown-linux-gnu";

/// The platform for which the tests are built.
#[derive(Clone, Debug)]
pub(crate) struct Platform {
    pub(crate) triple: String,
    /// The compiler's own platform, on which build scripts and macros run.
    pub(crate) host: String,
    /// The compiler's name and version, such as `rustc 1.100.1 (20ddd0171 2026-11-25)`.
    pub(crate) compiler: String,
    /// The command that starts a test, such as an emulator. It is empty for the compiler's own platform.
    pub(crate) runner: Vec<String>,
    /// The runner that the user has set for the compiler's own platform, whose place the tool takes.
    pub(crate) skipped_runner: Vec<String>,
}

/// Returns `true` if the compiler of the workspace in `folder` builds for a platform that
/// instrumented overlays support.
#[must_use]
pub fn can_instrument(folder: &Path) -> bool {
    // Without a compiler, cargo will say what is wrong.
    Platform::of(folder, None).map_or(cfg!(target_os = "linux"), |host| {
        SCHEDULED_PLATFORMS.contains(&host.triple.as_str())
    })
}

impl Platform {
    /// Returns `target`, or else the platform of the compiler that cargo uses in `folder`.
    pub(crate) fn of(folder: &Path, target: Option<&str>) -> io::Result<Platform> {
        let configuration = configuration_at(&std::path::absolute(folder)?);
        let rustc = ["RUSTC", "CARGO_BUILD_RUSTC"]
            .iter()
            .find_map(std::env::var_os)
            .or_else(|| Some(configured_program(&configuration, "rustc")?.into()))
            .unwrap_or_else(|| "rustc".into());
        let output = Command::new(rustc)
            .arg("-vV")
            .current_dir(folder)
            .output()?;
        let text = String::from_utf8_lossy(&output.stdout);
        let host = text.lines().find_map(|line| line.strip_prefix("host: "));
        let host = host.ok_or_else(|| io::Error::other(String::from_utf8_lossy(&output.stderr)))?;

        let triple = target.filter(|name| *name != "host-tuple").unwrap_or(host);
        let mut platform = Platform {
            triple: triple.to_owned(),
            host: host.to_owned(),
            compiler: text.lines().next().unwrap_or_default().to_owned(),
            runner: Vec::new(),
            skipped_runner: Vec::new(),
        };
        let runner = match std::env::var(platform.runner_variable()) {
            Ok(words) => words.split_whitespace().map(str::to_owned).collect(),
            Err(_) => configured_runner(&configuration, &platform.triple).unwrap_or_default(),
        };
        if triple == host {
            // Cargo has no other way to turn a configured runner off.
            platform.skipped_runner = if runner == ["env"] {
                Vec::new()
            } else {
                runner
            };
        } else {
            platform.runner = runner;
            // Tests start in their packages' directories.
            if let Some(program) = platform
                .runner
                .first_mut()
                .filter(|path| path.contains('/'))
            {
                *program = std::path::absolute(&program)?.display().to_string();
            }
        }
        Ok(platform)
    }

    /// Returns the environment variable with which cargo is given a runner.
    pub(crate) fn runner_variable(&self) -> String {
        format!(
            "CARGO_TARGET_{}_RUNNER",
            self.triple.to_uppercase().replace('-', "_")
        )
    }
}
