//! Joins a typed body with the points that the analysis has found in it.

use super::{FunctionSource, NodeKind, Tree};
use crate::analysis::typed::Arc;
use crate::analysis::workspace::Workspace;
use crate::base::locks::BodyId;
use crate::body::facts::{Point, PointKind};
use crate::body::typed::{BodyBuilder, ExprRef, TypedBody};

/// The length from which a function is likely to be asked for by several lints.
const N_LINES_LONG: u32 = 120;

/// A typed body with its side table of points.
#[derive(Debug)]
pub(super) struct JoinedBody {
    pub(super) body: TypedBody,
    pub(super) joined: Vec<Joined>,
}

/// The results of the analysis for one node.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Joined {
    /// The part of the function that evaluates the node.
    pub(super) part: u32,
    /// The part that evaluates the node's children.
    pub(super) inner_part: u32,
    /// The index of the node's point among those of `part`.
    pub(super) point_idx: Option<u32>,
}

pub(super) fn tree<'w>(workspace: &'w Workspace, source: &'w FunctionSource) -> Tree<'w> {
    let build = || Arc::new(join(workspace, source));
    let range = source.code.range;
    let is_long = range.end.line.saturating_sub(range.start.line) >= N_LINES_LONG;
    let data = if is_long {
        workspace.trees.long_bodies.get(source.id, build)
    } else {
        build()
    };
    Tree {
        workspace,
        source,
        data,
    }
}

fn join(workspace: &Workspace, source: &FunctionSource) -> JoinedBody {
    let (sources, bodies) = (&workspace.trees, workspace.bodies_of(source.id));
    let cfg = &sources.cfgs[source.krate as usize];
    let mut body = BodyBuilder::new(&sources.expansions, source.file, cfg, None)
        .function(&source.params, &source.code.decode());
    let mut points: Vec<((u32, u32), &Point)> = bodies
        .iter()
        .flat_map(|body| {
            (0..)
                .zip(&body.points)
                .map(|(idx, point)| ((body.id.part, idx), point))
        })
        .collect();
    points.sort_by_key(|(_, point)| point.span.range);

    let mut joined = vec![Joined::default(); body.n_nodes()];
    // All closures of one macro call have its span, and take their bodies in order.
    let mut is_taken = vec![false; bodies.len()];
    for id in 1..body.root().end() {
        let expr = body.at(id);
        let part = expr
            .parent()
            .map_or(0, |outer| joined[outer.id as usize].inner_part);
        joined[id as usize] = Joined {
            part,
            inner_part: part,
            point_idx: point_of(&points, part, expr),
        };
        if !expr.is_closure() || expr.is_hidden() {
            continue;
        }

        let (parent, range) = (
            BodyId {
                function: source.id,
                part,
            },
            expr.span().range,
        );
        let inner = bodies.iter().find(|inner| {
            inner.span.range == range
                && inner.parent == Some(parent)
                && (range == expr.range() || !is_taken[inner.id.part as usize])
        });
        match inner {
            Some(inner) => {
                is_taken[inner.id.part as usize] = true;
                joined[id as usize].inner_part = inner.id.part;
            }
            None => body.make_opaque(id),
        }
    }
    JoinedBody { body, joined }
}

/// Returns the point of a node. One span may have several: the closures that a call runs, the
/// values that it drops, and all code of one macro.
fn point_of(points: &[((u32, u32), &Point)], part: u32, expr: ExprRef<'_>) -> Option<u32> {
    let may_suspend = matches!(
        expr.kind(),
        NodeKind::Await | NodeKind::Select | NodeKind::Macro
    );
    if !may_suspend && !expr.is_call() {
        return None;
    }

    let is_its_point = |point: &Point| match &point.kind {
        kind if may_suspend => matches!(kind, PointKind::Await { .. }),
        kind if expr.kind() == NodeKind::ValueCall => matches!(kind, PointKind::Call(_)),
        PointKind::Call(call) => call.name == expr.ident(),
        PointKind::Acquire(acquisition) => acquisition.operation == expr.ident(),
        PointKind::Spawn(spawn) => spawn.function.ends_with(expr.ident().as_str()),
        _ => false,
    };
    let range = expr.call_span().range;
    let first = points.partition_point(|(_, point)| point.span.range < range);
    let mut here = points[first..]
        .iter()
        .take_while(|(_, point)| point.span.range == range);
    here.find(|((other, _), point)| *other == part && is_its_point(point))
        .map(|((_, idx), _)| *idx)
}
