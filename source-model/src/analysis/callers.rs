//! Lists the calls of each body, for lints that follow an event back to the code that leads to it.

use crate::analysis::workspace::Workspace;
use crate::base::ids::position;
use crate::base::locks::BodyId;
use crate::body::facts::{Body, Dispatch, Point, PointKind};

/// A call: its target, and the positions of its body and point.
pub(crate) type CallEntry = (BodyId, u32, u32);

impl Point {
    /// Returns the only body that the call at this point can run.
    #[must_use]
    pub fn certain_target(&self) -> Option<BodyId> {
        match &self.kind {
            PointKind::Call(call) if call.dispatch == Dispatch::Direct => match call.targets[..] {
                [only] => Some(only),
                _ => None,
            },
            _ => None,
        }
    }
}

impl Workspace {
    /// Returns the calls outside tests that certainly run `callee`, each with the body that makes
    /// it. A spawn is no call.
    pub fn calls_of(&self, callee: BodyId) -> impl Iterator<Item = (&Body, &Point)> {
        let calls = self.calls.get_or_init(|| self.certain_calls());
        let rest = &calls[calls.partition_point(|(own, ..)| *own < callee)..];
        let own = rest.iter().take_while(move |(own, ..)| *own == callee);
        own.map(|(_, caller, at)| {
            let caller = &self.bodies[*caller as usize];
            (caller, &caller.points[*at as usize])
        })
    }

    fn certain_calls(&self) -> Box<[CallEntry]> {
        let mut calls = Vec::new();
        for (caller, body) in self
            .bodies
            .iter()
            .enumerate()
            .filter(|(_, body)| !body.is_test)
        {
            for (at, point) in body.points.iter().enumerate() {
                let target = point.certain_target();
                calls.extend(target.map(|target| (target, position(caller), position(at))));
            }
        }
        calls.sort_unstable();
        calls.into()
    }
}
