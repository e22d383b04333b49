//! Finds the functions that reach an event, such as a wait or an I/O call, through calls that run
//! on the caller's own thread or task.

use std::collections::{BTreeMap, VecDeque};

use interlock_source::internal::{MAX_CALL_DEPTH, may_go_on};
use interlock_source::{Body, BodyId, ChainStep, Held, Node, Point, Workspace};

use crate::LintContext;

/// The maximum number of events that are recorded for one body. The nearest ones are kept.
const MAX_EVENTS: usize = 12;

/// The events that each body performs, itself or through calls. An event is known by its position
/// in the list given to [`Routes::to`].
pub(crate) struct Routes<'w> {
    workspace: &'w Workspace,
    reached: BTreeMap<BodyId, Vec<Hop<'w>>>,
}

/// The first step from a body towards an event.
struct Hop<'w> {
    event: usize,
    /// The call, or `None` if the body performs the event itself.
    call: Option<&'w Point>,
}

/// An event that happens under a guard.
pub(crate) struct GuardedEvent<'w> {
    pub(crate) event: usize,
    /// The holder of the guard, and its point that is the event or leads to it.
    pub(crate) body: &'w Body,
    pub(crate) point: &'w Point,
    pub(crate) held: &'w Held,
    /// The calls that lead to the event, outermost first, and those of them that a report shows.
    pub(crate) calls: Vec<(&'w Body, &'w Point)>,
    pub(crate) chain: Vec<ChainStep>,
}

impl<'w> Routes<'w> {
    /// Finds the routes to events. `events` lists the body that performs each one, and a route only
    /// includes the calls that `follows` accepts.
    pub(crate) fn to(
        workspace: &'w Workspace,
        events: impl IntoIterator<Item = BodyId>,
        follows: impl Fn(&Point) -> bool,
    ) -> Routes<'w> {
        let mut reached: BTreeMap<BodyId, Vec<Hop<'w>>> = BTreeMap::new();
        let mut open = VecDeque::new();
        for (event, body) in events.into_iter().enumerate() {
            reached
                .entry(body)
                .or_default()
                .push(Hop { event, call: None });
            open.push_back((event, body, 0));
        }

        while let Some((event, callee, n_calls)) = open.pop_front() {
            let calls = workspace.calls_of(callee);
            for (caller, point) in calls.filter(|(caller, point)| {
                follows(point)
                    && may_go_on(workspace, (n_calls, MAX_CALL_DEPTH), "waits", caller.span)
            }) {
                let hops = reached.entry(caller.id).or_default();
                if hops.iter().all(|hop| hop.event != event)
                    && may_go_on(workspace, (hops.len(), MAX_EVENTS), "waits", caller.span)
                {
                    let call = Some(point);
                    hops.push(Hop { event, call });
                    open.push_back((event, caller.id, n_calls + 1));
                }
            }
        }
        Routes { workspace, reached }
    }

    /// Returns the events that `body` reaches, nearest first.
    pub(crate) fn of(&self, body: BodyId) -> impl Iterator<Item = usize> {
        self.reached
            .get(&body)
            .into_iter()
            .flatten()
            .map(|hop| hop.event)
    }

    /// Returns the events that the call at `point` reaches, nearest first.
    pub(crate) fn through(&self, point: &Point) -> impl Iterator<Item = usize> {
        point
            .certain_target()
            .into_iter()
            .flat_map(|target| self.of(target))
    }

    /// Returns the calls that lead from the call at `point` in `body` to an event, outermost first.
    pub(crate) fn chain(&self, body: &'w Body, point: &'w Point, event: usize) -> Vec<ChainStep> {
        let steps = self
            .calls(body, point, event)
            .filter_map(|(caller, point)| {
                let target = point.certain_target().filter(|target| target.part == 0)?;
                Some(ChainStep {
                    span: point.span,
                    item: caller.item,
                    callee: self.workspace.body(target).item,
                })
            });
        steps.collect()
    }

    fn calls(
        &self,
        body: &'w Body,
        point: &'w Point,
        event: usize,
    ) -> impl Iterator<Item = (&'w Body, &'w Point)> {
        std::iter::successors(Some((body, point)), move |(_, point)| {
            let callee = point.certain_target()?;
            let hop = self
                .reached
                .get(&callee)?
                .iter()
                .find(|hop| hop.event == event)?;
            Some((self.workspace.body(callee), hop.call?))
        })
    }
}

/// Returns each guard under which one of `events` happens, through the calls that `follows`
/// accepts.
pub(crate) fn under_guards<'w>(
    context: &'w LintContext<'_>,
    events: &[(&Body, Option<&Point>)],
    follows: impl Fn(&Point) -> bool,
) -> Vec<GuardedEvent<'w>> {
    let routes = Routes::to(
        context.workspace,
        events.iter().map(|(body, _)| body.id),
        &follows,
    );
    let mut found = Vec::new();
    for (body, point, held) in guarded_points(context) {
        let site = |event, calls, chain| GuardedEvent {
            event,
            body,
            point,
            held,
            calls,
            chain,
        };
        let direct = routes
            .of(body.id)
            .filter(|event| events[*event].1.is_some_and(|at| std::ptr::eq(at, point)));
        found.extend(direct.map(|event| site(event, Vec::new(), Vec::new())));
        for event in routes.through(point).filter(|_| follows(point)) {
            found.push(site(
                event,
                routes.calls(body, point, event).collect(),
                routes.chain(body, point, event),
            ));
        }
    }
    found
}

/// Returns each guard at a production point, except one that the callee is given and may drop.
pub(crate) fn guarded_points<'w>(
    context: &'w LintContext<'_>,
) -> impl Iterator<Item = (&'w Body, &'w Point, &'w Held)> {
    let guarded = context.points().filter(|(body, point)| {
        !point.held.is_empty() && !context.workspace.is_non_production(body)
    });
    guarded.flat_map(|(body, point)| {
        point
            .held
            .iter()
            .filter(|held| held.argument.is_none())
            .map(move |held| (body, point, held))
    })
}

/// Returns `true` for the expression that yields the guard in its holder.
pub(crate) fn is_guard(node: Node<'_>, held: &Held) -> bool {
    node.span()
        == held
            .chain
            .first()
            .map_or(held.acquisition.span, |call| call.span)
}
