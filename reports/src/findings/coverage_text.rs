//! Sentences that describe what was and was not analysed, shared by the human-readable formats.

use interlock_lints::internal::{Finding, Report};
use interlock_lints::{Config, Level, lints};
use interlock_source::Coverage;

use crate::text::plural::{counted, counted_as};

/// The levels that are shown, most severe first.
pub(crate) const LEVELS: [Level; 3] = [Level::Deny, Level::Warn, Level::Note];

/// The best-known kinds of bug, each with the lint that looks for it.
const KINDS: [(&str, &str); 6] = [
    ("reentrant-lock", "locks taken twice"),
    ("lock-order-inversion", "contradicting lock orders"),
    ("guard-across-await", "guards across an await"),
    ("wait-cycle", "deadlocks on channels and joins"),
    ("blocking-in-async", "blocking calls in async code"),
    ("check-then-act", "stale decisions after an unlock"),
];

/// Returns the result in one sentence, which distinguishes "nothing found" from "nothing analysed".
pub(crate) fn verdict(report: &Report) -> String {
    let coverage = &report.coverage;
    if coverage.n_files == 0 {
        return "nothing was analysed: no source file was read, so bugs are not ruled out"
            .to_owned();
    }
    if coverage.n_bodies == 0 {
        let files = counted(coverage.n_files, "file");
        return format!(
            "nothing was analysed: no function body in {files}, so bugs are not ruled out"
        );
    }
    let mut omitted = suppressed(report);
    if !coverage.unparsed.is_empty() {
        omitted += &format!("; {} not read", counted(coverage.unparsed.len(), "part"));
    }
    if report.findings.is_empty() {
        let bodies = counted_as(coverage.n_bodies, "function body", "function bodies");
        return format!("nothing found in {bodies}{omitted}");
    }
    let levels = LEVELS.map(|level| format!("{} {level}", n_at(&report.findings, level)));
    let findings = counted(report.findings.len(), "finding");
    format!("{findings}: {}{omitted}", levels.join(", "))
}

/// Returns a sentence on the meaning of a report without warnings: how much was examined, and which
/// kinds of bug were not looked for.
#[must_use]
pub fn worth_of_silence(report: &Report, config: &Config) -> Option<String> {
    let coverage = &report.coverage;
    if coverage.n_bodies == 0 || report.findings.iter().any(|own| own.level > Level::Note) {
        return None;
    }
    let off = Vec::from_iter(
        lints()
            .filter(|own| config.level(own) == Level::Allow)
            .map(|own| own.id),
    );
    let kinds = KINDS.iter().filter(|(lint, _)| off.contains(lint));
    let kinds: String = kinds.flat_map(|(_, kind)| [kind, ", "]).collect();
    Some(format!(
        "this looked at {} and followed {} of {}; it did not look for {kinds}races on atomics or in \
         unsafe code, or bugs inside dependencies ({} off: cargo interlock lints)",
        counted(coverage.n_receivers_lock, "lock operation"),
        coverage.n_calls_resolved,
        counted(coverage.n_calls_resolved + coverage.n_calls_unknown, "call"),
        counted_as(off.len(), "lint is", "lints are"),
    ))
}

/// Returns the number of findings at `level`.
pub(crate) fn n_at(findings: &[Finding], level: Level) -> usize {
    findings
        .iter()
        .filter(|finding| finding.level == level)
        .count()
}

fn suppressed(report: &Report) -> String {
    match report.suppressed.len() {
        0 => String::new(),
        n_suppressed => format!("; {n_suppressed} suppressed"),
    }
}

/// Returns sentences that count the analysed files and calls, followed by one for each part that
/// was not analysed.
pub(crate) fn coverage_lines(coverage: &Coverage) -> Vec<String> {
    coverage_facts(coverage)
        .iter()
        .map(|(topic, fact)| format!("{topic}: {fact}"))
        .collect()
}

/// Returns the topic and the text of each of the [`coverage_lines`].
pub(crate) fn coverage_facts(coverage: &Coverage) -> Vec<(&'static str, String)> {
    let mut facts = vec![
        ("read", read(coverage)),
        ("lock-like calls", receivers(coverage)),
        ("calls", calls(coverage)),
    ];
    facts.extend(unread(coverage).map(|counts| ("left out", counts)));
    for gap in &coverage.unparsed {
        facts.push((
            "not read",
            format!("{}:{}: {}", gap.file, gap.line, gap.reason),
        ));
    }
    facts.extend(coverage.notes.iter().map(|note| ("note", note.clone())));
    facts
}

fn read(coverage: &Coverage) -> String {
    let files = counted(coverage.n_files, "file");
    let lines = counted(coverage.n_lines, "line");
    let bodies = counted_as(coverage.n_bodies, "function body", "function bodies");
    format!("{files}, {lines}, {bodies}")
}

fn receivers(coverage: &Coverage) -> String {
    format!(
        "{} on locks, {} on other types, {} on unknown types",
        coverage.n_receivers_lock, coverage.n_receivers_other, coverage.n_receivers_unknown
    )
}

fn calls(coverage: &Coverage) -> String {
    let (resolved, unknown) = (coverage.n_calls_resolved, coverage.n_calls_unknown);
    let counts = format!("{resolved} resolved, {unknown} with an unknown target");
    let crates = coverage
        .unknown_calls
        .iter()
        .filter_map(|cause| Some(format!("{} {}", cause.library()?, cause.count)));
    match Vec::from_iter(crates.take(3)).join(", ") {
        crates if crates.is_empty() => counts,
        crates => format!("{counts} (by crate: {crates})"),
    }
}

/// The label for items that a false cfg disables, with the options that enable them.
const ITEMS_BEHIND_CFG: &str = "items behind a false cfg (see --features, --cfg)";

/// Returns the counts of the code that was skipped, or `None` if nothing was.
fn unread(coverage: &Coverage) -> Option<String> {
    let counts = [
        (coverage.n_macros_unread, "macro call", "macro calls"),
        (
            coverage.n_cfg_skipped,
            "item behind a false cfg (see --features, --cfg)",
            ITEMS_BEHIND_CFG,
        ),
        (
            coverage.n_effects_cut_off,
            "function too complex to analyse in full",
            "functions too complex to analyse in full",
        ),
        (
            coverage.n_files_unreached,
            "file that no analysed target includes",
            "files that no analysed target includes",
        ),
        (coverage.n_build_scripts, "build script", "build scripts"),
        (
            coverage.unparsed.len(),
            "part that does not parse",
            "parts that do not parse",
        ),
    ];

    let named = counts.iter().filter(|(n, ..)| *n > 0);
    let named: Vec<_> = named
        .map(|(n, one, many)| counted_as(*n, one, many))
        .collect();
    (!named.is_empty()).then(|| named.join(", "))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sample;

    #[track_caller]
    fn check(report: &Report, expected: &str) {
        assert_eq!(verdict(report), expected);
    }

    #[test]
    fn findings_are_counted_by_level() {
        check(
            &sample::report(),
            "2 findings: 1 deny, 1 warn, 0 note; 1 suppressed; 1 part not read",
        );
    }

    #[test]
    fn nothing_found_says_where() {
        let coverage = sample::report().coverage;
        let report = Report {
            coverage,
            ..Report::default()
        };
        check(
            &report,
            "nothing found in 21 function bodies; 1 part not read",
        );
    }

    #[test]
    fn nothing_looked_at_is_not_nothing_found() {
        let mut report = Report::default();
        check(
            &report,
            "nothing was analysed: no source file was read, so bugs are not ruled out",
        );
        report.coverage.n_files = 1;
        check(
            &report,
            "nothing was analysed: no function body in 1 file, so bugs are not ruled out",
        );
    }

    #[test]
    fn every_gap_is_named() {
        let expected = [
            "read: 2 files, 340 lines, 21 function bodies",
            "lock-like calls: 40 on locks, 9 on other types, 1 on unknown types",
            "calls: 310 resolved, 12 with an unknown target",
            "left out: 3 macro calls, 2 items behind a false cfg (see --features, --cfg), 1 build script, \
             1 part that does not parse",
            "not read: src/broken.rs:7: expected `;`",
            "note: cargo metadata failed; read from Cargo.toml",
        ];
        assert_eq!(coverage_lines(&sample::report().coverage), expected);
    }

    #[test]
    fn a_complete_reading_has_no_gaps() {
        assert_eq!(coverage_lines(&Coverage::default()).len(), 3);
    }
}
