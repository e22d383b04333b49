//! Counts with their nouns.

/// Formats a count with its noun: `1 file`, `2 files`.
#[must_use]
pub fn counted(n: usize, noun: &str) -> String {
    counted_as(n, noun, &format!("{noun}s"))
}

pub(crate) fn counted_as(n: usize, one: &str, many: &str) -> String {
    format!("{n} {}", if n == 1 { one } else { many })
}
