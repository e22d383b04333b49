//! `model --overlay`: runs the ordinary tests of an unchanged crate as models.

use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::Context;
use interlock_model_runner::internal::{
    SCHEDULED_PLATFORMS, instrument_in, lacks_scheduler, overlay_with, run_as_wrapper,
};
use interlock_model_runner::{
    BuildOptions, InstrumentError, Instrumentation, ModelKind, Overlay, OverlayError,
    OverlayLibrary, OverlayRequest, Suite, can_instrument,
};

use crate::args::{ModelBuildArgs, OverlaySearchArgs};
use crate::exit_code::UsageError;
use crate::model::{Built, FindModels, all_features, usage};
use crate::output::{print_stderr, progress};

// Defines `MANIFEST` and `FILES`.
include!(concat!(env!("OUT_DIR"), "/overlay_library.rs"));

/// The directory of the scheduler among the embedded files.
pub(crate) const SCHEDULER: &str = "scheduler/";
/// The directory of the recorder.
pub(crate) const RECORDER: &str = "recorder/";
/// The directories of the sources that both include, and that only the scheduler does.
const WAITS: &str = "waits/";
const RUNNER: &str = "model-runner/";
const SCRIPT: &str = "scenarios/src/script/";
/// The directory of the library that `init --scenarios` copies.
const SCENARIOS: &str = "scenarios/";

/// The default of `--max-delay`. It stays below the 10 ms for which tests commonly sleep in order to
/// let another thread go first.
const MAX_DELAY: Duration = Duration::from_millis(5);

/// The warning that precedes the build on a system without the scheduler.
pub(crate) const STAND_INS_WARNING: &str = "\
warning: the tool's thread scheduler needs x86-64 or aarch64 Linux with glibc, so this run uses replacements for std and tokio, which find fewer bugs
  help: for the scheduler, install and run the command in a container:
        docker run --rm -it -v \"${PWD}:/src\" -w /src rust";

/// Runs the compiler and returns its exit code, if cargo started this process as the compiler
/// wrapper of an overlay or a recorded build.
pub(crate) fn wrap_compiler() -> Option<ExitCode> {
    let arguments: Vec<_> = std::env::args_os().collect();
    let code = match run_as_wrapper(&arguments)? {
        Ok(status) => status.code().and_then(|code| u8::try_from(code).ok()),
        Err(error) => {
            print_stderr(&format!(
                "error: failed to run a step of the build: {error}"
            ));
            None
        }
    };
    Some(code.map_or(ExitCode::FAILURE, ExitCode::from))
}

/// Builds the user's unchanged crate for the checker, and discovers its tests.
pub(crate) fn build(
    args: &ModelBuildArgs,
    suite: &Suite,
    options: BuildOptions,
    find: FindModels<'_>,
) -> anyhow::Result<Built> {
    let request = OverlayRequest {
        packages: args.selection.packages.clone(),
        tests: args.add_test.clone(),
        also: args.also.clone(),
        features: all_features(args, suite)?,
        keeps_std: args.keep_std,
    };
    let created = create(args, &request, options)?;
    if lacks_scheduler(&created.workspace) {
        progress(
            args.quiet,
            "building the tool's thread scheduler, which is needed once for each compiler",
        );
    }

    let mut suite = suite.clone();
    if suite.tests.is_empty() && !suite.lib {
        // A user who adds a test file wants to run just that file.
        suite.tests.clone_from(&created.added_tests);
    }

    let suites = created.suites(&suite);
    let discovery = find(&created.workspace, &suites, options)?;
    Built::new(
        created.workspace,
        discovery,
        ModelKind::Overlaid,
        created.notes,
        Some(created.lock),
    )
}

/// Returns `true` if the tests run under the scheduler, and not against stand-ins or as models.
pub(crate) fn is_instrumented(args: &ModelBuildArgs) -> bool {
    let folder = args
        .manifest_path
        .as_deref()
        .and_then(Path::parent)
        .filter(|folder| folder.is_dir());
    args.overlay
        && !args.stand_ins
        && !args.keep_std
        && can_instrument(folder.unwrap_or(Path::new(".")))
}

/// Prepares the overlay: an instrumented one where the platform and the options allow it, and
/// otherwise one of stand-ins.
fn create(
    args: &ModelBuildArgs,
    request: &OverlayRequest,
    options: BuildOptions,
) -> anyhow::Result<Overlay> {
    let waits = || print_stderr("waiting for another run, which is using the same build directory");
    let manifest = args.manifest_path.as_deref();
    let flags = args.cargo_flags();
    if !is_instrumented(args) {
        if args.search != OverlaySearchArgs::default() || flags.target.is_some() {
            return Err(UsageError(
                "--target and the search options of --overlay need x86-64 or aarch64 Linux"
                    .to_owned(),
            )
            .into());
        }
        if !args.stand_ins && !args.keep_std {
            print_stderr(STAND_INS_WARNING);
        }
        let mut created = overlay_with(manifest, (request, &flags), &library(), options, &waits)
            .map_err(overlay_error)?;
        created.notes.push("std and tokio were replaced with shuttle's versions, so wake-ups through dependencies \
         and atomics of `core` were not explored".to_owned());
        return Ok(created);
    }

    if let Some(target) = flags.target.as_deref()
        && target != "host-tuple"
        && !SCHEDULED_PLATFORMS.contains(&target)
    {
        let known = SCHEDULED_PLATFORMS.join(" and ");
        return Err(
            UsageError(format!("tests can be explored on {known}, not on {target}")).into(),
        );
    }
    let tools = Instrumentation {
        no_default_features: args.cargo.no_default_features,
        schedules: args.search.schedules,
        preemptions: args.search.preemptions,
        max_delay: args.search.max_delay.unwrap_or(MAX_DELAY),
        keeps_runtime: args.search.keep_runtime,
        ..instrumentation()?
    };
    instrument_in((manifest, None), (request, &flags), tools, options, &waits).map_err(|error| {
        match error {
            InstrumentError::Overlay(error) => overlay_error(error),
            InstrumentError::NoDependency(_) => UsageError(error.to_string()).into(),
        }
    })
}

/// Returns the tools of an instrumented overlay, with the default search.
pub(crate) fn instrumentation() -> anyhow::Result<Instrumentation> {
    Ok(Instrumentation {
        wrapper: std::env::current_exe().context("failed to find this command's own file")?,
        scheduler: runtime_sources(SCHEDULER),
        max_delay: MAX_DELAY,
        ..Instrumentation::default()
    })
}

/// Returns the embedded sources of the scheduler or recorder, by their paths from its directory.
pub(crate) fn runtime_sources(folder: &str) -> Vec<(String, Vec<u8>)> {
    let mut sources = Vec::new();
    for (path, bytes) in FILES {
        if let Some(path) = path.strip_prefix(folder) {
            sources.push((path.to_owned(), bytes.to_vec()));
        } else if path.starts_with(WAITS)
            || ([RUNNER, SCRIPT].iter().any(|it| path.starts_with(it)) && folder == SCHEDULER)
        {
            sources.push((format!("../{path}"), bytes.to_vec()));
        }
    }
    sources
}

/// Returns the embedded files of `interlock-scenarios`, by their paths from its directory.
pub(crate) fn scenario_sources() -> impl Iterator<Item = (&'static str, &'static [u8])> {
    FILES
        .iter()
        .filter_map(|(path, bytes)| Some((path.strip_prefix(SCENARIOS)?, *bytes)))
}

/// Converts an error. One that the command line caused is a usage error.
fn overlay_error(error: OverlayError) -> anyhow::Error {
    match error {
        OverlayError::Suite(error) => usage(error),
        OverlayError::NoDependency(_)
        | OverlayError::NoTest(_)
        | OverlayError::SameName(_)
        | OverlayError::WhosePackage => UsageError(error.to_string()).into(),
        OverlayError::File { .. } | OverlayError::Library(_) => error.into(),
    }
}

/// Returns the embedded sources of the stand-ins.
fn library() -> OverlayLibrary {
    let files = FILES
        .iter()
        .filter(|(path, _)| {
            ![SCHEDULER, RECORDER, WAITS, RUNNER, SCENARIOS]
                .iter()
                .any(|folder| path.starts_with(folder))
        })
        .map(|(path, bytes)| ((*path).to_owned(), bytes.to_vec()))
        .collect();
    OverlayLibrary {
        files,
        manifest: MANIFEST.to_owned(),
    }
}
