//! Finds the guards behind a finding, and the rewrite that applies to each.

use interlock_source::{Body, Held, Point, PointKind, RewriteKind, Span, Workspace};

use crate::Lint;
use crate::findings::finding::Finding;
use crate::rules::{
    dashmap_guard_reentry, dashmap_mutation_in_iteration, guard_across_await, let_underscore_guard,
    lock_order_inversion, recursive_read, reentrant_lock, temporary_guard_extended,
};

/// The lints about code that runs under a guard. A shorter temporary guard can fix any of them.
static UNDER_GUARD: [&Lint; 5] = [
    &dashmap_guard_reentry::LINT,
    &lock_order_inversion::LINT,
    &recursive_read::LINT,
    &reentrant_lock::LINT,
    &temporary_guard_extended::LINT,
];

/// A guard that should not be held at a location.
pub(super) struct Target<'w> {
    pub(super) kind: RewriteKind,
    pub(super) body: &'w Body,
    pub(super) guard: &'w Held,
    pub(super) at: Span,
}

/// Describes the edit that `--fix` makes for a lint, as a lower-case fragment. Returns `None` if
/// the lint has no fix.
#[must_use]
pub fn automatic_fix(lint: &Lint) -> Option<&'static str> {
    if lint.id == dashmap_mutation_in_iteration::LINT.id {
        Some("collects the keys that a `for` loop removes, and removes them after the loop")
    } else if lint.id == let_underscore_guard::LINT.id {
        Some("names the guard, if the rest of its block waits for no other task or thread")
    } else if lint.id == guard_across_await::LINT.id {
        Some("drops a guard after its last use, or binds the value that a temporary guard yields")
    } else {
        let is_under_guard = UNDER_GUARD.iter().any(|other| other.id == lint.id);
        is_under_guard
            .then_some("binds the value that a temporary guard yields, if it borrows nothing")
    }
}

/// Returns `true` if the facts of the analysis suggest a fix. This is cheap, because it does not
/// check the rewrite's preconditions.
#[must_use]
pub fn may_have_fix(workspace: &Workspace, finding: &Finding) -> bool {
    let is_promising = |target: &Target<'_>| match target.kind {
        RewriteKind::BindValue => target.guard.extended_by.is_some(),
        _ => target.guard.must || target.kind == RewriteKind::DeferRemoval,
    };
    of(workspace, finding).iter().any(is_promising)
}

/// Returns the guards of a finding that a rewrite may end, in the order of the workspace's bodies.
pub(super) fn of<'w>(workspace: &'w Workspace, finding: &Finding) -> Vec<Target<'w>> {
    if automatic_fix(finding.lint).is_none() {
        return Vec::new();
    }
    let steps = finding.story().0.into_iter().map(|step| &step.place);
    let spans: Vec<Span> = steps
        .chain([&finding.primary])
        .map(|place| place.span)
        .collect();
    let has_step = |body: &&Body| {
        let contains =
            |span: &Span| span.file == body.span.file && body.span.range.contains(span.range);
        spans.iter().any(contains)
    };

    let bodies = workspace.bodies().iter().filter(has_step);
    let points = bodies.flat_map(|body| body.points.iter().map(move |point| (body, point)));
    points
        .flat_map(|(body, point)| at_point(finding, &spans, body, point))
        .collect()
}

/// Returns the reason why a finding of a lint with a fix has no target.
pub(super) fn reason_for_none(finding: &Finding) -> &'static str {
    if finding.lint.id == guard_across_await::LINT.id {
        "the wait is in a called function"
    } else {
        "the guard is not a temporary, so ending it earlier could split a critical section"
    }
}

fn at_point<'w>(
    finding: &Finding,
    spans: &[Span],
    body: &'w Body,
    point: &'w Point,
) -> Vec<Target<'w>> {
    let (at, is_await) = match point.kind {
        PointKind::Await { at } => (at, true),
        _ => (point.span, false),
    };
    let target = |kind, guard| Target {
        kind,
        body,
        guard,
        at,
    };
    let is = |lint: &Lint| finding.lint.id == lint.id;
    if is(&let_underscore_guard::LINT) {
        return match &point.kind {
            PointKind::GuardDiscarded(guard) if at == finding.primary.span => {
                vec![target(RewriteKind::NameGuard, guard)]
            }
            _ => Vec::new(),
        };
    }

    let is_shown = |guard: &&Held| {
        let origin = guard.chain.first().map(|call| call.span);
        spans.contains(&at)
            && spans.contains(&origin.unwrap_or(guard.acquisition.span))
            && finding
                .locks
                .contains(&guard.acquisition.lock.class.to_string())
    };
    let kind_for = |guard: &Held| match guard.variable {
        _ if is(&dashmap_mutation_in_iteration::LINT) => Some(RewriteKind::DeferRemoval),
        None => Some(RewriteKind::BindValue),
        Some(_) => (is_await && is(&guard_across_await::LINT)).then_some(RewriteKind::DropGuard),
    };
    let guards = point.held.iter().filter(is_shown);
    guards
        .filter_map(|guard| Some(target(kind_for(guard)?, guard)))
        .collect()
}
