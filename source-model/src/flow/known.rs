//! What is known of values at each point of a body: facts that hold on every path to it.

use rustc_hash::FxHashMap as HashMap;

use crate::flow::given::{Claim, Fact};
use crate::flow::graph::{Op, RawBody, RawCall};
use crate::locks::{AccessPath, Projection};
use crate::summaries::Summaries;

/// Facts kept at one point, and places that are known to have changed; of a function with more, no more is known.
const MAX_KNOWN: usize = 24;

/// What is known at a point of a body.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Known<'a> {
    facts: Vec<Item<'a>>,
    /// Places that are no longer what they were when the body started.
    changed: Vec<&'a AccessPath>,
    /// The last call may have yielded something else than its first argument, at the same place: `x.filter(f)`.
    derived: Option<&'a AccessPath>,
    is_full: bool,
}

#[derive(Clone, Copy, Debug, PartialEq)]
struct Item<'a> {
    place: &'a AccessPath,
    claim: Claim,
    /// It was so when the body started.
    from_start: bool,
}

impl<'a> Known<'a> {
    /// What holds at the entry of each block, if anything is acquired that could depend on it.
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
        if !summaries.asks_for_paths() || !ops.any(|(op, _)| acquires(op)) {
            return HashMap::default();
        }
        Known::of_blocks(body, order)
    }

    /// What holds at the entry of each block; nothing where no branch or assignment says anything.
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

    /// Keeps what holds on both paths; whether that is less than before.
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
                // What was read before a change may be a copy that is older than it.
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
        let path = |place: &'a crate::flow::graph::Place| {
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

    /// Whether a place may be another than it was when the body started.
    pub(crate) fn has_changed(&self, place: &AccessPath) -> bool {
        self.is_full || self.changed.iter().any(|changed| overlap(changed, place))
    }

    /// What is known of a place.
    pub(crate) fn claims<'k>(
        &'k self,
        place: &'k AccessPath,
    ) -> impl Iterator<Item = &'k Claim> + 'k {
        self.facts
            .iter()
            .filter(move |item| item.place == place)
            .map(|item| &item.claim)
    }

    /// What was so when the body started, on every path to here.
    pub(crate) fn at_start(&self) -> impl Iterator<Item = Fact> + '_ {
        // What a lock guards may be another thing once the caller has it.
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

/// Whether a path has only fields, which nobody changes unseen.
pub(crate) fn is_plain(path: &AccessPath) -> bool {
    path.projections
        .iter()
        .all(|step| matches!(step, Projection::Field(_)))
}

/// Whether one place is the other, or a part of it.
fn overlap(a: &AccessPath, b: &AccessPath) -> bool {
    a.root == b.root
        && a.projections
            .iter()
            .zip(&b.projections)
            .all(|(a, b)| a == b)
}

/// Methods whose result is there, or is that variant, exactly if their receiver is.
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

/// Operators and copies leave their operands as they are.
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
