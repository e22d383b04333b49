//! Former names of renamed items, kept so that code written against them still builds.

/// The former name of [`bug_enabled`](crate::bug_enabled()).
#[deprecated(note = "renamed to `bug_enabled`")]
pub fn armed(bug: &str) -> bool {
    crate::bug_enabled(bug)
}

/// The former name of [`WithoutExploration`](crate::WithoutExploration).
#[cfg(any(feature = "model-shuttle", feature = "model-loom"))]
#[deprecated(note = "renamed to `WithoutExploration`")]
pub type Quiet = crate::WithoutExploration;

/// The former name of [`without_exploration`](crate::without_exploration).
#[cfg(any(feature = "model-shuttle", feature = "model-loom"))]
#[deprecated(note = "renamed to `without_exploration`")]
pub fn quiet() -> crate::WithoutExploration {
    crate::without_exploration()
}
