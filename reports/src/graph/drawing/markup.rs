//! Escapes untrusted text for HTML and SVG, and shortens it for labels.

use crate::text::visible::visible_line;

/// Escapes one line of text for use in an element or in a quoted attribute.
pub(crate) fn escaped(text: &str) -> String {
    let mut markup = String::with_capacity(text.len());
    for char in visible_line(text).chars() {
        match char {
            '&' => markup.push_str("&amp;"),
            '<' => markup.push_str("&lt;"),
            '>' => markup.push_str("&gt;"),
            '"' => markup.push_str("&quot;"),
            // XML forbids these two characters.
            '\u{fffe}' | '\u{ffff}' => markup.push(char::REPLACEMENT_CHARACTER),
            _ => markup.push(char),
        }
    }
    markup
}

/// Cuts the middle out of a text that has more than `n_chars_max` characters.
pub(crate) fn abridged(text: &str, n_chars_max: usize) -> String {
    let n_chars = text.chars().count();
    if n_chars <= n_chars_max {
        return text.to_owned();
    }
    let n_first = n_chars_max / 2;
    let n_last = n_chars_max - n_first - 1;
    let (first, last) = (
        text.chars().take(n_first),
        text.chars().skip(n_chars - n_last),
    );
    first.chain(['…']).chain(last).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn markup_and_direction_marks_become_text() {
        assert_eq!(
            escaped("<a b=\"&\">\u{202e}\n\u{ffff}"),
            "&lt;a b=&quot;&amp;&quot;&gt;\u{fffd}␊\u{fffd}"
        );
    }

    #[test]
    fn a_long_text_keeps_both_ends() {
        assert_eq!(abridged("äbcdefgh", 8), "äbcdefgh");
        assert_eq!(abridged("äbcdefghi", 6), "äbc…hi");
    }
}
