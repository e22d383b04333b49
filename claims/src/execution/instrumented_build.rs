//! Builds tests for the scheduler, in the directory that `test --explore` uses too.

use interlock_model_runner::internal::{OrdinaryBuild, instrument_in};
use interlock_model_runner::{
    BuildError, FoundModel, Instrumentation, Overlay, OverlayRequest, Suite, TestTarget,
    can_instrument, discover,
};

use super::NoRun;
use super::runner::Site;

/// Builds a target for the scheduler, and lists its tests. The overlay locks their directory.
pub(super) fn build(site: &Site, target: &TestTarget) -> Result<(Overlay, Vec<FoundModel>), NoRun> {
    let Some(tools) = site.overlay.clone() else {
        let why = "this audit cannot run tests under many schedules";
        return Err(NoRun::Other(why.to_owned()));
    };
    if !can_instrument(&site.workspace.root) {
        let why = "an explored test needs x86-64 or aarch64 Linux";
        return Err(NoRun::Other(why.to_owned()));
    }
    let arguments = site.workspace.test_arguments(target).join(" ");
    site.say(&format!(
        "building {} ({arguments}) to run them under many schedules",
        site.tests_name()
    ));
    let failed = |why: String| {
        format!("failed to build the tests ({arguments}) to run them under many schedules: {why}")
    };

    let mut flags = site.workspace.flags_for(target);
    let target = site.workspace.with_test_features(target);
    flags.is_copy = site.shared.is_for_copy();
    flags.checks_servers = site.is_drafting;
    flags.passed_on.extend_from_slice(&site.shared.arguments);
    let request = OverlayRequest {
        packages: flags.packages.clone(),
        features: target.features.clone(),
        ..OverlayRequest::default()
    };
    let tools = Instrumentation {
        no_default_features: target.no_default_features,
        ..tools
    };
    let manifest = site.workspace.root.join("Cargo.toml");
    let place = (Some(manifest.as_path()), Some(site.shared.path.as_path()));
    let waits = || site.say("waiting for another run, which is using the same build directory");
    let overlay = instrument_in(place, (&request, &flags), tools, site.options.build, &waits)
        .map_err(|error| NoRun::Other(failed(error.to_string())))?;

    let mut suites = overlay.suites(&Suite {
        features: target.features.clone(),
        no_default_features: target.no_default_features,
        tests: Vec::from_iter(target.name.clone().filter(|own| own != "lib")),
        lib: target.name.as_deref() == Some("lib"),
        ..Suite::default()
    });
    if let Some(name) = target.package.as_ref().filter(|_| flags.audits_workspace) {
        suites.retain(|suite| suite.package == *name);
    }
    match discover(&overlay.workspace, &suites, site.options.build) {
        Ok(found) => Ok((overlay, found.models)),
        Err(BuildError::Failed { status, .. }) => Err(NoRun::Unbuilt(format!(
            "failed to build the tests ({arguments}): {}",
            site.stopped_build()
                .unwrap_or(format!("cargo ended with {status}"))
        ))),
        Err(error) => {
            let why = failed(error.to_string());
            // A draft goes on with plain runs, and reports only their results.
            if site.is_drafting {
                site.say(&why);
            }
            Err(NoRun::Other(why))
        }
    }
}

/// Builds the programs that tests may start by their path in the tree's own target directory.
pub(super) fn build_programs(
    site: &Site,
    target: &TestTarget,
    tests: &[FoundModel],
) -> Result<(), NoRun> {
    let mut workspace = site.workspace.clone();
    if let Some(name) = &target.package {
        workspace.flags.packages = vec![name.clone()];
    }
    if site.shared.is_for_copy() {
        // A directory that the user has configured must not get a program with the bug.
        let folders = ["--target-dir=target", "--config=build.build-dir='target'"];
        workspace.flags.passed_on.extend(folders.map(str::to_owned));
    }
    let ordinary = OrdinaryBuild {
        workspace: &workspace,
        features: target.features.clone(),
        no_default_features: target.no_default_features,
        options: site.options.build,
    };
    ordinary
        .build_programs(tests)
        .map_err(|error| NoRun::Other(format!("the package's programs did not build: {error}")))
}
