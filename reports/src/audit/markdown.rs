//! Renders an audit as Markdown: the verdict, then a short account of each claim. All other evidence
//! is folded away.
//!
//! The first lines give the verdict and its meaning. For a GUARDED claim, they list the calls that
//! were not followed. Each claim then has these parts, if there is something to say:
//!
//! | part | taken from |
//! | --- | --- |
//! | Symptom | the claim's `symptom`, and the failure of its test at a control's commit |
//! | Root cause | `root_cause`, whose lines of the form `file.rs:LINE: text` become steps; without such lines, the steps of the counterexample that a control produced |
//! | In the audited code | the counterexample of a REFUTED claim |
//! | Before, After | the first `commit` or `patch` control that was noticed, or else the first such `edit` or `undo`; without one, only the audited code is shown |
//! | Why the fix works | `fix` |
//! | Evidence | the checks and controls |
//! | Not shown | `limits`, calls not followed, assumptions, disabled code, and whether anything ran |
//!
//! In the code, `-` and `+` mark changed lines, and `┃` marks the lines in which the lock may be
//! held, by the function or by a caller that the claim is about. A second lock gets `║`. The
//! changed lines nearest to the counterexample are always shown, also if they are in a callee.
//! Others are counted.
//!
//! A claim takes at most 400 words, with its code and its share of the opening and closing lines.
//! Only the manifest's `about` is not counted. Longer texts are cut, and repeated in full under
//! *All evidence*. That fold also has each check's places and doubts, each control's change, and
//! for a model its schedules, bound and replay command. Of long lists of places and functions it
//! has the first; the JSON report has them all.
//!
//! The limits that apply to every claim are stated once, at the end. The last fold has:
//!
//! - What was tried, what is not known, and the author's assumptions and exclusions.
//! - The blind spots: unread files and macro arguments, unresolved receivers and calls, and items
//!   behind a false `cfg`. A claim about a lock covers every instance of its declaration.
//! - The provenance: the tool, command, builds, custom library models and a SHA-256 of all input.
//!   If anything was executed, it adds the compiler, machine, duration and the environment
//!   variables that can change a result.

mod brief;
mod claim;
mod control;
mod evidence;
mod execution;
mod extent;
mod footer;
mod link;
mod listing;
mod steps;
mod summary;
mod symbol;
mod words;

use interlock_claims::internal::{Audit, Listing, Verdict};
use interlock_claims::{ControlMode, Environment, TargetInfo, TargetSource};

use crate::audit::fix::headline;
use crate::audit::report::AuditPage;
use crate::text::markdown::{code, prose};
use crate::text::plural::counted;
use brief::{Section, brief};
use link::Links;
use words::n_words;

/// The version of the document's layout. It is incremented when a field is moved or removed.
const SCHEMA: u32 = 3;

/// The maximum number of words per claim that are not folded away, apart from the author's preface.
const N_WORDS_MAX: usize = 400;

/// The lines that open a claim's details, open the audit's, and close either. They are the only HTML
/// in a report.
pub(crate) const FOLDS: [&str; 3] = [
    "<details><summary>All evidence</summary>\n",
    "<details><summary>Method, blind spots and provenance</summary>\n",
    "</details>\n",
];

/// Facts about an audit run, such as its date and command line. The caller supplies them, because a
/// renderer may not read the environment.
#[derive(Clone, Copy, Debug, Default)]
pub struct Provenance<'a> {
    /// The date, already formatted.
    pub date: Option<&'a str>,
    /// The commit of the tree that was read.
    pub commit: Option<&'a str>,
    /// The command line.
    pub command: &'a str,
    /// The prefix of links to the audited files. Defaults to the path or repository that the
    /// manifest gives.
    pub source_base: Option<&'a str>,
}

/// A section of a report.
pub(crate) struct Part {
    pub(crate) kind: PartKind,
    pub(crate) text: String,
}

/// The kinds of sections, the most important first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum PartKind {
    Frame,
    Claim,
    Folded,
}

/// Renders the audit as Markdown, with the code of each claim.
#[must_use]
pub fn page_markdown(page: &AuditPage<'_>) -> String {
    let text: String = parts(page).into_iter().map(|part| part.text).collect();
    text.trim_end().to_owned() + "\n"
}

/// Renders the audit without its folded details, for a terminal.
#[must_use]
pub fn page_brief(page: &AuditPage<'_>) -> String {
    let mut unlinked = *page;
    unlinked.report.provenance.source_base = None;
    let shown = parts(&unlinked)
        .into_iter()
        .filter(|part| part.kind != PartKind::Folded);
    String::from_iter(shown.map(|part| part.text)) + "`--format markdown` prints all evidence.\n"
}

/// Renders the sections of a report. Each ends with an empty line.
pub(crate) fn parts(page: &AuditPage<'_>) -> Vec<Part> {
    let (audit, provenance) = (page.report.audit, page.report.provenance);
    let links = Links::of(&page.report);
    let about = audit.preface.about.iter().flat_map(|own| own.split("\n\n"));
    let about: String = about.map(|own| format!("\n{}\n", one_line(own))).collect();
    let mut opening = opening(&links, page) + &about;
    summary::push_table(&mut opening, audit);
    let limits = footer::standing_limits(audit);

    let n_shared = n_words(&opening) - n_words(&about) + n_words(&limits) + n_words(FOLDS[1]);
    let n_shared = n_shared.div_ceil(audit.claims.len().max(1)) + n_words(FOLDS[0]);
    let mut parts = vec![(PartKind::Frame, opening)];
    let no_code = Listing::default();
    for (idx, result) in audit.claims.iter().enumerate() {
        let section = Section {
            position: idx + 1,
            result,
            listing: page.listings.get(idx).unwrap_or(&no_code),
            links: &links,
        };
        let brief = brief(section, N_WORDS_MAX.saturating_sub(n_shared));
        let details = claim::details(&links, result, &brief);
        parts.push((PartKind::Claim, brief));
        parts.push((PartKind::Folded, folded(FOLDS[0], &details)));
    }

    let mut text = String::new();
    text.extend(page.fix.map(summary::all_pieces));
    extent::push_extent(&mut text, audit);
    footer::push_methodology(&mut text, audit);
    footer::push_not_analysed(&mut text, audit);
    push_provenance(&mut text, audit, provenance);
    footer::push_reproduction(&mut text, audit, provenance);
    parts.push((PartKind::Frame, limits));
    parts.push((PartKind::Folded, folded(FOLDS[1], &text)));

    let part = |(kind, text): (_, String)| Part {
        kind,
        text: text.trim_matches('\n').to_owned() + "\n\n",
    };
    parts.into_iter().map(part).collect()
}

fn opening(links: &Links, page: &AuditPage<'_>) -> String {
    let (audit, provenance) = (page.report.audit, page.report.provenance);
    let mut text = match audit.preface.title.as_deref().map(one_line) {
        Some(title) => format!("# Audit: {title}"),
        None => format!("# Audit of {}", code(&audit.target.name)),
    };
    // A bug that is back matters more than a gap.
    let is_refuted = audit
        .claims
        .iter()
        .any(|own| own.verdict == Verdict::Refuted);
    let partial = page.fix.filter(|fix| !fix.is_whole && !is_refuted);
    text.extend(partial.map(|fix| format!(": {}", one_line(&headline(fix)))));
    text += "\n\n";
    let status = match page.fix.and_then(|fix| fix.new_warnings.first()) {
        Some(first) => format!(
            "**NEW WARNINGS**, the first at {}. The claims alone are {}",
            one_line(first),
            summary::status(audit)
        ),
        None => summary::status(audit),
    };
    let header = [
        ("Status", status),
        ("Date", provenance.date.unwrap_or("not stated").to_owned()),
        ("Commit", commit(audit, provenance)),
    ];
    push_fields(&mut text, header);
    summary::push_meanings(&mut text, links, audit);
    text.extend(page.fix.map(summary::pieces));
    text
}

fn folded(start: &str, text: &str) -> String {
    format!("{start}\n{}\n\n{}", text.trim_matches('\n'), FOLDS[2])
}

fn push_provenance(text: &mut String, audit: &Audit, provenance: Provenance<'_>) {
    text.push_str("\n### Provenance\n\n");
    let (manifest, digest) = (code(&audit.manifest_file), code(&audit.config_digest));
    let reading = &audit.reading;
    let fields = [
        ("Task", task(audit)),
        ("Target", target(&audit.target)),
        ("Source read", format!("SHA-256 {}", code(&reading.digest))),
        (
            "Builds",
            listed(
                (1..)
                    .zip(&reading.builds)
                    .map(|(number, build)| format!("({number}) {build}")),
            ),
        ),
        (
            "The project's descriptions of library locks",
            listed(reading.models.iter().cloned()),
        ),
        (
            "Path dependencies not read",
            listed(
                reading
                    .unread_dependencies
                    .iter()
                    .map(|name| format!("`{name}`")),
            ),
        ),
        ("Manifest", format!("{manifest}, SHA-256 {digest}")),
        (
            "Tool",
            format!(
                "cargo-interlock {}, report schema {SCHEMA}",
                audit.tool_version
            ),
        ),
        ("Command", code(provenance.command)),
    ];
    push_fields(text, fields);
    push_fields(text, audit.environment.iter().flat_map(environment));
}

fn environment(own: &Environment) -> [(&'static str, String); 4] {
    let (rustc, machine, started) = (&own.rustc, &own.machine, &own.started);
    let folders = own.folders.iter().map(|folder| format!("`{folder}/`"));
    let variables = own.variables.iter();
    [
        ("Executed with", one_line(&format!("{rustc}, on {machine}"))),
        (
            "Executed source",
            format!(
                "{} in {}; the JSON report has their digests",
                counted(own.files.len(), "file"),
                listed(folders)
            ),
        ),
        (
            "Environment",
            listed(variables.map(|(name, value)| format!("`{name}={value}`"))),
        ),
        (
            "Run",
            one_line(&format!(
                "{} s from {started}, including builds",
                own.duration_s
            )),
        ),
    ]
}

fn push_fields(text: &mut String, fields: impl IntoIterator<Item = (&'static str, String)>) {
    for (name, value) in fields {
        text.push_str(&format!("- **{name}**: {value}\n"));
    }
}

fn commit(audit: &Audit, provenance: Provenance<'_>) -> String {
    let differences = audit
        .reading
        .differences
        .iter()
        .map(|difference| format!("; **{}**", one_line(difference)));
    [provenance.commit.map_or("not stated".to_owned(), code)]
        .into_iter()
        .chain(differences)
        .collect()
}

fn listed(items: impl Iterator<Item = String>) -> String {
    let items: Vec<String> = items.map(|item| one_line(&item)).collect();
    if items.is_empty() {
        "none".to_owned()
    } else {
        items.join("; ")
    }
}

fn task(audit: &Audit) -> String {
    let claims = counted(audit.claims.len(), "claim");
    match audit.control_mode {
        ControlMode::Run => {
            format!("check {claims}, and put each bug back to see the checks fail")
        }
        ControlMode::Skip => format!("check {claims}, without putting the bugs back"),
    }
}

fn target(info: &TargetInfo) -> String {
    let source = match &info.target.source {
        TargetSource::Path(path) => code(path),
        TargetSource::Commit { repository, commit } => {
            format!("{} at {}", code(repository), code(commit))
        }
    };
    let features: Vec<String> = info
        .target
        .features
        .iter()
        .map(|feature| code(feature))
        .collect();
    if features.is_empty() {
        source
    } else {
        format!("{source}, features {}", features.join(", "))
    }
}

/// Formats prose on one line, so that a line break in the manifest cannot start a list or a
/// heading.
fn one_line(text: &str) -> String {
    prose(&text.split_whitespace().collect::<Vec<_>>().join(" "))
}

#[cfg(test)]
mod tests {
    use interlock_source::Coverage;

    use super::*;
    use crate::internal::AuditReport;
    use crate::{audit_markdown, sample};

    const PROVENANCE: Provenance<'static> = Provenance {
        date: Some("2026-01-02"),
        commit: Some("d653cb4"),
        command: "cargo interlock audit audits/mycrate",
        source_base: None,
    };

    fn with_code(audit: &Audit, listings: &[Listing]) -> String {
        let report = AuditReport {
            repository: Some("https://example.org/o/r.git"),
            ..sample::audit::report(audit)
        };
        page_markdown(&AuditPage {
            report,
            listings,
            fix: None,
        })
    }

    #[test]
    fn a_claim_has_at_most_400_words_however_long_its_texts() {
        let long = "many words ".repeat(300);
        let mut listing = sample::audit::listing();
        for lines in [&mut listing.before, &mut listing.after] {
            let mut more = lines[1].clone();
            more.text.clone_from(&long);
            lines.resize(16, more);
        }

        for mut result in sample::audit::audit().claims {
            let claim = &mut result.claim;
            claim.title = long.clone() + "title";
            claim.root_cause = Some(format!("{long}\n") + &format!("a.rs:1: {long}\n").repeat(30));
            claim.symptom = Some(long.clone() + "symptom");
            claim.fix = Some(long.clone() + "fix");
            claim.limits = Some(long.clone() + "limits");
            for found in &mut result.checks[0].outcome.evidence {
                found.message.clone_from(&long);
            }
            let audit = Audit {
                claims: vec![result],
                ..sample::audit::audit()
            };

            let text = with_code(&audit, std::slice::from_ref(&listing));
            let pieces = text.split(FOLDS[2]);
            let shown: String = pieces
                .filter_map(|own| own.split("</summary>").next())
                .collect();
            assert!(n_words(&shown) <= 400, "{}: {shown}", n_words(&shown));
            assert!(shown.contains("node.apply_conf_change"), "{shown}");
            for end in ["title", "symptom", "fix", "limits"] {
                assert!(text.contains(&(long.clone() + end)), "{end} is lost");
            }
        }
    }

    #[test]
    fn an_audit_reads_like_this() {
        let text = with_code(&sample::audit::audit(), &[sample::audit::listing()]);
        sample::check_document(&text, include_str!("../expected/audit.md"));
    }

    #[track_caller]
    fn check_says(audit: &Audit, provenance: Provenance<'_>, expected: &[&str]) {
        let text = audit_markdown(&audit.clone().into(), provenance);
        let missing: Vec<_> = expected
            .iter()
            .filter(|line| !text.lines().any(|other| other == **line))
            .collect();
        assert!(missing.is_empty(), "{missing:?} is not in:\n{text}");
    }

    #[test]
    fn what_is_not_known_of_the_run_is_not_stated() {
        let expected = ["- **Date**: not stated", "- **Commit**: not stated"];
        check_says(
            &sample::audit::audit(),
            Provenance {
                date: None,
                commit: None,
                ..PROVENANCE
            },
            &expected,
        );
    }

    #[test]
    fn an_audit_without_controls_says_so() {
        let audit = Audit {
            control_mode: ControlMode::Skip,
            ..sample::audit::audit()
        };
        let expected = [
            "- **Task**: check 6 claims, without putting the bugs back",
            "No bug was put back (`--no-controls`), so a claim that needs this cannot be VERIFIED.",
            "3. **Controls**: not run in this audit.",
        ];
        check_says(&audit, PROVENANCE, &expected);
    }

    #[test]
    fn an_audit_of_nothing_says_so() {
        let audit = Audit {
            claims: Vec::new(),
            coverage: Coverage::default(),
            ..sample::audit::audit()
        };
        let expected = [
            "- **Status**: **NOT RUN** (0 claims)",
            "No function of the workspace was read, so this audit says nothing about it.",
        ];
        check_says(&audit, PROVENANCE, &expected);
    }
}
