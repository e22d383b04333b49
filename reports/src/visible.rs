//! Text of others as text: nothing in it moves a cursor, ends a line unseen or turns the direction of writing.

/// The text with a sign for each control character but line ends and tabs. Columns stay as they are.
#[must_use]
pub fn visible(text: &str) -> String {
    let is_kept =
        |at: usize, char: char| matches!(char, '\n' | '\t') || text[at..].starts_with("\r\n");
    text.char_indices()
        .map(|(at, char)| if is_kept(at, char) { char } else { sign(char) })
        .collect()
}

/// The same for a name or message, whose line ends are signs, too.
pub(crate) fn visible_line(text: &str) -> String {
    text.chars()
        .map(|char| if char == '\t' { ' ' } else { sign(char) })
        .collect()
}

/// A JSON document in which such characters are escapes, with a line end.
pub(crate) fn json_text(json: &str) -> String {
    let mut text = String::with_capacity(json.len() + 1);
    for char in json.chars() {
        match char > '~' && sign(char) != char {
            true => text.push_str(&format!("\\u{:04x}", u32::from(char))),
            false => text.push(char),
        }
    }
    text + "\n"
}

fn sign(char: char) -> char {
    const CONTROL_PICTURES: u32 = 0x2400;
    match char {
        '\0'..='\x1f' => char::from_u32(CONTROL_PICTURES + u32::from(char))
            .unwrap_or(char::REPLACEMENT_CHARACTER),
        '\x7f'..='\u{9f}'
        | '\u{61c}'
        | '\u{200e}'
        | '\u{200f}'
        | '\u{2028}'..='\u{202e}'
        | '\u{2066}'..='\u{2069}' => char::REPLACEMENT_CHARACTER,
        _ => char,
    }
}
