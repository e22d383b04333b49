//! The dataflow state: the guards, futures and task handles that each variable or temporary owns at
//! a program point, on some path or on every path.

use std::collections::BTreeMap;

use crate::body::flow::flags::Flags;
use crate::body::flow::graph::SlotId;
use crate::body::flow::tuples::{Part, Position};

/// The maximum number of guards, futures and other values tracked at one program point. Only
/// generated code has more.
const MAX_OWNED: usize = 128;

/// The resources (guards, futures, task handles and values with `Drop`) that each variable or
/// temporary owns.
#[derive(Clone, Debug, Default)]
pub(crate) struct Owned {
    holds: BTreeMap<(SlotId, u32), Ownership>,
    /// The values of tracked `bool` variables on which all paths agree.
    flags: Flags,
}

/// The way in which one variable or temporary owns one tracked value, such as a guard.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Ownership {
    /// `true` if the slot owns the resource on every path.
    pub(crate) must: bool,
    pub(crate) part: Part,
    /// `true` if the resource is in a `ManuallyDrop`, so that it outlasts the drop of the slot.
    pub(crate) is_manual: bool,
    /// The values that tracked `bool` variables have on the paths where this ownership exists.
    flags: Flags,
}

impl Ownership {
    /// Returns a copy in which the owned value is at the tuple position `part`.
    pub(crate) fn at(self, part: Part) -> Ownership {
        Ownership { part, ..self }
    }

    /// Returns a copy that only holds on some paths, instead of on every path.
    pub(crate) fn unsure(self) -> Ownership {
        Ownership {
            must: false,
            ..self
        }
    }

    fn either(self, other: Ownership, must: bool) -> Ownership {
        let part = if self.part == other.part {
            self.part
        } else {
            Part::UNKNOWN
        };
        Ownership {
            must,
            part,
            is_manual: self.is_manual && other.is_manual,
            flags: self.flags.common(other.flags),
        }
    }
}

impl Owned {
    /// Returns the resources of a slot, each with `true` if the slot owns it on every path.
    pub(crate) fn by(&self, slot: SlotId) -> impl Iterator<Item = (u32, bool)> + '_ {
        self.holds(slot)
            .map(|(resource, hold)| (resource, hold.must))
    }

    pub(crate) fn holds(&self, slot: SlotId) -> impl Iterator<Item = (u32, Ownership)> + '_ {
        self.holds
            .range((slot, 0)..=(slot, u32::MAX))
            .map(|((_, resource), hold)| (*resource, *hold))
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (SlotId, u32, bool)> + '_ {
        self.holds
            .iter()
            .map(|((slot, resource), hold)| (*slot, *resource, hold.must))
    }

    /// Returns `true` if the limit is reached, so that resources may be missing.
    pub(crate) fn is_full(&self) -> bool {
        self.holds.len() >= MAX_OWNED
    }

    /// Makes the slot an owner of the resource, replacing any earlier entry for the pair.
    pub(crate) fn put(&mut self, slot: SlotId, resource: u32, must: bool, part: Part) {
        self.insert(
            slot,
            resource,
            Ownership {
                must,
                part,
                is_manual: false,
                flags: self.flags,
            },
        );
    }

    /// Records that `slot` owns `resource`, merging with any earlier entry. If either entry holds
    /// on every path, so does the merged one.
    pub(crate) fn add(&mut self, slot: SlotId, resource: u32, hold: Ownership) {
        let known = self.holds.get(&(slot, resource));
        self.insert(
            slot,
            resource,
            known.map_or(hold, |known| known.either(hold, known.must || hold.must)),
        );
    }

    fn insert(&mut self, slot: SlotId, resource: u32, hold: Ownership) {
        if !self.is_full() || self.holds.contains_key(&(slot, resource)) {
            self.holds.insert((slot, resource), hold);
        }
    }

    /// Applies `change` to the ownership of each resource in a slot.
    pub(crate) fn change(&mut self, slot: SlotId, change: impl Fn(u32, &mut Ownership)) {
        self.holds
            .range_mut((slot, 0)..=(slot, u32::MAX))
            .for_each(|((_, resource), hold)| change(*resource, hold));
    }

    /// Removes and returns all resources of a slot.
    pub(crate) fn take(&mut self, slot: SlotId) -> Vec<(u32, Ownership)> {
        let taken: Vec<_> = self.holds(slot).collect();
        taken
            .iter()
            .for_each(|(resource, _)| self.remove(slot, *resource));
        taken
    }

    pub(crate) fn remove(&mut self, slot: SlotId, resource: u32) {
        self.holds.remove(&(slot, resource));
    }

    /// Removes the slot's resources, except those for which `stays` returns `true`.
    pub(crate) fn keep(&mut self, slot: SlotId, stays: impl Fn(u32) -> bool) {
        let gone: Vec<u32> = self
            .by(slot)
            .map(|(resource, _)| resource)
            .filter(|resource| !stays(*resource))
            .collect();
        gone.into_iter()
            .for_each(|resource| self.remove(slot, resource));
    }

    pub(crate) fn drop_slot(&mut self, slot: SlotId) {
        self.holds
            .extract_if((slot, 0)..=(slot, u32::MAX), |_, hold| !hold.is_manual)
            .for_each(drop);
    }

    /// Records an assignment to a tracked `bool` variable. `None` means an unknown value.
    pub(crate) fn set_flag(&mut self, flag: u32, value: Option<bool>) {
        self.flags.set(flag, value);
        self.holds
            .values_mut()
            .for_each(|hold| hold.flags.set(flag, value));
    }

    /// Enters a branch in which the `bool` variable `flag` equals `value`. Removes the guards and
    /// other values that are only owned when it has the opposite value.
    pub(crate) fn learn_flag(&mut self, flag: u32, value: bool) {
        // Resources owned on every path are kept, even in a branch that is never taken.
        self.holds
            .retain(|_, hold| hold.must || hold.flags.get(flag) != Some(!value));
        self.set_flag(flag, Some(value));
    }

    /// Merges the state of another path, and returns `true` if anything changed. A value that only
    /// one side owns is no longer owned on every path.
    pub(crate) fn join(&mut self, other: &Owned) -> bool {
        let flags = self.flags.common(other.flags);
        let mut changed = std::mem::replace(&mut self.flags, flags) != flags;
        for (key, hold) in &mut self.holds {
            let both = other.holds.get(key).map_or(hold.unsure(), |other| {
                hold.either(*other, hold.must && other.must)
            });
            changed |= std::mem::replace(hold, both) != both;
        }
        for (key, hold) in &other.holds {
            if !self.is_full() && !self.holds.contains_key(key) {
                self.holds.insert(*key, hold.unsure());
                changed = true;
            }
        }
        changed
    }
}

/// Makes `to` an owner of the values at `position` of the tuple in `from`. A value whose position
/// is unknown is added as only possibly owned.
pub(super) fn share(state: &mut Owned, from: SlotId, to: SlotId, position: Option<Position>) {
    for (resource, hold) in state.holds(from).collect::<Vec<_>>() {
        match hold
            .part
            .outermost()
            .zip(position)
            .filter(|(outermost, asked)| outermost.len == asked.len)
        {
            Some((own, asked)) if own == asked => {
                state.add(to, resource, hold.at(hold.part.inner()))
            }
            Some(_) => {}
            None => state.add(to, resource, hold.unsure().at(Part::UNKNOWN)),
        }
    }
}
