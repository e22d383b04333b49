//! Compares a frame with the characters of its line. Columns, comments, attributes and the
//! definitions of macros are in no tree.

use interlock_source::SourceFile;

#[expect(
    clippy::disallowed_methods,
    reason = "a dump's positions are in the text"
)]
pub(super) fn lines_of(file: &SourceFile) -> std::str::Lines<'_> {
    file.text().trim_start_matches('\u{feff}').lines()
}

/// Returns `true` if the line is an attribute or a macro call, either of which may define
/// functions.
pub(super) fn generates_code(text: &str) -> bool {
    text.trim_start().starts_with("#[") || !is_without_code(text) && text.contains("!(")
}

pub(super) fn defines_macro(text: &str) -> bool {
    !is_without_code(text) && text.contains("macro_rules!")
}

/// Returns `true` if the line is blank or a comment.
pub(super) fn is_without_code(text: &str) -> bool {
    let text = text.trim();
    text.is_empty() || text.starts_with("//")
}

/// Returns `true` if the line has an attribute or calls a macro. A negation is neither.
pub fn has_macro(text: &str) -> bool {
    let is_call = |(at, _): (usize, &str)| {
        text[..at].ends_with(is_in_word) && !text[at + 1..].starts_with('=')
    };
    text.contains("#[") || text.match_indices('!').any(is_call)
}

/// Returns `true` if a compiler may give this column to a call of `callee`.
///
/// A call is shown at the method's name or at the start of an expression, and a drop at the last
/// character of a scope. The column counts bytes, or characters in older compilers.
pub fn may_call_at(text: &str, column: u32, callee: &str) -> bool {
    splits(text, column).any(|(before, rest)| {
        if rest.is_empty() || rest.starts_with(char::is_whitespace) {
            return false;
        }
        let rest = rest.trim_start_matches("r#");
        let word = rest.split(|char| !is_in_word(char)).next();
        let word = word.unwrap_or_default();
        if !word.is_empty() && before.ends_with(is_in_word) {
            return word.chars().count() == 1 && callee.starts_with("drop");
        }
        let is_member = !word.is_empty() && before.ends_with('.') && !before.ends_with("..");
        if !is_member || word == "await" || word == callee || callee.starts_with("drop") {
            return true;
        }
        // A method that ends in a tail call leaves no frame, so its name may differ.
        rest[word.len()..].starts_with(['(', ':']) && !text.contains(&format!(".{callee}("))
    })
}

/// Returns the columns in characters that a frame's column may stand for.
pub(super) fn in_chars(text: &str, column: u32) -> impl Iterator<Item = usize> {
    splits(text, column).map(|(before, _)| before.chars().count() + 1)
}

/// Splits the line before the column, counted in bytes and in characters.
fn splits(text: &str, column: u32) -> impl Iterator<Item = (&str, &str)> {
    let n_before = (column as usize).saturating_sub(1);
    let in_chars = text.char_indices().nth(n_before).map(|(at, _)| at);
    let offsets = in_chars.into_iter().chain([n_before]);
    offsets.filter_map(|at| text.split_at_checked(at))
}

fn is_in_word(char: char) -> bool {
    char.is_alphanumeric() || char == '_'
}
