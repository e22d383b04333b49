//! Finds the functions that reach an event, such as a wait or an I/O call, through calls that run
//! on the caller's own thread or task.

use std::collections::{BTreeMap, VecDeque};

use interlock_source::internal::{MAX_CALL_DEPTH, may_go_on};
use interlock_source::{Body, BodyId, ChainStep, Point, Workspace};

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
    /// The call and its target, or `None` if the body performs the event itself.
    call: Option<(&'w Point, BodyId)>,
}

impl<'w> Routes<'w> {
    /// Finds the routes to events. `events` lists the body that performs each one, and a route only
    /// includes the calls that `follows` accepts.
    pub(crate) fn to(
        workspace: &'w Workspace,
        events: impl IntoIterator<Item = BodyId>,
        follows: impl Fn(&Body, &Point) -> bool,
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
                follows(caller, point)
                    && may_go_on(workspace, (n_calls, MAX_CALL_DEPTH), "waits", caller.span)
            }) {
                let hops = reached.entry(caller.id).or_default();
                if hops.iter().all(|hop| hop.event != event)
                    && may_go_on(workspace, (hops.len(), MAX_EVENTS), "waits", caller.span)
                {
                    let call = Some((point, callee));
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
    pub(crate) fn chain(&self, body: &Body, point: &Point, event: usize) -> Vec<ChainStep> {
        let mut chain = Vec::new();
        let mut item = body.item;
        let mut next = point.certain_target().map(|target| (point.span, target));
        while let Some((span, target)) = next {
            let callee = self.workspace.body(target).item;
            if target.part == 0 {
                chain.push(ChainStep { span, item, callee });
            }
            let mut hops = self.reached.get(&target).into_iter().flatten();
            let call = hops.find(|hop| hop.event == event).and_then(|hop| hop.call);
            next = call.map(|(point, target)| (point.span, target));
            item = callee;
        }
        chain
    }
}
