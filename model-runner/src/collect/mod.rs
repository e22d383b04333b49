//! Collects the models of suites: builds them, checks the build with the canary, and lists their tests.

mod canary;
pub(crate) mod listing;
pub(crate) mod programs;

use cargo_metadata::Package;

use crate::build::{BuildError, BuiltSuite, TestBinary, build};
use crate::discover::{Discovery, list_binary};
use crate::suite::cargo_flags::BuildOptions;
use crate::suite::features::with_required_features;
use crate::suite::target_filter::TargetKind;
use crate::suite::{ModelWorkspace, Suite, source_digest};

/// Builds the suites, with the features that their test targets require, and lists their models.
///
/// # Errors
/// A suite cannot be built.
pub fn discover(
    workspace: &ModelWorkspace,
    suites: &[Suite],
    options: BuildOptions,
) -> Result<Discovery, BuildError> {
    let mut discovery = Discovery::default();
    for suite in suites {
        let package = workspace.package(&suite.package)?;
        for suite in &with_required_features(package, suite) {
            let mut binaries = build_checked(workspace, suite, options)?;
            binaries.retain(|it| it.package == package.id.repr);
            if let Some(name) = workspace.replaced_target(suite) {
                binaries.retain(|it| it.kind.is_called(&it.name, name));
            }
            for binary in &binaries {
                discovery.add(package, suite, list_binary(package, suite, binary));
            }
        }
    }
    Ok(discovery.sorted_and_named())
}

/// Builds the suites of an overlay, and lists their tests under names that no selection changes. The
/// `binary` of an id includes the target's kind, because a library and a binary often share a name.
///
/// # Errors
/// A suite cannot be built.
pub fn discover_tests(
    workspace: &ModelWorkspace,
    suites: &[Suite],
    options: BuildOptions,
) -> Result<Discovery, BuildError> {
    let (mut discovery, mut binaries) = (Discovery::default(), Vec::new());
    for (idx, suite) in suites.iter().enumerate() {
        let package = workspace.package(&suite.package)?;
        if idx == 0 || !workspace.flags.builds_together {
            binaries = build_checked(workspace, suite, options)?;
        }
        for binary in binaries.iter().filter(|it| it.package == package.id.repr) {
            if workspace.flags.only_builds && may_hide_tests(package, binary) {
                continue;
            }
            let mut listed = list_binary(package, suite, binary);
            if listed.tests.as_ref().is_ok_and(Vec::is_empty) && may_hide_tests(package, binary) {
                listed.tests = Err("its test harness prints no tests for `--list`".to_owned());
            }
            discovery.add_as(package, suite, &binary.kind.qualify(&binary.name), listed);
        }
    }
    discovery.models.sort_by(|a, b| a.id.cmp(&b.id));
    for test in &mut discovery.models {
        test.name = test.id.full_name();
    }
    Ok(discovery)
}

/// Returns `true` for a target with `harness = false`, whose `main` may itself be the test.
fn may_hide_tests(package: &Package, binary: &TestBinary) -> bool {
    let manifest = source_digest::manifest(package.manifest_path.as_std_path()).unwrap_or_default();
    binary.kind != TargetKind::Bench
        && package.targets.iter().any(|target| {
            target.name == binary.name
                && TargetKind::of(target) == binary.kind
                && listing::has_own_harness(&manifest, target)
        })
}

/// Builds a suite. The binaries of an instrumented overlay get the result of its canary.
fn build_checked(
    workspace: &ModelWorkspace,
    suite: &Suite,
    options: BuildOptions,
) -> Result<Vec<TestBinary>, BuildError> {
    let BuiltSuite {
        mut binaries,
        libraries,
        ..
    } = build(workspace, suite, options)?;
    if let Some(instrumented) = &workspace.instrumented
        && let Some(test) = binaries.first()
    {
        let misfit = canary::misfit(&canary::Subject {
            instrumented,
            workspace,
            libraries: &libraries,
            test,
            is_quiet: options.quiet,
        });
        for binary in &mut binaries {
            binary.misfit.clone_from(&misfit);
        }
    }
    Ok(binaries)
}
