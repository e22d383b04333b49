//! The page's list of findings. Each finding shows the steps of its parties side by side.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use interlock_lints::internal::{Finding, Report, Step};
use interlock_lints::{Certainty, FindingWitness, FindingWitnesses};

use super::code::{Excerpts, name, prose};
use super::{N_ENTRIES_MAX, left_out, witness};
use crate::findings::explanation::{Part, further, parts};
use crate::graph::drawing::diagram::Diagram;
use crate::graph::drawing::markup::escaped;
use crate::text::plural::counted;

/// The size of the markup, in bytes, after which no further finding is listed.
const N_BYTES_MAX: usize = 4_000_000;

/// The list of findings.
pub(super) struct Listed<'a> {
    pub(super) markup: String,
    /// All findings, most severe first, and then the suppressed ones.
    pub(super) findings: Vec<Entry<'a>>,
}

/// A finding and its place on the page.
pub(super) struct Entry<'a> {
    pub(super) finding: &'a Finding,
    /// The id of the element that shows the finding, unless it was left out.
    pub(super) id: Option<String>,
    pub(super) is_suppressed: bool,
}

impl<'a> Listed<'a> {
    /// Lists the report's findings, and then its suppressed findings.
    pub(super) fn new(
        report: &'a Report,
        witnesses: &FindingWitnesses,
        diagram: &Diagram<'_>,
        excerpts: &Excerpts<'_>,
    ) -> Listed<'a> {
        let entry = |finding| Entry {
            finding,
            id: None,
            is_suppressed: false,
        };
        let mut findings: Vec<_> = report.findings.iter().map(entry).collect();
        findings.sort_by_key(|entry| Reverse(entry.finding.level));
        let class = |lock: &usize| (diagram.graph.nodes[*lock].class.to_string(), *lock);
        let drawn: BTreeMap<String, usize> = diagram.locks.iter().map(class).collect();

        let mut markup = introduction(report, witnesses);
        let mut n_listed = 0;
        for Entry { finding, id, .. } in &mut findings {
            if markup.len() > N_BYTES_MAX {
                break;
            }
            n_listed += 1;
            let id = id.insert(format!("finding-{n_listed}"));
            let open = if n_listed == 1 { " open" } else { "" };
            let witness = witnesses.get(&finding.fingerprint);
            markup += &format!(
                "<details class=\"finding\" id=\"{id}\" data-level=\"{}\"{open}>\n{}\
                 <div class=\"body\">\n{}{}{}</div>\n</details>\n",
                finding.level,
                summary(finding, witness, excerpts),
                parties(finding, excerpts),
                facts(finding, &drawn, excerpts),
                witness.map_or_else(String::new, |it| witness::markup(it, excerpts)),
            );
        }
        markup += &left_out(findings.len() - n_listed, "more finding");
        markup += &suppressed(&report.suppressed, excerpts);
        for (at, (finding, _)) in report.suppressed.iter().enumerate() {
            findings.push(Entry {
                finding,
                id: (at < N_ENTRIES_MAX).then(|| "suppressed".to_owned()),
                is_suppressed: true,
            });
        }
        Listed { markup, findings }
    }
}

fn introduction(report: &Report, witnesses: &FindingWitnesses) -> String {
    if report.findings.is_empty() {
        let result = match report.coverage.n_bodies {
            0 => "Nothing was analysed",
            _ => "No findings to show",
        };
        return format!(
            "<p class=\"empty\">{result}. <a href=\"#coverage\">Coverage</a> says which code \
             was read.</p>\n"
        );
    }
    let mut markup = include_str!("findings_tools.html").to_owned();
    if witnesses.is_empty() && !report.are_witnesses_searched {
        markup += "<p class=\"remark\">To see step by step how the threads of a deadlock get stuck, write \
         this page with <code>check --witness</code>.</p>\n";
    }
    markup
}

fn summary(finding: &Finding, witness: Option<&FindingWitness>, excerpts: &Excerpts<'_>) -> String {
    let has_steps = witness.is_some_and(|witness| !witness.steps.is_empty());
    format!(
        "<summary><span class=\"level {level}\">{level}</span> <span class=\"message\">{}</span> \
         <span class=\"meta\"><span>{}</span> <span>{}</span> <span>{}</span>{}</span></summary>\n",
        prose(&finding.title()),
        finding.lint.id,
        excerpts.location(finding.primary.span),
        finding.certainty.word(),
        if has_steps {
            " <span>has a witness</span>"
        } else {
            ""
        },
        level = finding.level,
    )
}

/// Returns one column of steps for each thread of the finding.
fn parties(finding: &Finding, excerpts: &Excerpts<'_>) -> String {
    let threads = finding.threads();
    if threads.is_empty() {
        return excerpts.figure(finding.primary.span, &finding.primary.item);
    }
    let shown = parts(finding).into_iter().flat_map(|part| match part {
        Part::Steps(steps) => steps,
        Part::Omitted(_) => Vec::new(),
    });
    let shown: Vec<(usize, &Step)> = shown.collect();
    let number = |step: &Step| {
        shown
            .iter()
            .find(|it| std::ptr::eq(it.1, step))
            .map(|it| it.0)
    };

    let mut markup = String::from("<div class=\"parties\">\n");
    for steps in &threads {
        markup += "<div>";
        if threads.len() > 1 {
            markup += &format!("<h3><code>{}</code></h3>", name(&steps[0].place.item));
        }
        markup += "<ol class=\"steps\">\n";
        for run in steps.chunk_by(|a, b| number(a).is_none() && number(b).is_none()) {
            let place = &run[0].place;
            let message = &run[0].message();
            markup += &match number(run[0]) {
                Some(number) => {
                    let step = excerpts.step(&prose(message), place.span, &place.item);
                    format!("<li value=\"{number}\">{step}</li>\n")
                }
                None => format!(
                    "<li class=\"gap\">{}</li>\n",
                    counted(run.len(), "more step")
                ),
            };
        }
        markup += "</ol></div>\n";
    }
    markup + "</div>\n"
}

/// Returns the finding's help, assumption, further places and locks. A lock in `drawn` links to
/// the graph.
fn facts(finding: &Finding, drawn: &BTreeMap<String, usize>, excerpts: &Excerpts<'_>) -> String {
    let assumption = match &finding.certainty {
        Certainty::Assumed(assumption) => Some(prose(assumption)),
        Certainty::Proven | Certainty::Derived => None,
    };
    let locks = finding.locks.iter().map(|lock| match drawn.get(lock) {
        Some(lock_idx) => format!(
            "<a href=\"#lock-{lock_idx}\"><code>{}</code></a>",
            name(lock)
        ),
        None => format!("<code>{}</code>", name(lock)),
    });
    let locks = locks.collect::<Vec<_>>().join(", ");

    let facts = [
        ("help", finding.help.text().as_deref().map(prose)),
        ("assumed", assumption),
        (
            "also at",
            further(finding, excerpts.files).map(|it| escaped(&it)),
        ),
        ("locks", (!locks.is_empty()).then_some(locks)),
    ];
    let rows = facts
        .into_iter()
        .filter_map(|(topic, fact)| Some(format!("<dt>{topic}</dt><dd>{}</dd>\n", fact?)));
    format!("<dl class=\"facts\">\n{}</dl>\n", rows.collect::<String>())
}

fn suppressed(suppressed: &[(Finding, String)], excerpts: &Excerpts<'_>) -> String {
    if suppressed.is_empty() {
        return String::new();
    }
    let mut markup = format!(
        "<details id=\"suppressed\"><summary>{}</summary>\n<ul>\n",
        counted(suppressed.len(), "suppressed finding")
    );
    for (finding, reason) in suppressed.iter().take(N_ENTRIES_MAX) {
        markup += &format!(
            "<li><p>{}</p><p class=\"meta\"><span>{}</span> <span>{}</span></p>\
             <p class=\"remark\">Reason: {}</p></li>\n",
            prose(&finding.title()),
            finding.lint.id,
            excerpts.location(finding.primary.span),
            prose(reason)
        );
    }
    let n_missing = suppressed.len().saturating_sub(N_ENTRIES_MAX);
    markup + "</ul>\n" + &left_out(n_missing, "more finding") + "</details>\n"
}
