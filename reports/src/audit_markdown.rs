//! Renders an audit as Markdown: a summary page, then each claim with its issue, implementation,
//! verification and status.

mod claim;
mod control;
mod evidence;
mod execution;
mod first_page;
mod footer;
mod link;
mod summary;
mod symbol;

use interlock_claims::{Audit, ClaimResult, ControlMode, Environment, TargetInfo, TargetSource};

use crate::coverage_text::counted;
use crate::markdown_text::{code, prose};
use link::Links;

/// The version of the document's layout. It is incremented when a field is moved or removed.
const SCHEMA: u32 = 2;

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

/// Renders the audit as Markdown.
#[must_use]
pub fn audit_markdown(audit: &Audit, provenance: Provenance<'_>) -> String {
    let (first, rest) = audit_pages(audit, provenance);
    first + &rest
}

/// Renders the summary page, and the rest of the report.
pub(crate) fn audit_pages(audit: &Audit, provenance: Provenance<'_>) -> (String, String) {
    let title = audit.preface.title.as_deref().map(one_line);
    let mut first = match title {
        Some(title) => format!("# Audit: {title}\n\n"),
        None => format!("# Audit of {}\n\n", code(&audit.target.name)),
    };
    let about = audit.preface.about.iter().flat_map(|own| own.split("\n\n"));
    first.extend(about.map(|own| format!("{}\n\n", paragraph(own))));
    let header = [
        ("Status", summary::status(audit)),
        ("Date", provenance.date.unwrap_or("not stated").to_owned()),
        ("Commit", commit(audit, provenance)),
    ];
    push_fields(&mut first, header);
    first_page::push_summary(&mut first, audit);

    let links = Links::of(&audit.target.target, provenance.source_base);
    let mut text = String::new();
    first_page::push_exclusions(&mut text, audit);
    for (position, result) in (1..).zip(&audit.claims) {
        claim::push_claim(&mut text, &links, position, result, provenance.command);
    }
    footer::push_methodology(&mut text, audit);
    summary::push_table(&mut text, &links, audit);
    summary::push_conclusion(&mut text, audit);
    footer::push_not_analysed(&mut text, audit);
    push_provenance(&mut text, audit, provenance);
    footer::push_reproduction(&mut text, audit, provenance);
    (first, text)
}

/// Renders the section of one claim, without links to the source.
pub(crate) fn claim_section(position: usize, result: &ClaimResult, command: &str) -> String {
    let mut text = String::new();
    claim::push_claim(&mut text, &Links::none(), position, result, command);
    text
}

/// Returns the fragment by which code hosts link to a heading with this text.
pub(crate) fn anchor(heading: &str) -> String {
    let words: Vec<&str> = heading.split_whitespace().collect();
    let mut anchor = words.join("-").to_lowercase();
    anchor.retain(|own| own.is_alphanumeric() || "-_".contains(own));
    anchor
}

fn push_provenance(text: &mut String, audit: &Audit, provenance: Provenance<'_>) {
    text.push_str("\n## Provenance\n\n");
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
            "Models of the target's own",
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
            format!("decide {claims}, and put each bug back to see the checks fail")
        }
        ControlMode::Skip => format!("decide {claims}, without controls"),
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

/// Formats prose as a paragraph of its own, whose first characters cannot start another kind of
/// block.
fn paragraph(text: &str) -> String {
    let mut line = one_line(text);
    let at = line.bytes().take_while(u8::is_ascii_digit).count();
    let marks: &[char] = if at == 0 {
        &['#', '>', '-', '+', '=', '~', '|']
    } else {
        &['.', ')']
    };
    if line[at..].starts_with(marks) {
        line.insert(at, '\\');
    }
    line
}

#[cfg(test)]
mod tests {
    use interlock_source::Coverage;

    use super::*;
    use crate::{sample, sample_audit};

    const PROVENANCE: Provenance<'static> = Provenance {
        date: Some("2026-01-02"),
        commit: Some("d653cb4"),
        command: "cargo interlock audit audits/mycrate",
        source_base: None,
    };

    #[test]
    fn an_audit_reads_like_this() {
        let text = audit_markdown(&sample_audit::audit(), PROVENANCE);
        sample::check_document(&text, include_str!("expected/audit.md"));
    }

    #[track_caller]
    fn check_says(audit: &Audit, provenance: Provenance<'_>, expected: &[&str]) {
        let text = audit_markdown(audit, provenance);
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
            &sample_audit::audit(),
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
            ..sample_audit::audit()
        };
        let expected = [
            "- **Task**: decide 5 claims, without controls",
            "The controls were not run: a claim that has or needs one cannot be VERIFIED.",
            "3. **Controls**: not run in this audit.",
        ];
        check_says(&audit, PROVENANCE, &expected);
    }

    #[test]
    fn an_audit_of_nothing_says_so() {
        let audit = Audit {
            claims: Vec::new(),
            coverage: Coverage::default(),
            ..sample_audit::audit()
        };
        let expected = [
            "- **Status**: NOT RUN (0 claims)",
            "No function body of the target was read, so this audit says nothing about it.",
        ];
        check_says(&audit, PROVENANCE, &expected);
    }
}
