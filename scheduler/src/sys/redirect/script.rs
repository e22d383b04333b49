//! The first line of a script, as execve(2) reads it.

use std::ffi::{OsStr, OsString};
use std::fs::File;
use std::io::Read;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

/// The number of bytes that the kernel looks at.
const LINE_BYTES_MAX: u64 = 256;

#[derive(Debug, PartialEq, Eq)]
pub(super) struct FirstLine {
    pub(super) interpreter: PathBuf,
    pub(super) argument: Option<OsString>,
}

impl FirstLine {
    /// Reads the line, if the file is a script that its owner may run.
    pub(super) fn of(path: &Path) -> Option<FirstLine> {
        path.metadata()
            .ok()
            .filter(|file| file.is_file() && file.mode() & 0o100 != 0)?;
        let mut bytes = Vec::new();
        File::open(path)
            .ok()?
            .take(LINE_BYTES_MAX)
            .read_to_end(&mut bytes)
            .ok()?;
        FirstLine::parse(&bytes)
    }

    fn parse(start: &[u8]) -> Option<FirstLine> {
        let is_blank = |byte: &u8| matches!(byte, b' ' | b'\t');
        let line = start
            .strip_prefix(b"#!")?
            .split(|byte| matches!(byte, b'\n' | 0))
            .next()?;
        let trimmed = |text: &[u8]| {
            let (first, last) = (
                text.iter().position(|byte| !is_blank(byte))?,
                text.iter().rposition(|byte| !is_blank(byte))?,
            );
            Some(OsStr::from_bytes(&text[first..=last]).to_owned())
        };
        let line = trimmed(line)?;
        let mut parts = line.as_bytes().splitn(2, is_blank);
        Some(FirstLine {
            interpreter: trimmed(parts.next()?)?.into(),
            argument: parts.next().and_then(trimmed),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_rest_of_the_line_is_one_argument() {
        let line = FirstLine::parse(b"#! /bin/env \t-S a b \nc").unwrap();
        assert_eq!(line.interpreter, Path::new("/bin/env"));
        assert_eq!(line.argument.unwrap(), "-S a b");
        assert_eq!(FirstLine::parse(b"#!/bin/sh").unwrap().argument, None);
        assert_eq!(
            [b"#! \n", b"\x7fELF"].map(|start| FirstLine::parse(start)),
            [None, None]
        );
    }
}
