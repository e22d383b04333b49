//! The test targets that the configuration declares as models.

use interlock_model_runner::{ModelKind, Suite};
use serde::Deserialize;

/// A `[[model-suite]]` table: test targets that `cargo interlock model` builds and runs, with their
/// build options.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) struct RawSuite {
    package: String,
    #[serde(default)]
    cfg: Vec<String>,
    #[serde(default)]
    features: Vec<String>,
    #[serde(default)]
    no_default_features: bool,
    #[serde(default)]
    test: Vec<String>,
    #[serde(default)]
    lib: bool,
    /// `true` if every test in the suite is treated as a model-checker test. Defaults to `true` if
    /// a cfg is given.
    own_tests: Option<bool>,
}

pub(super) fn suite(written: RawSuite) -> Suite {
    let RawSuite {
        package,
        cfg,
        features,
        no_default_features,
        test,
        lib,
        own_tests,
    } = written;
    let takes_every_test = own_tests.unwrap_or(!cfg.is_empty());
    let kind = if takes_every_test {
        ModelKind::OwnTest
    } else {
        ModelKind::Interlock
    };

    Suite {
        package,
        features,
        no_default_features,
        cfgs: cfg,
        tests: test,
        lib,
        kind,
        ..Suite::default()
    }
}
