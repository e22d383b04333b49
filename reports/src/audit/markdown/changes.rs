//! Renders the parts of a fix for which no bug was established, and the warnings that it brings.

use interlock_claims::Method;
use interlock_claims::internal::{
    ClaimResult, Evidence, FixCoverage, VerdictKind, WatchState, Watched,
};

use super::bug::is_untried;
use super::link::Links;
use super::summary::revision;
use super::words::{short_path, with_short_paths};
use super::{Fold, Part, PartKind, leads};
use crate::audit::report::AuditPage;
use crate::text::markdown::{cell, code_cell, fenced};
use crate::text::plural::counted;
use crate::text::visible::visible_line;

/// The number of rows of a table that are not folded away.
const N_ROWS_MAX: usize = 8;

/// The number of lines of code that a report without a bug shows.
const N_DIFF_LINES_MAX: usize = 24;

pub(super) fn new_warnings(links: &Links, fix: &FixCoverage) -> Vec<Part> {
    let row = |Evidence {
                   primary, message, ..
               }: &Evidence| {
        let place = links.cell(&primary.file, primary.range.start.line);
        format!("| {place} | {} |\n", cell(&with_short_paths(message)))
    };
    let rows = Vec::from_iter(fix.outline.new_warnings.iter().map(row));
    table("## New warnings\n", "warning", &rows, N_ROWS_MAX)
}

/// Renders one row for each changed function and other item. Without a claim, that is the report.
pub(super) fn edits(links: &Links, page: &AuditPage<'_>, fix: &FixCoverage) -> Vec<Part> {
    let audit = page.report.audit;
    let is_claimed = |edit: &Watched| {
        let mut pieces = fix.pieces.iter();
        pieces.any(|it| it.function == edit.watch.function && !it.claims.is_empty())
    };
    let mut edits = Vec::from_iter(&audit.watched);
    edits.retain(|edit| !is_claimed(edit) || edit.state != WatchState::InPlace);
    edits.sort_by_key(|edit| (edit.state == WatchState::InPlace, !edit.watch.fails));

    let mut rows = Vec::from_iter(edits.iter().map(|edit| row(links, edit)));
    for other in &fix.outline.unguarded {
        if audit
            .watched
            .iter()
            .all(|it| it.watch.function != other.within)
        {
            let (place, change) = (code_cell(&other.within), cell(&other.why));
            rows.push(format!("| {place} | {change} (not watched) |\n"));
        }
    }
    if rows.is_empty() {
        return Vec::from_iter(advice(page, fix));
    }

    let mut parts = if audit.claims.iter().all(is_untried) {
        table("The fix changes this:\n", "change", &rows, N_ROWS_MAX)
    } else {
        let places = counted(rows.len(), "place");
        let mut methods = audit.claims.iter().flat_map(|it| &it.claim.methods);
        let intro = if audit.claims.iter().any(|it| it.account.is_incomplete) {
            format!("## Changes\n\nThe fix changes {places}.\n")
        } else if edits.len() == audit.watched.len() && methods.all(Method::is_executed) {
            let is_confirmed = audit.claims.iter().all(|it| it.account.fixed_in.is_some());
            let doubt = match (is_confirmed, rows.len()) {
                (true, 1) => "",
                (true, _) => " A test may need more of them than its section names.",
                (false, _) => " It is not known which of them a test needs.",
            };
            format!("## All changes\n\nThe fix changes {places}.{doubt}\n")
        } else {
            format!(
                "## Other changes\n\nThe fix also changes {places}. No further bug was established there.\n"
            )
        };
        let n_shown = if rows.len() > N_ROWS_MAX {
            0
        } else {
            N_ROWS_MAX
        };
        table(&intro, "change", &rows, n_shown)
    };
    if audit.claims.iter().all(is_untried) {
        parts.extend(diffs(&edits));
    }
    if !edits.is_empty() {
        parts.push(Part::new(PartKind::Frame, &promise(&edits)));
    }
    parts.extend(advice(page, fix));
    parts
}

/// Renders the way to a verdict, if a fix has no claim, or no test for one that is only guarded.
fn advice(page: &AuditPage<'_>, fix: &FixCoverage) -> Option<Part> {
    let (audit, leads) = (page.report.audit, &fix.outline.leads);
    let needs_test = |it: &ClaimResult| {
        it.verdict.kind() == VerdictKind::Guarded
            && !it.claim.methods.iter().any(Method::is_executed)
    };
    // Only a draft knows the functions to call.
    let is_open = !leads.reaching.is_empty() && audit.claims.iter().all(needs_test);
    let mut edits = audit.watched.iter();
    let first = edits
        .clone()
        .find(|it| it.watch.fails)
        .or_else(|| edits.next());
    let first = first.filter(|_| audit.claims.is_empty() || is_open)?;
    let revision = revision(page).unwrap_or("REV".to_owned());
    Some(Part::new(
        PartKind::Frame,
        &leads::section(leads, &first.watch.function, &revision),
    ))
}

/// Renders the code of the first edits, as far as it fits on the screen.
fn diffs(edits: &[&Watched]) -> Option<Part> {
    let mut lines = Vec::new();
    for Watched { watch, .. } in edits {
        let Some(diff) = &watch.diff else { break };
        let name = short_path(&watch.function);
        let text = format!("@@ {} {name} @@\n{}", watch.file, diff.reversed());
        if lines.len() + text.lines().count() > N_DIFF_LINES_MAX {
            break;
        }
        lines.extend(
            text.lines()
                .map(|line| format!("{}\n", visible_line(&line.replace('\t', "    ")))),
        );
    }
    (!lines.is_empty()).then(|| Part::new(PartKind::Claim, &fenced("diff", &lines.concat())))
}

/// Says what watching does, and how many of the functions have changed since.
fn promise(edits: &[&Watched]) -> String {
    let mut text = match edits.iter().filter(|edit| edit.watch.fails).count() {
        0 => "This audit fails if the whole fix is undone.",
        n_failing if n_failing == edits.len() => "This audit fails if the old code comes back.",
        _ => "This audit fails if the old code of a function in bold comes back.",
    }
    .to_owned();
    text += " After any other edit, the review of that change points here.";
    let changed = edits.iter().filter(|it| it.state != WatchState::InPlace);
    if let n_changed @ 1.. = changed.count() {
        text += &format!(
            " Since the fix, **{} changed again**.",
            counted(n_changed, "function")
        );
    }
    text
}

fn row(links: &Links, edit: &Watched) -> String {
    let watch = &edit.watch;
    let mut place = code_cell(short_path(&watch.function));
    if watch.fails {
        place = format!("**{place}**");
    }
    if let Some(at) = &edit.place {
        place += &format!(", {}", links.cell(&at.file, at.range.start.line));
    }
    let since = match edit.state {
        _ if edit.returned_bug.is_some() => ". **Its finding is back**",
        WatchState::InPlace => "",
        WatchState::OldCode => ". **The old code is back**",
        WatchState::Edited => ". **Edited again since**",
        WatchState::Gone => ". **Removed or renamed since**",
    };
    format!(
        "| {place} | {}{since} |\n",
        cell(&format!("it {}", watch.change))
    )
}

/// Renders the first rows after `intro`, and the others in a fold.
fn table(intro: &str, column: &str, rows: &[String], n_shown: usize) -> Vec<Part> {
    if rows.is_empty() {
        return Vec::new();
    }
    let with_head = |rows: &[String]| match rows {
        [] => String::new(),
        _ => format!("| where | {column} |\n| --- | --- |\n{}", rows.concat()),
    };
    let (shown, rest) = rows.split_at(n_shown.min(rows.len()));
    let mut text = format!("{intro}\n{}", with_head(shown));
    if !shown.is_empty() && !rest.is_empty() {
        text += &format!("\nAnd {} more.\n", rest.len());
    }
    let mut parts = vec![Part::new(PartKind::Claim, &text)];
    if !rest.is_empty() {
        parts.push(Fold::Rows.around(&with_head(rest)));
    }
    parts
}
