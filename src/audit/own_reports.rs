//! The reports that `audit --out` may replace: those that it has written, and that nobody has edited.

use std::path::{Path, PathBuf};

use sha2::{Digest, Sha256};

use crate::exit_code::UsageError;
use crate::input::read_optional;
use crate::output::write_file;

/// The start of a written report's last line, which is a comment in Markdown and in HTML.
const STAMP: &str = "<!-- Unless this file is edited, `cargo interlock audit` may write it again: ";

/// Texts of which the reports of 0.2.0 and earlier, which have no stamp, have one at the start of a line.
const UNSTAMPED_SIGNS: [&str; 4] = [
    "## How to reproduce\n\nWith cargo-interlock ",
    "### How to reproduce\n\nWith cargo-interlock ",
    "<p class=\"signature\"><span>Read by</span><span>Date</span><span>Signature</span></p>\n",
    "| audit | subject | verdicts | confidence | ",
];

/// Returns the paths of the Markdown and the HTML report in a directory.
pub(super) fn reports_in(folder: &Path) -> [PathBuf; 2] {
    ["report.md", "report.html"].map(|name| folder.join(name))
}

/// Writes a report with its stamp, unless another file has its name.
pub(super) fn write_own(file: &Path, text: &str) -> anyhow::Result<()> {
    refuse_foreign(file)?;
    let text = format!("{text}\n");
    write_file(file, &format!("{text}{}\n", stamp(&text)))
}

/// Fails if a file is there that must not be replaced.
pub(super) fn refuse_foreign(file: &Path) -> Result<(), UsageError> {
    let why = match read_optional(file) {
        // `write_file` says why it refuses a link.
        _ if file.is_symlink() => return Ok(()),
        Ok(None) => return Ok(()),
        Ok(Some(text)) => match text.rfind(STAMP).map(|at| text.split_at(at)) {
            Some((body, last)) if last.trim_end() == stamp(body) => return Ok(()),
            Some(_) => "was edited",
            None if text.is_empty() || is_unstamped_report(&text) => return Ok(()),
            None => "was not written by this command",
        },
        Err(_) => "was not written by this command",
    };
    Err(UsageError(format!(
        "{} {why}: move or remove it, or choose another --out",
        file.display()
    )))
}

/// Returns the last line for a text. Editors may change the spaces and line ends in it.
fn stamp(text: &str) -> String {
    let digest = Sha256::digest(String::from_iter(text.split_whitespace()));
    let digits = String::from_iter(digest[..8].iter().map(|byte| format!("{byte:02x}")));
    format!("{STAMP}{digits} -->")
}

fn is_unstamped_report(text: &str) -> bool {
    let has = |sign: &&str| text.starts_with(sign) || text.contains(&format!("\n{sign}"));
    UNSTAMPED_SIGNS.iter().any(has)
}
