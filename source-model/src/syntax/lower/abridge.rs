//! Removes text that is costly to parse and means nothing to the analysis. No code moves.

/// The number of rows of a table of numbers that are parsed.
const MAX_ROWS: usize = 64;

/// Returns the text without the words of its doc comments, and without the later rows of long
/// tables of numbers. The first line of a doc comment stays one, as it is the start of its item.
pub(super) fn abridged(text: &str) -> String {
    let mut short = String::with_capacity(text.len());
    let (mut previous, mut n_rows) = (None, 0);
    for line in text.split_inclusive('\n') {
        let code = line.trim_ascii_start();
        let marker = match code.as_bytes() {
            [b'/', b'/', marker @ (b'/' | b'!'), b' ' | b'\r' | b'\n', ..] => Some(*marker),
            _ => None,
        };
        n_rows = if is_row(code) { n_rows + 1 } else { 0 };

        if marker.is_some() {
            let start = if marker == previous {
                "// "
            } else {
                &code[..3]
            };
            // The line may really be part of a string or block comment, and end it.
            let is_plain = !code
                .bytes()
                .any(|byte| matches!(byte, b'"' | b'*' | b'{' | b'}'));
            let rest = if is_plain { "\n" } else { &code[3..] };
            short.extend([&line[..line.len() - code.len()], start, rest]);
        } else {
            short.push_str(if n_rows > MAX_ROWS { "\n" } else { line });
        }
        previous = marker;
    }
    short
}

/// Returns `true` for a line of integers, each followed by a comma.
fn is_row(code: &str) -> bool {
    let has_digit_first = |text: &str| text.as_bytes().first().is_some_and(u8::is_ascii_digit);
    let is_integer = |cell: &str| {
        has_digit_first(cell)
            && cell
                .bytes()
                .all(|byte| byte == b'_' || byte.is_ascii_alphanumeric())
    };
    has_digit_first(code)
        && code
            .trim_ascii_end()
            .strip_suffix(',')
            .is_some_and(|cells| cells.split(',').map(str::trim_ascii).all(is_integer))
}

#[cfg(test)]
mod tests {
    use super::{MAX_ROWS, abridged};

    #[test]
    fn a_doc_comment_keeps_only_what_may_end_a_string() {
        assert_eq!(
            abridged(" /// a\n /// b\n /// c\"; f();\n"),
            " ///\n // \n //  c\"; f();\n"
        );
    }

    #[test]
    fn a_long_table_loses_only_rows_of_numbers() {
        let start = "1, 0x2,\r\n".repeat(MAX_ROWS);
        assert_eq!(
            abridged(&format!("{start}3,\n4, f(),\n5,\n")),
            format!("{start}\n4, f(),\n5,\n")
        );
    }
}
