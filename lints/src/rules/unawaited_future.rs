//! `unawaited-future`: a future is created and never polled.

use interlock_source::internal::node_around;
use interlock_source::{Node, NodeKind, PointKind};

use crate::findings::finding::{Finding, place};
use crate::{Certainty, Level, LintContext, Subject, declare_lint};

declare_lint! {
    /// ## What it finds
    /// A future is dropped on every path, never awaited, spawned, stored or passed on.
    ///
    /// ## Why it matters
    /// A future does nothing until polled. The call looks as if it ran, but is silently skipped.
    ///
    /// ## Fires
    /// ```rust,fires
    /// struct Elector;
    /// impl Elector { async fn trigger(&self, topic: &str) {} }
    /// fn monitor(elector: &Elector) {
    ///     elector.trigger("orders");
    ///           //^^^^^^^^^^^^^^^^^ the future of `example::Elector::trigger` is dropped and never polled
    /// }
    /// ```
    ///
    /// ## Silent
    /// ```rust,silent
    /// struct Elector;
    /// impl Elector { async fn trigger(&self, topic: &str) {} }
    /// async fn monitor(elector: &Elector) {
    ///     elector.trigger("orders").await;
    ///     let later = elector.trigger("users");
    ///     later.await;
    ///     tokio::spawn(async { }).await;
    /// }
    /// ```
    ///
    /// ## Limits
    /// A plain function or closure that returns a future counts only if it does nothing else, as
    /// its work may otherwise be done already. In a `should_panic` test the finding is `assumed`,
    /// since the call may panic.
    pub(crate) static LINT = {
        id: "unawaited-future",
        level: Level::Deny,
        summary: "a future is made and never polled",
        subject: Subject::Calls,
    }
}

pub(crate) fn check(context: &LintContext<'_>, findings: &mut Vec<Finding>) {
    let trees = context.workspace.trees();
    for (body, point) in context.points() {
        let PointKind::FutureDropped { callee, made } = &point.kind else {
            continue;
        };
        let user = node_around(&trees, body.id, *made).and_then(Node::parent);
        if user.map(Node::kind) == Some(NodeKind::Try) {
            // The code checks the value for an error, so it is not a future and its type was
            // inferred wrongly.
            continue;
        }
        let message = format!("the future of `{callee}` is dropped and never polled");
        let certainty = match body.is_to_panic {
            true => Certainty::Assumed(
                "the call returns, although the test is `#[should_panic]`".to_owned(),
            ),
            false => Certainty::Derived,
        };
        let finding = Finding::new(&LINT, certainty, place(*made, &body.item), message)
            .with_subject(callee.as_str());
        findings.push(
            finding.with_help("await it, spawn it, or remove the call: as written it does nothing"),
        );
    }
}
