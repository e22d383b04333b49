//! Converts the columns of `Location::caller`, which count screen cells, from and to characters.

use interlock_source::{LineCol, SourceFile, TextRange};
use unicode_width::UnicodeWidthChar;

pub(super) fn in_cells(file: &SourceFile, at: LineCol) -> u32 {
    cells(file, at.line)
        .nth(at.column.saturating_sub(1) as usize)
        .unwrap_or(at.column)
}

pub(super) fn in_characters(file: &SourceFile, at: LineCol) -> u32 {
    let found = cells(file, at.line)
        .zip(1..)
        .find(|(cell, _)| *cell >= at.column);
    found.map_or(at.column, |(_, column)| column)
}

/// Returns the first cell of each character of a line.
fn cells(file: &SourceFile, line: u32) -> impl Iterator<Item = u32> {
    let start = LineCol { line, column: 1 };
    let rest = &file.text()[file.bytes(TextRange { start, end: start }).start..];
    rest.chars()
        .take_while(|character| *character != '\n')
        .scan(1, |next, character| {
            let width = if character == '\t' {
                4
            } else {
                character.width().unwrap_or(1) as u32
            };
            Some(std::mem::replace(next, *next + width))
        })
}
