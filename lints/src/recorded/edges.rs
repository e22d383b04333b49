//! Turns each recorded nesting into witnesses like those of the source's lock graph.

use std::sync::Arc;

use interlock_lockgraph::Witness;
use interlock_source::{Body, ChainStep, Effect, Held, LockClass, Point, PointKind, Span};
use interlock_waits::internal::{LockKind, Mode};

use super::record::{Record, Sample, Shape, Site};
use super::sites::{Located, Sites};
use crate::queries::modes::mode_of;

/// Code that holds one lock and waits for another.
pub(super) struct Edge<'a> {
    pub(super) witness: Witness,
    pub(super) held: Mode,
    pub(super) wanted: Mode,
    /// `None` if only the source has the edge.
    pub(super) run: Option<Run<'a>>,
    pub(super) is_in_source: bool,
    /// `true` if the holder is a test, an example or a benchmark.
    pub(super) is_in_test: bool,
}

/// The recorded runs of an edge.
pub(super) struct Run<'a> {
    pub(super) shape: &'a Shape,
    /// The sites of the shape.
    pub(super) sites: Vec<&'a Site>,
    /// The position of the edge's guard among them.
    pub(super) held_idx: usize,
    pub(super) samples: Vec<&'a Sample>,
}

type Frame<'a> = (&'a Body, Span);

pub(super) fn of<'a>(sites: &Sites<'a>, record: &'a Record) -> Vec<Edge<'a>> {
    let mut edges = Vec::new();
    for (shape, samples) in &record.nestings {
        let Some(wanted) = sites.get(shape.sites[0]) else {
            continue;
        };
        let mut frames = vec![(wanted.body, wanted.acquisition.span)];
        frames.extend(
            shape
                .stack
                .iter()
                .filter_map(|position| sites.body_at(position)),
        );
        // The stack has the site again, after the frames of any wrapper with `#[track_caller]`.
        if let Some(site_idx) = frames[1..]
            .iter()
            .position(|(body, _)| body.id == wanted.body.id)
        {
            frames.drain(1..site_idx + 2);
        }
        let mut samples = Vec::from_iter(samples);
        samples.sort_unstable();

        for (held_idx, site_idx) in shape.sites.iter().enumerate().skip(1) {
            let Some(held) = sites
                .get(*site_idx)
                .filter(|located| located.site.mode != Mode::Permit)
            else {
                continue;
            };
            let holder = holder(sites, &frames, held, wanted);
            // A task's guard may belong to another branch of a `join!`, which goes on meanwhile. A
            // guard that moves may have left before the acquisition.
            if holder.is_none() && (wanted.site.kind.is_async() || record.moved.contains(site_idx))
            {
                continue;
            }
            let (mut witness, is_in_source) =
                holder.unwrap_or_else(|| (unknown_holder(sites, &frames, held, wanted), false));
            sites.name(&mut witness.held.acquisition, held);
            sites.name(&mut witness.acquired.acquisition, wanted);
            let all_sites = shape
                .sites
                .iter()
                .map(|site_idx| &record.sites[*site_idx])
                .collect();
            edges.push(Edge {
                is_in_test: sites
                    .workspace
                    .is_non_production(sites.workspace.body(witness.body)),
                witness,
                held: held.site.mode,
                wanted: wanted.site.mode,
                run: Some(Run {
                    shape,
                    sites: all_sites,
                    held_idx,
                    samples: samples.clone(),
                }),
                is_in_source,
            });
        }
    }
    edges.sort_by_key(|edge| {
        (
            edge.is_in_test,
            edge.witness.acquired.chain.len(),
            edge.spans(),
        )
    });
    edges
}

/// Finds the frame in which the source has the guard. Also returns `true` if the source has the way
/// from there to the acquisition.
fn holder(
    sites: &Sites<'_>,
    frames: &[Frame<'_>],
    held: &Located<'_>,
    wanted: &Located<'_>,
) -> Option<(Witness, bool)> {
    let mut found = None;
    for (frame_idx, (body, at)) in frames.iter().enumerate() {
        for point in points_at(body, *at) {
            let Some(guard) = point
                .held
                .iter()
                .find(|guard| held.is(&guard.acquisition, &guard.chain))
            else {
                continue;
            };
            let effects = sites.workspace.effects(body, point);
            // A summary keeps one acquisition of a lock for all that a callee makes.
            let has_lock = effects.iter().any(|effect| {
                let (known, ran) = (&effect.acquisition, &wanted.acquisition);
                effect.assumed.is_none()
                    && known.lock.class == ran.lock.class
                    && known.mode == ran.mode
            });
            let effect = effects
                .into_iter()
                .find(|effect| wanted.is(&effect.acquisition, &effect.chain));
            let is_in_source = has_lock || effect.is_some();
            let acquired = effect.unwrap_or_else(|| effect_through(&frames[..=frame_idx], wanted));
            let witness = Witness {
                body: body.id,
                item: body.item,
                held: Held {
                    must: true,
                    ..guard.clone()
                },
                acquired: Effect {
                    assumed: None,
                    ..acquired
                },
                gates: point
                    .held
                    .iter()
                    .filter(|gate| gate.must && *gate != guard)
                    .cloned()
                    .collect(),
            };
            if is_in_source {
                return Some((witness, true));
            }
            // A later point of the line may hold the very guard that the frame is taking.
            let taken = guard
                .chain
                .first()
                .map_or(guard.acquisition.span, |call| call.span);
            if taken.range.start != at.range.start {
                found.get_or_insert((witness, false));
            }
        }
    }
    found
}

/// Returns the points on a frame's line. For a frame at an `.await`, those of its operand count
/// too.
fn points_at(body: &Body, at: Span) -> impl Iterator<Item = &Point> {
    let line = at.range.start.line;
    let awaited = body
        .points
        .iter()
        .find(|point| matches!(point.kind, PointKind::Await { at } if at.range.end.line == line));
    let first = awaited.map_or(line, |point| point.span.range.start.line);
    body.points.iter().filter(move |point| {
        point.span.range.start.line <= line && first <= point.span.range.end.line
    })
}

/// Returns the witness for a guard that the source does not follow, such as one in a collection.
/// Its holder is taken to be the innermost function that has reached the guard's site earlier.
fn unknown_holder(
    sites: &Sites<'_>,
    frames: &[Frame<'_>],
    held: &Located<'_>,
    wanted: &Located<'_>,
) -> Witness {
    let taken_in = |(frame_idx, (body, at)): (usize, &Frame<'_>)| {
        if body.id == held.body.id {
            return (*at > held.acquisition.span).then(|| (frame_idx, Vec::new()));
        }
        let earlier = body
            .points
            .iter()
            .rev()
            .filter(|point| point.span.range.end <= at.range.start);
        let mut effects = earlier.flat_map(|point| sites.workspace.effects(body, point));
        Some((
            frame_idx,
            effects
                .find(|effect| held.is(&effect.acquisition, &effect.chain))?
                .chain,
        ))
    };
    let (frame_idx, chain) = frames
        .iter()
        .enumerate()
        .find_map(taken_in)
        .unwrap_or((frames.len() - 1, Vec::new()));
    let (frames, body) = (&frames[..=frame_idx], frames[frame_idx].0);
    let guard = Held {
        acquisition: Arc::clone(&held.acquisition),
        must: true,
        variable: None,
        chain,
        extended_by: None,
        kept_by: None,
        argument: None,
        is_parked: false,
    };
    Witness {
        body: body.id,
        item: body.item,
        held: guard,
        acquired: effect_through(frames, wanted),
        gates: Vec::new(),
    }
}

fn effect_through(frames: &[Frame<'_>], wanted: &Located<'_>) -> Effect {
    let call = |pair: &[Frame<'_>]| ChainStep {
        span: pair[1].1,
        item: pair[1].0.item,
        callee: match pair[0].0 {
            Body {
                parent: Some(_),
                item,
                ..
            } => format!("{item}::{{closure}}").into(),
            body => body.item,
        },
    };
    let chain = Vec::from_iter(frames.windows(2).rev().map(call));
    let mut acquisition = Arc::clone(&wanted.acquisition);
    if !chain.is_empty() {
        // The path starts at a variable of the callee.
        Arc::make_mut(&mut acquisition).lock.path = None;
    }
    Effect {
        acquisition,
        chain,
        assumed: None,
        item: wanted.body.item,
        ended: 0,
    }
}

impl Edge<'_> {
    pub(super) fn of_source(witness: Witness) -> Edge<'static> {
        let (held, wanted) = (
            mode_of(&witness.held.acquisition),
            mode_of(&witness.acquired.acquisition),
        );
        Edge {
            witness,
            held,
            wanted,
            run: None,
            is_in_source: true,
            is_in_test: false,
        }
    }

    pub(super) fn classes(&self) -> [&LockClass; 2] {
        [
            &self.witness.held.acquisition.lock.class,
            &self.witness.acquired.acquisition.lock.class,
        ]
    }

    pub(super) fn spans(&self) -> [Span; 2] {
        [
            self.witness.held.acquisition.span,
            self.witness.acquired.acquisition.span,
        ]
    }

    pub(super) fn has_once_cell(&self) -> bool {
        self.run.as_ref().is_some_and(|run| {
            [0, run.held_idx]
                .iter()
                .any(|at| run.sites[*at].kind == LockKind::Once)
        })
    }
}
