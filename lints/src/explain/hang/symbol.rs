//! The name of a frame's function, in the spellings of debuggers, backtraces and both manglings.

/// The escapes of the legacy mangling, which lldb leaves in a name.
const ESCAPES: [(&str, &str); 16] = [
    ("_$LT$", "<"),
    ("$LT$", "<"),
    ("$GT$", ">"),
    ("$LP$", "("),
    ("$RP$", ")"),
    ("$RF$", "&"),
    ("$BP$", "*"),
    ("$C$", ","),
    ("_$u7b$", "{"),
    ("$u7b$", "{"),
    ("$u7d$", "}"),
    ("$u5b$", "["),
    ("$u5d$", "]"),
    ("$u20$", " "),
    ("$u2b$", "+"),
    ("..", "::"),
];

/// A function's path without type arguments and hashes.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Symbol {
    /// The named segments. `<a::Type as b::Trait>::run` has `a`, `Type` and `run`. A build with
    /// only line tables gives just the last one, and none for a closure.
    pub segments: Vec<String>,
    /// The crate of the implemented trait, if the name has one.
    pub(super) trait_crate: Option<String>,
    /// `true` for a closure, an async block or the body of an async function.
    pub is_closure: bool,
    /// `true` if the name has `{impl#3}` or the like in place of a type.
    pub(super) hides_type: bool,
}

impl Symbol {
    /// Parses the name at the start of `text`. Arguments or an offset may follow it.
    pub fn parse(text: &str) -> Symbol {
        let written = first_name(text.trim_start());
        let mut name = format!("{:#}", rustc_demangle::demangle(written));
        if name.contains('$') {
            for (escape, plain) in ESCAPES {
                name = name.replace(escape, plain);
            }
        }

        let mut symbol = Symbol::default();
        if name == "<unknown>" || name.starts_with("___lldb_unnamed") {
            return symbol;
        }
        for (segment_idx, segment) in split(&name, "::").into_iter().enumerate() {
            if segment.starts_with("{impl") || segment.starts_with("{{impl") {
                symbol.hides_type = true;
            } else if segment.starts_with('{') {
                symbol.is_closure |= !segment.contains("shim");
            } else if let Some(inner) = segment.strip_prefix('<') {
                symbol.hides_type |= inner.starts_with("impl ");
                if segment_idx == 0 {
                    symbol.push_qualified_type(inner);
                }
            } else if let Some(word) = identifier(segment).filter(|word| !is_hash(word)) {
                symbol.segments.push(word.to_owned());
                symbol.is_closure = false;
            }
        }
        symbol
    }

    fn push_qualified_type(&mut self, inner: &str) {
        let parts = split(inner, " as ");
        let mut ty = parts[0].trim_start_matches(['&', '*']);
        for keyword in ["mut ", "const ", "dyn "] {
            ty = ty.trim_start_matches(keyword);
        }
        let words = split(ty, "::").into_iter().filter_map(identifier);
        self.segments.extend(words.map(str::to_owned));
        self.trait_crate = parts.get(1).copied().and_then(identifier).map(Into::into);
    }

    /// Returns the name of the function, or of the function around a closure.
    pub(super) fn name(&self) -> &str {
        self.segments.last().map_or("", String::as_str)
    }

    /// Returns the first segment of a name that has a path.
    pub(super) fn krate(&self) -> Option<&str> {
        (self.segments.len() > 1).then(|| self.segments[0].as_str())
    }

    /// Returns `true` if the dump has no name for the function.
    pub fn is_missing(&self) -> bool {
        self.segments.is_empty() && !self.is_closure
    }
}

/// Returns the text before the first space or parenthesis outside angle brackets.
fn first_name(text: &str) -> &str {
    let end = outside_brackets(text).find(|(_, char)| matches!(char, ' ' | '('));
    end.map_or(text, |(at, _)| &text[..at])
}

/// Splits `text` at each separator outside angle brackets. The result is never empty.
fn split<'t>(text: &'t str, separator: &str) -> Vec<&'t str> {
    let (mut parts, mut start) = (Vec::new(), 0);
    for (at, _) in outside_brackets(text) {
        if at >= start && text[at..].starts_with(separator) {
            parts.push(&text[start..at]);
            start = at + separator.len();
        }
    }
    parts.push(&text[start..]);
    parts
}

fn outside_brackets(text: &str) -> impl Iterator<Item = (usize, char)> {
    let mut depth = 0_usize;
    text.char_indices().filter(move |(at, char)| {
        match char {
            '<' => depth += 1,
            '>' if !text[..*at].ends_with('-') => depth = depth.saturating_sub(1),
            _ => {}
        }
        depth == 0
    })
}

/// Returns the identifier that a segment begins with.
fn identifier(segment: &str) -> Option<&str> {
    let mut words = segment
        .trim_start_matches("r#")
        .split(|char: char| !char.is_alphanumeric() && char != '_');
    words.next().filter(|word| !word.is_empty())
}

fn is_hash(word: &str) -> bool {
    word.strip_prefix('h')
        .is_some_and(|hex| hex.len() == 16 && hex.bytes().all(|byte| byte.is_ascii_hexdigit()))
}
