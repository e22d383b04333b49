//! The new names of locks and functions, so that a bug keeps its identity through a rename or a move.

use std::collections::{BTreeMap, BTreeSet};

use crate::base::analysis::Analysis;
use crate::base::callee::bare_name;
use crate::base::nearest::last_two_segments;
use crate::events::difference::FunctionChange;

/// The parts of a lock's path that a move of its type, a rename of its field, or one of its type leave alone.
const KEPT_PARTS: [fn(&str) -> &str; 3] = [last_two_segments, owner, bare_name];

/// The renames of one change.
pub(super) struct Renames {
    /// The new path of each lock that has lost its old one.
    locks: BTreeMap<String, String>,
    /// The new name of each renamed function and lock.
    words: BTreeMap<String, String>,
}

impl Renames {
    pub(super) fn of(
        (before, after): (&Analysis<'_>, &Analysis<'_>),
        differences: &[FunctionChange<'_>],
    ) -> Renames {
        let [old, new] = [before.locks(), after.locks()]
            .map(|locks| BTreeSet::from_iter(locks.keys().map(ToString::to_string)));
        let (mut gone, mut fresh) = (&old - &new, &new - &old);
        let mut locks = BTreeMap::new();
        for part in KEPT_PARTS {
            for lock in gone.clone() {
                let alike = |all: &BTreeSet<String>| {
                    Vec::from_iter(all.iter().filter(|it| part(it) == part(&lock)).cloned())
                };
                if let ([_], [successor]) = (&alike(&gone)[..], &alike(&fresh)[..]) {
                    gone.remove(&lock);
                    fresh.remove(successor);
                    locks.insert(lock, successor.clone());
                }
            }
        }

        let functions = differences.iter().filter_map(|it| it.before.zip(it.after));
        let paths = (functions.map(|(old, new)| (old.path.as_str(), new.path.as_str())))
            .chain(locks.iter().map(|(old, new)| (old.as_str(), new.as_str())));
        let names = paths.map(|(old, new)| (bare_name(old).to_owned(), bare_name(new).to_owned()));
        Renames {
            words: names.filter(|(old, new)| old != new).collect(),
            locks,
        }
    }

    pub(super) fn lock(&self, old: &str) -> String {
        self.locks.get(old).map_or(old, String::as_str).to_owned()
    }

    /// Returns old code with the new names.
    pub(super) fn code(&self, old: &str) -> String {
        let is_separator = |sign: char| !sign.is_alphanumeric() && sign != '_';
        let parts = old.split_inclusive(is_separator).flat_map(|part| {
            let (word, separator) = part.split_at(part.trim_end_matches(is_separator).len());
            [self.words.get(word).map_or(word, String::as_str), separator]
        });
        parts.collect()
    }
}

fn owner(lock: &str) -> &str {
    lock.rsplit_once("::").map_or(lock, |(owner, _)| owner)
}
