//! Recognises the lines of a dump, behind whatever a log or a terminal has added to them.

/// The prompts of gdb's pager.
const PAGERS: [&str; 3] = [
    "--Type <RET> for more, q to quit, c to continue without paging--",
    "---Type <return> to continue, or q <return> to quit---",
    "--More--",
];

/// The sign before each frame of a tokio task.
const BRANCH: &str = "╼ ";

/// The most words that a log may put before a line.
const MAX_PREFIX_WORDS: usize = 24;

/// A line that begins a stack or a frame.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Marker<'t> {
    /// The heading of a thread, from gdb, lldb, `eu-stack` or `coredumpctl`.
    Thread { id: &'t str, name: Option<&'t str> },
    /// `#3 ..`
    GdbFrame { number: usize, text: &'t str },
    /// `frame #3: ..`
    LldbFrame { number: usize, text: &'t str },
    /// `3: ..`, as the `backtrace` crate and `std` print a frame.
    RustFrame { number: usize, text: &'t str },
    /// A frame in the tree of a tokio task. The root has no indentation.
    TaskFrame { indent: usize, text: &'t str },
}

/// The words that a log puts before each line, such as a time and a unit.
#[derive(Default)]
pub(super) struct Prefix {
    first_word: String,
    n_words: usize,
}

/// A file, line and column, as the dump spells them.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Location {
    /// The path, with `/` as separator.
    pub(super) file: String,
    pub(super) line: u32,
    pub(super) column: Option<u32>,
    /// `true` if the text ends with the line's number, which may have lost digits.
    pub(super) is_open: bool,
}

impl Prefix {
    /// Takes the text before a marker as the prefix of the lines that follow it.
    pub(super) fn of(before: &str) -> Prefix {
        Prefix {
            first_word: shape(before),
            n_words: before.split_whitespace().count(),
        }
    }

    /// Returns the line without this prefix, but with its own indentation.
    pub(super) fn strip<'t>(&self, line: &'t str) -> &'t str {
        if self.n_words == 0 || shape(line) != self.first_word {
            return line;
        }
        let mut rest = line;
        for _ in 0..self.n_words {
            rest = rest
                .trim_start()
                .trim_start_matches(|char: char| !char.is_whitespace());
        }
        rest.strip_prefix(' ').unwrap_or(rest)
    }
}

/// Returns the first word of a line without its digits, which change from line to line.
fn shape(line: &str) -> String {
    let word = line.split_whitespace().next().unwrap_or_default();
    word.replace(|char: char| char.is_ascii_digit(), "")
}

impl Location {
    /// Parses `file:line` or `file:line:column`.
    pub(super) fn parse(text: &str) -> Option<Location> {
        fn last_number(text: &str) -> Option<(&str, u32)> {
            let (rest, number) = text.rsplit_once(':')?;
            Some((rest, number.parse().ok()?))
        }
        let (rest, last) = last_number(text.trim())?;
        let (file, line, column) = match last_number(rest) {
            Some((file, line)) => (file, line, Some(last).filter(|column| *column > 0)),
            None => (rest, last, None),
        };
        file.contains('.').then(|| Location {
            file: file.replace('\\', "/"),
            line,
            column,
            is_open: false,
        })
    }

    /// Parses the location after the last ` at ` of a frame.
    pub(super) fn at_end(text: &str) -> Option<Location> {
        Location::parse(text.rsplit_once(" at ")?.1)
    }
}

/// Returns the text without colours and the pager's prompts, and with `\n` at the end of each line.
pub(super) fn cleaned(text: &str) -> String {
    let mut text = without_escapes(text);
    for pager in PAGERS {
        // A prompt may interrupt a line, which goes on after the answer.
        let mut parts = text.split(pager);
        let first = parts.next();
        let rest = parts.map(|part| match part.split_once('\n') {
            Some((answer, rest)) if matches!(answer.trim(), "" | "c") => {
                rest.trim_start_matches('\r')
            }
            _ => part,
        });
        text = first.into_iter().chain(rest).collect();
    }
    // tokio indents with no-break spaces, and so do web pages.
    let text = text.replace('\u{a0}', " ");
    // tokio prints the second root of a task on the last line of the first.
    let mut parted = String::with_capacity(text.len());
    for part in text.split_inclusive(BRANCH) {
        match part.strip_suffix(BRANCH) {
            Some(before)
                if before.ends_with(|char: char| char.is_alphanumeric() || char == '>') =>
            {
                parted.extend([before, "\n", BRANCH]);
            }
            _ => parted.push_str(part),
        }
    }
    parted.replace("\r\n", "\n").replace('\r', "\n")
}

fn without_escapes(text: &str) -> String {
    let mut parts = text.split('\x1b');
    let first = parts.next();
    let rest = parts.map(|part| {
        let Some(sequence) = part.strip_prefix('[') else {
            return part;
        };
        let end = sequence.trim_start_matches(|char| (' '..='?').contains(&char));
        end.strip_prefix(|char| ('@'..='~').contains(&char))
            .unwrap_or(end)
    });
    first.into_iter().chain(rest).collect()
}

/// Returns the marker in a line, and the text before it.
pub(super) fn marker(line: &str) -> Option<(&str, Marker<'_>)> {
    if let Some((before, text)) = line.split_once(BRANCH) {
        let prefix = before.trim_end_matches([' ', '│', '└', '├']);
        let indent = match before.ends_with(['└', '├']) {
            true => before[prefix.len()..].chars().count(),
            false => 0,
        };
        return Some((prefix, Marker::TaskFrame { indent, text }));
    }
    let mut rest = line.trim_start();
    for _ in 0..MAX_PREFIX_WORDS {
        if let Some(marker) = thread(rest).or_else(|| frame(rest)) {
            return Some((&line[..line.len() - rest.len()], marker));
        }
        rest = rest.split_once(char::is_whitespace)?.1.trim_start();
    }
    None
}

fn thread(text: &str) -> Option<Marker<'_>> {
    let (id, name) = if let Some(rest) = text.strip_prefix("thread #") {
        let name = rest.split_once("name = '");
        (
            digits(rest)?.0,
            name.and_then(|(_, name)| name.split('\'').next()),
        )
    } else if let Some(rest) = text.strip_prefix("Thread ") {
        let (id, rest) = rest.split_once(" (")?;
        digits(id).filter(|_| !id.contains(' ') && rest.trim_end().ends_with("):"))?;
        (id, rest.split('"').nth(1))
    } else if let Some(rest) = text.strip_prefix("[Switching to thread ") {
        (digits(rest)?.0, None)
    } else {
        let rest = text.strip_prefix("TID ");
        let (id, rest) = digits(rest.or_else(|| text.strip_prefix("Stack trace of thread "))?)?;
        (rest.starts_with(':').then_some(id)?, None)
    };
    Some(Marker::Thread { id, name })
}

fn frame(text: &str) -> Option<Marker<'_>> {
    if let Some(rest) = text.strip_prefix("frame #") {
        let (number, rest) = digits(rest)?;
        let (number, text) = (number.parse().ok()?, rest.strip_prefix(':')?.trim_start());
        return Some(Marker::LldbFrame { number, text });
    }
    if let Some(rest) = text.strip_prefix('#') {
        let (number, rest) = digits(rest)?;
        // gdb pads the number to two characters.
        let padding = if number.len() == 1 { "  " } else { " " };
        let is_frame = rest.starts_with(padding) || rest.contains("0x") || rest.contains(") at ");
        let (number, text) = (number.parse().ok()?, rest.strip_prefix(' ')?.trim_start());
        return (is_frame && !text.is_empty()).then_some(Marker::GdbFrame { number, text });
    }
    let (number, rest) = digits(text)?;
    let (number, text) = (number.parse().ok()?, rest.strip_prefix(": ")?.trim());
    let is_frame = text.starts_with("0x") || text.contains("::") || !text.contains(' ');
    (is_frame && !text.is_empty()).then_some(Marker::RustFrame { number, text })
}

/// Splits off the digits that `text` begins with.
pub(super) fn digits(text: &str) -> Option<(&str, &str)> {
    let n_digits = text.bytes().take_while(u8::is_ascii_digit).count();
    (n_digits > 0).then(|| text.split_at(n_digits))
}
