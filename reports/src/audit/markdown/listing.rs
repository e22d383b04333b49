//! Renders the code before and after a fix, with a bar beside the lines in which a lock is held.

use interlock_claims::internal::{ListedLine, Listing};

use super::words::{clipped, n_words, short_path};
use crate::text::markdown::{code, fenced};
use crate::text::visible::visible_line;

/// The marks of the first and the second lock.
const BARS: [char; 2] = ['┃', '║'];
/// The maximum number of words of one line.
const N_WORDS_MAX: usize = 20;

/// Explains the bars that the first `n_lines` lines of each version have.
pub(super) fn legend(listing: &Listing, n_lines: usize) -> String {
    let is_marked = |lock: &String| shown(listing, n_lines).any(|own| own.held.contains(lock));
    let marked = listing.locks.iter().zip(BARS);
    let marked = marked.filter(|(lock, _)| is_marked(lock));
    marked
        .map(|(lock, bar)| format!(" {bar} marks where {} is held.", code(short_path(lock))))
        .collect()
}

/// Counts the changed lines that concern the claim and are not among the first `n_lines`.
pub(super) fn n_left_out(listing: &Listing, n_lines: usize) -> usize {
    let changed = shown(listing, n_lines).filter(|own| own.is_changed);
    let changed = changed.filter(|own| !own.text.is_empty());
    let code = changed.filter(|own| !own.text.trim_start().starts_with("//"));
    listing.n_changed.saturating_sub(code.count())
}

fn shown(listing: &Listing, n_lines: usize) -> impl Iterator<Item = &ListedLine> {
    let versions = [&listing.before, &listing.after].into_iter();
    versions.flat_map(move |lines| lines.iter().take(n_lines))
}

/// Formats the first `n_lines` lines in the order of the source. Changed lines start with `sign`.
pub(super) fn block(lines: &[ListedLine], locks: &[String], sign: char, n_lines: usize) -> String {
    let mut lines: Vec<&ListedLine> = lines.iter().take(n_lines).collect();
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
            if idx > 0 && part[idx - 1].number + 1 < line.number {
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
