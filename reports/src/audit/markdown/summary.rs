//! The opening of a report: the overall verdict and its meaning, the calls that were not followed,
//! and a table of the claims.

use interlock_claims::ControlMode;
use interlock_claims::internal::{Audit, FixCoverage, Verdict, VerdictKind};

use super::claim::on_assumptions;
use super::link::Links;
use super::one_line;
use super::words::{clipped, with_short_paths};
use crate::audit::fix::entries;
use crate::audit::report::unfollowed;
use crate::text::markdown::{cell, code};
use crate::text::plural::counted;

/// The maximum number of unfollowed calls that the opening lists.
const N_CALLS_MAX: usize = 3;
/// The maximum number of words that say why a call was not followed.
const N_CAUSE_WORDS_MAX: usize = 22;

/// The maximum number of a fix's pieces and gaps that the opening lists.
const N_PIECES_MAX: usize = 4;

/// Lists the first pieces of a fix, each as guarded or not.
pub(super) fn pieces(fix: &FixCoverage) -> String {
    let entries = entries(fix);
    let mut text = match fix.is_whole {
        true => "\n**The fix** is fully covered by this audit.\n",
        false => "\n**The fix** is only partly covered by this audit.\n",
    }
    .to_owned();
    text.extend(entries.first().map(|_| "\n"));
    for entry in entries.iter().take(N_PIECES_MAX) {
        text += &format!("- {}\n", one_line(&clipped(entry, N_CAUSE_WORDS_MAX)));
    }
    if let n_more @ 1.. = entries.len().saturating_sub(N_PIECES_MAX) {
        text += &format!("- and {n_more} more, in the details\n");
    }
    text
}

/// Lists all pieces of a fix, and all of its unguarded lines.
pub(super) fn all_pieces(fix: &FixCoverage) -> String {
    let entries = entries(fix)
        .into_iter()
        .map(|entry| format!("- {}\n", one_line(&entry)));
    let lines = fix.unguarded.iter().filter(|line| !line.code.is_empty());
    let lines = lines.map(|line| {
        format!(
            "- {} in {}: {}\n",
            code(&line.code),
            code(&line.within),
            one_line(&line.why)
        )
    });
    match String::from_iter(entries.chain(lines)) {
        items if items.is_empty() => items,
        items => format!("\n### The parts of the fix\n\n{items}"),
    }
}

/// Returns the worst verdict, followed by the number of claims per verdict.
pub(super) fn status(audit: &Audit) -> String {
    let present = present(audit);
    let worst = present
        .first()
        .map_or(VerdictKind::NotRun, |(kind, _)| *kind);
    let claims = counted(audit.claims.len(), "claim");
    let counts: Vec<String> = present
        .iter()
        .map(|(own, n)| format!("{n} {own}"))
        .collect();
    match counts.len() {
        0 | 1 => format!("**{worst}** ({claims})"),
        _ => format!("**{worst}** ({claims}: {})", counts.join(", ")),
    }
}

/// Returns the verdicts that occur, worst first, each with its count.
fn present(audit: &Audit) -> Vec<(VerdictKind, usize)> {
    let mut counts = Vec::new();
    for kind in VerdictKind::ALL {
        let claims = audit.claims.iter();
        let n_claims = claims.filter(|claim| claim.verdict.kind() == kind).count();
        if n_claims > 0 {
            counts.push((kind, n_claims));
        }
    }
    counts
}

fn meaning(verdict: VerdictKind, audit: &Audit) -> &'static str {
    let mut verified = audit
        .claims
        .iter()
        .filter(|own| own.verdict == Verdict::Verified);
    let lacks_control = verified.any(|own| !own.grounds.failing_control);
    match verdict {
        VerdictKind::Refuted => {
            "a check finds the bug in this code. Correct the code, or withdraw the claim."
        }
        VerdictKind::Inconclusive => {
            "the audit could show neither that the bug is gone nor that it is there."
        }
        VerdictKind::Stale => {
            "the code has changed since the verdict was saved. Run the audit again."
        }
        VerdictKind::NotRun => "a check was left out of this run.",
        VerdictKind::Guarded => {
            "the checks catch the old bug and no longer find it. That is no proof, because the \
             analysis could not show that this code is safe:"
        }
        VerdictKind::Verified if lacks_control => {
            "the checks pass on this code. Not every claim was tried with its bug put back."
        }
        VerdictKind::Verified => "the checks pass on this code, and fail when the bug is put back.",
    }
}

/// Appends the meaning of each verdict that occurs, and what limits the whole run.
pub(super) fn push_meanings(text: &mut String, links: &Links, audit: &Audit) {
    for (kind, _) in present(audit) {
        if kind == VerdictKind::Guarded
            && audit
                .claims
                .iter()
                .any(|own| own.verdict == Verdict::Lowered)
        {
            push_lowered(text, links, audit);
            continue;
        }
        text.push_str(&format!("\n{kind} means that {}\n", meaning(kind, audit)));
        if kind == VerdictKind::Guarded {
            push_unfollowed(text, links, audit);
        }
    }

    if audit.coverage.n_bodies == 0 {
        text.push_str(
            "\nNo function of the workspace was read, so this audit says nothing about it.\n",
        );
    }
    if audit.control_mode == ControlMode::Skip {
        text.push_str(
            "\nNo bug was put back (`--no-controls`), so a claim that needs this cannot be VERIFIED.\n",
        );
    }
    if let Some(origin) = &audit.recalled {
        text.push_str(&format!(
            "\n**Only the static checks ran today.** The other results are those recorded on {}.\n",
            one_line(origin)
        ));
    }
}

/// Explains GUARDED in an audit that would fail if it were strict.
fn push_lowered(text: &mut String, links: &Links, audit: &Audit) {
    text.push_str("\nGUARDED means that no check finds the bug. That is no proof, and with `strict = true` the \
         remarks in the details would fail the audit:\n");
    push_unfollowed(text, links, audit);
    for (position, result) in (1..)
        .zip(&audit.claims)
        .filter(|(_, own)| own.verdict == Verdict::Lowered)
    {
        let lapsed = (1..)
            .zip(&result.controls)
            .find(|(_, own)| own.verdict.has_lapsed());
        let why = match lapsed {
            Some((number, control)) => format!("control {number} {}", control.verdict.predicate()),
            None => "there is new code that the audit cannot follow".to_owned(),
        };
        text.push_str(&format!("- claim {position}: {why}\n"));
    }
}

fn push_unfollowed(text: &mut String, links: &Links, audit: &Audit) {
    // The claims take turns, so that one with many calls does not hide another's.
    let mut calls = Vec::new();
    for (position, result) in (1..).zip(&audit.claims) {
        calls.extend(unfollowed(result).enumerate().map(|own| (own, position)));
    }
    calls.sort_by_key(|((idx, _), _): &(_, usize)| *idx);

    text.push('\n');
    let n_listed = N_CALLS_MAX.max(calls.iter().filter(|own| own.0.0 == 0).count());
    for ((_, call), position) in calls.iter().take(n_listed) {
        let place = links.line(&call.primary.file, call.primary.range.start.line);
        let cause = one_line(&clipped(
            &with_short_paths(&call.message),
            N_CAUSE_WORDS_MAX,
        ));
        text.push_str(&match audit.claims.len() {
            1 => format!("- {place}: {cause}\n"),
            _ => format!("- {place} (claim {position}): {cause}\n"),
        });
    }
    if calls.len() > n_listed {
        let n_more = calls.len() - n_listed;
        text.push_str(&format!("- and {n_more} more, in the details\n"));
    }
}

/// Appends a table of the claims, if there are several.
pub(super) fn push_table(text: &mut String, audit: &Audit) {
    if audit.claims.len() < 2 {
        return;
    }
    text.push_str("\n| # | claim | status | confidence |\n| --- | --- | --- | --- |\n");
    for (position, result) in (1_usize..).zip(&audit.claims) {
        let (title, verdict) = (cell(&clipped(&result.claim.title, 24)), &result.verdict);
        let confidence = result.confidence.map_or("none".to_owned(), |confidence| {
            format!("{confidence}{}", on_assumptions(result))
        });
        text.push_str(&format!(
            "| {position} | {title} | **{verdict}** | {confidence} |\n"
        ));
    }
}
