//! Filters out guards that cannot be held on the current path. For example, a guard acquired under
//! `if a` is not held under `if !a`.

use std::borrow::Cow;

use rustc_hash::FxHashMap as HashMap;

use crate::analysis::guards::known::Known;
use crate::analysis::guards::owned::Owned;
use crate::base::locks::Root;
use crate::body::flow::graph::{Op, RawBody};
use crate::body::flow::value_facts::Fact;

/// The branch conditions that held when each guard was acquired, keyed by the guard's id.
#[derive(Debug, Default)]
pub(crate) struct AcquisitionFacts(HashMap<u32, Vec<Fact>>);

impl AcquisitionFacts {
    /// Records the facts known at an acquisition, limited to values that stay constant while the
    /// body runs.
    pub(crate) fn note(&mut self, body: &RawBody, op: &Op, known: &Known<'_>) {
        let Op::Acquire {
            resource,
            slot: Some(_),
        } = op
        else {
            return;
        };
        // Local variables are rebound in each loop iteration, so only parameters are stable.
        let stays = |fact: &Fact| !body.has_loop || matches!(fact.place.root, Root::Param { .. });
        let facts: Vec<Fact> = known.at_start().filter(stays).collect();
        if !facts.is_empty() {
            self.0.insert(*resource, facts);
        }
    }

    /// Returns `owned` without the guards that cannot be held here. Such a guard was acquired under
    /// a branch condition that contradicts `known`.
    pub(crate) fn without<'a>(&self, owned: &'a Owned, known: &Known<'_>) -> Cow<'a, Owned> {
        if self.0.is_empty() {
            return Cow::Borrowed(owned);
        }
        let here: Vec<Fact> = known.at_start().collect();
        let is_excluded = |resource: u32| {
            let facts = self.0.get(&resource).into_iter().flatten();
            facts.clone().any(|fact| {
                here.iter()
                    .any(|other| other.place == fact.place && other.claim.contradicts(&fact.claim))
            })
        };
        let gone: Vec<_> = owned
            .iter()
            .filter(|(_, resource, must)| !must && is_excluded(*resource))
            .collect();
        if gone.is_empty() {
            return Cow::Borrowed(owned);
        }
        let mut rest = owned.clone();
        gone.into_iter()
            .for_each(|(slot, resource, _)| rest.remove(slot, resource));
        Cow::Owned(rest)
    }
}
