//! What each slot owns at a program point, and whether on every path to it.

use std::collections::BTreeMap;

use crate::flow::flags::Flags;
use crate::flow::graph::SlotId;
use crate::flow::tuples::Part;

/// Guards, futures and values that are followed at one point. A function that has more at once is generated.
const MAX_OWNED: usize = 128;

/// The tokens that slots own.
#[derive(Clone, Debug, Default)]
pub(crate) struct Owned {
    holds: BTreeMap<(SlotId, u32), Hold>,
    /// The flags on all paths.
    flags: Flags,
}

/// The way in which a slot owns a token.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Hold {
    /// It does on every path.
    pub(crate) must: bool,
    pub(crate) part: Part,
    /// The flags on those paths on which it does.
    flags: Flags,
}

impl Hold {
    /// The same in another part of a value.
    pub(crate) fn at(self, part: Part) -> Hold {
        Hold { part, ..self }
    }

    /// The same, where it may as well be somewhere else.
    pub(crate) fn unsure(self) -> Hold {
        Hold {
            must: false,
            ..self
        }
    }

    fn either(self, other: Hold, must: bool) -> Hold {
        let part = if self.part == other.part {
            self.part
        } else {
            Part::UNKNOWN
        };
        Hold {
            must,
            part,
            flags: self.flags.common(other.flags),
        }
    }
}

impl Owned {
    /// The tokens of a slot: `true` if it owns them on every path.
    pub(crate) fn by(&self, slot: SlotId) -> impl Iterator<Item = (u32, bool)> + '_ {
        self.holds(slot).map(|(token, hold)| (token, hold.must))
    }

    pub(crate) fn holds(&self, slot: SlotId) -> impl Iterator<Item = (u32, Hold)> + '_ {
        self.holds
            .range((slot, 0)..=(slot, u32::MAX))
            .map(|((_, token), hold)| (*token, *hold))
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (SlotId, u32, bool)> + '_ {
        self.holds
            .iter()
            .map(|((slot, token), hold)| (*slot, *token, hold.must))
    }

    /// Whether something may be missing, because there was too much.
    pub(crate) fn is_full(&self) -> bool {
        self.holds.len() >= MAX_OWNED
    }

    /// The slot owns the token from here on.
    pub(crate) fn put(&mut self, slot: SlotId, token: u32, must: bool, part: Part) {
        self.insert(
            slot,
            token,
            Hold {
                must,
                part,
                flags: self.flags,
            },
        );
    }

    /// The slot owns the token, too: what it owned for sure, it still does.
    pub(crate) fn add(&mut self, slot: SlotId, token: u32, hold: Hold) {
        let known = self.holds.get(&(slot, token));
        self.insert(
            slot,
            token,
            known.map_or(hold, |known| known.either(hold, known.must || hold.must)),
        );
    }

    fn insert(&mut self, slot: SlotId, token: u32, hold: Hold) {
        if !self.is_full() || self.holds.contains_key(&(slot, token)) {
            self.holds.insert((slot, token), hold);
        }
    }

    /// Changes the way in which a slot owns each of its tokens.
    pub(crate) fn change(&mut self, slot: SlotId, change: impl Fn(u32, &mut Hold)) {
        self.holds
            .range_mut((slot, 0)..=(slot, u32::MAX))
            .for_each(|((_, token), hold)| change(*token, hold));
    }

    /// Takes all out of a slot.
    pub(crate) fn take(&mut self, slot: SlotId) -> Vec<(u32, Hold)> {
        let taken: Vec<_> = self.holds(slot).collect();
        taken
            .iter()
            .for_each(|(token, _)| self.remove(slot, *token));
        taken
    }

    pub(crate) fn remove(&mut self, slot: SlotId, token: u32) {
        self.holds.remove(&(slot, token));
    }

    /// Lets go of what a slot owns, but for what is to stay.
    pub(crate) fn keep(&mut self, slot: SlotId, stays: impl Fn(u32) -> bool) {
        let gone: Vec<u32> = self
            .by(slot)
            .map(|(token, _)| token)
            .filter(|token| !stays(*token))
            .collect();
        gone.into_iter().for_each(|token| self.remove(slot, token));
    }

    /// A flag gets a value, or one that is not known.
    pub(crate) fn set_flag(&mut self, flag: u32, value: Option<bool>) {
        self.flags.set(flag, value);
        self.holds
            .values_mut()
            .for_each(|hold| hold.flags.set(flag, value));
    }

    /// A branch shows the value of a flag: what is owned only where it has the other one is not there.
    pub(crate) fn learn_flag(&mut self, flag: u32, value: bool) {
        // What is owned on every path stays so behind a branch that is never taken.
        self.holds
            .retain(|_, hold| hold.must || hold.flags.get(flag) != Some(!value));
        self.set_flag(flag, Some(value));
    }

    /// Joins the state of another path; whether anything changed. Absent on one side means "not on every path".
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
