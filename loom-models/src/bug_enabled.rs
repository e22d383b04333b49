//! The known bug that is switched on in this process, if any. A model is rerun with a bug switched
//! on (a *twin*) to show that it detects the bug.

use std::sync::OnceLock;

static ENABLED: OnceLock<String> = OnceLock::new();

/// Returns `true` if the known bug named `bug` is switched on in this process. A process runs one
/// model, with at most one bug switched on.
pub fn bug_enabled(bug: &str) -> bool {
    ENABLED.get().is_some_and(|enabled| enabled == bug)
}

/// Enables a bug for the rest of the process. Only the first call has an effect.
#[cfg(any(feature = "model-shuttle", feature = "model-loom"))]
pub(crate) fn arm(bug: &str) {
    let _ = ENABLED.set(bug.to_owned());
}
