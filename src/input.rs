//! Reads text files in UTF-8 or UTF-16, with any line endings.

use std::path::Path;

use anyhow::Context;

use crate::exit_code::UsageError;

/// Reads a text file, normalising line endings to `\n`.
pub(crate) fn read_text(path: &Path) -> anyhow::Result<String> {
    let bytes =
        std::fs::read(path).with_context(|| format!("failed to read {}", path.display()))?;
    let wrong = |line| {
        UsageError(format!(
            "{}:{line}: not valid UTF-8: save it as UTF-8",
            path.display()
        ))
    };
    let text = String::from_utf8(as_utf8(bytes))
        .map_err(|error| wrong(line_at(error.as_bytes(), error.utf8_error().valid_up_to())))?;
    match text.find('\0') {
        Some(at) => Err(wrong(line_at(text.as_bytes(), at)).into()),
        None => Ok(text.replace("\r\n", "\n").replace('\r', "\n")),
    }
}

/// Reads a text file if it exists. Anything but a regular file is an error, because reading a pipe
/// would block.
pub(crate) fn read_optional(path: &Path) -> anyhow::Result<Option<String>> {
    match path.symlink_metadata() {
        Err(_) => Ok(None),
        Ok(_) if path.is_file() => read_text(path).map(Some),
        Ok(_) => Err(UsageError(format!("{} is not a regular file", path.display())).into()),
    }
}

/// Removes a byte order mark, and converts UTF-16 to UTF-8.
pub(crate) fn as_utf8(bytes: Vec<u8>) -> Vec<u8> {
    let unit = match bytes[..] {
        [0xef, 0xbb, 0xbf, ..] => return bytes[3..].to_vec(),
        [0xff, 0xfe, ..] | [1..=0x7f, 0, ..] => u16::from_le_bytes,
        [0xfe, 0xff, ..] | [0, 1..=0x7f, ..] => u16::from_be_bytes,
        _ => return bytes,
    };
    let (pairs, rest) = bytes.as_chunks();
    match char::decode_utf16(pairs.iter().copied().map(unit)).collect::<Result<String, _>>() {
        Ok(text) if rest.is_empty() => text.trim_start_matches('\u{feff}').into(),
        _ => bytes,
    }
}

fn line_at(bytes: &[u8], at: usize) -> usize {
    bytes[..at].split(|byte| *byte == b'\n').count()
}
