//! A diff without line numbers. It applies in spite of other layout, comments, renamed variables
//! and new lines nearby.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use similar::{Algorithm, DiffTag, capture_diff_slices, group_diff_ops};

use crate::base::digests::sha256;
use crate::base::words::{Comparison, replace_words, tokens, words};

const SEPARATOR: &str = "@@";
/// The numbers of context lines that are tried in turn, until every change has only one place.
const CONTEXTS: [usize; 4] = [2, 5, 12, 40];
/// The number of unknown lines that may stand among the lines of a change, or of its context.
const N_STRANGERS_MAX: usize = 6;
/// The number of characters that must be recognised, so that a brace alone locates nothing.
pub(crate) const N_KNOWN_CHARS_MIN: usize = 8;

/// Changes of lines, in hunks with context.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Diff(Vec<Vec<(Sign, String)>>);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Sign {
    Kept,
    Removed,
    Added,
}

/// Adjacent changed lines. The context and the removed lines are [keys](key).
struct Change<'d> {
    /// The context above, the nearest line first.
    above: Vec<String>,
    removed: Vec<String>,
    below: Vec<String>,
    added: Vec<&'d str>,
    /// The line by which an error names the change.
    label: &'d str,
}

/// The place of a change among the lines that have code.
struct Location {
    start: usize,
    removed: Vec<usize>,
}

impl Diff {
    /// Returns the diff that turns `today` into `old`, unless its changes have no clear places.
    pub(crate) fn between(today: &str, old: &str) -> Option<Diff> {
        let lines =
            [today, old].map(|text| Vec::from_iter(lines_of(text).filter(|line| is_code(line))));
        let [from, to] = lines
            .each_ref()
            .map(|lines| Vec::from_iter(lines.iter().map(|line| tokens(line))));
        let ops = capture_diff_slices(Algorithm::Patience, &from, &to);

        let with_context = |n_lines| {
            let hunks = group_diff_ops(ops.clone(), n_lines)
                .into_iter()
                .map(|group| {
                    let mut hunk = Vec::new();
                    let mut push = |sign, lines: &[&str]| {
                        hunk.extend(lines.iter().map(|line| (sign, line.trim_end().to_owned())))
                    };
                    for op in group {
                        if op.tag() == DiffTag::Equal {
                            push(Sign::Kept, &lines[0][op.old_range()]);
                        } else {
                            push(Sign::Removed, &lines[0][op.old_range()]);
                            push(Sign::Added, &lines[1][op.new_range()]);
                        }
                    }
                    hunk
                });
            Diff(hunks.collect())
        };
        let code =
            |text: &str| String::from_iter(lines_of(text).filter(|line| is_code(line)).map(key));
        let gives_old = |diff: &Diff| {
            diff.apply_as_written(today)
                .is_ok_and(|text| code(&text) == code(old))
        };
        CONTEXTS.into_iter().map(with_context).find(gives_old)
    }

    /// Parses the text that `Display` gives. An error completes "the diff ..".
    pub(crate) fn parse(text: &str) -> Result<Diff, String> {
        let (mut hunks, mut hunk) = (Vec::new(), Vec::new());
        for line in text.lines().filter(|line| !line.trim().is_empty()) {
            let (sign, code) = match line.split_at_checked(1) {
                Some((" ", code)) => (Sign::Kept, code),
                Some(("-", code)) => (Sign::Removed, code),
                Some(("+", code)) => (Sign::Added, code),
                _ if line.starts_with(SEPARATOR) => {
                    hunks.push(std::mem::take(&mut hunk));
                    continue;
                }
                _ => {
                    return Err(format!(
                        "has the line `{line}`, which starts with none of a space, `-`, `+` and `@@`"
                    ));
                }
            };
            hunk.extend(is_code(code).then(|| (sign, code.to_owned())));
        }
        hunks.push(hunk);
        hunks.retain(|hunk| hunk.iter().any(|(sign, _)| *sign != Sign::Kept));
        match hunks.is_empty() {
            true => Err("changes no code".to_owned()),
            false => Ok(Diff(hunks)),
        }
    }

    /// Returns the opposite diff without its common indentation, for a reader.
    #[must_use]
    pub fn reversed(&self) -> Diff {
        let indentation = |line: &str| line.len() - line.trim_start_matches([' ', '\t']).len();
        let lines = self.0.iter().flatten();
        let margin = lines.map(|(_, line)| indentation(line)).min().unwrap_or(0);

        let mut hunks = self.0.clone();
        for hunk in &mut hunks {
            for (sign, line) in hunk.iter_mut() {
                line.drain(..margin);
                *sign = match sign {
                    Sign::Kept => Sign::Kept,
                    Sign::Removed => Sign::Added,
                    Sign::Added => Sign::Removed,
                };
            }
            for change in hunk.split_mut(|(sign, _)| *sign == Sign::Kept) {
                change.sort_by_key(|(sign, _)| *sign == Sign::Added);
            }
        }
        Diff(hunks)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns `true` if some code is on one of the removed lines.
    pub(crate) fn removes(&self, code: &str) -> bool {
        let mut lines = self.0.iter().flatten();
        lines.any(|(sign, line)| *sign == Sign::Removed && key(line).contains(&key(code)))
    }

    pub(crate) fn n_lines(&self) -> usize {
        self.0.iter().map(Vec::len).sum()
    }

    /// Returns `true` if `text` has the result of every hunk, with its context, and not its input.
    pub(crate) fn is_applied_in(&self, text: &str) -> bool {
        let code = key(text);
        self.sides().all(|(input, result)| {
            let (input, result) = (key(&input), key(&result));
            result.len() >= N_KNOWN_CHARS_MIN && code.contains(&result) && !code.contains(&input)
        })
    }

    /// Returns the input and the result of each hunk, with their context.
    pub(crate) fn sides(&self) -> impl Iterator<Item = (String, String)> {
        self.0.iter().map(|hunk| {
            let without = |left_out| {
                let lines = hunk.iter().filter(|(sign, _)| *sign != left_out);
                String::from_iter(lines.flat_map(|(_, line)| [line, "\n"]))
            };
            (without(Sign::Added), without(Sign::Removed))
        })
    }

    /// Returns the words of the lines that the diff removes, if it adds none.
    pub(crate) fn words_without_replacement(&self) -> BTreeSet<&str> {
        let lines = || self.0.iter().flatten();
        if lines().any(|(sign, _)| *sign == Sign::Added) {
            return BTreeSet::new();
        }
        let removed = lines().filter(|(sign, _)| *sign == Sign::Removed);
        removed.flat_map(|(_, line)| words(line)).collect()
    }

    /// Returns the lines that the diff expects in today's code.
    pub(crate) fn expected_lines(&self) -> impl Iterator<Item = &str> {
        self.0.iter().flat_map(|hunk| expected(hunk))
    }

    /// Applies the diff. If `text` has another name in the place of one that it lacks, the old code
    /// gets that name too.
    pub(crate) fn apply(&self, text: &str) -> Result<String, String> {
        let present = BTreeSet::from_iter(words(text));
        let known = BTreeSet::from_iter(self.0.iter().flatten().flat_map(|(_, line)| words(line)));
        let comparison = Comparison::of(self.expected_lines(), text.lines());
        let successors = BTreeMap::from_iter(known.difference(&present).filter_map(|lost| {
            Some((
                *lost,
                comparison.successor(lost, |new| !known.contains(new))?,
            ))
        }));

        let mut renamed = self.clone();
        for (_, line) in renamed.0.iter_mut().flatten() {
            *line = replace_words(line, |word| successors.get(word).cloned());
        }
        renamed.apply_as_written(text)
    }

    pub(crate) fn apply_as_written(&self, text: &str) -> Result<String, String> {
        let lines = Vec::from_iter(lines_of(text));
        let numbers = Vec::from_iter((0..lines.len()).filter(|idx| is_code(lines[*idx])));
        let keys = Vec::from_iter(numbers.iter().map(|idx| key(lines[*idx])));
        let after_code_above = |at: usize| at.checked_sub(1).map_or(0, |above| numbers[above] + 1);

        let mut is_kept = vec![true; lines.len()];
        let (mut inserted, mut from) = (vec![Vec::new(); lines.len() + 1], 0);
        for change in self.0.iter().flat_map(|hunk| changes(hunk)) {
            let location = change.locate(&keys, from)?;
            from = location.end();
            // Comments go with the line below them: one that documents nothing does not compile.
            for at in &location.removed {
                for idx in after_code_above(*at)..=numbers[*at] {
                    is_kept[idx] = lines[idx].trim_start().starts_with("//!");
                }
            }
            let top = after_code_above(location.start);
            let bottom = numbers.get(location.start).copied().unwrap_or(lines.len());
            let header = (top..bottom).rfind(|idx| lines[*idx].trim_start().starts_with("//!"));
            inserted[header.map_or(top, |idx| idx + 1)].extend(change.added);
        }

        let mut result = Vec::new();
        for (idx, added) in inserted.into_iter().enumerate() {
            result.extend(added);
            result.extend(lines.get(idx).filter(|_| is_kept[idx]));
        }
        Ok(result.join("\n"))
    }
}

impl fmt::Display for Diff {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (idx, hunk) in self.0.iter().enumerate() {
            if idx > 0 {
                writeln!(f, "{SEPARATOR}")?;
            }
            for (sign, line) in hunk {
                let sign = match sign {
                    Sign::Kept => ' ',
                    Sign::Removed => '-',
                    Sign::Added => '+',
                };
                writeln!(f, "{sign}{line}")?;
            }
        }
        Ok(())
    }
}

impl Location {
    fn end(&self) -> usize {
        self.removed.last().map_or(self.start, |last| last + 1)
    }
}

impl Change<'_> {
    /// Returns the place from line `from` on whose surroundings fit best.
    fn locate(&self, keys: &[String], from: usize) -> Result<Location, String> {
        let n_chars = |lines: &[String]| lines.iter().map(String::len).sum::<usize>();
        let n_removed = n_chars(&self.removed);
        let n_needed =
            N_KNOWN_CHARS_MIN.min(n_removed + n_chars(&self.above) + n_chars(&self.below));
        let removed = self.removed.concat();

        let rated = (from..=keys.len()).filter_map(|start| {
            let location = spelling(&removed, keys, start)?;
            let above = fit(&self.above, keys[..start].iter().rev());
            let below = fit(&self.below, keys[location.end()..].iter());
            let (n_adjacent, n_near) = (above.0 + below.0, above.1 + below.1);
            let n_strangers = location.end() - start - location.removed.len();
            let is_known =
                n_removed + n_adjacent >= n_needed.min(1) && n_removed + n_near >= n_needed;
            is_known.then_some(((Reverse(n_adjacent + n_near), n_strangers), location))
        });
        let mut rated = Vec::from_iter(rated);
        rated.sort_by_key(|(rank, _)| *rank);

        let (mut rated, label) = (rated.into_iter(), self.label.trim());
        match (rated.next(), rated.next()) {
            (None, _) => Err(format!("the code at `{label}` has changed")),
            (Some(best), Some(next)) if best.0 == next.0 => {
                Err(format!("several places look like the code at `{label}`"))
            }
            (Some((_, best)), _) => Ok(best),
        }
    }
}

/// Returns the lines from `start` on whose keys together spell `wanted`.
fn spelling(mut wanted: &str, keys: &[String], start: usize) -> Option<Location> {
    let (mut removed, mut at) = (Vec::new(), start);
    while !wanted.is_empty() {
        match wanted.strip_prefix(keys.get(at)?.as_str()) {
            Some(rest) => {
                wanted = rest;
                removed.push(at);
            }
            None if at == start || at - start - removed.len() == N_STRANGERS_MAX => return None,
            None => {}
        }
        at += 1;
    }
    Some(Location { start, removed })
}

/// Counts the characters of `context` with which `keys` start, and those that they have nearby.
fn fit<'k>(context: &[String], keys: impl Iterator<Item = &'k String> + Clone) -> (usize, usize) {
    let adjacent = context
        .iter()
        .zip(keys.clone())
        .take_while(|(wanted, key)| wanted == key);
    let near = context.iter().enumerate().filter(|(idx, wanted)| {
        keys.clone()
            .skip(idx.saturating_sub(N_STRANGERS_MAX))
            .take(N_STRANGERS_MAX.min(*idx) + 1 + N_STRANGERS_MAX)
            .any(|key| key == *wanted)
    });
    (
        adjacent.map(|(line, _)| line.len()).sum(),
        near.map(|(_, line)| line.len()).sum(),
    )
}

fn changes(hunk: &[(Sign, String)]) -> Vec<Change<'_>> {
    let n_context_max = CONTEXTS[CONTEXTS.len() - 1];
    let (mut changes, mut start) = (Vec::new(), 0);
    for run in hunk.chunk_by(|one, next| (one.0 == Sign::Kept) == (next.0 == Sign::Kept)) {
        let (above, below) = (&hunk[..start], &hunk[start + run.len()..]);
        start += run.len();
        if run[0].0 == Sign::Kept {
            continue;
        }
        let added = run.iter().filter(|(sign, _)| *sign == Sign::Added);
        changes.push(Change {
            above: expected(above).rev().take(n_context_max).map(key).collect(),
            removed: expected(run).map(key).collect(),
            below: expected(below).take(n_context_max).map(key).collect(),
            added: added.map(|(_, line)| line.as_str()).collect(),
            label: expected(run)
                .chain(expected(above).rev())
                .next()
                .unwrap_or(&run[0].1),
        });
    }
    changes
}

fn expected(lines: &[(Sign, String)]) -> impl DoubleEndedIterator<Item = &str> {
    lines
        .iter()
        .filter(|(sign, _)| *sign != Sign::Added)
        .map(|(_, line)| line.as_str())
}

fn lines_of(text: &str) -> std::str::Lines<'_> {
    text.trim_start_matches('\u{feff}').lines()
}

pub(crate) fn is_code(line: &str) -> bool {
    !line.trim().is_empty() && !line.trim_start().starts_with("//")
}

/// Returns a digest of code that neither comments nor a formatter change.
pub(crate) fn code_digest(text: &str) -> String {
    format!("{:.12}", sha256(&key(text)))
}

/// Returns a line without the characters that a formatter adds and removes. It is never empty.
pub(crate) fn key(line: &str) -> String {
    match tokens(line).replace([' ', ','], "") {
        key if key.is_empty() => line.trim().to_owned(),
        key => key,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Undoes the change from `old` to `fixed` in `later`. A `|` stands for a line break.
    fn undone(old: &str, fixed: &str, later: &str) -> Result<String, String> {
        let [old, fixed, later] = [old, fixed, later].map(|text| text.replace('|', "\n"));
        let written = Diff::between(&fixed, &old).unwrap().to_string();
        Ok(Diff::parse(&written)?.apply(&later)?.replace('\n', "|"))
    }

    #[test]
    fn a_diff_outlasts_unrelated_edits() {
        let (old, fixed) = (
            "start();|detach(task);|end();",
            "start();|stop(task, 1);|join(task);|end();",
        );
        for (later, expected) in [
            (fixed, old),
            (
                "\u{feff}start();\r|stop(task, 1);\r|join(task); // Waits.\r|end();",
                old,
            ),
            (
                "start();|/// Stops.|stop(|task,|1,|);|join(task);|end();",
                old,
            ),
            (
                "log();|stop(task, 1);|log();|join(task);",
                "log();|detach(task);|log();",
            ),
            (
                "start();|stop(job, 1);|join(job);|end();",
                "start();|detach(job);|end();",
            ),
        ] {
            assert_eq!(
                undone(old, fixed, later).as_deref(),
                Ok(expected),
                "{later}"
            );
        }
        assert_eq!(
            undone(old, fixed, "start();|end();").unwrap_err(),
            "the code at `stop(task, 1);` has changed"
        );
    }

    #[test]
    fn context_tells_equal_lines_apart() {
        let (old, fixed) = (
            "first();|wake_all();|second();",
            "first();|wake_all();|second();|wake_all();",
        );
        assert_eq!(undone(old, fixed, fixed).as_deref(), Ok(old));
        let twice = format!("{fixed}|{fixed}");
        assert!(
            undone(old, fixed, &twice)
                .unwrap_err()
                .starts_with("several places")
        );
    }

    #[test]
    fn a_brace_alone_is_no_place_for_a_removed_line() {
        let (old, fixed) = ("{|prepare();|lock();|}", "{|prepare();|}");
        assert!(undone(old, fixed, "{|other(1);|}").is_err());
    }
}
