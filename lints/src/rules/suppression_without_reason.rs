//! `suppression-without-reason`: a suppression comment gives no reason.

use crate::findings::finding::Finding;
use crate::{Level, LintContext, Subject, declare_lint};

declare_lint! {
    /// ## What it finds
    /// A `// interlock: allow(id)` comment without `: reason`. It suppresses nothing.
    ///
    /// ## Why it matters
    /// Readers cannot tell a deliberate exception from a hidden bug.
    ///
    /// ## Fires
    /// ```rust,fires
    /// fn f() {} // interlock: allow(reentrant-lock)
    ///         //^ this suppression gives no reason after a colon
    /// ```
    ///
    /// ## Silent
    /// ```rust,silent
    /// fn f() {}
    /// ```
    ///
    /// ## Limits
    /// The reason's quality is not checked.
    pub(crate) static LINT = {
        id: "suppression-without-reason",
        level: Level::Deny,
        summary: "a suppression comment gives no reason",
        subject: Subject::Anything,
    }
}

/// Does nothing: suppressions are checked when they are applied, after all other lints have run.
pub(crate) fn check(_: &LintContext<'_>, _: &mut Vec<Finding>) {}
