//! Tests, models and proofs as a page: the story of each failure, with its columns beside the source.

use interlock_lints::internal::Finding;
use interlock_model_runner::internal::story::Story;
use interlock_model_runner::internal::{ModelReport, ModelRun};
use interlock_source::{LineCol, TextRange};

use super::code::{listing, with_code};
use super::{Section, document};
use crate::Heading;
use crate::explain::proof::{ProofReport, proof_text, proven, title};
use crate::explore::report::ExploreReport;
use crate::explore::words as explored;
use crate::findings::explanation::short;
use crate::graph::drawing::markup::escaped;
use crate::model::failure::{headline, helpful_remarks, output_lines, table_lines};
use crate::model::result::model_result;
use crate::model::words::{self as modelled, diagnosis_lines, lint_lines};
use crate::story::text::story_text;
use crate::story::words::{RenderedStory, Row};
use crate::text::place::Files;

/// A test or a model.
struct Entry<'a> {
    run: &'a ModelRun,
    verdict: String,
    needs_attention: bool,
    replay: Option<String>,
}

/// Renders the results of `test --explore` as a page that needs no other file.
#[must_use]
pub fn explore_html(report: &ExploreReport, version: &str) -> String {
    let entries = Vec::from_iter(report.tests.iter().map(|test| Entry {
        run: &test.result.run,
        verdict: explored::verdict(test),
        needs_attention: test.needs_attention(),
        replay: test.replay.clone(),
    }));
    let heading = Heading {
        workspace: &report.workspace,
        version,
    };
    let mut notes = explored::notes(report);
    notes.extend(explored::order_help(report));
    notes.extend(crate::explore::faults::note_paragraphs(report));
    document(
        heading,
        &explored::summary(report),
        &sections(&entries, &notes),
    )
}

/// Renders the results of models in the same way.
#[must_use]
pub fn model_html(report: &ModelReport, heading: Heading<'_>) -> String {
    let entries = Vec::from_iter(report.runs.iter().map(|run| Entry {
        run,
        verdict: model_result(run),
        needs_attention: run.needs_attention() || (run.failure.is_some() && report.runs.len() == 1),
        replay: run.replay_command(),
    }));
    let mut notes = report.notes.clone();
    notes.extend(
        report
            .problems
            .iter()
            .map(|it| format!("incomplete run: {it}")),
    );
    document(
        heading,
        &modelled::summary(report),
        &sections(&entries, &notes),
    )
}

/// Renders an attempt to prove a finding in the same way.
#[must_use]
pub fn proof_html(
    report: &ProofReport,
    finding: &Finding,
    heading: Heading<'_>,
    files: &dyn Files,
) -> String {
    let summary = (report.proof.as_ref()).map_or("not proven".to_owned(), |(name, _)| proven(name));
    let hang = report.story.as_ref().filter(|_| report.proof.is_some());
    let lines = match hang {
        Some(_) => [
            vec![short(&finding.title()), String::new()],
            report.statements.clone(),
        ]
        .concat(),
        None => vec![proof_text(report, finding, files)],
    };
    let section = Section {
        id: "failures",
        title: "Finding",
        content: format!(
            "<article class=\"failure\">\n<h3><code>{}</code></h3>\n{}{}</article>\n",
            escaped(&title(finding, files)),
            preformatted(&lines),
            hang.map(story).unwrap_or_default()
        ),
    };
    document(heading, &summary, &[section])
}

fn sections(entries: &[Entry<'_>], notes: &[String]) -> Vec<Section> {
    let mut open = Vec::from_iter(entries.iter().filter(|entry| entry.needs_attention));
    open.sort_by_key(|entry| entry.run.failure.is_none());
    let mut all = String::from("<dl class=\"facts results\">\n");
    for entry in entries {
        let (name, verdict) = (escaped(&entry.run.full_name()), escaped(&entry.verdict));
        all += &format!("<dt><code>{name}</code></dt><dd>{verdict}</dd>\n");
    }
    let mut sections = Vec::from_iter((!open.is_empty()).then(|| Section {
        id: "failures",
        title: "Failures",
        content: open.into_iter().map(card).collect(),
    }));
    sections.push(Section {
        id: "tests",
        title: "All tests",
        content: all + "</dl>\n",
    });
    sections[0]
        .content
        .extend(notes.iter().map(|note| remark(note)));
    sections
}

fn card(entry: &Entry<'_>) -> String {
    let run = entry.run;
    let mut markup = format!(
        "<article class=\"failure\">\n<h3><code>{}</code> <span class=\"level deny\">{}</span></h3>\n",
        escaped(&run.full_name()),
        escaped(&entry.verdict)
    );
    let mut remarks = helpful_remarks(run);
    if let Some(failure) = &run.failure {
        markup += &preformatted(&[headline(failure)]);
        markup.extend(failure.story.as_ref().map(story));
        markup += &fold("The output", &output_lines(failure));
        let more = failure.long_story.as_ref().map(|it| vec![story_text(it)]);
        markup += &fold("More steps", &more.unwrap_or_else(|| table_lines(failure)));
        remarks.extend(lint_lines(failure));
    }
    markup += &fold("Details", &diagnosis_lines(&run.diagnosis));
    markup.extend(remarks.iter().map(|it| remark(it)));
    if let Some(command) = &entry.replay {
        markup += &format!(
            "<p class=\"remark\">To repeat it: <code class=\"command\">{}</code></p>\n",
            escaped(command)
        );
    }
    markup + "</article>\n"
}

fn story(story: &Story) -> String {
    let rendered = RenderedStory::of(story);
    let mut markup = String::new();
    for sentence in &rendered.sentences {
        markup += &format!("<p class=\"cause\">{}</p>\n", with_code(sentence));
    }
    let n_columns = rendered.columns.len();
    markup += "<div class=\"story\"><div class=\"columns\"><table>\n<thead><tr><td></td>";
    for name in &rendered.columns {
        markup += &format!("<th scope=\"col\">{}</th>", escaped(name));
    }
    markup += "</tr></thead>\n<tbody>\n";
    for (at, row) in rendered.rows.iter().enumerate() {
        let mark = row.mark.map(|mark| format!(" <b>{mark}</b>"));
        markup += &format!(
            "<tr data-step=\"{at}\" class=\"{}\"><th scope=\"row\">{}</th>{}<td class=\"step\">{} <small>{}</small>{}</td>{}</tr>\n",
            if row.mark.is_some() { "marked" } else { "" },
            row.number,
            "<td></td>".repeat(row.column),
            with_code(&row.text),
            escaped(&row.place),
            mark.unwrap_or_default(),
            "<td></td>".repeat(n_columns - 1 - row.column),
        );
    }
    markup += "</tbody></table>\n<p class=\"remark scripted\">Select a step to see its source.</p></div>\n";

    markup += "<div class=\"sources\" aria-live=\"polite\">\n";
    let others = (0..rendered.rows.len()).filter(|at| !rendered.excerpts.contains(at));
    for at in others.chain(rendered.excerpts.iter().copied()) {
        let state = if rendered.excerpts.contains(&at) {
            "class=\"kept\""
        } else {
            "hidden"
        };
        let source = source(&rendered.rows[at]);
        markup.extend(source.map(|it| format!("<div data-step=\"{at}\" {state}>{it}</div>\n")));
    }
    markup + "</div></div>\n"
}

fn source(row: &Row<'_>) -> Option<String> {
    let site = row.step.calls.first()?;
    let quote = site.quote.as_ref()?;
    let [start, end] = [quote.start, quote.end].map(|(line, column)| LineCol { line, column });
    let lines = (quote.first_line as usize..).zip(quote.lines.iter().map(String::as_str));
    let mut markup = format!(
        "<p>{}</p><figure><figcaption><span>{}:{}</span> <span>{}</span></figcaption><pre>{}</pre></figure>",
        with_code(&row.label),
        escaped(&site.file),
        site.line,
        escaped(&site.function),
        listing(lines, TextRange { start, end })
    );
    markup.extend(row.callers().iter().map(|caller| remark(caller)));
    Some(markup)
}

fn remark(text: &str) -> String {
    let lines = Vec::from_iter(text.lines().map(with_code));
    format!("<p class=\"remark\">{}</p>\n", lines.join("<br>"))
}

fn preformatted(lines: &[String]) -> String {
    let lines = Vec::from_iter(lines.join("\n").lines().map(escaped));
    format!("<pre>{}</pre>\n", lines.join("\n"))
}

fn fold(title: &str, lines: &[String]) -> String {
    if lines.is_empty() {
        return String::new();
    }
    format!(
        "<details><summary>{title}</summary>{}</details>\n",
        preformatted(lines)
    )
}
