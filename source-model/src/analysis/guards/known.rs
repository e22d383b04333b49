//! A dataflow analysis that finds facts such as "`x` is `Some`". A fact is kept for a program point
//! only if it holds on every path to that point.

use rustc_hash::FxHashMap as HashMap;

use crate::analysis::summaries::Summaries;
use crate::base::locks::AccessPath;
use crate::body::flow::graph::{Op, RawBody, RawCall, is_plain};
use crate::body::flow::value_facts::{Claim, Fact};

/// The maximum number of facts stored per program point. The same limit applies to the list of
/// changed locations. Beyond it, nothing more is learned.
const MAX_KNOWN: usize = 24;

/// The facts about values, such as "`x` is `Some`", that hold at one program point.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Known<'a> {
    facts: Vec<Item<'a>>,
    /// Places that may have changed since the body's entry.
    changed: Vec<&'a AccessPath>,
    /// The first argument of the last call. The call's result is tracked under the same location
    /// but may be a different value, as with `x.filter(f)`.
    derived: Option<&'a AccessPath>,
    is_full: bool,
}

#[derive(Clone, Copy, Debug, PartialEq)]
struct Item<'a> {
    place: &'a AccessPath,
    claim: Claim,
    /// `true` if the fact already held at the body's entry.
    from_start: bool,
}

impl<'a> Known<'a> {
    /// Returns the facts that hold at the entry of each basic block. The map is empty if the body
    /// acquires no lock, because the facts are then not needed.
    pub(crate) fn of_body(
        body: &'a RawBody,
        summaries: &Summaries,
        order: &[u32],
    ) -> HashMap<u32, Known<'a>> {
        let acquires = |op: &Op| match op {
            Op::Acquire { .. } | Op::DropOld { .. } => true,
            Op::Call { call, .. } => call
                .targets
                .iter()
                .any(|target| summaries.acquires(*target)),
            _ => false,
        };
        let mut ops = body.blocks.iter().flat_map(|block| &block.ops);
        if !summaries.is_path_sensitive() || !ops.any(|(op, _)| acquires(op)) {
            return HashMap::default();
        }
        Known::of_blocks(body, order)
    }

    /// Computes the facts at the entry of each block. Returns an empty map if no branch or
    /// assignment provides any.
    fn of_blocks(body: &'a RawBody, order: &[u32]) -> HashMap<u32, Known<'a>> {
        let says = |op: &Op| matches!(op, Op::Learn { .. } | Op::Assigned { .. });
        let mut entry: HashMap<u32, Known<'a>> = HashMap::default();
        if !body
            .blocks
            .iter()
            .flat_map(|block| &block.ops)
            .any(|(op, _)| says(op))
        {
            return entry;
        }

        entry.insert(0, Known::default());
        let mut changed = true;
        while changed {
            changed = false;
            for block in order {
                let Some(mut known) = entry.get(block).cloned() else {
                    continue;
                };
                let block = &body.blocks[*block as usize];
                block.ops.iter().for_each(|(op, _)| known.step(op));
                for next in &block.successors {
                    match entry.get_mut(next) {
                        Some(before) => changed |= before.join(&known),
                        None => {
                            entry.insert(*next, known.clone());
                            changed = true;
                        }
                    }
                }
            }
        }

        entry
    }

    /// Keeps only the facts that hold on both paths. Returns `true` if the state changed.
    fn join(&mut self, other: &Known<'a>) -> bool {
        let before = (
            self.facts.len(),
            self.changed.len(),
            self.derived,
            self.is_full,
        );

        let mut weakened = false;
        self.facts.retain_mut(|item| {
            let same = other
                .facts
                .iter()
                .find(|known| known.place == item.place && known.claim == item.claim);
            let from_start = item.from_start && same.is_some_and(|known| known.from_start);
            weakened |= from_start != item.from_start;
            item.from_start = from_start;
            same.is_some()
        });

        other
            .changed
            .iter()
            .for_each(|place| self.note_changed(place));
        self.derived = self.derived.or(other.derived);
        self.is_full |= other.is_full;
        weakened
            || before
                != (
                    self.facts.len(),
                    self.changed.len(),
                    self.derived,
                    self.is_full,
                )
    }

    pub(crate) fn step(&mut self, op: &'a Op) {
        match op {
            Op::Learn { fact } => {
                // After the place has changed, the tested value may be a stale copy.
                let is_read = !self.has_changed(&fact.place) && self.derived != Some(&fact.place);
                if is_read || fact.claim.is_taken() {
                    self.add(Item {
                        place: &fact.place,
                        claim: fact.claim,
                        from_start: true,
                    });
                }
            }
            Op::Assigned { place, becomes } => {
                if is_plain(place) {
                    self.forget(place);
                } else {
                    self.facts.retain(|item| *item.place != **place);
                }
                if let Some(claim) = becomes {
                    self.add(Item {
                        place,
                        claim: *claim,
                        from_start: false,
                    });
                }
            }
            Op::Call { call, .. } => self.step_call(call),
            _ => {}
        }
    }

    fn step_call(&mut self, call: &'a RawCall) {
        let path = |place: &'a crate::body::flow::graph::Place| {
            place.path.as_ref().filter(|path| is_plain(path))
        };
        self.derived = call
            .args
            .first()
            .and_then(path)
            .filter(|_| !keeps_shape(&call.name));
        if is_operator(&call.name) {
            return;
        }
        for (at, place) in call.args.iter().enumerate() {
            if let Some(path) = path(place).filter(|_| !call.given.keeps(at)) {
                self.forget(path);
            }
        }
    }

    fn add(&mut self, item: Item<'a>) {
        if self.facts.len() < MAX_KNOWN && !self.facts.contains(&item) {
            self.facts.push(item);
        }
    }

    fn forget(&mut self, place: &'a AccessPath) {
        self.facts.retain(|item| !overlap(item.place, place));
        self.note_changed(place);
    }

    fn note_changed(&mut self, place: &'a AccessPath) {
        if !self.changed.contains(&place) {
            self.is_full |= self.changed.len() >= MAX_KNOWN;
            if !self.is_full {
                self.changed.push(place);
            }
        }
    }

    /// Returns `true` if the place may have changed since the body's entry.
    pub(crate) fn has_changed(&self, place: &AccessPath) -> bool {
        self.is_full || self.changed.iter().any(|changed| overlap(changed, place))
    }

    /// Returns the statements, such as "is `Some`", that are known to hold for the value at
    /// `place`.
    pub(crate) fn claims<'k>(
        &'k self,
        place: &'k AccessPath,
    ) -> impl Iterator<Item = &'k Claim> + 'k {
        self.facts
            .iter()
            .filter(move |item| item.place == place)
            .map(|item| &item.claim)
    }

    /// Returns the facts that already held when the function was entered, given that execution has
    /// reached this point.
    pub(crate) fn at_start(&self) -> impl Iterator<Item = Fact> + '_ {
        // Data behind a lock may differ from what the caller saw, so only variables and their
        // fields count.
        let items = self
            .facts
            .iter()
            .filter(|item| item.from_start && is_plain(item.place));
        items.map(|item| Fact {
            place: item.place.clone(),
            claim: item.claim,
        })
    }
}

/// Returns `true` if the two places are equal or one contains the other.
fn overlap(a: &AccessPath, b: &AccessPath) -> bool {
    a.root == b.root
        && a.projections
            .iter()
            .zip(&b.projections)
            .all(|(a, b)| a == b)
}

/// Returns `true` for methods whose result has the same variant or emptiness as their receiver.
fn keeps_shape(name: &str) -> bool {
    matches!(
        name,
        "as_ref"
            | "as_mut"
            | "as_deref"
            | "as_deref_mut"
            | "clone"
            | "cloned"
            | "copied"
            | "borrow"
            | "map"
            | "map_err"
            | "is_some"
            | "is_none"
            | "is_ok"
            | "is_err"
            | "is_empty"
            | "iter"
            | "iter_mut"
            | "inspect"
    )
}

/// Returns `true` for operators and copying methods, which do not change their operands.
fn is_operator(name: &str) -> bool {
    matches!(
        name,
        "clone"
            | "cmp"
            | "deref"
            | "eq"
            | "hash"
            | "index"
            | "ne"
            | "not"
            | "partial_cmp"
            | "to_owned"
    )
}
