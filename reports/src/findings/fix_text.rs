//! Renders the edits of `--fix`: a line for each finding, and a unified diff.

use interlock_lints::Fixes;
use similar::TextDiff;

use crate::text::place::{Files, format_location};
use crate::text::visible::visible_line;

/// Lists the edits, then the findings that were left, then a summary. `files` has the edited text,
/// and `verb` is the word for an edit, such as "fixed".
#[must_use]
pub fn fix_text(fixes: &Fixes, files: &dyn Files, verb: &str) -> String {
    let mut lines = Vec::new();
    for fix in &fixes.applied {
        let before = files.text(fix.file).bytes().take(fix.offset);
        let line = before.filter(|byte| *byte == b'\n').count() + 1;
        let path = files.path(fix.file);
        lines.push(format!(
            "{path}:{line}: {verb} [{}]: {}",
            fix.lint.id, fix.summary
        ));
    }
    for fix in &fixes.refused {
        let place = format_location(fix.span, files);
        lines.push(format!(
            "{place}: not fixed [{}]: {}",
            fix.lint.id, fix.reason
        ));
    }

    let mut summary = format!(
        "{verb}: {}, not fixed: {}",
        fixes.applied.len(),
        fixes.refused.len()
    );
    if fixes.n_without_fix > 0 {
        summary += &format!(", with no automatic fix: {}", fixes.n_without_fix);
    }
    lines.push(summary);
    let lines: Vec<String> = lines.iter().map(|line| visible_line(line)).collect();
    lines.join("\n")
}

/// Renders the change to one file as a unified diff, which `git apply` and `patch -p1` read.
#[must_use]
pub fn fix_diff(path: &str, old: &str, new: &str) -> String {
    let old: Vec<&str> = old.split_inclusive('\n').collect();
    let new: Vec<&str> = new.split_inclusive('\n').collect();
    let diff = TextDiff::configure()
        .newline_terminated(true)
        .diff_slices(&old, &new);
    diff.unified_diff()
        .header(&format!("a/{path}"), &format!("b/{path}"))
        .to_string()
}
