//! Shapes text for the part of a report that is not folded away. Only `paragraph` escapes it.

/// The number of characters after which a word is cut.
const N_WORD_CHARS_MAX: usize = 160;

pub(super) fn n_words(text: &str) -> usize {
    text.split_whitespace().count()
}

/// Returns the first words of a text on one line, with an ellipsis if there are more. A code span
/// that is cut is closed.
pub(super) fn clipped(text: &str, n_words_max: usize) -> String {
    let words = text.split_whitespace().take(n_words_max);
    let words = words.map(|word| match word.char_indices().nth(N_WORD_CHARS_MAX) {
        Some((at, _)) => format!("{}…", &word[..at]),
        None => word.to_owned(),
    });
    let mut line = words.collect::<Vec<_>>().join(" ");
    if n_words(text) > n_words_max {
        line += if line.matches('`').count() % 2 == 1 {
            "`…"
        } else {
            "…"
        };
    }
    line
}

/// Returns the last two segments of a path, such as `Type::function`.
pub(super) fn short_path(path: &str) -> &str {
    let is_plain = |char: char| char.is_alphanumeric() || "_:()[]".contains(char);
    let start = path.rmatch_indices("::").nth(1);
    let start = start.filter(|(at, _)| path[..*at].chars().all(is_plain));
    start.map_or(path, |(at, _)| &path[at + 2..])
}

/// Shortens the paths in the code spans of a text.
pub(super) fn with_short_paths(text: &str) -> String {
    let pieces = text.split('`').enumerate();
    let pieces = pieces.map(|(idx, own)| if idx % 2 == 1 { short_path(own) } else { own });
    pieces.collect::<Vec<_>>().join("`")
}

/// Ends a text with a full stop, unless it has another closing mark.
fn sentence(text: &str) -> String {
    let text = text.trim_end();
    match text.ends_with(['.', '!', '?', ':', '…']) {
        true => text.to_owned(),
        false => format!("{text}."),
    }
}

/// Formats the paragraphs of a text as sentences on one line of Markdown.
pub(super) fn paragraph(text: &str) -> String {
    super::one_line(&Vec::from_iter(text.trim().split("\n\n").map(sentence)).join(" "))
}

/// Joins items as in "a, b and c".
pub(super) fn listed_in_words(mut items: Vec<String>) -> String {
    let last = items.pop().unwrap_or_default();
    match items.is_empty() {
        true => last,
        false => format!("{} and {last}", items.join(", ")),
    }
}

/// Spells a small number.
pub(super) fn spelt(number: usize) -> String {
    let mut words = "no one two three four five six seven eight nine".split(' ');
    words
        .nth(number)
        .map_or_else(|| number.to_string(), str::to_owned)
}

/// Returns the first seven digits of a commit's id. Any other revision stays as it is.
pub(super) fn short_commit(revision: &str) -> &str {
    let is_id = revision.len() >= 40 && revision.bytes().all(|own| own.is_ascii_hexdigit());
    if is_id { &revision[..7] } else { revision }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_code_span_that_is_cut_is_closed() {
        assert_eq!(clipped("a\n`b c` d", 2), "a `b`…");
        assert_eq!(clipped("a\n`b c` d", 4), "a `b c` d");
    }

    #[test]
    fn only_paths_are_shortened() {
        assert_eq!(
            with_short_paths("a::b::c `k::m::T::f` `x = k::T::f()`"),
            "a::b::c `T::f` `x = k::T::f()`"
        );
    }
}
