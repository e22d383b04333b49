//! The bug that is enabled in this process, if it runs a twin.

use std::sync::OnceLock;

static ENABLED: OnceLock<String> = OnceLock::new();

/// Returns `true` if this process runs the twin that enables `bug`. A process runs one model, with
/// at most one bug enabled.
pub fn bug_enabled(bug: &str) -> bool {
    ENABLED.get().is_some_and(|enabled| enabled == bug)
}

/// Enables a bug for the rest of the process. Only the first call has an effect.
#[cfg(any(feature = "model-shuttle", feature = "model-loom"))]
pub(crate) fn arm(bug: &str) {
    let _ = ENABLED.set(bug.to_owned());
}
