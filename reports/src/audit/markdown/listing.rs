//! Renders the code before and after a fix, with a bar beside the lines in which a lock is held.

use interlock_claims::internal::ListedLine;

use super::words::{clipped, n_words, short_path};
use crate::text::markdown::{code, fenced};
use crate::text::visible::visible_line;

/// The marks of the first and the second lock.
const BARS: [char; 2] = ['┃', '║'];
/// The maximum number of words of one line.
const N_WORDS_MAX: usize = 20;

/// Formats lines under a caption that also explains their bars. Changed lines start with `sign`.
pub(super) fn captioned(caption: &str, lines: &[ListedLine], sign: char) -> String {
    if lines.is_empty() {
        return String::new();
    }
    let mut locks = Vec::from_iter(lines.iter().flat_map(|line| line.held.iter().cloned()));
    locks.sort();
    locks.dedup();
    let marks = locks.iter().zip(BARS);
    let legend =
        Vec::from_iter(marks.map(|(lock, bar)| format!("{bar} holds {}", code(short_path(lock)))));
    let legend = match legend.is_empty() {
        true => String::new(),
        false => format!(" ({})", legend.join(", ")),
    };
    format!("{caption}{legend}:\n\n{}", block(lines, &locks, sign))
}

fn block(lines: &[ListedLine], locks: &[String], sign: char) -> String {
    let mut lines = Vec::from_iter(lines);
    lines.sort_by_key(|line| (&line.file, line.number));
    let width = lines.iter().map(|own| own.number.to_string().len()).max();
    let width = width.unwrap_or(0);

    let mut text = String::new();
    for part in lines.chunk_by(|one, next| (&one.file, &one.item) == (&next.file, &next.item)) {
        let heading = format!("{} {}", part[0].file, short_path(&part[0].item));
        text += &format!("@@ {} @@\n", visible_line(heading.trim_end()));
        let filled = || part.iter().filter(|own| !own.text.is_empty());
        let margin = filled().map(|own| indentation(&own.text)).min();
        for (idx, line) in part.iter().enumerate() {
            if idx > 0 && line.number - part[idx - 1].number > 1 {
                text += &format!(" {:>width$}\n", "⋮");
            }
            let sign = if line.is_changed { sign } else { ' ' };
            let bar = |(lock, bar)| if line.held.contains(lock) { bar } else { ' ' };
            let bars: String = locks.iter().zip(BARS).map(bar).collect();
            let source = source(&line.text, margin.unwrap_or(0));
            text += format!("{sign}{:width$}{bars} {source}", line.number).trim_end();
            text.push('\n');
        }
    }
    fenced("diff", &text)
}

fn indentation(text: &str) -> usize {
    text.len() - text.trim_start_matches([' ', '\t']).len()
}

fn source(text: &str, margin: usize) -> String {
    let (indent, rest) = text.split_at(indentation(text));
    let indent = indent[margin.min(indent.len())..].replace('\t', "    ");
    match n_words(rest) > N_WORDS_MAX {
        true => indent + &visible_line(&clipped(rest, N_WORDS_MAX)),
        false => indent + &visible_line(rest),
    }
}
