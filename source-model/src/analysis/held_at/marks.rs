//! Maps a position to the marks of a typed body, and reads the function's own guards there.

use std::cmp::Reverse;

use super::{HeldAt, HeldAtError, HeldAtGap, has_position, is_strictly_within, unanalysed};
use crate::analysis::guards::marks::Mark;
use crate::analysis::guards::solve::solve;
use crate::analysis::workspace::Workspace;
use crate::base::ids::FnId;
use crate::base::span::Span;
use crate::body::facts::{Body, Held};
use crate::body::flow::graph::{Moment, Resource};
use crate::body::flow::inference::{Purpose, infer_function};
use crate::body::typed::{ExprRef, NodeKind, TypedBody};
use crate::types::index::Index;

/// The answer for one function, without its callers.
pub(super) struct OwnGuards {
    pub(super) held_at: HeldAt,
    /// The smallest expression, statement or block around the position.
    pub(super) around: Span,
    /// The parameters whose guards the analysis follows through the body.
    pub(super) guard_params: Vec<u32>,
}

/// Returns the guards that `function`, or its closure or async block around `at`, holds there.
pub(super) fn guards_at(
    workspace: &Workspace,
    index: &Index,
    function: &Body,
    at: Span,
) -> Result<OwnGuards, HeldAtError> {
    let id = FnId(function.id.function);
    let (typed, bodies) = infer_function(index, id, Purpose::Positions);
    let around = innermost(&typed, at);
    let moments: Vec<(ExprRef<'_>, Moment)> = match around.as_slice() {
        // The position is in the signature.
        [] => vec![(
            typed.evaluated().next().ok_or(HeldAtError::NoFunction)?,
            Moment::Before,
        )],
        all => all.iter().map(|expr| moment(*expr, at)).collect(),
    };
    let body = moments[0].0.body;

    let mut gaps = Vec::new();
    for expr in &around {
        if let Some(predicate) = expr.cfg_of(NodeKind::Disabled) {
            return Err(unanalysed::disabled(&workspace.sources, at, predicate));
        }
        let unread = typed.evaluated().find(|other| {
            other.kind() == NodeKind::Other
                && other.body == expr.body
                && has_position(other.span(), at)
        });
        let unread = unread.filter(|_| expr.span().range.start != at.range.start);
        gaps.extend(unread.map(|code| HeldAtGap::Unread(code.span())));
    }

    let raw = bodies.into_iter().find(|raw| raw.id == body);
    let raw = workspace.objects.named(raw.ok_or(HeldAtError::NoFunction)?);
    let solved = solve(&raw, &workspace.summaries);
    gaps.extend(solved.is_cut_off.then_some(HeldAtGap::CutOff));
    let is_here = |mark: &&Mark| moments.contains(&(typed.at(mark.expr), mark.moment));
    let here: Vec<&Mark> = solved.marks.iter().filter(is_here).collect();
    let Some(first) = here.first() else {
        return Err(HeldAtError::Unreachable(function.item));
    };

    let own = merged(&here);
    let guard_params = raw.resources.iter().filter_map(|resource| match resource {
        Resource::Given { param } => Some(*param),
        _ => None,
    });
    Ok(OwnGuards {
        around: around.first().map_or(function.span, |expr| expr.span()),
        guard_params: guard_params.collect(),
        held_at: HeldAt {
            span: at,
            body,
            later: later_in_line(&typed, &solved.marks, at, &own),
            own,
            given: first.given.clone(),
            by_callers: Vec::new(),
            n_calls: 0,
            gaps,
        },
    })
}

/// Returns the smallest nodes around `at`, or the largest that start there. There are several if a
/// macro repeats its argument.
fn innermost(body: &TypedBody, at: Span) -> Vec<ExprRef<'_>> {
    let mut around = Vec::from_iter(
        body.evaluated()
            .filter(|expr| has_position(expr.span(), at)),
    );
    let spans = || around.iter().map(|expr| expr.span());
    let largest = spans()
        .filter(|span| span.range.start == at.range.start)
        .max_by_key(|span| span.range.end);
    let best =
        largest.or_else(|| spans().max_by_key(|span| (span.range.start, Reverse(span.range.end))));
    around.retain(|expr| Some(expr.span()) == best);

    // A block and its statement may have one span. Only the block has a mark before its drops.
    if around.iter().copied().any(is_written_block) {
        around.retain(|expr| is_written_block(*expr));
    }
    around
        .iter()
        .copied()
        .filter(|expr| !expr.ancestors().any(|outer| around.contains(&outer)))
        .collect()
}

/// Returns `true` for a block that is not part of a macro's definition.
fn is_written_block(expr: ExprRef<'_>) -> bool {
    expr.kind() == NodeKind::Block && expr.range().start.call() == 0
}

/// Returns the moment at which control reaches `at`. The position is in the syntax of `expr`
/// itself: a keyword, pattern, method name, bracket or comment.
fn moment(expr: ExprRef<'_>, at: Span) -> (ExprRef<'_>, Moment) {
    let (span, at) = (expr.span(), at.range.start);
    if span.range.start == at {
        return (expr, Moment::Before);
    }

    // A closure's code is another body, which runs at another time.
    let parts = || {
        expr.descendants().filter(|part| {
            part.is_evaluated()
                && is_strictly_within(part.span(), span)
                && (expr.is_closure() || part.body == expr.body)
        })
    };
    let next = parts()
        .filter(|part| part.span().range.start >= at)
        .min_by_key(|part| part.span().range.start);
    let previous = parts()
        .filter(|part| part.span().range.end <= at)
        .min_by_key(|part| Reverse(part.span().range.end));
    let has_branches = expr
        .descendants()
        .any(|part| part.span() == span && (part.is_branch() || part.macro_name().is_some()));
    match (next, previous) {
        (Some(next), _) => (next, Moment::Before),
        // The last part is a statement whose temporaries are gone, or one of several branches.
        (None, _) if is_written_block(expr) => (expr, Moment::BeforeDrops),
        (None, _) if has_branches => (expr, Moment::After),
        (None, Some(previous)) => (previous, Moment::After),
        (None, None) => (expr, Moment::Before),
    }
}

/// Returns the guards of several marks. A guard is held on every path only if it is at each mark.
fn merged(marks: &[&Mark]) -> Vec<Held> {
    let mut all: Vec<Held> = Vec::new();
    for guard in marks.iter().flat_map(|mark| &mark.guards) {
        if !all.iter().any(|known| is_same(known, guard)) {
            let is_certain = |mark: &&Mark| {
                let mut guards = mark.guards.iter();
                guards.any(|other| other.must && is_same(other, guard))
            };
            all.push(Held {
                must: marks.iter().all(is_certain),
                ..guard.clone()
            });
        }
    }
    all
}

/// Returns the guards, other than those of `before`, that are held somewhere between `at` and the
/// end of its line. A guard that moves into a variable there is named after the variable.
fn later_in_line(body: &TypedBody, marks: &[Mark], at: Span, before: &[Held]) -> Vec<Held> {
    let at = at.range.start;
    let mut found: Vec<Held> = Vec::new();
    for mark in marks {
        let expr = body.at(mark.expr);
        let range = expr.span().range;
        let position = match mark.moment {
            Moment::Before => range.start,
            Moment::BeforeDrops | Moment::After => range.end,
        };
        if position.line != at.line || position <= at {
            continue;
        }

        // The end of a branching construct also has the guards of branches in other lines.
        let is_reached_from_here =
            range.start.line == at.line || expr.is_call() || expr.kind() == NodeKind::Await;
        for guard in &mark.guards {
            if let Some(known) = found.iter_mut().find(|known| is_same(known, guard)) {
                known.variable = known.variable.or(guard.variable);
            } else if is_reached_from_here && !before.iter().any(|known| is_same(known, guard)) {
                found.push(guard.clone());
            }
        }
    }
    found
}

fn is_same(one: &Held, other: &Held) -> bool {
    one.acquisition == other.acquisition && one.chain == other.chain
}
