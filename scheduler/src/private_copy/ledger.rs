//! The record of what the tests of one command have written back. It tells their changes from the user's,
//! and keeps a test that is searched again from making its changes twice.

use std::fs::{File, Metadata};
use std::io::{self, Read, Write};
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use super::originals::changed_ns;
use crate::sys::files;

/// The ledger's lines. While this value lives, no other test writes anything back.
pub(crate) struct Ledger {
    file: File,
    text: String,
}

impl Ledger {
    pub(crate) fn open(path: &Path) -> io::Result<Ledger> {
        let mut file = File::options()
            .read(true)
            .append(true)
            .create(true)
            .open(path)?;
        files::lock(&file)?;
        let mut text = String::new();
        file.read_to_string(&mut text)?;
        Ok(Ledger { file, text })
    }

    pub(crate) fn has_test(&self, test: &str) -> bool {
        self.has(&test_line(test))
    }

    pub(crate) fn add_test(&mut self, test: &str) -> io::Result<()> {
        self.add(&test_line(test))
    }

    /// Returns `true` if a test has left a path as it is now: with this file, or free.
    pub(super) fn has_file(&self, path: &Path, file: Option<&Metadata>) -> bool {
        self.has(&file_line(path, file))
    }

    pub(super) fn add_file(&mut self, path: &Path, file: Option<&Metadata>) -> io::Result<()> {
        self.add(&file_line(path, file))
    }

    fn has(&self, line: &str) -> bool {
        self.text.lines().any(|own| own == line)
    }

    fn add(&mut self, line: &str) -> io::Result<()> {
        self.file.write_all(format!("{line}\n").as_bytes())
    }
}

fn test_line(test: &str) -> String {
    format!("test {test:?}")
}

fn file_line(path: &Path, file: Option<&Metadata>) -> String {
    let state = file.map(|file| (file.ino(), file.len(), changed_ns(file)));
    format!("file {path:?} {state:?}")
}
