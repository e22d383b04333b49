//! The differences between two sets of digests, with moved items told apart from changed ones.

use std::collections::BTreeMap;

/// The maximum number of names in one sentence.
const N_NAMES_MAX: usize = 5;

/// The differences between two sets of functions or files.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Changes {
    /// The items whose content differs.
    pub changed: Vec<String>,
    /// The old and new names of the items that were moved or renamed, with the same content.
    pub moved: Vec<(String, String)>,
    /// The items that only the new set has.
    pub added: Vec<String>,
    /// The items that only the old set has.
    pub removed: Vec<String>,
}

impl Changes {
    /// Compares two maps from names to digests. An item counts as moved only if its digest is
    /// unique among the removed items and among the added ones.
    pub(crate) fn between(
        old: &BTreeMap<String, String>,
        new: &BTreeMap<String, String>,
    ) -> Changes {
        let mut changes = Changes::default();
        let mut by_digest: BTreeMap<&str, (Vec<String>, Vec<String>)> = BTreeMap::new();
        for (name, digest) in old {
            match new.get(name) {
                Some(today) if today == digest => {}
                Some(_) => changes.changed.push(name.clone()),
                None => by_digest.entry(digest).or_default().0.push(name.clone()),
            }
        }
        for (name, digest) in new.iter().filter(|(name, _)| !old.contains_key(*name)) {
            by_digest.entry(digest).or_default().1.push(name.clone());
        }

        for (removed, added) in by_digest.into_values() {
            if let ([from], [to]) = (&removed[..], &added[..]) {
                changes.moved.push((from.clone(), to.clone()));
            } else {
                changes.removed.extend(removed);
                changes.added.extend(added);
            }
        }
        changes.moved.sort();
        changes.added.sort();
        changes.removed.sort();
        changes
    }

    /// Describes changes of files, one fragment per kind. The result is empty if nothing differs.
    #[must_use]
    pub fn of_files(&self) -> Vec<String> {
        self.described("new", "gone")
    }

    /// Describes changes of the functions that a claim rests on. A function may join or leave that
    /// set without any change of its own.
    #[must_use]
    pub fn of_functions(&self) -> Vec<String> {
        self.described("newly examined", "no longer examined")
    }

    fn described(&self, added: &str, removed: &str) -> Vec<String> {
        let quoted = |names: &[String]| names.iter().map(|name| format!("`{name}`")).collect();
        let moved = self.moved.iter();
        let kinds: [(&str, Vec<String>); 4] = [
            ("changed", quoted(&self.changed)),
            (
                "moved or renamed",
                moved
                    .map(|(from, to)| format!("`{from}` to `{to}`"))
                    .collect(),
            ),
            (added, quoted(&self.added)),
            (removed, quoted(&self.removed)),
        ];

        let present = kinds.into_iter().filter(|(_, names)| !names.is_empty());
        present
            .map(|(kind, names)| match names.split_at_checked(N_NAMES_MAX) {
                Some((first, rest)) if !rest.is_empty() => {
                    format!("{kind}: {} and {} more", first.join(", "), rest.len())
                }
                _ => format!("{kind}: {}", names.join(", ")),
            })
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(old: &str, new: &str, expected: &[&str]) {
        let digests = |text: &str| {
            let pairs = text.split(' ').filter_map(|pair| pair.split_once('='));
            pairs.map(|(a, b)| (a.to_owned(), b.to_owned())).collect()
        };
        let changes = Changes::between(&digests(old), &digests(new));
        assert_eq!(changes.of_files(), expected);
    }

    #[test]
    fn each_kind_of_change_is_named() {
        check("a=1", "a=1", &[]);
        check(
            "a=1 b=2 c=3",
            "a=9 d=2 e=4",
            &[
                "changed: `a`",
                "moved or renamed: `b` to `d`",
                "new: `e`",
                "gone: `c`",
            ],
        );
    }

    #[test]
    fn a_move_is_not_guessed_among_equal_items() {
        check("a=1", "b=1 c=1", &["new: `b`, `c`", "gone: `a`"]);
    }

    #[test]
    fn a_long_list_is_counted() {
        check(
            "",
            "a=1 b=2 c=3 d=4 e=5 f=6 g=7",
            &["new: `a`, `b`, `c`, `d`, `e` and 2 more"],
        );
    }
}
