//! `dropped-task-handle`: a spawned task is detached, so it cannot be joined or aborted and its
//! failure goes unnoticed.

use interlock_source::{Body, PointKind, Span, UnnoticedProblem};

use crate::findings::finding::place;
use crate::{Certainty, Finding, Level, LintContext, Place, Subject, declare_lint};

declare_lint! {
    /// ## What it finds
    /// A task handle that is dropped on every path, never joined, awaited, aborted, stored or
    /// returned.
    ///
    /// ## Why it matters
    /// A task without a handle cannot be joined or aborted, and fails unnoticed. That is usually
    /// harmless, hence a `note`. If you set the lint to `warn`, it warns about a task that:
    ///
    /// - can return an unreported error;
    /// - runs forever, uses its owner's data and can panic;
    /// - never exits, while its owner keeps handles to stop other tasks;
    /// - exits only when a channel closes, but itself holds that channel's sender;
    /// - writes files from a channel, losing the queue at process exit.
    ///
    /// At `warn`, the lint also reports an endless task whose handle is stored, if the storing type
    /// neither implements `Drop` nor joins the task.
    ///
    /// A dropped handle stays a `note` if its task finishes, stops when a channel closes, logs its
    /// errors or serves the whole process. In tests, examples and benches it is always a `note`.
    ///
    /// ## Fires
    /// ```rust,fires
    /// struct Cache;
    /// impl Cache { async fn sweep(&self) -> Result<(), String> { Ok(()) } }
    /// fn start(cache: std::sync::Arc<Cache>) {
    ///     tokio::spawn(async move {
    ///   //^^^ the handle of this task is dropped: it runs detached, and nobody hears of it when it panics
    ///         loop {
    ///             cache.sweep().await.unwrap();
    ///         }
    ///     });
    /// }
    /// ```
    ///
    /// ## Silent
    /// ```rust,silent
    /// async fn step() {}
    /// async fn start(tasks: &mut Vec<tokio::task::JoinHandle<()>>) {
    ///     let first = tokio::spawn(step());
    ///     tasks.push(tokio::spawn(step()));
    ///     first.await.unwrap();
    /// }
    /// ```
    ///
    /// ## Limits
    /// A stored task handle counts as kept even if never read; it is followed further only if the
    /// task is endless. An error counts as reported once it is logged or handled by a closure.
    pub(crate) static LINT = {
        id: "dropped-task-handle",
        level: Level::Note,
        summary: "the handle of a spawned task is dropped",
        subject: Subject::Tasks,
    }
}

pub(crate) fn check(context: &LintContext<'_>, findings: &mut Vec<Finding>) {
    for (body, point) in context.points() {
        if let PointKind::Spawn(spawn) = &point.kind
            && !is_dropped(body, point.span)
            && let Some(owner) = context.workspace.detached_by(body, spawn)
        {
            findings.push(kept(&owner, place(point.span, &body.item)));
        }
        let PointKind::HandleDropped {
            spawn,
            spawned,
            variable,
        } = &point.kind
        else {
            continue;
        };
        // With one task per connection, an error usually just means that the peer has disconnected.
        let is_of_peer = point.in_loop && spawn.loops;
        let unnoticed_problem = context.workspace.unnoticed_problem(body, spawn);
        let unnoticed_problem = unnoticed_problem.filter(|unnoticed_problem| {
            *unnoticed_problem != UnnoticedProblem::Error || !is_of_peer
        });
        let primary = place(*spawned, &body.item);
        let message = format!(
            "the handle of this task is dropped: it runs detached{}",
            consequence(unnoticed_problem)
        );
        let help = match variable {
            Some(variable) => format!(
                "`{variable}` is dropped at the end of its scope: keep it, and join or abort it"
            ),
            None => "keep the handle, and join or abort the task when its owner stops".to_owned(),
        };
        let finding = Finding::new(&LINT, Certainty::Derived, primary, message).with_help(help);
        findings.push(match unnoticed_problem {
            Some(_) => finding.at_most(Level::Warn),
            None => finding.capped(
                Level::Note,
                "no failure of the task is seen to go unnoticed",
            ),
        });
    }
}

/// Returns `true` if `body` drops the handle of the task spawned at `at`.
fn is_dropped(body: &Body, at: Span) -> bool {
    body.points.iter().any(
        |point| matches!(&point.kind, PointKind::HandleDropped { spawned, .. } if *spawned == at),
    )
}

/// Builds the finding for an endless task whose owner stores the handle but never stops the task.
fn kept(owner: &str, primary: Place) -> Finding {
    let message = format!("this task never ends, and dropping `{owner}` only detaches it");
    Finding::new(&LINT, Certainty::Derived, primary, message)
        .with_help(format!(
            "abort the task where `{owner}` is dropped, or join it before"
        ))
        .at_most(Level::Warn)
}

fn consequence(unnoticed_problem: Option<UnnoticedProblem>) -> &'static str {
    match unnoticed_problem {
        Some(UnnoticedProblem::Error) => ", and its error is lost",
        Some(UnnoticedProblem::Writes) => {
            ", and what it has not yet written is lost when the process ends"
        }
        Some(UnnoticedProblem::Endless) => ", and it never ends",
        Some(UnnoticedProblem::Panic) => ", and nobody hears of it when it panics",
        Some(UnnoticedProblem::OwnChannel) => {
            ", and it keeps the channel open that it reads until that is closed"
        }
        None => "",
    }
}
