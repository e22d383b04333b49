//! `unused-suppression`: a suppression that suppresses nothing.

use crate::findings::finding::Finding;
use crate::{Level, LintContext, Subject, declare_lint};

declare_lint! {
    /// ## What it finds
    /// A `// interlock:` comment that matches no finding, names no lint, or is not
    /// `allow(lint-id): reason`.
    ///
    /// ## Why it matters
    /// A stale or broken suppression can hide the next bug.
    ///
    /// ## Fires
    /// ```rust,fires
    /// fn f() {} // interlock: allow(reentrant-lock): the lock is only taken at start-up
    ///         //^ this suppression suppresses nothing
    /// ```
    ///
    /// ## Silent
    /// ```rust,silent
    /// struct Elector;
    /// impl Elector { async fn trigger(&self) {} }
    /// fn monitor(elector: &Elector) {
    ///     elector.trigger(); // interlock: allow(unawaited-future): shown to be harmless by hand
    /// }
    /// ```
    ///
    /// ## Limits
    /// Suppressions in code disabled by `cfg` match no finding.
    pub(crate) static LINT = {
        id: "unused-suppression",
        level: Level::Deny,
        summary: "a suppression comment suppresses nothing",
        subject: Subject::Anything,
    }
}

/// Does nothing: suppressions are checked when they are applied, after all other lints have run.
pub(crate) fn check(_: &LintContext<'_>, _: &mut Vec<Finding>) {}
