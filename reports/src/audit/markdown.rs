//! Renders an audit as Markdown: a title that names the bugs, a summary, a table, a section for each
//! bug, and a conclusion. All other evidence is folded away, or left to the JSON report.
//!
//! | part of a section | taken from |
//! | --- | --- |
//! | heading | `bug_kind` and `bug`; or else the story of a drafted test; or else `title` |
//! | Effect | `effect`, the failure of a test without the fix, and `symptom` |
//! | Cause | `root_cause`, whose lines of the form `file.rs:LINE: text` become steps; or else a control's counterexample, or the story of a run |
//! | old lines | `[[claim.old_code]]`; or else the first `commit` or `patch` control that was noticed, or else the first such `edit` or `undo` |
//! | Fix | `fix`, and today's lines |
//! | Evidence | the checks and controls |
//! | Open points, Not shown | the calls that were not followed, and `limits` |

mod bug;
mod changes;
mod claim;
mod control;
mod evidence;
mod execution;
mod footer;
mod leads;
mod link;
mod listing;
mod steps;
mod summary;
mod witness;
mod words;

use interlock_claims::internal::{Audit, Listing};
use interlock_claims::{ControlMode, Environment, Method, TargetInfo, TargetSource};

use crate::audit::report::AuditPage;
use crate::text::markdown::{code, prose};
use crate::text::plural::counted;
use bug::Section;
use link::Links;

/// The version of the document's layout. It is incremented when a field is moved or removed.
const SCHEMA: u32 = 4;

/// The line that opens each kind of [`Fold`], the one that opens a whole report in a job's summary, and the one that closes any. They are the only HTML in
/// a report.
pub(crate) const FOLDS: [&str; 5] = [
    "<details><summary>All evidence</summary>\n",
    "<details><summary>Show the rows</summary>\n",
    "<details><summary>Blind spots and provenance</summary>\n",
    "<details><summary>The full report</summary>\n",
    "</details>\n",
];

/// The kinds of details that a reader can open.
#[derive(Clone, Copy)]
enum Fold {
    Evidence,
    Rows,
    Provenance,
}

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

impl Part {
    fn new(kind: PartKind, text: &str) -> Part {
        Part {
            kind,
            text: text.trim_matches('\n').to_owned() + "\n\n",
        }
    }
}

impl Fold {
    fn around(self, text: &str) -> Part {
        let (start, [.., end]) = (FOLDS[self as usize], FOLDS);
        Part::new(
            PartKind::Folded,
            &format!("{start}\n{}\n\n{end}", text.trim_matches('\n')),
        )
    }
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

/// Returns the result that the title of an audit gives, as unescaped text.
pub(crate) fn page_outcome(page: &AuditPage<'_>) -> String {
    let (links, no_code) = (Links::of(&page.report), Listing::default());
    summary::outcome(page, &sections(page, &links, &no_code))
}

fn sections<'a>(
    page: &'a AuditPage<'a>,
    links: &'a Links,
    no_code: &'a Listing,
) -> Vec<Section<'a>> {
    let claims = page.report.audit.claims.iter().enumerate();
    Vec::from_iter(claims.map(|(idx, result)| Section {
        page,
        position: idx + 1,
        result,
        listing: page.listings.get(idx).unwrap_or(no_code),
        links,
    }))
}

/// Renders the sections of a report. Each ends with an empty line.
pub(crate) fn parts(page: &AuditPage<'_>) -> Vec<Part> {
    let (audit, provenance) = (page.report.audit, page.report.provenance);
    let (links, no_code) = (Links::of(&page.report), Listing::default());
    let sections = sections(page, &links, &no_code);

    let opening = summary::title(page, &sections) + &summary::summary(page, &links, &sections);
    let mut parts = vec![Part::new(PartKind::Frame, &opening)];
    for section in &sections {
        if page.fix.is_some() && bug::is_untried(section.result) {
            continue;
        }
        parts.push(Part::new(PartKind::Claim, &section.render()));
        if section.result.claim.methods != [Method::Watches] {
            parts.push(Fold::Evidence.around(&claim::details(&links, section.result)));
        }
    }
    if let Some(fix) = page.fix {
        let mut tables = [
            changes::new_warnings(&links, fix),
            changes::edits(&links, page, fix),
        ];
        if sections.is_empty() {
            tables.reverse();
        }
        parts.extend(tables.into_iter().flatten());
    }

    let mut end = footer::authors_limits(audit);
    if !sections.is_empty() {
        end += &summary::conclusion(page, &sections);
    }
    end += &format!("\n{}\n", dateline(audit, provenance));
    parts.push(Part::new(PartKind::Frame, &end));

    let mut text = String::new();
    footer::push_not_analysed(&mut text, audit);
    push_provenance(&mut text, audit, provenance);
    parts.push(Fold::Provenance.around(&text));
    parts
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
    let folders = own.folders.iter().map(|folder| match folder.as_str() {
        "" => "the workspace's root".to_owned(),
        _ => format!("`{folder}/`"),
    });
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

/// Says when the audit ran, and on which code.
fn dateline(audit: &Audit, provenance: Provenance<'_>) -> String {
    let mut text = format!("Checked by cargo-interlock {}", audit.tool_version);
    text.extend(provenance.date.map(|date| format!(" on {date}")));
    text.extend(
        provenance
            .commit
            .map(|id| format!(", at commit {}", code(id))),
    );
    for difference in &audit.reading.differences {
        text += &format!("; **{}**", one_line(difference));
    }
    text + "."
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
    fn an_audit_reads_like_this() {
        let text = with_code(&sample::audit::audit(), &[sample::audit::listing()]);
        sample::check_document(&text, include_str!("../expected/audit.md"));
    }

    #[track_caller]
    fn check_says(audit: &Audit, provenance: Provenance<'_>, expected: &[&str]) {
        let text = audit_markdown(&audit.clone().into(), provenance);
        let missing: Vec<_> = expected
            .iter()
            .filter(|line| !text.contains(**line))
            .collect();
        assert!(missing.is_empty(), "{missing:?} is not in:\n{text}");
    }

    #[test]
    fn what_is_not_known_of_the_run_is_not_stated() {
        let expected = [&*format!(
            "\nChecked by cargo-interlock {}.\n",
            sample::audit::audit().tool_version
        )];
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
            "No bug was put back (`--no-controls`).",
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
            ": nothing is claimed\n",
            "No function of the workspace was read, so this audit says nothing about it.",
        ];
        check_says(&audit, PROVENANCE, &expected);
    }
}
