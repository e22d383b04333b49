//! The builds of a temporary copy of the workspace that are not instrumented, such as an audit's build of old code.
//!
//! A build script there can reach the user's files, by an absolute path or by walking up from its `OUT_DIR`. These
//! builds have no stubs for single steps, so the whole of cargo is one `private_step`.

use std::ffi::OsString;
use std::io;
use std::path::Path;
use std::process::{Command, ExitStatus};

use interlock_source::internal::configured_program;

use super::files::lock;
use super::instrument::scheduler;
use super::macros;
use super::private_step::{self, Step};
use super::wrapper::RUSTC;
use crate::process::private_copy::{Places, PrivateCopies};
use crate::suite::cargo_flags::BuildOptions;
use crate::suite::instrumented::Instrumentation;
use crate::suite::platform::Platform;
use crate::suite::{ModelWorkspace, configuration_at};

/// The first argument with which this command runs cargo on a private copy.
pub(super) const CARGO_ARGUMENT: &str = "--interlock-private-cargo";

impl ModelWorkspace {
    /// Lets the builds of this temporary copy change only its own files and the tool's directory `folder`, wherever
    /// the scheduler is available.
    ///
    /// # Errors
    /// The scheduler does not build.
    #[doc(hidden)]
    pub fn make_builds_private(
        &mut self,
        tools: &Instrumentation,
        folder: &Path,
        options: BuildOptions,
    ) -> io::Result<()> {
        let platform = Platform::of(&self.root, None)?;
        if !scheduler::is_available(&self.root, &platform) {
            return Ok(());
        }
        scheduler::install(&tools.scheduler, &platform, self, options)?;
        let configuration = configuration_at(&self.root);
        macros::start_server_of(
            &RUSTC.users_program(|key| configured_program(&configuration, key)),
        );

        self.cargo_launcher = vec![
            tools.wrapper.clone().into(),
            CARGO_ARGUMENT.into(),
            folder.into(),
            scheduler::library(&self.target, &platform.host).into(),
        ];
        Ok(())
    }

    /// Returns a command of cargo as this workspace runs it. Its standard streams must be set afterwards.
    pub(crate) fn launched(&self, cargo: Command) -> Command {
        let Some((program, arguments)) = self.cargo_launcher.split_first() else {
            return cargo;
        };
        let mut launcher = Command::new(program);
        launcher.args(arguments);
        private_step::launched_by(launcher, &cargo)
    }
}

/// Runs cargo with the words that follow [`CARGO_ARGUMENT`].
pub(super) fn run(words: &[OsString]) -> io::Result<ExitStatus> {
    let [folder, scheduler, program, arguments @ ..] = words else {
        return Err(io::ErrorKind::InvalidInput.into());
    };
    let folder = Path::new(folder);
    // All copies share the request in `folder`. Its old journals are left to a process that can report on them.
    let launchers = folder.join("private-cargo");
    let _lock = lock(&launchers)?;
    PrivateCopies::prepare(&Places {
        root: &std::env::current_dir()?,
        target: folder,
        tool: &launchers,
        build: folder,
    })?;

    let mut cargo = Command::new(program);
    cargo.args(arguments);
    match private_step::run_on_copy(folder, scheduler.as_ref(), &cargo, Command::status)? {
        Step::Ended { result, .. } => Ok(result),
        Step::NotPrivate(reason) => private_step::run_read_only(folder, &mut cargo, &reason),
    }
}
