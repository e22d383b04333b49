//! Collects the models of suites: builds them, checks the build with the canary, and lists their tests.

mod canary;
pub(crate) mod listing;

use crate::build::{BuildError, BuiltSuite, TestBinary, build};
use crate::discover::{Discovery, list_binary};
use crate::suite::cargo_flags::BuildOptions;
use crate::suite::features::with_required_features;
use crate::suite::{ModelWorkspace, Suite};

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
            for binary in build_checked(workspace, suite, options)? {
                discovery.add(package, suite, list_binary(package, suite, &binary));
            }
        }
    }
    Ok(discovery.sorted_and_named())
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
    } = build(workspace, suite, options)?;
    if let Some(instrumented) = &workspace.instrumented
        && let Some(test) = binaries.first()
    {
        let misfit = canary::misfit(&canary::Subject {
            instrumented,
            workspace,
            libraries: &libraries,
            test,
        });
        for binary in &mut binaries {
            binary.misfit.clone_from(&misfit);
        }
    }
    Ok(binaries)
}
