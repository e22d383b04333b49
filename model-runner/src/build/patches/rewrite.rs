//! Rewrites of functions and calls in a library's formatted source. They go by text, so that they fit
//! many releases. The compiler checks the result, and a library that fails is compiled without them.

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
        if !code[..at].trim_end_matches(' ').ends_with('\n') {
            return None;
        }
        let parameters = group(code, at + code[at..].find("fn ")?, ['(', ')'])?;
        let body = group(code, parameters.end, ['{', '}'])?;
        let rest = &text[parameters.end..body.start];
        if rest.contains(';') {
            return None;
        }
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
    mut rewrite: impl FnMut(&str, &str) -> Option<String>,
) -> String {
    splice(text, field, |code, at| {
        let after_dot = code[at + field.len()..].trim_start().strip_prefix('.')?;
        let start = code.len() - after_dot.len();
        let arguments = group(code, start, ['(', ')'])?;
        let method = &code[start..arguments.start];
        if !method
            .chars()
            .all(|char| char.is_alphanumeric() || char == '_')
        {
            return None;
        }
        let replacement = rewrite(method, &text[start..arguments.end])?;
        Some((start..arguments.end, replacement))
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
    mut edit: impl FnMut(&str, usize) -> Option<(Range<usize>, String)>,
) -> String {
    let code = only_code(text);
    let mut new = String::new();
    let mut end = 0;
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
    let start = from + code[from..].find(open)?;
    let mut depth = 0;
    let length = code[start..].find(|char| {
        depth += i32::from(char == open) - i32::from(char == close);
        depth == 0
    })?;
    Some(start..start + length + 1)
}

/// Returns the text with spaces for the bytes of its line comments and strings.
fn only_code(text: &str) -> String {
    let mut code = String::new();
    // The character that ends the current comment or string.
    let mut end = None;
    let mut is_escaped = false;
    for (at, char) in text.char_indices() {
        end = match end {
            None if char == '"' => Some('"'),
            None => text[at..].starts_with("//").then_some('\n'),
            Some(end) => (char != end || is_escaped).then_some(end),
        };
        is_escaped = end == Some('"') && char == '\\' && !is_escaped;
        match end {
            Some(_) => code.extend(std::iter::repeat_n(' ', char.len_utf8())),
            None => code.push(char),
        }
    }
    code
}

#[cfg(test)]
mod tests {
    use rand::prelude::*;

    use super::*;

    fn shown(text: &str) -> String {
        functions(text, "fn a", |function| {
            format!(
                "[{}|{:?}|{}]",
                function.head, function.output, function.body
            )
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
            let same = |function: Function<'_>| {
                [
                    function.head,
                    function.output.map_or("", |_| " -> "),
                    function.output.unwrap_or(""),
                    function.body,
                ]
                .concat()
            };
            assert_eq!(functions(&text, "fn a", same), text);
            assert_eq!(calls(&text, ".raw", |_, call| Some(call.to_owned())), text);
        }
    }
}
