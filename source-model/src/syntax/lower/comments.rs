//! Finds `// interlock:` comments, which the token stream omits, and the code that they apply to.

use crate::base::span::{LineCol, TextRange};
use crate::base::tokens::{Token, TokenKind, position_of, tokens};
use crate::syntax::ir::{Directive, Item, ItemKind};

/// The word that marks a comment as an instruction to this tool, as in `// interlock: allow(..)`.
const NAME: &str = "interlock";

/// Returns the `// interlock:` comments of a file.
pub(crate) fn directives(text: &str, items: &[Item]) -> Vec<Directive> {
    let is_marked = |(colon, _): (usize, &str)| ends_with_name(text[..colon].trim_end_matches(' '));
    if !text.match_indices(':').any(is_marked) {
        return Vec::new();
    }
    let all: Vec<Token> = tokens(text).collect();
    let comments = all
        .iter()
        .enumerate()
        .filter(|(_, token)| token.kind == TokenKind::Comment);
    let directive_text =
        comments.filter_map(|(at, token)| Some((at, directive_text(&text[token.bytes()])?)));
    directive_text
        .map(|(at, directive_text)| directive(text, &all, at, directive_text, items))
        .collect()
}

fn ends_with_name(text: &str) -> bool {
    text.len()
        .checked_sub(NAME.len())
        .is_some_and(|start| text.as_bytes()[start..].eq_ignore_ascii_case(NAME.as_bytes()))
}

/// Returns the text after `interlock:` in a comment. Doc comments, block comments and other
/// spellings may be prose, so they only count if the text starts with `allow(`.
fn directive_text(comment: &str) -> Option<&str> {
    let inner = comment.get(2..)?;
    let inner = if comment.starts_with("/*") {
        inner.trim_end_matches("*/")
    } else {
        inner
    };
    let (name, directive_text) = inner.split_once(':')?;
    let is_plain = comment.starts_with("//") && name.trim_start() == NAME;
    let name = name
        .trim_start_matches(['/', '!'])
        .trim_matches(|c: char| c == '*' || c.is_whitespace());
    let allows = directive_text
        .split_once('(')
        .is_some_and(|(word, _)| word.trim().eq_ignore_ascii_case("allow"));
    (is_plain || (allows && name.eq_ignore_ascii_case(NAME))).then(|| directive_text.trim())
}

/// Returns the range of the innermost item that contains `place`.
fn item_around(items: &[Item], place: TextRange) -> Option<TextRange> {
    let item = items
        .iter()
        .find(|item| item.range.has_one_origin() && item.range.contains(place))?;
    item_around(item.members(), place).or(Some(item.range))
}

fn directive(
    text: &str,
    all: &[Token],
    at: usize,
    directive_text: &str,
    items: &[Item],
) -> Directive {
    let is_code = |token: &&Token| token.kind != TokenKind::Comment;
    let comment = all[at];
    let end = comment.start + text[comment.bytes()].trim_end().len();
    let range = TextRange {
        start: position_of(text, comment.start),
        end: position_of(text, end),
    };

    let before = all[..at].iter().rfind(is_code);
    let is_trailing = before.is_some_and(|before| !text[before.end..comment.start].contains('\n'));
    let next = all[at..]
        .iter()
        .find(is_code)
        .map(|next| position_of(text, next.start));
    let (line, item) = match next {
        // An inner doc comment applies to the whole enclosing item or file.
        _ if text[comment.start + 2..].starts_with('!') => {
            let file = TextRange {
                start: LineCol { line: 1, column: 1 },
                end: position_of(text, text.len()),
            };
            (range.start.line, item_around(items, range).or(Some(file)))
        }
        Some(next) if !is_trailing => (next.line, item_at(text, items, next)),
        _ => (range.start.line, None),
    };

    Directive {
        range,
        text: directive_text.to_owned(),
        line,
        item,
    }
}

/// Returns the range of the outermost item that starts at `place`, ignoring leading attributes and
/// comments.
fn item_at(text: &str, items: &[Item], place: LineCol) -> Option<TextRange> {
    let around = items.iter().filter(|item| item.range.has_one_origin());
    let around = around.filter(|item| item.range.start <= place && place < item.range.end);
    around.into_iter().find_map(|item| {
        if begins(text, item, place) {
            Some(item.range)
        } else {
            item_at(text, item.members(), place)
        }
    })
}

/// Returns `true` if only the item's doc comments and attributes precede `place` within the item.
fn begins(text: &str, item: &Item, place: LineCol) -> bool {
    if matches!(item.kind, ItemKind::BlockScope { .. }) {
        return false;
    }

    let before = TextRange {
        start: item.range.start,
        end: place,
    };
    let before = &text[crate::base::tokens::byte_range(text, before)];

    let mut depth = 0_usize;
    tokens(before).all(|token| {
        let was_open = depth > 0;
        match token.kind {
            TokenKind::Open => depth += 1,
            TokenKind::Close => depth = depth.saturating_sub(1),
            _ => {}
        }
        // Outside brackets, an attribute consists of `#` and a bracketed group.
        was_open
            || match token.kind {
                TokenKind::Comment => true,
                TokenKind::Word => false,
                _ => matches!(&before[token.bytes()], "#" | "[" | "]"),
            }
    })
}

#[cfg(test)]
mod tests {
    use crate::syntax::lower::parse_file;

    /// Checks which line, and which item's lines, the only `// interlock:` comment in `text`
    /// applies to.
    fn check(text: &str, line: u32, item: Option<(u32, u32)>) {
        let ir = parse_file(text);
        assert!(ir.gaps.is_empty(), "{:?}", ir.gaps);
        let [directive] = ir.directives.as_slice() else {
            panic!("{:?}", ir.directives)
        };
        let lines = directive
            .item
            .map(|range| (range.start.line, range.end.line));
        assert_eq!(
            (directive.text.as_str(), directive.line, lines),
            ("allow(a): why", line, item)
        );
    }

    #[test]
    fn a_trailing_comment_applies_to_its_line() {
        check(
            "fn f() {\n    g(); // interlock: allow(a): why\n}\n",
            2,
            None,
        );
        check(
            "fn f() { // interlock: allow(a): why\n    g();\n}\n",
            1,
            None,
        );
    }

    #[test]
    fn a_comment_above_applies_to_the_next_line_with_code() {
        check(
            "fn f() {\n    // interlock: allow(a): why\n\n    // more\n    g();\n}\n",
            5,
            None,
        );
    }

    #[test]
    fn a_comment_above_an_item_applies_to_the_item() {
        check(
            "// interlock: allow(a): why\nfn f() {\n}\n",
            2,
            Some((2, 3)),
        );
        check(
            "impl A {\n    // interlock: allow(a): why\n    fn f() {\n    }\n}\n",
            3,
            Some((3, 4)),
        );
        check(
            "fn f() {\n    // interlock: allow(a): why\n    fn g() {}\n}\n",
            3,
            Some((3, 3)),
        );
    }

    #[test]
    fn doc_comments_and_attributes_belong_to_the_item() {
        check(
            "// interlock: allow(a): why\n/// Doc.\n#[a(b)]\nfn f() {}\n",
            3,
            Some((2, 4)),
        );
        check(
            "/// Doc.\n// interlock: allow(a): why\nfn f() {}\n",
            3,
            Some((1, 3)),
        );
        check(
            "#[a(b)]\n// interlock: allow(a): why\nfn f() {}\n",
            3,
            Some((1, 3)),
        );
    }

    #[test]
    fn strings_and_doc_comments_hold_no_directives() {
        let text = "/// interlock: a\nconst A: &str = \"// interlock: b\"; const B: &str = r#\"// interlock: c\"#;\n/* // interlock: d */";
        assert!(parse_file(text).directives.is_empty());
    }

    #[test]
    fn a_directive_at_the_end_applies_to_itself() {
        check("fn f() {}\n// interlock: allow(a): why", 2, None);
    }
}
