//! Finds and replaces the names in a text, and tells which name has taken the place of another.

use std::collections::{BTreeMap, BTreeSet};

use interlock_source::{LineCol, TextRange, normalised_tokens};

/// The number of different names that may change in a line which still counts as the same.
const N_CHANGED_NAMES_MAX: usize = 2;

/// A name, with the text around it.
#[derive(Clone, Copy)]
pub(crate) struct Word<'t> {
    pub(crate) before: &'t str,
    pub(crate) text: &'t str,
    pub(crate) after: &'t str,
}

/// The lines that only an old or only a new text has, as tokens.
pub(crate) struct Comparison {
    old: Vec<Vec<String>>,
    new: Vec<Vec<String>>,
}

impl Comparison {
    pub(crate) fn of<'t>(
        old: impl Iterator<Item = &'t str>,
        new: impl Iterator<Item = &'t str>,
    ) -> Comparison {
        let (old, new) = (
            BTreeSet::from_iter(old.map(str::trim)),
            BTreeSet::from_iter(new.map(str::trim)),
        );
        let split = |line: &&str| Vec::from_iter(tokens(line).split(' ').map(str::to_owned));
        Comparison {
            old: old.difference(&new).map(split).collect(),
            new: new.difference(&old).map(split).collect(),
        }
    }

    /// Returns the name that stands most often where `lost` stood, in lines that are otherwise the
    /// same. Lines in which a second name has changed only break a tie. The name must explain at
    /// least half of the changed lines that had `lost`, because short lines are alike by chance.
    pub(crate) fn successor(
        &self,
        lost: &str,
        is_possible: impl Fn(&str) -> bool,
    ) -> Option<String> {
        let mut votes: BTreeMap<&str, [usize; N_CHANGED_NAMES_MAX]> = BTreeMap::new();
        let lines = Vec::from_iter(
            self.old
                .iter()
                .filter(|line| line.iter().any(|token| token == lost)),
        );
        for old in &lines {
            let mut voted = BTreeMap::new();
            for new in self.new.iter().filter(|line| line.len() == old.len()) {
                let changed = || old.iter().zip(new).filter(|(old, new)| old != new);
                if !changed().all(|(old, new)| is_name(old) && is_name(new)) {
                    continue;
                }
                let changed = BTreeSet::from_iter(changed());
                let n_kept = old
                    .iter()
                    .zip(new)
                    .filter(|(old, new)| old == new && is_name(old))
                    .count();
                if let Some((_, name)) = changed.iter().find(|(old, _)| *old == lost)
                    && changed.len() <= N_CHANGED_NAMES_MAX.min(n_kept)
                {
                    let n_changed = voted.entry(*name).or_insert(changed.len());
                    *n_changed = changed.len().min(*n_changed);
                }
            }
            for (name, n_changed) in voted {
                votes.entry(name).or_default()[n_changed - 1] += 1;
            }
        }
        votes.retain(|name, n_votes| {
            2 * n_votes.iter().sum::<usize>() >= lines.len() && is_possible(name)
        });
        let most = *votes.values().max()?;
        votes.retain(|_, n_votes| *n_votes == most);
        votes
            .pop_first()
            .filter(|_| votes.is_empty())
            .map(|(name, _)| name.to_owned())
    }
}

pub(crate) fn is_name(text: &str) -> bool {
    text.starts_with(|first: char| !first.is_numeric()) && text.chars().all(is_in_word)
}

fn is_in_word(char: char) -> bool {
    char == '_' || char.is_alphanumeric()
}

pub(crate) fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|char| !is_in_word(char))
        .filter(|word| is_name(word))
}

/// Returns the names in a text. Those that `::` joins count as one.
pub(crate) fn paths(text: &str) -> impl Iterator<Item = Word<'_>> {
    let mut end = 0;
    std::iter::from_fn(move || {
        let start = end + text[end..].find(is_in_word)?;
        end = start;
        loop {
            let rest = text[end..].trim_start_matches(is_in_word);
            end = text.len() - rest.len();
            match rest
                .strip_prefix("::")
                .is_some_and(|next| next.starts_with(is_in_word))
            {
                true => end += 2,
                false => {
                    return Some(Word {
                        before: &text[..start],
                        text: &text[start..end],
                        after: rest,
                    });
                }
            }
        }
    })
}

/// Replaces each of the [`paths`] for which `replacement` has another.
pub(crate) fn replace_paths(
    text: &str,
    replacement: impl Fn(Word<'_>) -> Option<String>,
) -> String {
    let (mut result, mut done) = (String::new(), 0);
    for path in paths(text) {
        if let Some(new) = replacement(path) {
            result.extend([&text[done..path.before.len()], &new]);
            done = text.len() - path.after.len();
        }
    }
    result + &text[done..]
}

/// Replaces single names, also within paths.
pub(crate) fn replace_words(text: &str, replacement: impl Fn(&str) -> Option<String>) -> String {
    replace_paths(text, |path| {
        let names = path
            .text
            .split("::")
            .map(|name| replacement(name).unwrap_or_else(|| name.to_owned()));
        Some(Vec::from_iter(names).join("::"))
    })
}

/// Returns the tokens of `text`, separated by single spaces.
pub(crate) fn tokens(text: &str) -> String {
    normalised_tokens(
        text,
        TextRange {
            start: LineCol { line: 1, column: 1 },
            end: LineCol {
                line: u32::MAX,
                column: 1,
            },
        },
    )
}
