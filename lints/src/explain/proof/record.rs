//! The record of a proof, which holds for as long as the files that were run stay the same.

use sha2::{Digest, Sha256};

/// The first line of a record.
const HEADING: &str = "cargo interlock proof 1";

/// The text that is stored for a proven finding: a heading, a digest, and one file a line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProofRecord(String);

impl ProofRecord {
    /// Records the present content of files. `read` returns `None` for a missing file.
    /// `fingerprint` is any text that identifies the finding.
    pub fn new(
        fingerprint: &str,
        files: &[&str],
        read: impl Fn(&str) -> Option<Vec<u8>>,
    ) -> ProofRecord {
        let mut all = Sha256::new();
        all.update(Sha256::digest(fingerprint));
        for file in files {
            all.update(Sha256::digest(file));
            match read(file) {
                Some(content) => all.update(Sha256::digest(content)),
                None => all.update([0; 32]),
            }
        }
        let digest = Vec::from_iter(all.finalize().iter().map(|byte| format!("{byte:02x}")));
        let lines = [HEADING, &digest.concat(), &files.join("\n")].join("\n");
        ProofRecord(lines + "\n")
    }

    /// Returns `true` if `text` is a record of this finding, and its files have not changed.
    pub fn is_current(
        text: &str,
        fingerprint: &str,
        read: impl Fn(&str) -> Option<Vec<u8>>,
    ) -> bool {
        let files: Vec<&str> = text.lines().skip(2).collect();
        ProofRecord::new(fingerprint, &files, read).text() == text
    }

    /// Returns the text to store.
    #[must_use]
    pub fn text(&self) -> &str {
        &self.0
    }
}
