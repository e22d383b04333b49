//! Phases: code that is over before a signal is given, for which others wait before they go on.

use std::collections::BTreeSet;

use crate::facts::{Body, BodyKind, Point, PointKind};
use crate::locks::LockClass;
use crate::workspace::Workspace;

/// Callers followed upwards from a body.
const MAX_DEPTH: u32 = 4;

/// Which bodies are over before a signal, by position.
#[derive(Debug)]
pub(super) struct Phases(Vec<bool>);

/// The kind of signal that each body gives or looks at first itself, by position.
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
        // Those who run a body and give no signal afterwards, unless nobody runs it.
        let silent = |at: usize| {
            let callers = workspace.roots().callers(at);
            let gives = |caller: usize| {
                caller != at && signals[caller] && workspace.signals_after(caller, at, &own)
            };
            let silent = callers
                .iter()
                .map(|caller| *caller as usize)
                .filter(|caller| !gives(*caller));
            (!callers.is_empty()).then(|| silent.collect())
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
    /// Whether one of two bodies, by their positions, is over before a signal and the other one is not: a type that has a
    /// method which only awaits that signal has one for whoever comes after.
    pub(crate) fn are_phases(&self, first: usize, second: usize) -> bool {
        let Phases(ends_before) = self.threads.phases.get_or_init(|| Phases::of(self));
        ends_before[first] != ends_before[second]
    }

    /// Whether a body, when it has called another, gives a signal that a method of its type only awaits.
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

    /// Whether an `async fn` waits once, and does nothing else but to look at the signal or the flag that goes with it.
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

    /// The kind of signal that a point gives or looks at, itself or in a function that it calls.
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

    /// The functions of a type.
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

/// Library types and modules that are there to tell others that something is done.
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
    // Methods of a type are `tokio::sync::<Notify>::notified`.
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
