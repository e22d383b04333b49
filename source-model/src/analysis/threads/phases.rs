//! Detects code that runs in an earlier phase than other code: it finishes before a signal
//! (`Notify`, `Barrier`, `watch`, ..) is sent that other tasks wait for.

use std::collections::BTreeSet;

use crate::analysis::workspace::Workspace;
use crate::base::locks::LockClass;
use crate::body::facts::{Body, BodyKind, Point, PointKind};

/// The maximum number of caller levels followed up from a body.
const MAX_DEPTH: u32 = 4;

/// One flag per body: `true` if the body always finishes before a signal, such as a `Notify` or
/// `Barrier`, is sent.
#[derive(Debug)]
pub(super) struct Phases(Vec<bool>);

/// One entry per body: the library type (`Notify`, `Barrier`, ..) of the first signal that the body
/// itself sends or checks.
type Signals = [Option<&'static str>];

impl Phases {
    fn of(workspace: &Workspace) -> Phases {
        let bodies = &workspace.bodies;
        let own: Vec<_> = bodies
            .iter()
            .map(|body| body.points.iter().find_map(signal_at))
            .collect();
        let signals = |body: &Body| {
            body.points
                .iter()
                .any(|point| workspace.signal(point, &own).is_some())
        };
        let signals: Vec<bool> = bodies.iter().map(signals).collect();

        // The callers of a body that send no signal afterwards, or `None` if it has no callers.
        let silent = |at: usize| {
            let callers = workspace.calls().callers(bodies[at].id);
            let gives = |caller: usize| {
                caller != at && signals[caller] && workspace.signals_after(caller, at, &own)
            };
            let silent = callers
                .map(|caller| workspace.position(caller))
                .filter(|caller| !gives(*caller));
            workspace.is_called(bodies[at].id).then(|| silent.collect())
        };
        let silent: Vec<Option<Vec<usize>>> = (0..bodies.len()).map(silent).collect();

        let mut ends_before = vec![false; bodies.len()];
        for _ in 0..MAX_DEPTH {
            let ends = |silent: &Option<Vec<usize>>| {
                silent
                    .as_ref()
                    .is_some_and(|silent| silent.iter().all(|caller| ends_before[*caller]))
            };
            ends_before = silent.iter().map(ends).collect();
        }

        Phases(ends_before)
    }
}

impl Workspace {
    /// Returns `true` if the two bodies probably run one after the other. That is assumed if
    /// exactly one of them finishes before a signal, such as a `Notify`, that other code waits for.
    /// The arguments are indices into the list of bodies.
    pub(crate) fn are_phases(&self, first: usize, second: usize) -> bool {
        let Phases(ends_before) = self.threads.phases.get_or_init(|| Phases::of(self));
        ends_before[first] != ends_before[second]
    }

    /// Returns `true` if `caller` sends a signal, such as a `Notify`, after calling `callee`. The
    /// caller's type must also have a method that does nothing but wait for that signal.
    fn signals_after(&self, caller: usize, callee: usize, own: &Signals) -> bool {
        let (body, callee) = (&self.bodies[caller], self.bodies[callee].id);
        let calls = |point: &Point| matches!(&point.kind, PointKind::Call(call) if call.targets.contains(&callee));
        let Some((last, owner)) = body.points.iter().rposition(calls).zip(owner(&body.item)) else {
            return false;
        };
        let after = &body.points[last + 1..];
        let signals: BTreeSet<&str> = after
            .iter()
            .filter_map(|point| self.signal(point, own))
            .collect();
        if signals.is_empty() {
            return false;
        }
        let flags: BTreeSet<&LockClass> = after.iter().filter_map(acquired).collect();
        self.methods(owner)
            .any(|method| self.awaits_only(method, &signals, &flags, own))
    }

    /// Returns `true` if `body` is an `async fn` that only waits for one of `signals`. It may also
    /// acquire the locks in `flags`, but must not call other workspace code.
    fn awaits_only(
        &self,
        body: &Body,
        signals: &BTreeSet<&str>,
        flags: &BTreeSet<&LockClass>,
        own: &Signals,
    ) -> bool {
        let is_about_it = |point: &Point| match (&point.kind, self.signal(point, own)) {
            (_, Some(signal)) => Some(signals.contains(signal)),
            (PointKind::Acquire(_), None) => acquired(point).map(|class| flags.contains(class)),
            (PointKind::Call(call), None) if !call.targets.is_empty() => Some(false),
            _ => None,
        };
        let waits = |point: &Point| matches!(point.kind, PointKind::Await { .. }) && !point.in_loop;
        let touched: Vec<bool> = body.points.iter().filter_map(is_about_it).collect();
        body.kind == BodyKind::AsyncFunction
            && body.points.iter().any(waits)
            && !touched.is_empty()
            && touched.iter().all(|is_about_it| *is_about_it)
    }

    /// Returns the library type (`Notify`, `Barrier`, ..) of the signal that `point` sends or
    /// checks, directly or in the function that it calls.
    fn signal(&self, point: &Point, own: &Signals) -> Option<&'static str> {
        let PointKind::Call(call) = &point.kind else {
            return signal_at(point);
        };
        signal_at(point).or_else(|| {
            let [target] = call.targets[..] else {
                return None;
            };
            own[self.position(target)]
        })
    }

    /// Returns the bodies of the functions of the type `owner`.
    fn methods<'a>(&'a self, owner: &'a str) -> impl Iterator<Item = &'a Body> {
        let functions = self.functions();
        let start = functions.partition_point(|function| &*function.path < owner);
        let own = functions[start..]
            .iter()
            .take_while(move |function| function.path.starts_with(owner));
        let own = own.filter(move |function| self::owner(&function.path) == Some(owner));
        own.filter_map(|function| function.bodies.first().map(|body| self.body(*body)))
    }
}

/// Library types and modules used to notify other tasks that something has finished.
const SIGNALS: [&str; 6] = [
    "event_listener::",
    "std::sync::Barrier",
    "tokio::sync::Barrier",
    "tokio::sync::Notify",
    "tokio::sync::oneshot",
    "tokio::sync::watch",
];

fn signal_at(point: &Point) -> Option<&'static str> {
    let path = match &point.kind {
        PointKind::Acquire(acquisition) => acquisition.lock_type,
        PointKind::Call(call) => call.path?,
        _ => return None,
    };
    // Method paths have the form `tokio::sync::<Notify>::notified`.
    let is_of = |signal: &&str| {
        let mut path = path.bytes().filter(|byte| !b"<>".contains(byte));
        signal.bytes().all(|byte| path.next() == Some(byte))
    };
    SIGNALS.into_iter().find(is_of)
}

fn acquired(point: &Point) -> Option<&LockClass> {
    match &point.kind {
        PointKind::Acquire(acquisition) => Some(&acquisition.lock.class),
        _ => None,
    }
}

fn owner(path: &str) -> Option<&str> {
    path.rsplit_once("::").map(|(owner, _)| owner)
}
