//! The frame of a report: its title, its summary with a table of the bugs, and its conclusion.

use interlock_claims::internal::{Audit, Build, ClaimResult, Evidence, Verdict, VerdictKind};
use interlock_claims::{ControlMode, Method};

use super::bug::{Section, is_untried};
use super::link::Links;
use super::one_line;
use super::words::{
    clipped, listed_in_words, paragraph, short_commit, short_path, spelt, with_short_paths,
};
use crate::audit::fix::ONLY_PINS;
use crate::audit::report::{AuditPage, first_place};
use crate::story::sentences::capitalised;
use crate::text::markdown::{cell, code};
use crate::text::plural::counted;

/// The number of remarks on tests that a list has, and of the words of each.
const N_REMARKS_MAX: usize = 3;
const N_REMARK_WORDS_MAX: usize = 30;

pub(super) fn title(page: &AuditPage<'_>, sections: &[Section<'_>]) -> String {
    let audit = page.report.audit;
    let outcome = outcome(page, sections);
    if let Some(title) = &audit.preface.title {
        let sentence = paragraph(title);
        return format!("# Audit: {sentence} {}\n", one_line(&capitalised(&outcome)));
    }
    let revision = revision(page)
        .map(|it| format!(", {it}"))
        .unwrap_or_default();
    format!(
        "# {}\n",
        one_line(&format!(
            "Audit of {}{revision}: {outcome}",
            audit.target.name
        ))
    )
}

/// Returns the fix as an argument of `--from-fix`.
pub(super) fn revision(page: &AuditPage<'_>) -> Option<String> {
    let fix = &page.fix?.outline;
    let commit = short_commit(fix.commit.as_ref()?);
    Some(match (&fix.message, &fix.parent) {
        (None, Some(parent)) => format!("{}..{commit}", short_commit(parent)),
        _ => commit.to_owned(),
    })
}

pub(super) fn summary(page: &AuditPage<'_>, links: &Links, sections: &[Section<'_>]) -> String {
    let audit = page.report.audit;
    let about = audit.preface.about.iter().flat_map(|it| it.split("\n\n"));
    let mut paragraphs = Vec::from_iter(about.map(one_line));
    let message = page.fix.and_then(|fix| fix.outline.message.as_deref());
    paragraphs.extend(message.map(|it| format!("The commit says: \"{}\"", paragraph(it))));

    let mut sentences = vec![finding(page, sections)];
    sentences.extend(basis(audit));
    let is_by_author = |it: &ClaimResult| it.account.bug.is_none() && it.claim.root_cause.is_some();
    if page.fix.is_none() && audit.claims.iter().any(is_by_author) {
        sentences
            .push("Effects, causes and fixes are in the words of the audit's author.".to_owned());
    }
    if let Some(n_warnings @ 1..) = page.fix.map(|fix| fix.outline.new_warnings.len()) {
        let warnings = counted(n_warnings, "new warning");
        sentences.push(format!(
            "The change also brings [{warnings}](#new-warnings)."
        ));
    }
    if let Some(n_commits @ 1..) = page.fix.map(|fix| fix.outline.n_unread_commits) {
        let commits = counted(n_commits, "commit");
        sentences.push(format!(
            "For {commits}, only the ends of the range were compared."
        ));
    }
    paragraphs.push(sentences.join(" "));
    if let Some(fix) = page.fix {
        let open = [&fix.outline.failing_tests[..], &fix.outline.unsettled_bugs].concat();
        paragraphs.extend(tests("**Look at this first:**", &open));
        paragraphs.extend(remaining(links, &fix.outline.remaining_warnings));
        if sections.is_empty() {
            paragraphs.extend(tests("These tests were tried:", &fix.outline.vain_tests));
        }
    }
    String::from_iter(paragraphs.iter().map(|it| format!("\n{it}\n"))) + &table(page, sections)
}

pub(super) fn conclusion(page: &AuditPage<'_>, sections: &[Section<'_>]) -> String {
    let mut sentences = Vec::new();
    for kind in VerdictKind::ALL {
        let such = with_verdict(sections, |verdict| verdict == kind);
        if !such.is_empty() {
            sentences.push(advice(page, &such, sections.len()));
        }
    }
    if page
        .fix
        .is_some_and(|fix| !fix.outline.new_warnings.is_empty())
    {
        sentences.push("Look at the new warnings before the release.".to_owned());
    }
    if page.fix.is_some_and(|fix| !fix.is_whole)
        && sections.iter().all(|it| it.result.verdict.kind().holds())
    {
        sentences.push("The rest of the change is not verified.".to_owned());
    }
    if sections.iter().any(|section| section.is_pinned()) {
        sentences.push(format!(
            "Where a claim only requires an edit, {ONLY_PINS}; `cargo interlock audit upgrade` \
             makes it a watched edit."
        ));
    }
    sentences.extend(unread(page.report.audit));
    sentences.push(
        "Other bugs are not ruled out, and unsafe code and other crates were not followed."
            .to_owned(),
    );
    format!("## Conclusion\n\n{}\n", sentences.join(" "))
}

/// Lists the first remarks on tests after `intro`.
fn tests(intro: &str, remarks: &[String]) -> Option<String> {
    let row = |remark: &String| {
        format!(
            "\n- {}",
            capitalised(&paragraph(&clipped(remark, N_REMARK_WORDS_MAX)))
        )
    };
    first_rows(intro, remarks.iter().map(row).collect())
}

/// Lists the first of the older warnings that a fix leaves.
fn remaining(links: &Links, warnings: &[Evidence]) -> Option<String> {
    let row = |Evidence {
                   primary, message, ..
               }: &Evidence| {
        format!(
            "\n- {}: {}",
            links.line(&primary.file, primary.range.start.line),
            paragraph(&with_short_paths(message))
        )
    };
    first_rows(
        "These findings were there before, and remain:",
        warnings.iter().map(row).collect(),
    )
}

fn first_rows(intro: &str, mut rows: Vec<String>) -> Option<String> {
    if let Some(n_more @ 1..) = rows.len().checked_sub(N_REMARKS_MAX) {
        rows.truncate(N_REMARKS_MAX);
        rows.push(format!("\n- And {n_more} more."));
    }
    (!rows.is_empty()).then(|| format!("{intro}\n{}", rows.concat()))
}

/// Says which code the checks have left out, unless that is none of the default build.
fn unread(audit: &Audit) -> Option<String> {
    let builds = &audit.reading.builds;
    if builds.iter().any(|build| *build != Build::default()) {
        let described = Vec::from_iter(builds.iter().map(ToString::to_string)).join("; and with ");
        return Some(one_line(&format!("The source was read with {described}.")));
    }
    let has_unread = audit.claims.iter().any(|result| !result.unread.is_empty());
    has_unread.then(|| "Code behind a disabled `cfg` was not read.".to_owned())
}

/// Returns the result in a few words, as unescaped text.
pub(super) fn outcome(page: &AuditPage<'_>, sections: &[Section<'_>]) -> String {
    let refuted = with_verdict(sections, |kind| kind == VerdictKind::Refuted);
    let mut returned = refuted.clone();
    returned.retain(|it| it.result.claim.methods != [Method::Watches]);
    let left = Vec::from_iter(sections.iter().copied().filter(|it| it.is_incomplete()));
    let open = with_verdict(sections, |kind| !kind.holds());
    let is_of_bugs = is_of_bugs(page, sections);
    let of_all = |such: &[Section<'_>]| match sections.len() {
        1 => "the claim is".to_owned(),
        n_all => format!("{} of {n_all} claims {}", such.len(), is(such)),
    };

    if sections.is_empty() && page.fix.is_none() {
        "nothing is claimed".to_owned()
    } else if !left.is_empty() {
        format!(
            "the fix is incomplete, and {} {} left",
            bugs(&left),
            is(&left)
        )
    } else if returned.is_empty() && !refuted.is_empty() {
        "the old code is back".to_owned()
    } else if !refuted.is_empty() && is_of_bugs {
        format!("{} {} back", bugs(&returned), is(&returned))
    } else if !refuted.is_empty() {
        format!("{} refuted", of_all(&refuted))
    } else if open.len() == sections.len() && is_of_bugs {
        "the fix could not be verified".to_owned()
    } else if !open.is_empty() {
        format!("{} not decided", of_all(&open))
    } else if is_of_bugs
        && page
            .fix
            .is_some_and(|fix| !fix.outline.failing_tests.is_empty())
    {
        format!(
            "{} {} no longer found, but a test fails",
            bugs(sections),
            is(sections)
        )
    } else if is_of_bugs
        && page
            .fix
            .is_some_and(|fix| !fix.outline.unsettled_bugs.is_empty())
    {
        format!("{}, but not every bug has a verdict", fixed(sections))
    } else if is_of_bugs {
        fixed(sections)
    } else if sections.len() == 1 {
        "the claim holds".to_owned()
    } else {
        format!("all {} claims hold", sections.len())
    }
}

/// Says that bugs are fixed, as far as their claims show that.
fn fixed(sections: &[Section<'_>]) -> String {
    let subject = format!("{} {}", bugs(sections), is(sections));
    let n_guarded = with_verdict(sections, |kind| kind == VerdictKind::Guarded).len();
    let place = match sections {
        [only] if only.result.symbols.is_empty() => only.fixed_function(),
        _ => None,
    };
    match (n_guarded, place) {
        (0, Some(function)) => format!("{subject} fixed in `{function}`"),
        (0, None) => format!("{subject} fixed"),
        _ if n_guarded == sections.len() => {
            format!("{subject} no longer found, but a point is open")
        }
        _ => format!("{subject} fixed, {} with an open point", spelt(n_guarded)),
    }
}

/// Returns the summary's first sentences.
fn finding(page: &AuditPage<'_>, sections: &[Section<'_>]) -> String {
    let watched = &page.report.audit.watched;
    if sections.is_empty() && watched.iter().any(|it| !it.watch.bugs.is_empty()) {
        return "A finding of the old code is gone, but no check proves the fix. This audit fails if one like it is back."
            .to_owned();
    }
    if sections.is_empty() {
        return "No finding or failing test of the old code was shown to be gone in the new."
            .to_owned();
    }
    if let [only] = sections
        && only.is_incomplete()
    {
        return "The bug was found in the old code, and is still found in the new.".to_owned();
    }
    if page.fix.is_some() && sections.iter().all(|it| is_untried(it.result)) {
        return "Only a test can show the bug, and none was run.".to_owned();
    }
    if let [only] = sections
        && only.result.claim.methods == [Method::Watches]
    {
        return match watched.iter().any(|it| it.returned_bug.is_some()) {
            true => "The fix removed a finding, and today's code has one like it again.",
            false => "No bug was established for this fix, but code that it replaced is back.",
        }
        .to_owned();
    }
    if sections.iter().any(|it| !it.result.verdict.kind().holds()) {
        let counts = VerdictKind::ALL.iter().filter_map(|kind| {
            let n_claims = with_verdict(sections, |verdict| verdict == *kind).len();
            (n_claims > 0).then(|| format!("{n_claims} {kind}"))
        });
        return format!("The result is {}.", listed_in_words(counts.collect()));
    }
    if sections.iter().any(|it| it.result.controls.is_empty()) {
        return "No check fails. Not every claim was tried with its bug put back.".to_owned();
    }
    match (is_of_bugs(page, sections), sections.len()) {
        (true, 1) => "The bug was found in the old code, and is not found in the new. This audit fails if a check finds it again.".to_owned(),
        (true, n_bugs) => format!(
            "{} bugs were found in the old code, and are not found in the new. This audit fails if a check finds one again.",
            capitalised(&spelt(n_bugs))
        ),
        (false, _) => "No check fails.".to_owned(),
    }
}

/// Says what kinds of evidence the whole audit has.
fn basis(audit: &Audit) -> Vec<String> {
    let mut sentences = Vec::new();
    let has_run = audit.claims.iter().any(|it| !it.executions.is_empty());
    let mut methods = audit.claims.iter().flat_map(|it| &it.claim.methods);
    if has_run && methods.all(Method::is_executed) {
        sentences
            .push("The evidence comes from runs, and holds for the cases that ran.".to_owned());
    } else if has_run {
        sentences.push("The source was analysed, and the code was run.".to_owned());
    } else if !audit.claims.iter().all(is_untried) {
        sentences.push("The evidence comes from the source, not from a run.".to_owned());
    }

    if audit.coverage.n_bodies == 0 {
        sentences.push(
            "No function of the workspace was read, so this audit says nothing about it."
                .to_owned(),
        );
    }
    if audit.control_mode == ControlMode::Skip {
        sentences.push("No bug was put back (`--no-controls`).".to_owned());
    }
    if let Some(origin) = &audit.recalled {
        sentences.push(format!(
            "**Only the static checks ran today.** The other results are those recorded on {}.",
            one_line(origin)
        ));
    }
    sentences
}

fn table(page: &AuditPage<'_>, sections: &[Section<'_>]) -> String {
    if sections.is_empty() {
        return String::new();
    }
    let holds = sections.iter().all(|it| it.result.verdict.kind().holds());
    let is_tried = !sections.iter().any(|it| is_untried(it.result));
    let columns = match is_of_bugs(page, sections) && is_tried {
        true if holds => "bug | fixed at",
        true => "bug | where",
        false => "claim | where",
    };
    let mut text = format!("\n| # | {columns} | status |\n| --- | --- | --- | --- |\n");
    for section in sections {
        let result = section.result;
        let named = first_place(result).map(|place| (&place.file, place.range.start.line));
        let place = section
            .main_line()
            .map(|it| (&it.file, it.number))
            .or(named)
            .or_else(|| section.line_of_run());
        let place = place.map(|(file, line)| section.links.cell(file, line));
        let caveat = match result.assumed.len() {
            _ if result.is_overridden => ", accepted".to_owned(),
            _ if result.verdict.is_guarded() => ": holds, with an open point".to_owned(),
            n_assumed @ 1.. if result.verdict == Verdict::Verified => {
                format!(", on {}", counted(n_assumed, "assumption"))
            }
            _ => String::new(),
        };
        text += &format!(
            "| {} | {} | {} | **{}**{caveat} |\n",
            section.position,
            cell(&section.name()),
            place.unwrap_or_default(),
            result.verdict
        );
    }
    text
}

/// Says what follows from the one verdict that all of `such` have.
fn advice(page: &AuditPage<'_>, such: &[Section<'_>], n_all: usize) -> String {
    if page.fix.is_some()
        && such
            .iter()
            .any(|it| it.result.claim.methods == [Method::Watches])
    {
        return "This fix is undone: correct the code.".to_owned();
    }
    let (noun, nouns) = match is_of_bugs(page, such) && !is_untried(such[0].result) {
        true => ("fix", "fixes"),
        false => ("claim", "claims"),
    };
    let numbers = listed_in_words(such.iter().map(|it| it.position.to_string()).collect());
    let subject = match such.len() {
        1 if n_all == 1 => format!("This {noun}"),
        1 => capitalised(&format!("{noun} {numbers}")),
        n_such if n_such == n_all => format!("The {} {nouns}", spelt(n_all)),
        _ => capitalised(&format!("{nouns} {numbers}")),
    };
    let state = match such[0].result.verdict.kind() {
        VerdictKind::Refuted if such.iter().all(|it| it.is_incomplete()) => {
            "incomplete: correct what is left.".to_owned()
        }
        VerdictKind::Refuted if page.fix.is_some() => "undone: correct the code.".to_owned(),
        VerdictKind::Refuted => "refuted: correct the code, or withdraw the claim.".to_owned(),
        VerdictKind::Inconclusive => "neither shown to hold nor refuted.".to_owned(),
        VerdictKind::Stale => format!(
            "about code that has changed: run the audit with {}.",
            code("--record")
        ),
        VerdictKind::NotRun => "not decided, because a check was left out.".to_owned(),
        VerdictKind::Guarded => "not proven until someone has settled the open points.".to_owned(),
        VerdictKind::Verified => "verified.".to_owned(),
    };
    format!("{subject} {} {state}", is(such))
}

/// Counts bugs by their kind, as in "two deadlocks and a race". A single one gets its function.
fn bugs(sections: &[Section<'_>]) -> String {
    let mut kinds: Vec<(&str, usize)> = Vec::new();
    for kind in sections.iter().map(|it| it.kind().unwrap_or("bug")) {
        match kinds.iter_mut().find(|(known, _)| *known == kind) {
            Some((_, n_bugs)) => *n_bugs += 1,
            None => kinds.push((kind, 1)),
        }
    }
    let counts = kinds.into_iter().map(|(kind, n_bugs)| match n_bugs {
        1 if kind.starts_with(['a', 'e', 'i', 'o']) => format!("an {kind}"),
        1 => format!("a {kind}"),
        _ => format!("{} {kind}s", spelt(n_bugs)),
    });
    let mut text = listed_in_words(counts.collect());
    if let [only] = sections
        && let Some(function) = only.result.symbols.first()
    {
        text += &format!(" in `{}`", short_path(&function.place.item));
    }
    text
}

/// Returns `true` if each claim is about a bug that a commit has fixed.
fn is_of_bugs(page: &AuditPage<'_>, sections: &[Section<'_>]) -> bool {
    page.fix.is_some() && !sections.iter().any(|section| section.is_pinned())
}

fn with_verdict<'a>(
    sections: &[Section<'a>],
    is_such: impl Fn(VerdictKind) -> bool,
) -> Vec<Section<'a>> {
    let all = sections.iter().copied();
    all.filter(|it| is_such(it.result.verdict.kind())).collect()
}

fn is(subjects: &[Section<'_>]) -> &'static str {
    if subjects.len() == 1 { "is" } else { "are" }
}
