//! The run of the recorder's canary, which is recorded and judged as the user's tests are.

use std::ffi::OsString;
use std::path::Path;
use std::process::Command;

use anyhow::Context;
use interlock_model_runner::internal::{Canary, RECORD_VARIABLE, TESTS_VARIABLE};
use interlock_source::Workspace;

use super::evidence::supported_findings;
use super::store::Store;
use super::{Prepared, Purpose, analysis, prepare, store};
use crate::args::RecordedBuildArgs;

/// The canary, with the settings of the user's build.
struct CanaryBuild<'a> {
    canary: Canary,
    user: &'a Prepared,
    directory: &'a Path,
    flags: &'a [OsString],
    tokio_version: Option<String>,
}

/// Fails unless the recorder sees the canary's inversions and passes their twins. Cargo has run the
/// user's code from `directory` and written `record`, and `flags` chose its platform and configuration.
pub(super) fn check(
    user: &Prepared,
    directory: &Path,
    flags: &[OsString],
    record: &Path,
) -> anyhow::Result<()> {
    run(user, directory, flags, record).context(
        "the self-test of lock recording failed, so a run without findings cannot be trusted",
    )
}

fn run(user: &Prepared, directory: &Path, flags: &[OsString], record: &Path) -> anyhow::Result<()> {
    let (canary, tokio) = user.build.canary(user.store.root(), &user.lock_file())?;
    let build = CanaryBuild {
        canary,
        user,
        directory,
        flags,
        tokio_version: tokio.map(|version| version.to_string()),
    };
    let mut cargo = build.cargo("build");
    cargo.arg("--message-format=json-render-diagnostics");
    let binary = build.canary.build(&mut cargo)?;

    // An empty record may be due to a new runner, for which cargo builds nothing again.
    if store::has_new_record(record)? {
        build.canary.run_once(&binary, flags, || build.judge())
    } else {
        build.judge()
    }
}

impl CanaryBuild<'_> {
    fn cargo(&self, subcommand: &str) -> Command {
        let mut cargo = self.user.cargo(&[subcommand], self.flags);
        cargo.current_dir(self.directory);
        self.canary.select(&mut cargo, self.user.store.root());
        cargo
    }

    fn judge(&self) -> anyhow::Result<()> {
        let manifest = self.canary.folder().join("Cargo.toml");
        let arguments = vec!["--quiet".into(), "--manifest-path".into(), manifest.into()];
        let mut check = analysis(&["run"], &RecordedBuildArgs::of(arguments))?;
        // The cache would be in the user's target directory.
        check.workspace.no_cache = true;
        let (prepared, workspace) = prepare(&check, Purpose::Below(self.canary.folder()))?;

        let mut libraries = vec![("std", "this compiler's `std`".to_owned())];
        if let Some(version) = &self.tokio_version {
            libraries.push(("tokio", format!("tokio {version}")));
        }
        for (prefix, library) in libraries {
            anyhow::ensure!(
                self.has_finding(&prepared, &workspace, &format!("{prefix}_inversion"))?,
                "a deliberate lock-order bug with the locks of {library} was missed"
            );
            anyhow::ensure!(
                !self.has_finding(&prepared, &workspace, &format!("{prefix}_twin"))?,
                "a correct use of the locks of {library} was reported"
            );
        }
        Ok(())
    }

    /// Records one part of the canary, and returns `true` if the record supports a finding.
    fn has_finding(
        &self,
        prepared: &Prepared,
        workspace: &Workspace,
        part: &str,
    ) -> anyhow::Result<bool> {
        let scratch = tempfile::tempdir_in(self.canary.folder())?;
        let folder = Store::begin_run_in(scratch.path(), &prepared.names)?;
        let output = self
            .cargo("run")
            .arg(part)
            .env(RECORD_VARIABLE, &folder)
            .env(TESTS_VARIABLE, "1")
            .output()?;
        if !output.status.success() {
            let printed = [output.stderr, output.stdout].concat();
            let printed = String::from_utf8_lossy(&printed);
            let problem = format!("its part `{part}` fails");
            return Err(self.canary.failure(&problem, &printed).into());
        }
        let (findings, _) = supported_findings(workspace, &prepared.store.merge(&[folder])?);
        Ok(!findings.is_empty())
    }
}
