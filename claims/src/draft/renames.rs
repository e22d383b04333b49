//! The new names of locks and functions, so that a bug keeps its identity through a rename or a move.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use interlock_source::PointKind;

use crate::base::analysis::Analysis;
use crate::base::callee::bare_name;
use crate::base::nearest::last_two_segments;
use crate::events::difference::FunctionChange;

/// The acquisitions of a lock: each the name of a function, with its position among those of that function.
type Sites = BTreeSet<(String, usize)>;

/// The renames of one change.
#[derive(Default)]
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
        let functions = differences.iter().filter_map(|it| it.before.zip(it.after));
        let mut renames = Renames::default();
        functions.for_each(|(old, new)| renames.add_word(&old.path, &new.path));

        let (old, new) = (sites(before, &renames), sites(after, &Renames::default()));
        let mut candidates = Vec::new();
        for gone in old.iter().filter(|(lock, _)| !new.contains_key(*lock)) {
            let fresh = new.iter().filter(|(lock, _)| !old.contains_key(*lock));
            candidates
                .extend(fresh.filter_map(|it| Some((Reverse(likeness(gone, it)?), gone.0, it.0))));
        }
        candidates.sort_unstable();
        let mut taken = BTreeSet::new();
        for (_, gone, fresh) in candidates {
            if !renames.locks.contains_key(gone) && taken.insert(fresh) {
                renames.locks.insert(gone.clone(), fresh.clone());
                renames.add_word(gone, fresh);
            }
        }
        renames
    }

    fn add_word(&mut self, old: &str, new: &str) {
        let [old, new] = [old, new].map(|path| bare_name(path).to_owned());
        self.words.extend((old != new).then_some((old, new)));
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

/// Returns the places at which each lock is acquired.
fn sites(analysis: &Analysis<'_>, renames: &Renames) -> BTreeMap<String, Sites> {
    let mut all = BTreeMap::<String, Sites>::new();
    for body in analysis.workspace.bodies() {
        let acquired = body.points.iter().filter_map(|point| match &point.kind {
            PointKind::Acquire(acquisition) => Some(&acquisition.lock.class),
            _ => None,
        });
        for (position, lock) in acquired.enumerate() {
            let site = (renames.code(bare_name(&body.item)), position);
            all.entry(lock.to_string()).or_default().insert(site);
        }
    }
    all
}

/// Ranks the signs that a new lock is an old one: its type and field, the functions that acquire it, and its field.
/// A lock that nothing acquires as before has none.
fn likeness(
    (old, then): (&String, &Sites),
    (new, now): (&String, &Sites),
) -> Option<(bool, usize, bool)> {
    let is_moved = last_two_segments(old) == last_two_segments(new);
    let is_kept = |(function, _): &&(String, usize)| now.iter().any(|(other, _)| other == function);
    let n_shared = then.iter().filter(is_kept).count() + then.intersection(now).count();
    (is_moved || n_shared > 0).then_some((is_moved, n_shared, bare_name(old) == bare_name(new)))
}
