//! The interface through which an audit runs a test in a recorded build.

use std::path::Path;
use std::process::Command;

use interlock_model_runner::{ModelWorkspace, TestTarget, TestVerdict};

/// A function that prepares the recorded build of some tests, or says why it cannot.
pub type Recorder = fn(&ModelWorkspace, &TestTarget) -> Result<Box<dyn Recording>, String>;

/// A recorded build, with the source that its records are joined with.
pub trait Recording: Send + Sync + std::panic::UnwindSafe + std::panic::RefUnwindSafe {
    /// Returns `cargo test` for this build.
    fn cargo_test(&self) -> Command;

    /// Calls `run` with a folder for the record. The test fails if that supports a finding.
    fn judge(&self, run: &dyn Fn(&Path) -> TestVerdict) -> TestVerdict;
}
