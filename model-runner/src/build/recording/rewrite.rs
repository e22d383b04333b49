//! Rewrites of functions and calls in a library's formatted source. They go by text, so that they fit
//! many releases. The compiler checks the result, and a library that fails is named as not recorded.

use std::ops::Range;

/// A function's text.
pub(super) struct Function<'a> {
    /// Everything from the visibility to the arrow or the body.
    pub(super) head: &'a str,
    /// The return type and any `where` clause, without the arrow.
    pub(super) output: Option<&'a str>,
    /// The body, with its braces.
    pub(super) body: &'a str,
}

/// Replaces each function that begins a line with `start`.
pub(super) fn functions(
    text: &str,
    start: &str,
    rewrite: impl Fn(Function<'_>) -> String,
) -> String {
    splice(text, start, |code, at| {
        code[..at]
            .trim_end_matches(' ')
            .ends_with('\n')
            .then_some(())?;
        let parameters = group(code, at + code[at..].find("fn ")?, ['(', ')'])?;
        let body = group(code, parameters.end, ['{', '}'])?;
        let rest = Some(&text[parameters.end..body.start]).filter(|rest| !rest.contains(';'))?;
        let output = rest.strip_prefix(" -> ");
        let head = &text[at..output.map_or(body.start, |_| parameters.end)];
        Some((
            at..body.end,
            rewrite(Function {
                head,
                output,
                body: &text[body],
            }),
        ))
    })
}

/// Replaces each method call on the field `field`. `rewrite` gets the method's name and the call.
pub(super) fn calls(
    text: &str,
    field: &str,
    rewrite: impl Fn(&str, &str) -> Option<String>,
) -> String {
    splice(text, field, |code, at| {
        let start = code.len()
            - code[at + field.len()..]
                .trim_start()
                .strip_prefix('.')?
                .len();
        let arguments = group(code, start, ['(', ')'])?;
        let call = start..arguments.end;
        Some((
            call.clone(),
            rewrite(&code[start..arguments.start], &text[call])?,
        ))
    })
}

/// Replaces each struct literal that begins with `start`, which ends in its opening brace.
pub(super) fn literals(text: &str, start: &str, rewrite: impl Fn(&str) -> String) -> String {
    splice(text, start, |code, at| {
        let end = group(code, at, ['{', '}'])?.end;
        Some((at..end, rewrite(&text[at..end])))
    })
}

/// Applies the replacement that `edit` returns for each occurrence of `needle` in the code.
fn splice(
    text: &str,
    needle: &str,
    edit: impl Fn(&str, usize) -> Option<(Range<usize>, String)>,
) -> String {
    let (code, mut new, mut end) = (only_code(text), String::new(), 0);
    for (at, _) in code.match_indices(needle) {
        if let Some((range, replacement)) = edit(&code, at).filter(|_| at >= end) {
            new.extend([&text[end..range.start], &replacement]);
            end = range.end;
        }
    }
    new + &text[end..]
}

/// Returns the first group in these brackets from `from` on.
fn group(code: &str, from: usize, [open, close]: [char; 2]) -> Option<Range<usize>> {
    let (start, mut depth) = (from + code[from..].find(open)?, 0);
    let length = code[start..].find(|own| {
        depth += i32::from(own == open) - i32::from(own == close);
        depth == 0
    })?;
    Some(start..start + length + 1)
}

/// Returns the text with spaces for the bytes of its line comments and strings.
fn only_code(text: &str) -> String {
    let (mut code, mut end, mut is_escaped) = (String::new(), None, false);
    for (at, own) in text.char_indices() {
        end = match end {
            None if own == '"' => Some('"'),
            None => text[at..].starts_with("//").then_some('\n'),
            Some(end) => (own != end || is_escaped).then_some(end),
        };
        is_escaped = end == Some('"') && own == '\\' && !is_escaped;
        match end {
            Some(_) => code.extend(std::iter::repeat_n(' ', own.len_utf8())),
            None => code.push(own),
        }
    }
    code
}

#[cfg(test)]
mod tests {
    use rand::prelude::*;

    use super::*;

    fn shown(text: &str) -> String {
        functions(text, "fn a", |own| {
            format!("[{}|{:?}|{}]", own.head, own.output, own.body)
        })
    }

    #[test]
    fn comments_strings_and_declarations_are_no_functions() {
        assert_eq!(
            shown("// fn a() {}\nfn a();\n fn a(b: (u8,)) -> u8 { \"\\\"}\" // é}\n}\n"),
            "// fn a() {}\nfn a();\n [fn a(b: (u8,))|Some(\"u8 \")|{ \"\\\"}\" // é}\n}]\n"
        );
    }

    #[test]
    fn a_call_may_follow_its_field_on_the_next_line() {
        let marked = calls("s.raw\n  .un(f(a)); s.raw.x;", ".raw", |name, call| {
            Some(format!("{name}:{call}"))
        });
        assert_eq!(marked, "s.raw\n  .un:un(f(a)); s.raw.x;");
    }

    #[test]
    fn a_rewrite_that_changes_nothing_returns_any_text() {
        let pieces = [
            "\nfn a", "(", ")", "{", "}", " -> ", "\"", "//", "é", "\\", ".raw", ".", ";",
        ];
        let mut random = StdRng::seed_from_u64(1);
        for _ in 0..2_000 {
            let text = String::from_iter((0..16).map(|_| *pieces.choose(&mut random).unwrap()));
            let same = |own: Function<'_>| {
                [
                    own.head,
                    own.output.map_or("", |_| " -> "),
                    own.output.unwrap_or(""),
                    own.body,
                ]
                .concat()
            };
            assert_eq!(functions(&text, "fn a", same), text);
            assert_eq!(calls(&text, ".raw", |_, call| Some(call.to_owned())), text);
        }
    }
}
