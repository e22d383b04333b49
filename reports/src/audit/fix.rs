//! Says what has become of the edits of a fix, in the words that all formats share.

use interlock_claims::internal::{
    Audit, ClaimResult, Evidence, FixCoverage, FixOutline, Piece, Unguarded, Verdict, VerdictKind,
    Watch, WatchState, Watched,
};
use interlock_claims::{Method, Status};
use serde_json::{Value, json};

use crate::audit::report::AuditPage;
use crate::text::markdown::{code, prose};
use crate::text::plural::counted;

/// The limit of a claim for which [`only_pins`] holds.
pub const ONLY_PINS: &str =
    "the checks show that the fix is still in place, but not that it cures the bug";

/// The number of changed functions that are remarked on by name.
const N_REMARKS_MAX: usize = 5;

/// Returns `true` if all checks of a claim only keep events in place.
#[must_use]
pub fn only_pins(result: &ClaimResult) -> bool {
    result.claim.methods.iter().all(Method::is_pin)
}

/// Returns the warnings that a fix brings or leaves, as unescaped text.
#[must_use]
pub fn warning_lines(fix: &FixOutline) -> Vec<String> {
    let new = fix
        .new_warnings
        .iter()
        .map(|warning| ("introduces a warning", warning));
    let all = new.chain(
        fix.remaining_warnings
            .iter()
            .map(|warning| ("leaves a finding", warning)),
    );
    let line = |(verb, warning): (&str, &Evidence)| {
        let (file, line) = (&warning.primary.file, warning.primary.range.start.line);
        format!("the change {verb} at {file}:{line}: {}", warning.message)
    };
    all.map(line).collect()
}

/// Returns the last line's words for audits that refute nothing: `ok` or `not verified`, and all that is open.
#[must_use]
pub fn audit_result(pages: &[AuditPage<'_>]) -> String {
    let mut parts = unverified_parts(pages);
    let n_edited: usize = pages.iter().map(count_unchecked_edits).sum();
    if n_edited > 0 && parts.is_empty() {
        parts.push(format!(
            "{} changed since the fix",
            counted(n_edited, "watched function")
        ));
    }
    let word = if parts.is_empty() {
        "ok"
    } else {
        "not verified"
    };
    let of_fixes = pages
        .iter()
        .filter(|page| page.fix.is_some())
        .flat_map(|page| &page.report.audit.claims);
    let is_only_tested = |it: &&ClaimResult| {
        let has_doubt = (it.checks.iter()).any(|check| check.outcome.status != Status::Pass);
        it.verdict == Verdict::Verified
            && (has_doubt || it.claim.methods.iter().all(Method::is_executed))
    };
    if let n_tested @ 1.. = of_fixes.filter(is_only_tested).count() {
        parts.push(format!(
            "{} only for the cases that the tests run",
            counted(n_tested, "claim")
        ));
    }
    for fix in pages.iter().filter_map(|page| page.fix) {
        let is_unclaimed = |watch: &&Watch| {
            let mut own = fix.pieces.iter().filter(|it| it.function == watch.function);
            watch.fails && own.all(|it| it.claims.is_empty())
        };
        if let n_edits @ 1.. = fix.outline.watches.iter().filter(is_unclaimed).count()
            && word == "ok"
        {
            parts.push(format!(
                "{} only watched",
                counted(n_edits, "further change")
            ));
        }
        let fix = &fix.outline;
        for (n_warnings, noun) in [
            (
                fix.new_warnings.len().saturating_sub(fix.n_new_denials),
                "new warning",
            ),
            (fix.remaining_warnings.len(), "remaining finding"),
        ] {
            parts.extend((n_warnings > 0).then(|| counted(n_warnings, noun)));
        }
        if let n_tests @ 1.. = fix.n_untried_older_tests {
            parts.push(format!("{} not tried", counted(n_tests, "older test")));
        }
    }
    match parts.is_empty() {
        true => word.to_owned(),
        false => format!("{word} ({})", parts.join("; ")),
    }
}

/// Returns `true` if the last line of an audit that refutes nothing is `ok`.
pub(crate) fn is_verified(page: &AuditPage<'_>) -> bool {
    unverified_parts(std::slice::from_ref(page)).is_empty() && count_unchecked_edits(page) == 0
}

/// Counts the watched functions that have changed since the fix, in synchronisation that no claim is about.
fn count_unchecked_edits(page: &AuditPage<'_>) -> usize {
    let is_claimed = |edit: &Watched| {
        let mut pieces = page.fix.iter().flat_map(|fix| &fix.pieces);
        pieces.any(|it| it.function == edit.watch.function && !it.claims.is_empty())
    };
    let synchronises = |edit: &Watched| edit.watch.fails || edit.watch.has_unclaimed_lines();
    let edits = page.report.audit.watched.iter();
    edits
        .filter(|it| {
            it.lacks_addition
                || it.state != WatchState::InPlace && synchronises(it) && !is_claimed(it)
        })
        .count()
}

fn unverified_parts(pages: &[AuditPage<'_>]) -> Vec<String> {
    let claims = || pages.iter().flat_map(|page| &page.report.audit.claims);
    let mut parts = Vec::new();
    for kind in VerdictKind::ALL
        .into_iter()
        .filter(|kind| *kind != VerdictKind::Verified)
    {
        if let n_claims @ 1.. = claims().filter(|it| it.verdict.kind() == kind).count() {
            parts.push(format!("{} {kind}", counted(n_claims, "claim")));
        }
    }
    let fixes = || {
        pages
            .iter()
            .filter_map(|page| Some((page.report.audit, page.fix?)))
    };
    match fixes()
        .filter(|(audit, _)| audit.claims.iter().all(only_pins))
        .count()
    {
        0 => {}
        _ if pages.len() == 1 => parts.push("no check or test for the bug".to_owned()),
        n_audits => parts.push(format!(
            "no check or test for the bug in {}",
            counted(n_audits, "audit")
        )),
    }
    if let n_tests @ 1.. = fixes()
        .map(|(_, fix)| fix.outline.failing_tests.len())
        .sum()
    {
        parts.push(format!("{} failed with the fix", counted(n_tests, "test")));
    }
    if let n_bugs @ 1.. = fixes()
        .map(|(_, fix)| fix.outline.unsettled_bugs.len())
        .sum()
    {
        parts.push(format!("{} without a verdict", counted(n_bugs, "bug")));
    }
    if let n_bugs @ 1.. = fixes().map(|(_, fix)| fix.outline.n_new_denials).sum() {
        parts.push(format!(
            "the change adds {}",
            counted(n_bugs, "denied finding")
        ));
    }
    if let n_tests @ 1.. = fixes().map(|(_, fix)| fix.outline.n_skipped_tests).sum() {
        parts.push(format!(
            "{} of the fix over --limit",
            counted(n_tests, "test")
        ));
    }
    if let n_commits @ 1.. = fixes().map(|(_, fix)| fix.outline.n_unread_commits).sum() {
        parts.push(format!("{} not read singly", counted(n_commits, "commit")));
    }
    parts
}

/// Returns the warnings of a fix and the state of its watched edits, as unescaped text.
#[must_use]
pub fn fix_lines(audit: &Audit, fix: &FixCoverage) -> Vec<String> {
    let mut lines = warning_lines(&fix.outline);
    let failing = fix.outline.failing_tests.iter();
    lines.extend(failing.map(|text| format!("warning: {text} (`failing_tests` in the manifest)")));
    let unsettled = fix.outline.unsettled_bugs.iter();
    lines.extend(
        unsettled.map(|text| format!("warning: {text} (`unsettled_bugs` in the manifest)")),
    );
    let n_unclaimed = fix.pieces.iter().filter(|it| it.claims.is_empty()).count();
    let is_refuted = audit.claims.iter().any(|it| it.verdict == Verdict::Refuted);
    if n_unclaimed > 0 && !audit.watched.is_empty() && !is_refuted {
        let functions = counted(n_unclaimed, "changed function");
        let is_only_run = |it: &ClaimResult| !it.executions.is_empty() && it.symbols.is_empty();
        lines.push(match audit.claims.iter().any(is_only_run) {
            // It is not known which of the changes a test needs.
            true => format!("watching {functions}"),
            false => format!("watching {functions}, for which no bug was established"),
        });
    }
    lines.extend(remarks(audit).iter().map(|text| format!("note: {text}")));
    lines
}

/// Renders a Markdown paragraph for each audit whose watched functions have changed.
#[must_use]
pub fn fixes_markdown(pages: &[AuditPage<'_>]) -> String {
    let paragraph = |page: &AuditPage<'_>| {
        let remarks = remarks(page.report.audit);
        (!remarks.is_empty()).then(|| {
            format!(
                "\nIn {}, {}.\n",
                code(page.report.name),
                prose(&remarks.join("; "))
            )
        })
    };
    pages.iter().filter_map(paragraph).collect()
}

/// Describes the changes of watched functions that do not fail the audit.
fn remarks(audit: &Audit) -> Vec<String> {
    let mut remarks = Vec::new();
    for edit in audit.watched.iter().filter(|edit| !edit.is_failure) {
        let fate = match edit.state {
            WatchState::InPlace => continue,
            WatchState::OldCode => "has its code from before the fix again",
            WatchState::Edited => "has been edited since the fix",
            WatchState::Gone => "has been removed or renamed since the fix",
        };
        remarks.push(format!("`{}` {fate}", edit.watch.function));
    }
    if let Some(n_more @ 2..) = remarks.len().checked_sub(N_REMARKS_MAX) {
        remarks.truncate(N_REMARKS_MAX);
        remarks.push(format!("{n_more} more watched functions have changed"));
    }
    remarks
}

/// Returns the names of a claim's grounds. Pinned events do not prove that a bug is absent.
pub(crate) fn ground_names(result: &ClaimResult) -> Vec<&'static str> {
    let (mut grounds, mut methods) = (result.grounds, result.claim.methods.iter());
    let is_pinned = methods.all(|method| method.is_pin() || method.is_executed())
        && std::mem::take(&mut grounds.static_proof);
    is_pinned
        .then_some("pinned events")
        .into_iter()
        .chain(grounds.names())
        .collect()
}

pub(crate) fn fix_json(audit: &Audit, fix: &FixCoverage) -> Value {
    let watched = |edit: &Watched| {
        json!({
            "function": edit.watch.function, "file": edit.watch.file, "change": edit.watch.change,
            "state": edit.state.word(), "fails_audit": edit.is_failure,
        })
    };
    let piece = |piece: &Piece| {
        json!({
            "function": piece.function, "guarded": piece.gap.is_none(),
            "claims": piece.claims, "reason": piece.gap,
        })
    };
    let unguarded =
        |code: &Unguarded| json!({ "within": code.within, "code": code.code, "reason": code.why });
    json!({
        "guarded": if fix.is_whole { "wholly" } else { "partly" },
        "pieces": fix.pieces.iter().map(piece).collect::<Value>(),
        "unguarded": fix.outline.unguarded.iter().map(unguarded).collect::<Value>(),
        "watched": audit.watched.iter().map(watched).collect::<Value>(),
    })
}

/// Returns the ids of the claims that only pin events, if the audit is about a fix.
pub(crate) fn pinning_claims<'a>(page: &AuditPage<'a>) -> Vec<&'a str> {
    let claims = page
        .report
        .audit
        .claims
        .iter()
        .filter(|result| page.fix.is_some() && only_pins(result));
    claims.map(|result| result.claim.id.as_str()).collect()
}

/// Returns [`fix_lines`], and a line for each claim that only pins events.
pub(crate) fn fix_notes(page: &AuditPage<'_>) -> Vec<String> {
    let pins = pinning_claims(page)
        .into_iter()
        .map(|id| format!("{id}: {ONLY_PINS}"));
    page.fix
        .into_iter()
        .flat_map(|fix| fix_lines(page.report.audit, fix))
        .chain(pins)
        .collect()
}
