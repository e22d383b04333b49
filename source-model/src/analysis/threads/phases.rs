//! Detects code that runs in an earlier phase than other code: it finishes before a signal
//! (`Notify`, `Barrier`, `watch`, ..) is sent that other tasks wait for.

use std::collections::BTreeSet;

use crate::analysis::workspace::Workspace;
use crate::base::locks::{BodyId, LockClass};
use crate::body::facts::{Body, BodyKind, Point, PointKind};

/// The number of nested callers whose signal can be about a body. A farther one says little.
const N_NEAR_CALLERS: u32 = 4;

impl Workspace {
    /// Returns `true` if the two bodies probably run one after the other. That is assumed if
    /// exactly one of them finishes before a signal, such as a `Notify`, that other code waits for.
    /// The arguments are indices into the list of bodies.
    pub(crate) fn are_phases(&self, first: usize, second: usize) -> bool {
        self.ends_before_signal(self.bodies[first].id, N_NEAR_CALLERS)
            != self.ends_before_signal(self.bodies[second].id, N_NEAR_CALLERS)
    }

    /// Returns `true` if, on every chain of calls to `body`, one of the nearest `n_callers` sends a
    /// signal afterwards.
    fn ends_before_signal(&self, body: BodyId, n_callers: u32) -> bool {
        n_callers > 0
            && self.threads.phases.get((body, n_callers), || {
                self.is_called(body)
                    && self.calls().callers(body).all(|caller| {
                        (caller != body && self.signals_after(self.body(caller), body))
                            || self.ends_before_signal(caller, n_callers - 1)
                    })
            })
    }

    /// Returns `true` if `caller` sends a signal, such as a `Notify`, after calling `callee`. The
    /// caller's type must also have a method that does nothing but wait for that signal.
    fn signals_after(&self, body: &Body, callee: BodyId) -> bool {
        let calls = |point: &Point| matches!(&point.kind, PointKind::Call(call) if call.targets.contains(&callee));
        let Some((last, owner)) = body.points.iter().rposition(calls).zip(owner(&body.item)) else {
            return false;
        };
        let after = &body.points[last + 1..];
        let signals: BTreeSet<&str> = after
            .iter()
            .filter_map(|point| self.signal(point))
            .collect();
        if signals.is_empty() {
            return false;
        }
        let flags: BTreeSet<&LockClass> = after.iter().filter_map(acquired).collect();
        self.methods(owner)
            .any(|method| self.awaits_only(method, &signals, &flags))
    }

    /// Returns `true` if `body` is an `async fn` that only waits for one of `signals`. It may also
    /// acquire the locks in `flags`, but must not call other workspace code.
    fn awaits_only(
        &self,
        body: &Body,
        signals: &BTreeSet<&str>,
        flags: &BTreeSet<&LockClass>,
    ) -> bool {
        let is_about_it = |point: &Point| match (&point.kind, self.signal(point)) {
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
    fn signal(&self, point: &Point) -> Option<&'static str> {
        let PointKind::Call(call) = &point.kind else {
            return signal_at(point);
        };
        signal_at(point).or_else(|| {
            let [target] = call.targets[..] else {
                return None;
            };
            self.threads.signals.get(target, || {
                self.body(target).points.iter().find_map(signal_at)
            })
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
