//! Sanitises untrusted text for display, so that it cannot move the cursor, break a line invisibly
//! or change the text direction.

/// Replaces each control character except line breaks and tabs with a visible symbol. Columns are
/// preserved.
#[must_use]
pub fn visible(text: &str) -> String {
    let is_kept =
        |at: usize, char: char| matches!(char, '\n' | '\t') || text[at..].starts_with("\r\n");

    // Whole files pass through here for each finding, so printable ASCII is copied in runs.
    let is_plain = |byte: u8| matches!(byte, b' '..=b'~' | b'\n');
    let mut shown = String::with_capacity(text.len());
    let mut at = 0;
    while let Some(n_plain) = text[at..].bytes().position(|byte| !is_plain(byte))
        && let Some(char) = text[at + n_plain..].chars().next()
    {
        shown.push_str(&text[at..at + n_plain]);
        shown.push(if is_kept(at + n_plain, char) {
            char
        } else {
            visible_char(char)
        });
        at += n_plain + char.len_utf8();
    }
    shown + &text[at..]
}

/// Replaces each control character in a name or message, including line breaks, with a visible
/// symbol. Tabs become spaces.
#[must_use]
pub fn visible_line(text: &str) -> String {
    text.chars()
        .map(|char| {
            if char == '\t' {
                ' '
            } else {
                visible_char(char)
            }
        })
        .collect()
}

/// Escapes the workflow commands in text for a log, which GitHub's runner would obey: `::NAME` at
/// the start of a line, and `##[NAME` anywhere. JSON and TOML strings keep their value.
#[must_use]
pub fn without_commands(text: &str) -> String {
    const NAMES: [&str; 7] = [
        "debug", "echo", "endgroup", "error", "group", "notice", "warning",
    ];
    let is_command = |rest: &str| {
        let name = rest.split([' ', ':', ']']).next().unwrap_or_default();
        // All other commands have a hyphen, which a Rust path has not.
        name.contains('-') || NAMES.iter().any(|own| own.eq_ignore_ascii_case(name))
    };
    let mut safe = String::with_capacity(text.len());
    for line in text.split_inclusive(['\n', '\r']) {
        if line.trim_start().strip_prefix("::").is_some_and(is_command) {
            safe.push('\\');
        }
        let mut parts = line.split("##[");
        safe.extend(parts.next());
        for part in parts {
            safe.extend([if is_command(part) { "#\\u0023[" } else { "##[" }, part]);
        }
    }
    safe
}

/// Escapes control and text-direction characters in a JSON document, and appends a newline.
pub(crate) fn json_text(json: &str) -> String {
    let mut text = String::with_capacity(json.len() + 1);
    for char in json.chars() {
        match char > '~' && visible_char(char) != char {
            true => text.push_str(&format!("\\u{:04x}", u32::from(char))),
            false => text.push(char),
        }
    }
    text + "\n"
}

fn visible_char(char: char) -> char {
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
