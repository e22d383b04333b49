//! The keyword and name of an item that is known only by its tokens.

use interlock_source::internal::WrittenItem;

pub(crate) const KEYWORDS: [&str; 11] = [
    "const",
    "enum",
    "fn",
    "impl",
    "macro_rules",
    "mod",
    "static",
    "struct",
    "trait",
    "type",
    "use",
];

/// Returns the keyword and the name of an item. The call of a macro has the keyword `!`.
pub(crate) fn head<'t>(item: &WrittenItem<'t>) -> (&'t str, &'t str) {
    for (idx, word) in item.tokens.iter().enumerate() {
        match item.tokens[idx..] {
            ["const", "fn" | "unsafe" | "async" | "extern", ..] => {}
            ["macro_rules", "!", name, ..] | ["static", "mut", name, ..] => return (word, name),
            [_, name, ..] if KEYWORDS.contains(word) => return (word, name),
            [name, "!", ..] => return ("!", name),
            _ => {}
        }
    }
    ("", "")
}
