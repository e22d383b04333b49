//! Maps a position to the marks of a traced function, and reads the function's own guards there.

use std::cmp::Reverse;

use super::{HeldAt, HeldAtError, HeldAtGap, has_position, is_strictly_within, unanalysed};
use crate::analysis::guards::marks::Mark;
use crate::analysis::guards::solve::solve;
use crate::analysis::workspace::Workspace;
use crate::base::ids::FnId;
use crate::base::span::Span;
use crate::body::facts::{Body, Held};
use crate::body::flow::graph::Resource;
use crate::body::flow::trace::{Form, Trace, Traced, trace_with_blocks};
use crate::types::index::Index;

/// The answer for one function, without its callers.
pub(super) struct OwnGuards {
    pub(super) held_at: HeldAt,
    /// The smallest expression, statement or block around the position.
    pub(super) around: Span,
    /// The parameters whose guards the analysis follows through the body.
    pub(super) guard_params: Vec<u32>,
}

/// The start or end of an entry of a trace.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Moment {
    Before(usize),
    After(usize),
}

impl Moment {
    fn of(mark: &Mark) -> Moment {
        match mark.owned {
            None => Moment::Before(mark.expr),
            Some(_) => Moment::After(mark.expr),
        }
    }

    fn expr(self) -> usize {
        let (Moment::Before(expr) | Moment::After(expr)) = self;
        expr
    }
}

/// Returns the guards that `function`, or its closure or async block around `at`, holds there.
pub(super) fn guards_at(
    workspace: &Workspace,
    index: &Index,
    function: &Body,
    at: Span,
) -> Result<OwnGuards, HeldAtError> {
    let id = FnId(function.id.function);
    let (trace, bodies) = trace_with_blocks(index, id);
    let around = innermost(&trace, at);
    let moments: Vec<Moment> = match around.as_slice() {
        // The position is in the signature.
        [] => vec![Moment::Before(0)],
        all => all.iter().map(|own| moment(&trace, *own, at)).collect(),
    };
    let first = trace.exprs.get(moments[0].expr());
    let body = first.ok_or(HeldAtError::NoFunction)?.body;

    let mut gaps = Vec::new();
    for expr in around.iter().map(|own| &trace.exprs[*own]) {
        match &expr.form {
            Form::Off(predicate) => {
                return Err(unanalysed::disabled(&workspace.sources, at, predicate));
            }
            _ if expr.span.range.start == at.range.start => {}
            _ => gaps.extend(unread_part(&trace, expr, at).map(HeldAtGap::Unread)),
        }
    }

    let raw = bodies.into_iter().find(|raw| raw.id == body);
    let raw = workspace.objects.named(raw.ok_or(HeldAtError::NoFunction)?);
    let solved = solve(&raw, &workspace.summaries);
    gaps.extend(solved.is_cut_off.then_some(HeldAtGap::CutOff));
    let is_here = |mark: &&Mark| moments.contains(&Moment::of(mark));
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
        around: around
            .first()
            .map_or(function.span, |own| trace.exprs[*own].span),
        guard_params: guard_params.collect(),
        held_at: HeldAt {
            span: at,
            body,
            later: later_in_line(&trace, &solved.marks, at, &own),
            own,
            given: first.given.clone(),
            by_callers: Vec::new(),
            n_calls: 0,
            gaps,
        },
    })
}

/// Returns the smallest entries around `at`, or the largest that start there. There are several if
/// a macro repeats its argument.
fn innermost(trace: &Trace, at: Span) -> Vec<usize> {
    let span = |expr: usize| trace.exprs[expr].span;
    let around: Vec<usize> = (0..trace.exprs.len())
        .filter(|expr| has_position(span(*expr), at))
        .collect();
    let starts_here = |expr: &&usize| span(**expr).range.start == at.range.start;
    let largest = around.iter().filter(starts_here).map(|expr| span(*expr));
    let smallest = || {
        let spans = around.iter().map(|expr| span(*expr));
        spans.max_by_key(|span| (span.range.start, Reverse(span.range.end)))
    };
    let Some(best) = largest.max_by_key(|span| span.range.end).or_else(smallest) else {
        return Vec::new();
    };

    // A block, its expression and its statement may have one span. Only the block's own entry ends
    // before its variables are dropped.
    let same = around.into_iter().filter(|expr| span(*expr) == best);
    let (blocks, others): (Vec<usize>, Vec<usize>) = same.partition(|expr| trace.is_block(*expr));
    let same = if blocks.is_empty() { others } else { blocks };
    let is_outermost = |expr: &usize| !trace.ancestors(*expr).any(|outer| same.contains(&outer));
    same.iter().copied().filter(is_outermost).collect()
}

/// Returns the moment at which control reaches `at`. The position is in the syntax of `expr`
/// itself: a keyword, pattern, method name, bracket or comment.
fn moment(trace: &Trace, expr: usize, at: Span) -> Moment {
    let (outer, at) = (&trace.exprs[expr], at.range.start);
    if outer.span.range.start == at {
        return Moment::Before(expr);
    }

    // A closure's code is another body, which runs at another time.
    let is_closure = outer.form == Form::Closure;
    let parts = || {
        let all = (expr..).zip(trace.within(expr));
        all.filter(|(_, part)| is_strictly_within(part.span, outer.span))
            .filter(move |(_, part)| is_closure || part.body == outer.body)
    };
    let next = parts()
        .filter(|(_, part)| part.span.range.start >= at)
        .min_by_key(|(_, part)| part.span.range.start);
    let previous = parts()
        .filter(|(_, part)| part.span.range.end <= at)
        .min_by_key(|(_, part)| Reverse(part.span.range.end));

    let has_branches = trace.is_block(expr)
        || (expr..).zip(trace.within(expr)).any(|(_, part)| {
            part.span == outer.span && matches!(part.form, Form::Branch | Form::Macro { .. })
        });
    match (next, previous) {
        (Some((next, _)), _) => Moment::Before(next),
        // The last part is one of several branches, or a statement whose temporaries are gone.
        (None, _) if has_branches => Moment::After(expr),
        (None, Some((previous, _))) => Moment::After(previous),
        (None, None) => Moment::Before(expr),
    }
}

/// Returns the span of the code at `at` if it was not read. `expr` is the smallest entry around it.
fn unread_part(trace: &Trace, expr: &Traced, at: Span) -> Option<Span> {
    let is_unread = |own: &&Traced| {
        matches!(own.form, Form::Opaque | Form::Macro { is_read: false, .. })
            && own.body == expr.body
            && has_position(own.span, at)
    };
    trace.exprs.iter().find(is_unread).map(|own| own.span)
}

/// Returns the guards of several marks. A guard is held on every path only if it is at each mark.
fn merged(marks: &[&Mark]) -> Vec<Held> {
    let mut all: Vec<Held> = Vec::new();
    for guard in marks.iter().flat_map(|mark| &mark.guards) {
        if !all.iter().any(|known| is_same(known, guard)) {
            let is_certain = |mark: &&Mark| {
                let mut guards = mark.guards.iter();
                guards.any(|own| own.must && is_same(own, guard))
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
fn later_in_line(trace: &Trace, marks: &[Mark], at: Span, before: &[Held]) -> Vec<Held> {
    let at = at.range.start;
    let mut found: Vec<Held> = Vec::new();
    for mark in marks {
        let expr = &trace.exprs[mark.expr];
        let position = match Moment::of(mark) {
            Moment::Before(_) => expr.span.range.start,
            Moment::After(_) => expr.span.range.end,
        };
        if position.line != at.line || position <= at {
            continue;
        }

        // The end of a branching construct also has the guards of branches in other lines.
        let is_reached_from_here = expr.span.range.start.line == at.line
            || matches!(expr.form, Form::Method(_) | Form::Call(_) | Form::Await);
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
