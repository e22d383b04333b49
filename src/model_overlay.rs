//! `model --overlay`: runs the ordinary tests of an unchanged crate as models.

use interlock_model_runner::{
    BuildOptions, ModelKind, OverlayError, OverlayLibrary, OverlayRequest, Suite, overlay,
};

use crate::args::ModelBuildArgs;
use crate::exit_code::UsageError;
use crate::model::{Built, FindModels, all_features, usage};
use crate::output::print_stderr;

// Defines `MANIFEST` and `FILES`.
include!(concat!(env!("OUT_DIR"), "/overlay_library.rs"));

/// Generates a workspace that builds the user's unchanged crate against the model checker's
/// libraries. Then builds it and discovers its tests.
pub(crate) fn build(
    args: &ModelBuildArgs,
    suite: &Suite,
    options: BuildOptions,
    find: FindModels<'_>,
) -> anyhow::Result<Built> {
    let request = OverlayRequest {
        packages: args.packages.clone(),
        tests: args.add_test.clone(),
        also: args.also.clone(),
        features: all_features(args, suite)?,
        keeps_std: args.keep_std,
    };
    let waits = || print_stderr("waiting for another run, which has the overlay's folder");
    let created = overlay(
        args.manifest_path.as_deref(),
        &request,
        &library(),
        options,
        &waits,
    )
    .map_err(|error| match error {
        OverlayError::Suite(error) => usage(error),
        OverlayError::NoDependency(_)
        | OverlayError::NoTest(_)
        | OverlayError::SameName(_)
        | OverlayError::WhosePackage => UsageError(error.to_string()).into(),
        OverlayError::File { .. } | OverlayError::Library(_) => error.into(),
    })?;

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

/// Returns the embedded sources of the model checker's replacement libraries, which `--overlay`
/// builds the user's crate against.
fn library() -> OverlayLibrary {
    let files = FILES
        .iter()
        .map(|(path, bytes)| ((*path).to_owned(), bytes.to_vec()))
        .collect();
    OverlayLibrary {
        files,
        manifest: MANIFEST.to_owned(),
    }
}
