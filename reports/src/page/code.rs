//! Source excerpts, locations and messages as HTML.

use std::cell::RefCell;
use std::collections::BTreeMap;

use interlock_source::{FileId, Span, TextRange};

use crate::findings::explanation::{short, short_path};
use crate::graph::drawing::markup::{abridged, escaped};
use crate::text::place::{Files, clipped, is_too_long};

/// The maximum number of marked lines in an excerpt.
const N_LINES_MAX: usize = 4;

/// The maximum number of characters in a message.
const N_CHARS_MAX: usize = 2_000;

/// Renders locations in the analysed files. Each file is split into lines once.
pub(super) struct Excerpts<'a> {
    pub(super) files: &'a dyn Files,
    lines: RefCell<BTreeMap<FileId, Vec<&'a str>>>,
}

impl<'a> Excerpts<'a> {
    pub(super) fn new(files: &'a dyn Files) -> Excerpts<'a> {
        Excerpts {
            files,
            lines: RefCell::default(),
        }
    }

    /// Returns `file:line` as markup, which may break after a slash.
    pub(super) fn location(&self, span: Span) -> String {
        let path = escaped(self.files.path(span.file)).replace('/', "/<wbr>");
        format!("{path}:{}", span.range.start.line)
    }

    /// Returns a step's message above its code. `message` is markup.
    pub(super) fn step(&self, message: &str, span: Span, item: &str) -> String {
        format!("<p>{message}</p>{}", self.figure(span, item))
    }

    /// Returns the marked code of a span with a line before and after it, under its location and
    /// the name of the enclosing item.
    pub(super) fn figure(&self, span: Span, item: &str) -> String {
        format!(
            "<figure><figcaption><span>{}</span> <span>{}</span></figcaption><pre>{}</pre></figure>",
            self.location(span),
            name(item),
            self.listing(span)
        )
    }

    fn listing(&self, span: Span) -> String {
        let mut known = self.lines.borrow_mut();
        let split = || self.files.text(span.file).lines().collect();
        let lines = known.entry(span.file).or_insert_with(split);

        let first = span.range.start.line as usize;
        let last = (span.range.end.line as usize).clamp(first, first + N_LINES_MAX - 1);
        let numbered = (first.saturating_sub(1)..=last + 1)
            .filter_map(|number| Some((number, *lines.get(number.checked_sub(1)?)?)));
        listing(numbered, span.range)
    }
}

/// Returns numbered lines without their common indentation, and marks a range of them.
pub(super) fn listing<'a>(
    numbered: impl Iterator<Item = (usize, &'a str)>,
    TextRange { start, end }: TextRange,
) -> String {
    let first = start.line as usize;
    let is_quotable = |line: &str| !line.trim().is_empty() && !is_too_long(line);
    let shown: Vec<(usize, &str)> = numbered
        .filter(|(number, line)| *number == first || is_quotable(line))
        .collect();
    let indent = shown.iter().map(|(_, line)| indentation(line)).min();

    let mut markup = String::new();
    for (number, line) in shown {
        let from = match number == first {
            true => (start.column as usize).saturating_sub(1),
            false => indentation(line),
        };
        let to = match number {
            _ if number < first || number > end.line as usize => from,
            _ if number == end.line as usize => (end.column as usize).saturating_sub(1),
            _ => usize::MAX,
        };
        let code = match is_too_long(line) {
            true => escaped(&clipped(line, start.column as usize)),
            false => marked(line, indent.unwrap_or(0), from..to),
        };
        markup += &format!("<span data-line=\"{number}\">{code}\n</span>");
    }
    markup
}

/// Returns a message as markup, with its code spans shortened and set as code.
pub(super) fn prose(message: &str) -> String {
    with_code(&short(message))
}

/// Returns a message as markup, with its code spans as they are.
pub(super) fn with_code(message: &str) -> String {
    let message = escaped(&abridged(message, N_CHARS_MAX));
    let (mut markup, mut rest) = (String::new(), message.as_str());
    while let Some((before, opened)) = rest.split_once('`')
        && let Some((code, after)) = opened.split_once('`')
    {
        markup += &format!("{before}<code>{code}</code>");
        rest = after;
    }
    markup + rest
}

/// Returns the end of an item's or a lock's path as escaped text.
pub(super) fn name(path: &str) -> String {
    escaped(&abridged(short_path(path), N_CHARS_MAX))
}

fn indentation(line: &str) -> usize {
    line.chars().take_while(|char| char.is_whitespace()).count()
}

/// Returns a line without its first `indent` characters, and marks a range of its characters.
fn marked(line: &str, indent: usize, range: std::ops::Range<usize>) -> String {
    let part = |from: usize, to: usize| {
        let part: String = line.chars().take(to).skip(from.max(indent)).collect();
        escaped(&part.replace('\t', "    "))
    };
    match part(range.start, range.end) {
        inside if inside.is_empty() => part(0, usize::MAX),
        inside => {
            let (before, after) = (part(0, range.start), part(range.end, usize::MAX));
            format!("{before}<mark>{inside}</mark>{after}")
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sample::range;

    struct OneFile(String);

    impl Files for OneFile {
        fn path(&self, _: FileId) -> &str {
            "lib.rs"
        }

        fn text(&self, _: FileId) -> &str {
            &self.0
        }
    }

    #[track_caller]
    fn check(text: &str, range: interlock_source::TextRange, expected: &str) {
        let file = FileId(0);
        let listing = Excerpts::new(&OneFile(text.to_owned())).listing(Span { file, range });
        let plain = listing
            .replace("<span data-line=\"", "")
            .replace("</span>", "");
        assert_eq!(plain.replace("\">", "|"), expected);
    }

    #[test]
    fn an_excerpt_is_dedented_and_marked_over_its_lines() {
        check(
            "x\r\n\té {\r\n\t\ta.b(\r\n\t\t  <c>);\r\n\t}\r\ny",
            range(3, 5, 4, 9),
            "2|é {\n3|    a.<mark>b(</mark>\n4|      <mark>&lt;c&gt;)</mark>;\n5|}\n",
        );
    }

    #[test]
    fn a_place_outside_the_text_marks_nothing() {
        check("", range(0, 0, 0, 0), "");
        check("ab\n", range(1, 9, 1, 2), "1|ab\n");
    }

    #[test]
    fn a_very_long_line_is_clipped() {
        let text = format!("{0}\n{0}a.lock()", "x".repeat(2_000));
        check(&text, range(2, 2_001, 2, 2_009), "2|.. a.lock()\n");
    }

    #[test]
    fn an_unpaired_backtick_stays_text() {
        assert_eq!(
            prose("`a::B::c` <is> `d"),
            "<code>B::c</code> &lt;is&gt; `d"
        );
    }
}
