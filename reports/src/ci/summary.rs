//! Renders a CI job for people: its verdict, its failures, its verified fixes, and a line for each part.

use super::job::{CiJob, Entry};
use super::part::ItemKind;
use crate::audit::html::{document, html};
use crate::audit::markdown::FOLDS;
use crate::text::markdown::{code, prose};
use crate::text::plural::counted;
use crate::text::visible::visible_line;

/// The number of failures, and of verdicts, that the first screen names.
const N_FAILURES_MAX: usize = 6;
const N_VERDICTS_MAX: usize = 3;
/// The length at which their sentences are cut.
const N_TITLE_CHARS_MAX: usize = 300;

/// The size of a step's summary above which GitHub drops all of it, less room for the last line.
const N_BYTES_MAX: usize = 1024 * 1024 - 1024;

/// Renders the first screen as plain text. The parts have printed their details by then.
#[must_use]
pub fn ci_text(job: &CiJob) -> String {
    let mut lines = Vec::from_iter(
        first_lines(job)
            .into_iter()
            .map(|(word, text)| format!("{word}: {text}")),
    );
    lines.push(format!("\nci result: {}", job.verdict()));
    String::from_iter(
        lines
            .join("\n")
            .lines()
            .map(|line| visible_line(line) + "\n"),
    )
}

/// Renders the job as Markdown, within the limit of GitHub's summary of a step.
#[must_use]
pub fn ci_markdown(job: &CiJob) -> String {
    within(job, N_BYTES_MAX)
}

/// Renders the job as one self-contained page, with all details.
#[must_use]
pub fn ci_html(job: &CiJob) -> String {
    let body = format!("<article>\n{}</article>\n", html(&within(job, usize::MAX)));
    document(&format!("{}: {}", job.workspace, job.verdict()), &body)
}

fn within(job: &CiJob, n_bytes_max: usize) -> String {
    let (workspace, verdict) = (code(&job.workspace), job.verdict());
    let mut text = format!("# cargo interlock on {workspace}: {verdict}\n\n");
    for (word, line) in first_lines(job) {
        text += &format!("- **{word}**: {}\n", prose(&line));
    }

    let mut entries = job.entries();
    entries.retain(|it| it.kind < ItemKind::Notice);
    let remarks = job.parts.iter().filter(|it| !it.part.remarks.is_empty());
    let remarks = remarks.map(|it| format!("\n## {}\n\n{}", it.name, it.part.remarks));
    let (failures, others): (Vec<Entry<'_>>, Vec<Entry<'_>>) = entries
        .into_iter()
        .partition(|it| it.kind <= ItemKind::Undecided);
    let sections = failures.into_iter().map(section).chain(remarks);

    let mut n_left_out = 0;
    for section in sections.chain(others.into_iter().map(section)) {
        match text.len() + section.len() <= n_bytes_max {
            true => text += &section,
            false => n_left_out += 1,
        }
    }
    if n_left_out > 0 {
        let sections = counted(n_left_out, "section");
        text += &format!("\n**{sections} did not fit. `--format html=PATH` writes all.**\n");
    }
    text
}

/// Returns the lines of the first screen, each with the word that leads it.
fn first_lines(job: &CiJob) -> Vec<(String, String)> {
    let entries = job.entries();
    let failures = entries.iter().filter(|it| it.kind <= ItemKind::Undecided);
    let verdicts = entries.iter().filter(|it| it.is_verdict());
    let mut lines = Vec::new();
    for (such, n_max) in [
        (Vec::from_iter(failures), N_FAILURES_MAX),
        (Vec::from_iter(verdicts), N_VERDICTS_MAX),
    ] {
        for entry in such.iter().take(n_max) {
            lines.push((entry.word().to_owned(), sentence(**entry)));
        }
        if let Some(next) = such.get(n_max) {
            lines.push((
                next.word().to_owned(),
                format!("and {} more", such.len() - n_max),
            ));
        }
    }
    lines.extend(job.parts.iter().map(|it| (it.name.to_owned(), it.line())));
    lines
}

fn sentence(entry: Entry<'_>) -> String {
    let mut text = String::from_iter(entry.item.title.chars().take(N_TITLE_CHARS_MAX));
    text.extend((text.len() < entry.item.title.len()).then_some('…'));
    match &entry.item.place {
        Some((file, line)) => format!("{text} ({}, `{file}:{line}`)", entry.part),
        None => format!("{text} ({})", entry.part),
    }
}

fn section(entry: Entry<'_>) -> String {
    let heading = format!("\n## {}: {}\n\n", entry.word(), prose(&sentence(entry)));
    let details = entry.item.markdown.trim_matches('\n');
    // An audit is a document of its own.
    let [.., start, end] = FOLDS;
    match entry.kind <= ItemKind::Undecided && entry.item.rule != "audit" {
        true => format!("{heading}{details}\n"),
        false => format!("{heading}{start}\n{details}\n\n{end}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ci::job::{CiResult, CiStatus};
    use crate::ci::part::{CiPart, Item};

    fn result(name: &'static str, status: CiStatus, kind: ItemKind, n_items: usize) -> CiResult {
        let item = |number| Item {
            kind,
            rule: "rule".to_owned(),
            id: format!("{name} {number}"),
            title: format!("<b>{name} {number}"),
            place: None,
            text: String::new(),
            markdown: "details ".repeat(100),
        };
        let part = CiPart {
            items: (0..n_items).map(item).collect(),
            ..CiPart::of_line("a line")
        };
        CiResult { name, status, part }
    }

    fn job(parts: Vec<CiResult>) -> CiJob {
        let workspace = "shop".to_owned();
        CiJob { workspace, parts }
    }

    #[test]
    fn many_failures_hide_neither_another_part_nor_the_verdict_on_the_fix() {
        let job = job(vec![
            result("check", CiStatus::Failed, ItemKind::Failed, 50),
            result("audits", CiStatus::Failed, ItemKind::Failed, 1),
            result("fix", CiStatus::Informs, ItemKind::Verified, 1),
        ]);
        let text = within(&job, 5_000);
        let first = Vec::from_iter(text.lines().take(15)).join("\n");
        for expected in [
            "FAILED in check, audits\n",
            "&lt;b>audits 0",
            "and 45 more",
            "**VERIFIED**",
        ] {
            assert!(first.contains(expected), "{expected} in {first}");
        }
        assert!(text.len() < 5_100 && text.contains("did not fit"), "{text}");
        let page = ci_html(&job);
        assert!(page.contains("check 49") && !page.contains("<b>"), "{page}");
    }

    #[test]
    fn the_details_of_a_failure_come_before_the_review() {
        let mut review = result("review", CiStatus::Informs, ItemKind::Notice, 0);
        review.part.remarks = "- a remark\n".to_owned();
        let explore = result("explore", CiStatus::Failed, ItemKind::Failed, 1);
        let text = ci_markdown(&job(vec![review, explore]));
        let (before, _) = text.split_once("a remark").unwrap();
        assert!(before.contains("details"), "{text}");
    }

    #[test]
    fn an_ok_names_what_was_not_run_and_what_only_warns() {
        let job = job(vec![
            result("explore", CiStatus::NotRun, ItemKind::Failed, 0),
            result("fix", CiStatus::Informs, ItemKind::Failed, 1),
        ]);
        let text = ci_text(&job);
        assert!(text.starts_with("warning: <b>fix 0"), "{text}");
        assert!(
            text.ends_with("ci result: ok (not run: explore; 1 warning)\n"),
            "{text}"
        );
    }
}
