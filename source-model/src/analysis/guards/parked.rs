//! Tracks the locks that a future holds or is queued for while nothing polls it.

use crate::analysis::guards::solve::{Flow, TrackedResource};
use crate::analysis::substitution::{as_called, substitute};
use crate::base::ids::position;
use crate::body::facts::ChainStep;
use crate::body::flow::graph::RawCall;
use crate::body::flow::tuples::Part;

impl Flow<'_> {
    /// Registers the locks that the suspended future of `call` may hold or be queued for, and
    /// returns their ids.
    pub(super) fn parked_by(&mut self, call: &RawCall, at: (u32, usize)) -> Vec<u32> {
        if let Some(known) = self.from_calls.get(&at) {
            return known.iter().map(|(resource, ..)| *resource).collect();
        }

        let mut resources = Vec::new();
        let summaries = self.summaries;
        for target in call
            .targets
            .iter()
            .filter_map(|target| summaries.run_by(*target))
        {
            let step = ChainStep {
                span: call.span,
                item: self.body.item,
                callee: summaries.item(target),
            };
            for (own, chain) in summaries.while_suspended(target) {
                resources.push((position(self.tracked.len()), false, Part::UNKNOWN));
                self.tracked.push(TrackedResource::Parked {
                    acquisition: substitute(&own, &call.args, as_called(self.body.id, target)),
                    chain: std::iter::once(step.clone()).chain(chain).collect(),
                });
            }
        }

        self.from_calls.insert(at, resources.clone());
        resources
            .into_iter()
            .map(|(resource, ..)| resource)
            .collect()
    }
}
