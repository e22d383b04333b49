//! Instrumented overlays. Cargo builds a workspace's own tests, with its own lock file and features,
//! through a compiler wrapper. The wrapper instruments every crate and links the scheduler
//! (`scheduler/`), which runs a test under many schedules.

mod demangle;
pub(crate) mod environment;
mod graph;
pub(crate) mod image;
pub(super) mod scheduler;
pub(crate) mod symbols;
mod users_runner;

use std::collections::BTreeSet;
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::SystemTime;

use cargo_metadata::{Metadata, Package, PackageId};
use interlock_source::internal::{RealPath, configured_program};
use serde_json::json;

use crate::build::files::digest;
use crate::build::patches::Profile;
use crate::build::wrapper::computing::UNOPTIMISED_VARIABLE;
use crate::build::wrapper::{self, RUSTC};
use crate::build::{TestBinary, macros, mirror, private_step};
use crate::process::late_builds;
use crate::process::notice::FileNotice;
use crate::process::private_copy::{Places, PrivateCopies};
use crate::stand_ins::{self, Overlay, OverlayError, OverlayRequest};
use crate::suite::cargo_flags::{BuildOptions, CargoFlags};
use crate::suite::instrumented::{Instrumentation, Instrumented, UsersBuild};
use crate::suite::platform::Platform;
use crate::suite::target_filter::TargetFilter;
use crate::suite::test_target::TestTarget;
use crate::suite::{self, ModelWorkspace, OverlaidFrom, SuiteError, configuration_at};

/// The environment variable with the scheduler's options. Cargo passes it on to the tests.
pub(crate) const OPTIONS_VARIABLE: &str = "INTERLOCK_OVERLAY";

/// The variable that gives the threads of a test larger stacks (`scheduler/src/sys/hooks/threads.rs`).
const LARGE_STACKS_VARIABLE: &str = "INTERLOCK_OVERLAY_LARGE_STACKS";

/// An error while preparing an instrumented overlay.
#[derive(Debug, thiserror::Error)]
pub enum InstrumentError {
    /// An error that an overlay of stand-ins can have too.
    #[error(transparent)]
    Overlay(#[from] OverlayError),
    /// A name after `--also` is not in the dependency graph.
    #[error("`{0}` is not a dependency of these packages, with these features")]
    NoDependency(String),
}

/// Prepares an instrumented overlay under the target directory. Calls `waits` if another run holds
/// that directory. Nothing is built yet, except the user's own build if that must come first.
///
/// # Errors
/// Cargo cannot read the workspace, the request names something that does not exist, or a file
/// cannot be written.
pub fn instrument(
    manifest: Option<&Path>,
    request: &OverlayRequest,
    tools: Instrumentation,
    options: BuildOptions,
    waits: &dyn Fn(),
) -> Result<Overlay, InstrumentError> {
    let flags = CargoFlags {
        packages: request.packages.clone(),
        ..CargoFlags::default()
    };
    instrument_in((manifest, None), (request, &flags), tools, options, waits)
}

/// Like [`instrument`], with further flags of cargo, and under the directory `target` if one is given.
///
/// # Errors
/// As for [`instrument`].
pub fn instrument_in(
    (manifest, target): (Option<&Path>, Option<&Path>),
    (request, flags): (&OverlayRequest, &CargoFlags),
    tools: Instrumentation,
    options: BuildOptions,
    waits: &dyn Fn(),
) -> Result<Overlay, InstrumentError> {
    let mut workspace =
        ModelWorkspace::load_with(manifest, flags.clone()).map_err(OverlayError::from)?;
    let platform = platform_for(&workspace)?;
    let resolve = |manifest: Option<&Path>, options| {
        metadata(manifest, (request, flags), &tools, &platform, options)
    };
    let locked = options.locked || late_builds::is_lock_file_final(&workspace.root);
    let metadata = resolve(manifest, options.with_locked(locked)).map_err(OverlayError::from)?;
    late_builds::note_workspace(&metadata);
    if let Some(target) = target {
        target.clone_into(&mut workspace.target);
    }
    let mut notes = Vec::new();
    let asked = asked(&workspace, &request.packages, &mut notes)?;
    if !request.tests.is_empty() && asked.len() != 1 {
        return Err(OverlayError::WhosePackage.into());
    }
    let has_several_members = workspace.joint_members().count() > 1;
    workspace.flags.builds_together &= has_several_members && flags.program.is_none();
    let tests = stand_ins::existing(&request.tests)?;
    let ids = asked.iter().map(|package| package.id.clone()).collect();
    stand_ins::check_unique_test_names(&metadata, &ids, &tests)?;

    let built = graph::built(&metadata, &ids);
    let shown = graph::shown(&built, &request.also)?;
    let native = graph::native_code_notes(&metadata, &built);
    let has_computing = graph::has_computing_library(&built);
    let optimises_nothing =
        (has_computing && flags.optimises_nothing) || graph::has_computing_library(&shown);
    let scheduler_options = json!({
        "optimised": has_computing && !optimises_nothing,
        "together": workspace.flags.builds_together,
        "max_delay_ns": u64::try_from(tools.max_delay.as_nanos()).unwrap_or(u64::MAX),
        "keep_runtime": tools.keeps_runtime,
        // A dependency that the user asks for may be a logger, or run inside one.
        "mutes_loggers": request.also.is_empty(),
        "crates": graph::crate_names(&shown),
        "sources": graph::sources(&metadata, &built, &shown, &tests),
        "symbolizer": tools.symbolizer(),
        "native_code": !native.is_empty(),
    });
    notes.extend(native);
    notes.extend(graph::unpatched_notes(&built));

    let users_wrapper = choose_folder(&mut workspace, optimises_nothing);
    let (lock, mut copies) = take_folder(&workspace, &metadata, waits)?;
    // Only audits choose a directory. They run a test many times, and on old code too.
    if target.is_some() {
        copies.keep_nothing();
    }
    if flags.checks_servers {
        copies.close_servers();
    }
    // The mirror needs the files that the scripts write.
    let users_build = (!flags.is_copy)
        .then(|| begin_users_build(&workspace, (&metadata, &ids), request, &tools, options))
        .transpose()
        .map_err(|error| OverlayError::Suite(cargo_metadata::Error::Io(error).into()))?;
    let mirrored = mirror_of(&workspace, &metadata, (&asked, &tests), |manifest| {
        resolve(Some(manifest), options.with_locked(false)).is_ok()
    })?;
    if let Some(manifest) = &mirrored {
        workspace.packages = ModelWorkspace::load(Some(manifest))
            .map_err(OverlayError::from)?
            .packages;
    }

    mark_as_overlaid(&mut workspace, &asked);
    workspace.instrumented = Some(Instrumented {
        users_build,
        tools,
        platform,
        users_wrapper,
        options: scheduler_options.to_string(),
        optimises_nothing,
        mirrored_manifest: mirrored,
        copies,
    });
    Ok(Overlay {
        workspace,
        packages: Vec::from_iter(asked.iter().map(|package| package.name.to_string())),
        added_tests: Vec::from_iter(tests.iter().map(|test| stand_ins::test_name(test))),
        notes,
        lock,
    })
}

impl BuildOptions {
    fn with_locked(self, locked: bool) -> BuildOptions {
        BuildOptions { locked, ..self }
    }
}

/// Gives a workspace the directory of its instrumented build, and returns the user's compiler wrapper, on which that depends.
fn choose_folder(workspace: &mut ModelWorkspace, optimises_nothing: bool) -> PathBuf {
    let configuration = configuration_at(&workspace.configured_folder());
    let users_wrapper = RUSTC.users_program(|key| configured_program(&configuration, key));
    let name = build_folder_name(&workspace.root, &users_wrapper);
    let suffix = if optimises_nothing { "-all" } else { "" };
    workspace.target.push(name + suffix);
    users_wrapper
}

/// Makes the mirror of a workspace for these members and added tests, and returns its manifest if the build uses it.
fn mirror_of(
    workspace: &ModelWorkspace,
    metadata: &Metadata,
    (asked, tests): (&[Package], &[PathBuf]),
    resolves: impl FnOnce(&Path) -> bool,
) -> Result<Option<PathBuf>, OverlayError> {
    let mirrors = workspace.target.join("mirrors");
    let mirrored = mirror::create(
        metadata,
        asked,
        tests,
        &mirrors.join(digest(&workspace.root)),
    )?;
    // A mirror that only saves time is given up if cargo rejects it, as it does for absolute paths.
    Ok(mirrored.filter(|manifest| {
        fits_mirror(&workspace.flags) && (!tests.is_empty() || resolves(manifest))
    }))
}

/// Waits for the lock of the build's folder, and prepares that.
fn take_folder(
    workspace: &ModelWorkspace,
    metadata: &Metadata,
    waits: &dyn Fn(),
) -> Result<(File, PrivateCopies), InstrumentError> {
    // The user may save a file while this waits for another command.
    let started = SystemTime::now();
    let lock = stand_ins::lock(&workspace.target, waits)?;
    let mut copies = prepare_folder(workspace, metadata)?;
    copies.start_at(started);
    Ok((lock, copies))
}

/// Plans the user's build, and makes it if it is known to be needed.
fn begin_users_build(
    workspace: &ModelWorkspace,
    (metadata, asked): (&Metadata, &BTreeSet<PackageId>),
    request: &OverlayRequest,
    tools: &Instrumentation,
    options: BuildOptions,
) -> io::Result<UsersBuild> {
    let target = TestTarget {
        features: request.features.clone(),
        no_default_features: tools.no_default_features,
        ..TestTarget::default()
    };
    let members = BTreeSet::from_iter(metadata.workspace_members.iter().cloned());
    let built = if workspace.flags.is_only_program {
        &members
    } else {
        asked
    };
    let local = graph::local_packages(metadata, built);
    let mut build = UsersBuild::plan(workspace, local, target, options);
    if workspace.flags.is_only_program {
        build.name_refused_program(&tools.wrapper);
    }
    if workspace.flags.typed.is_none() && build.may_write_files() {
        scheduler::install_for_host(workspace, tools, options)?;
    }
    build.make_if_due();
    Ok(build)
}

/// Returns the platform of a build. The warning about its runner must come before any test runs.
fn platform_for(workspace: &ModelWorkspace) -> Result<Platform, OverlayError> {
    let platform = Platform::of(
        &workspace.configured_folder(),
        workspace.flags.target.as_deref(),
    )
    .map_err(|error| OverlayError::Suite(cargo_metadata::Error::Io(error).into()))?;
    if !platform.skipped_runner.is_empty() {
        FileNotice::RunnerSkipped(platform.skipped_runner.join(" ")).tell();
    }
    Ok(platform)
}

/// Returns `false` if a build needs the dependencies of examples and benchmarks, which a mirror lacks.
fn fits_mirror(flags: &CargoFlags) -> bool {
    flags.program.is_none() && !flags.targets.iter().any(TargetFilter::goes_beyond_tests)
}

fn mark_as_overlaid(workspace: &mut ModelWorkspace, asked: &[Package]) {
    for package in asked {
        let origin = OverlaidFrom {
            folder: suite::folder(package),
            ..OverlaidFrom::default()
        };
        workspace.overlaid.insert(package.name.to_string(), origin);
    }
}

/// Makes the locked directory of a build ready for use. An older release may have left source files
/// changed, so this comes before the build.
fn prepare_folder(
    workspace: &ModelWorkspace,
    metadata: &Metadata,
) -> Result<PrivateCopies, OverlayError> {
    let build = workspace.target.as_path();
    let places = Places {
        root: &workspace.root,
        target: metadata.target_directory.as_std_path(),
        intermediates: metadata.build_directory.as_ref().map(|it| it.as_std_path()),
        tool: build.parent().unwrap_or(build),
        build,
    };
    (discard_if_moved(build).and_then(|()| PrivateCopies::prepare(&places))).map_err(|error| {
        OverlayError::File {
            path: places.tool.display().to_string(),
            error,
        }
    })
}

/// Removes a build that was made in another place. Cargo would keep it, although its binaries look for the
/// scheduler there, and their debug information has the old paths.
fn discard_if_moved(build: &Path) -> io::Result<()> {
    let note = build.join("location");
    let here = build.real_path()?;
    // The binaries have the path as it was given, which may lead through a link that has moved.
    let there = std::fs::read_to_string(&note).and_then(|there| Path::new(&there).real_path());
    if there.is_ok_and(|there| there == here) {
        return Ok(());
    }
    for entry in std::fs::read_dir(build)? {
        let path = entry?.path();
        if path.is_dir() {
            std::fs::remove_dir_all(path)?;
        }
    }
    std::fs::write(
        note,
        std::path::absolute(build)?.as_os_str().as_encoded_bytes(),
    )
}

/// Returns `true` if the workspace's next build must first build the scheduler.
#[must_use]
pub fn lacks_scheduler(workspace: &ModelWorkspace) -> bool {
    workspace.instrumented.as_ref().is_some_and(|build| {
        !scheduler::is_built(&build.tools.scheduler, &build.platform, &workspace.target)
    })
}

impl Instrumentation {
    /// Returns the command with which the scheduler starts the symbolizer.
    pub(crate) fn symbolizer(&self) -> [String; 2] {
        [
            self.wrapper.display().to_string(),
            symbols::SYMBOLIZER_ARGUMENT.to_owned(),
        ]
    }
}

impl Instrumented {
    /// Builds the scheduler if necessary, and makes `cargo test` compile through the wrapper.
    pub(crate) fn prepare(
        &self,
        cargo: &mut Command,
        workspace: &ModelWorkspace,
        options: BuildOptions,
    ) -> io::Result<()> {
        if let Some(users_build) = &self.users_build {
            users_build.artifacts()?;
        }
        late_builds::note_start();
        late_builds::note_private_build(&workspace.target);
        macros::start_server_of(&self.users_wrapper);
        let destination = scheduler::Destination::of(workspace);
        scheduler::install(&self.tools.scheduler, &self.platform, destination, options)?;
        if workspace.flags.typed.is_none() && !workspace.flags.is_copy {
            late_builds::save_replaced_files(&scheduler::library(
                &workspace.target,
                &self.platform.host,
            ));
        }
        self.wrap_compiler(cargo, &workspace.target);

        let runner = [
            &self.tools.wrapper.display().to_string(),
            environment::RUNNER_ARGUMENT,
        ];
        cargo.env(OPTIONS_VARIABLE, &self.options);
        // Cargo splits the variable at spaces, but refuses a list where a file has a string.
        if runner[0].contains(char::is_whitespace) {
            let triple = &self.platform.triple;
            let list = toml::Value::from(runner.to_vec());
            cargo.arg(format!("--config=target.{triple}.runner={list}"));
        } else {
            cargo.env(self.platform.runner_variable(), runner.join(" "));
        }
        Ok(())
    }

    pub(crate) fn wrap_compiler(&self, cargo: &mut Command, target: &Path) {
        // With `--target`, the wrapper can tell build scripts and macros from the code under test.
        cargo
            .args(["--target", &self.platform.triple])
            .env(RUSTC.variable, &self.tools.wrapper)
            .env(RUSTC.inner_variable, &self.users_wrapper)
            .envs(
                self.optimises_nothing
                    .then_some((UNOPTIMISED_VARIABLE, "1")),
            )
            .env(wrapper::FOLDER_VARIABLE, target)
            .env_remove(private_step::STOPS_VARIABLE)
            .env_remove(private_step::USERS_BUILD_VARIABLE);

        if let Some(Ok(made)) = self
            .users_build
            .as_ref()
            .and_then(|build| build.result.get())
        {
            cargo
                .env(private_step::USERS_BUILD_VARIABLE, "1")
                .envs(made.stamps.iter().cloned());
        }
        let library = scheduler::library(target, &self.platform.host);
        cargo.env(private_step::SCHEDULER_VARIABLE, library);
    }

    /// Makes the built tests ready for the scheduler.
    pub(crate) fn finish(
        &self,
        tests: &mut [TestBinary],
        target: &Path,
        is_optimised: bool,
    ) -> io::Result<()> {
        for test in tests {
            symbols::list_functions(&test.executable)?;
            test.runner.clone_from(&self.platform.runner);
            test.environment.remove(&self.platform.runner_variable());
            test.copies = Some(self.copies.clone());
            test.users_build.clone_from(&self.users_build);
            test.scheduler = scheduler::library(target, &self.platform.triple);
            test.max_delay = self.tools.max_delay;
            test.schedules = self.tools.schedules;
            test.preemptions = self.tools.preemptions;
            test.is_optimised = is_optimised;
            // Unoptimised code makes many more copies on the stack.
            if is_optimised {
                (test.environment).insert(LARGE_STACKS_VARIABLE.to_owned(), "1".to_owned());
            }
            if !self.platform.skipped_runner.is_empty() {
                users_runner::apply(self, target, test)?;
            }
        }
        Ok(())
    }
}

/// Returns the name of the target directory. It changes with the wrapper's flags and edits and with the
/// lists of functions, of which cargo knows nothing.
fn build_folder_name(root: &Path, users_wrapper: &Path) -> String {
    // The copies of a workspace that `prove` and `audit` make share their dependencies' builds.
    let users_wrapper = users_wrapper.strip_prefix(root).unwrap_or(users_wrapper);
    let sources = digest([
        include_str!("demangle.rs"),
        include_str!("symbols.rs"),
        &wrapper::fingerprint(Profile::Schedule, users_wrapper),
    ]);
    format!("instrumented-{}", &sources[..8])
}

fn metadata(
    manifest: Option<&Path>,
    (request, flags): (&OverlayRequest, &CargoFlags),
    tools: &Instrumentation,
    platform: &Platform,
    options: BuildOptions,
) -> Result<Metadata, SuiteError> {
    let mut command = flags.metadata_command(None);
    if manifest.is_some() {
        // Cargo runs elsewhere than the user's would, and may not know the `build.build-dir` for that cache.
        command.env("CARGO_CACHE_RUSTC_INFO", "0");
    }
    if let Some(manifest) = manifest {
        // Cargo finds vendored sources through the configuration of its working directory.
        let manifest = std::path::absolute(manifest).map_err(cargo_metadata::Error::Io)?;
        if manifest.is_file() {
            command.current_dir(manifest.with_file_name(""));
        }
        command.manifest_path(manifest);
    }
    let flags = [
        (options.locked, "--locked".to_owned()),
        (options.offline, "--offline".to_owned()),
        (flags.all_features, "--all-features".to_owned()),
        (
            tools.no_default_features,
            "--no-default-features".to_owned(),
        ),
        (
            !request.features.is_empty(),
            format!("--features={}", request.features.join(",")),
        ),
        (true, format!("--filter-platform={}", platform.triple)),
    ];
    let flags = flags
        .into_iter()
        .filter_map(|(is_on, flag)| is_on.then_some(flag));
    Ok(command.other_options(flags.collect::<Vec<_>>()).exec()?)
}

/// Returns the requested packages whose tests can be instrumented, and adds a note for each other.
fn asked(
    workspace: &ModelWorkspace,
    names: &[String],
    notes: &mut Vec<String>,
) -> Result<Vec<Package>, OverlayError> {
    for name in names {
        workspace.package(name)?;
    }
    let mut asked = Vec::new();
    for package in &workspace.packages {
        if !names.is_empty() && !names.contains(&package.name) {
            continue;
        }
        if stand_ins::is_macro(package) {
            notes.push(format!(
                "{} is a proc-macro crate, so its tests are not explored",
                package.name
            ));
        } else if workspace.flags.program.is_some()
            || package
                .targets
                .iter()
                .any(|target| target.test || stand_ins::is_library(target))
        {
            asked.push(package.clone());
        }
    }
    Ok(asked)
}
