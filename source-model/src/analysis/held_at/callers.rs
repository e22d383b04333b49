//! Finds the guards that the direct and indirect callers of a body hold while it runs.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use super::marks::{OwnGuards, guards_at};
use super::{HeldAt, HeldAtGap, HeldByCaller};
use crate::analysis::call_graph::Follow;
use crate::analysis::workspace::Workspace;
use crate::base::locks::BodyId;
use crate::base::span::{Span, TextRange};
use crate::body::facts::{Body, Call, ChainStep, Dispatch, Held, Point};
use crate::types::index::Index;

/// A call that may run `callee`.
#[derive(Clone, Copy)]
struct Edge<'a> {
    caller: &'a Body,
    point: &'a Point,
    call: &'a Call,
    callee: &'a Body,
}

/// Completes an answer with the guards of the callers.
pub(super) fn add(workspace: &Workspace, index: &Index, own: OwnGuards) -> HeldAt {
    let body = workspace.body(own.held_at.body);
    let calls_of = |id: BodyId| edges_to(workspace, id);

    // `next` holds the first call of each body's best chain. The search follows all certain calls
    // before any assumed one, so that a chain needs an assumption only if no other exists.
    let mut next: BTreeMap<BodyId, Edge<'_>> = BTreeMap::new();
    let mut certain: VecDeque<Edge<'_>> = VecDeque::new();
    let mut assumed: VecDeque<Edge<'_>> = VecDeque::new();
    let (mut reached, mut seen, mut found) = (Some(body.id), BTreeSet::new(), Vec::new());
    loop {
        for site in reached.take().into_iter().flat_map(calls_of) {
            if site.is_certain() {
                certain.push_back(site);
            } else {
                assumed.push_back(site);
            }
        }
        let Some(site) = certain.pop_front().or_else(|| assumed.pop_front()) else {
            break;
        };

        for held in site.guards() {
            let chain = std::iter::successors(Some(site), |it| next.get(&it.callee.id).copied());
            let chain: Vec<_> = chain.collect();
            let key = (site.caller.id, &held.acquisition, &held.chain);
            if !seen.contains(&key)
                && !is_released_on_the_way(workspace, index, held, &chain)
                && let Some(guard) = held_through(&own, held, &chain)
            {
                seen.insert(key);
                found.push(guard);
            }
        }
        if site.caller.id != body.id && !next.contains_key(&site.caller.id) {
            next.insert(site.caller.id, site);
            reached = Some(site.caller.id);
        }
    }
    found.sort_by_key(|entry| {
        (
            entry.assumption.is_some(),
            !entry.held.must,
            entry.chain.len(),
        )
    });

    let places = calls_of(body.id).map(|site| site.point.span);
    let mut held_at = HeldAt {
        by_callers: found,
        n_calls: places.collect::<BTreeSet<_>>().len(),
        ..own.held_at
    };
    held_at.gaps.extend(unfollowed(workspace, body.id));
    held_at
}

/// Returns `true` if the guard moves into the first callee of `chain`, which no longer has it when
/// it makes the next call.
fn is_released_on_the_way(
    workspace: &Workspace,
    index: &Index,
    held: &Held,
    chain: &[Edge<'_>],
) -> bool {
    let (Some(param), [_, next, ..]) = (held.argument, chain) else {
        return false;
    };
    let start = next.point.span.range.start;
    let at = Span {
        range: TextRange { start, end: start },
        ..next.point.span
    };
    guards_at(workspace, index, next.caller, at).is_ok_and(|there| {
        there.held_at.body == next.caller.id
            && there.guard_params.contains(&param)
            && there.held_at.given.iter().all(|given| given.param != param)
    })
}

/// Returns the entry for a guard that is held at the first call of `chain`. Returns `None` if the
/// guard moves into the position's function, which has released it by then.
fn held_through(own: &OwnGuards, held: &Held, chain: &[Edge<'_>]) -> Option<HeldByCaller> {
    let mut held = held.clone();
    let mut assumption = chain.iter().find_map(Edge::assumption);
    match (held.argument, chain) {
        (None, _) => {}
        (Some(param), [_]) if own.guard_params.contains(&param) => {
            let mut given = own.held_at.given.iter();
            held.must &= given.find(|given| given.param == param)?.must;
        }
        (Some(_), _) => {
            let callee = chain.first()?.callee.item;
            let kept = format!("`{callee}`, which takes the guard, has not released it");
            assumption = assumption.or(Some(kept));
        }
    }

    let step = |site: &Edge<'_>| ChainStep {
        span: site.point.span,
        item: site.caller.item,
        callee: site.callee.item,
    };
    Some(HeldByCaller {
        held,
        chain: chain.iter().map(step).collect(),
        assumption,
    })
}

/// Returns the spawns of `body`, and the unresolved calls under a guard that may run it.
fn unfollowed(workspace: &Workspace, body: BodyId) -> impl Iterator<Item = HeldAtGap> {
    let spawns = workspace.calls().sites(body, Follow::Spawns);
    let unresolved = workspace
        .calls()
        .unresolved_sites(body)
        .filter(|site| !site.point.held.is_empty());
    spawns
        .map(|site| HeldAtGap::Spawned(site.point.span))
        .chain(unresolved.map(|site| HeldAtGap::UnknownCall(site.point.span)))
}

fn edges_to(workspace: &Workspace, callee: BodyId) -> impl Iterator<Item = Edge<'_>> {
    let sites = workspace.calls().sites(callee, Follow::Handed);
    sites.filter_map(move |site| {
        Some(Edge {
            caller: site.caller,
            point: site.point,
            call: site.call()?,
            callee: workspace.body(callee),
        })
    })
}

impl<'a> Edge<'a> {
    /// Returns the guards that are held around the call. A call is repeated with the guards that
    /// the callee itself nests (`guards/orders`), and those are left out.
    fn guards(self) -> impl Iterator<Item = &'a Held> {
        let is_of_callee = move |held: &Held| {
            let first = held.chain.first();
            first.is_some_and(|it| it.span == self.point.span && it.callee == self.callee.item)
        };
        let held = self.point.held.iter();
        held.filter(move |held| !held.is_parked && !is_of_callee(held))
    }

    fn is_certain(&self) -> bool {
        self.call.dispatch == Dispatch::Direct
    }

    fn assumption(&self) -> Option<String> {
        let (called, callee) = (self.call.path.unwrap_or(self.call.name), self.callee.item);
        let is_closure = self.callee.id.part != 0;
        match self.call.dispatch {
            Dispatch::Direct => None,
            Dispatch::Drop => Some(format!("dropping the value runs `{callee}`")),
            Dispatch::Trait if !is_closure => {
                Some(format!("the call of `{called}` runs `{callee}`"))
            }
            _ => Some(format!("`{called}` runs its argument before it returns")),
        }
    }
}
