//! Lists the dropped handles that the user has asked for, whether or not they do harm.

use interlock_source::{Body, PointKind, Span, UnnoticedProblem};

use super::LINT;
use crate::findings::allow_comments::is_allowed;
use crate::findings::finding::{Finding, place};
use crate::{Certainty, Level, LintContext, Place};

/// Lists every dropped handle, and every endless task that its owner's drop only detaches, if the
/// user has set a level. Otherwise lists those with a suppression, so that it counts as used.
pub(super) fn list_all(context: &LintContext<'_>, findings: &mut Vec<Finding>) {
    let is_configured = context.config.levels.contains_key(LINT.id);
    let is_listed = |at: Span| is_configured || is_allowed(context.workspace, &LINT, at);
    for (body, point) in context.points() {
        if let PointKind::Spawn(spawn) = &point.kind
            && is_listed(point.span)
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
        if !is_listed(*spawned) {
            continue;
        }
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
        .with_subject(owner)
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
            ", and it waits for a channel to close while it holds a sender of that channel"
        }
        None => "",
    }
}
