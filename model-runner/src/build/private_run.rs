//! The runs of an audit that have no scheduler: plain tests, recorded tests and models.
//!
//! An audit switches bugs on, runs old code, and kills what reaches a limit. So each of its processes works on a
//! private copy of the user's files.

use std::io;
use std::path::Path;
use std::process::Command;
use std::sync::Mutex;

use super::TestBinary;
use super::instrument::scheduler;
use super::launcher::{LAUNCHER, launcher_variables, without_scheduler};
use super::private_step::launched_by;
use crate::process::child::{Ended, Termination};
use crate::process::private_copy::{Places, PrivateCopies};
use crate::process::project::{REAL_FILES_VARIABLE, may_use_real_files};
use crate::suite::ModelWorkspace;
use crate::suite::cargo_flags::BuildOptions;
use crate::suite::instrumented::{Instrumentation, PrivateRuns};
use crate::suite::platform::Platform;

/// The turn of a process that works on the real files, where the static locks of other tests would not exclude it.
static REAL_FILES: Mutex<()> = Mutex::new(());

impl PrivateRuns {
    /// Returns the means for this workspace, wherever the scheduler is available.
    ///
    /// # Errors
    /// The scheduler does not build.
    pub fn prepare(
        workspace: &ModelWorkspace,
        tools: &Instrumentation,
        options: BuildOptions,
    ) -> io::Result<Option<PrivateRuns>> {
        let scheduler = scheduler::install_for_host(workspace, tools, options)?;
        let runner = Platform::of(&workspace.root, None)?.skipped_runner;
        Ok(scheduler.map(|scheduler| PrivateRuns {
            scheduler,
            target: workspace.cargo_target.clone(),
            tool: workspace.target.clone(),
            runner,
            has_bug: false,
            checks_servers: false,
        }))
    }

    /// Runs a command through `start`, on a private copy in which only the folder `kept` and a new `TMPDIR` are real.
    /// `start` is called again if it can have none, and the user allows the real files.
    ///
    /// # Errors
    /// It has no result, for this reason.
    pub(crate) fn run(
        &self,
        command: &mut Command,
        kept: Option<&Path>,
        mut start: impl FnMut(&mut Command) -> Ended,
    ) -> Result<Ended, String> {
        crate::process::late_builds::note_start();
        let mut under_runner = self.runner.split_first().map(|(program, arguments)| {
            let mut runner = Command::new(program);
            runner.args(arguments);
            launched_by(runner, command)
        });
        let command = under_runner.as_mut().unwrap_or(command);
        match self.run_on_copy(command, kept, &mut start) {
            Ok(ended) => Ok(ended),
            Err(_) if may_use_real_files() => {
                let _turn = REAL_FILES.lock();
                Ok(start(command))
            }
            Err(reason) => Err(format!(
                "it has no result on a private copy, because {reason}; set {REAL_FILES_VARIABLE}=1 to run it all the same, on your files if need be"
            )),
        }
    }

    fn run_on_copy(
        &self,
        command: &Command,
        kept: Option<&Path>,
        start: impl FnOnce(&mut Command) -> Ended,
    ) -> io::Result<Ended> {
        let scratch = tempfile::tempdir()?;
        let temporary = scratch.path().join("tmp");
        std::fs::create_dir(&temporary)?;
        let mut copies = PrivateCopies::prepare(&Places {
            root: command.get_current_dir().unwrap_or(Path::new(".")),
            target: &self.target,
            intermediates: None,
            tool: scratch.path(),
            build: scratch.path(),
        })?;
        if self.checks_servers {
            copies.close_servers();
        }
        let mut copies = copies.keep_changes_in(kept)?;
        copies.keep_output_in(&self.tool);
        let environment = command.get_envs().filter_map(|(name, value)| {
            Some((name.to_str()?.to_owned(), value?.to_str()?.to_owned()))
        });
        let binary = TestBinary {
            scheduler: self.scheduler.clone(),
            environment: environment.collect(),
            copies: Some(copies),
            ..TestBinary::default()
        };

        let variables = launcher_variables(&binary).ok_or(io::ErrorKind::InvalidFilename)?;
        let mut launcher = launched_by(Command::new(LAUNCHER), command);
        launcher.envs(variables).env("TMPDIR", temporary);
        let copy = without_scheduler(&binary, &mut launcher)?;
        let ended = start(&mut launcher);
        let has_passed = matches!(ended.ending, Termination::Ended(status) if status.success());
        copy.finish(has_passed || self.has_bug)
            .map_err(io::Error::other)?;
        Ok(ended)
    }
}

impl ModelWorkspace {
    /// Gives each process of this workspace's models a private copy of the user's files.
    #[doc(hidden)]
    pub fn make_runs_private(&mut self, private: Option<PrivateRuns>) {
        self.private_runs = private;
    }
}

/// Runs a command as [`PrivateRuns::run`] does, or on the real files if there are no such means.
pub(crate) fn run_privately(
    private: Option<&PrivateRuns>,
    command: &mut Command,
    kept: Option<&Path>,
    mut start: impl FnMut(&mut Command) -> Ended,
) -> Result<Ended, String> {
    match private {
        Some(private) => private.run(command, kept, start),
        None => Ok(start(command)),
    }
}
