//! The builds that are neither the user's own nor instrumented, such as those of old code and of models.
//!
//! Even in a temporary copy, a build script can reach the user's files by walking up from its `OUT_DIR`. These
//! builds have no stubs for single steps, so the whole of cargo is one `private_step`.

use std::ffi::OsString;
use std::io;
use std::path::Path;
use std::process::{Command, ExitStatus};

use cargo_metadata::{Package, Target};

use super::files::{lock, shared_folder};
use super::instrument::scheduler;
use super::private_step::{self, Step};
use super::redirect_target_variable;
use crate::process::private_copy::{Places, PrivateCopies};
use crate::process::{late_builds, read_only};
use crate::suite::ModelWorkspace;
use crate::suite::cargo_flags::BuildOptions;
use crate::suite::instrumented::{Instrumentation, PrivateCargo};
use crate::suite::test_target::TestTarget;

/// The first argument with which this command runs cargo on a private copy.
pub(super) const CARGO_ARGUMENT: &str = "--interlock-private-cargo";
/// The variable which tells it that one of the user's packages has a build script.
const SCRIPTS_VARIABLE: &str = "INTERLOCK_HAS_SCRIPTS";

impl ModelWorkspace {
    /// Lets this workspace's builds change only the tool's directory `folder` and temporary copies, wherever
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
        let scheduler = scheduler::install_for_host(self, tools, options)?;
        late_builds::note_private_build(folder);
        self.private_cargo = scheduler.map(|scheduler| PrivateCargo {
            wrapper: tools.wrapper.clone(),
            scheduler,
            folder: folder.to_owned(),
        });
        Ok(())
    }

    /// Keeps the build scripts of models from the user's files. Their build has its own directory, so each would be due.
    #[doc(hidden)]
    pub fn make_scripts_private(&mut self, tools: Instrumentation) {
        self.script_tools = Some(tools);
    }

    /// Returns the workspace in which the models of a package are built, if that needs a private copy.
    pub(super) fn for_models_of(
        &self,
        package: &str,
        options: BuildOptions,
    ) -> io::Result<Option<ModelWorkspace>> {
        let Some(tools) = self
            .script_tools
            .as_ref()
            .filter(|_| self.private_cargo.is_none())
        else {
            return Ok(None);
        };
        let target = TestTarget {
            package: Some(package.to_owned()),
            ..TestTarget::default()
        };
        let folders = self.source_folders(package);
        let is_built = |own: &&Package| {
            folders
                .iter()
                .any(|folder| own.manifest_path.as_std_path().parent() == Some(folder))
        };
        let mut targets = self
            .packages
            .iter()
            .filter(is_built)
            .flat_map(|own| &own.targets);
        if !targets.any(Target::is_custom_build) {
            return Ok(None);
        }
        let mut private = self.clone();
        private.make_builds_private(tools, &self.target, options)?;
        if private.private_cargo.is_some() {
            self.make_users_build(&target, options)?;
        }
        Ok(Some(private))
    }

    /// Returns a command of cargo as this workspace runs it. Its standard streams must be set afterwards.
    pub(crate) fn launched(&self, cargo: Command) -> Command {
        let Some(private) = &self.private_cargo else {
            return cargo;
        };
        let mut launcher = Command::new(&private.wrapper);
        let mut targets = self.packages.iter().flat_map(|package| &package.targets);
        launcher.envs(
            targets
                .any(Target::is_custom_build)
                .then_some((SCRIPTS_VARIABLE, "1")),
        );
        launcher
            .arg(CARGO_ARGUMENT)
            .args([&private.folder, &private.scheduler]);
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
        intermediates: None,
        tool: &launchers,
        build: folder,
    })?
    // A recorded build compiles the recorder there.
    .keep_changes_in(shared_folder().as_deref())?;

    let mut cargo = Command::new(program);
    cargo.args(arguments);
    redirect_target_variable(&mut cargo, &launchers);
    read_only::use_own_sccache_server(&mut cargo);
    match private_step::run_on_copy(folder, scheduler.as_ref(), &cargo, Command::status)? {
        Step::Ended { result, .. } => Ok(result),
        Step::UsesServer(error) => Err(error),
        Step::NotPrivate(reason) => {
            if std::env::var_os(SCRIPTS_VARIABLE).is_some() {
                private_step::check_unguarded_script(&reason)?;
            }
            private_step::run_read_only(folder, &mut cargo, &reason, Command::status)
        }
    }
}
