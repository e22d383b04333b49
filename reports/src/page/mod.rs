//! Renders findings and the lock graph as one HTML page, which loads nothing else.
//!
//! The findings and the picture are plain markup, readable without scripts. The scripts in `page/`
//! add the tabs, the stepper and the exploration of the graph. They never parse text as markup.
//!
//! Each output is one file that loads nothing else. The page and the SVG follow the system's light
//! or dark theme. The page quotes your source, so share it as you would share the source.
//!
//! # Findings
//!
//! Findings are listed from the most severe level. Each shows its steps with their code, one column
//! per party, and then its help, assumption and locks. Suppressed findings follow, with their
//! reasons. A note above the list says if a baseline or `--since` hides findings. The *Coverage*
//! tab says which code was not analysed.
//!
//! With `--witness`, a finding also shows the interleaving that gets stuck. Step through it to see
//! each step's code and the locks that every task holds.
//!
//! Without JavaScript, the findings, the steps of witnesses, the picture and the coverage still
//! show.
//!
//! On the page, select a lock to see it between all its neighbours, including the implied ones.
//! Select an arrow to see its call chain with code. The search matches the full paths of the locks
//! that are drawn, and the menu shows all arrows, the solid ones or the cycles. Drag to pan; scroll
//! or pinch to zoom.
//!
//! # Keys
//!
//! | key | where | action |
//! | --- | --- | --- |
//! | `/` | findings, graph | search |
//! | Enter | search of the graph | select the first match, cycles first |
//! | ↑ ↓, Enter | list beside the graph | move, select |
//! | Esc | graph | undo the last selection |
//! | arrows, `+`, `-`, `0` | picture | pan, zoom, show everything |
//! | ← →, Home, End | witness | step |
//!
//! # Limits
//!
//! | output | limit |
//! | --- | --- |
//! | page, SVG | 400 locks, 2,000 arrows |
//! | Mermaid | 120 locks, 480 arrows, which keeps it within Mermaid's default limits |
//! | page | 4 MB of findings, 4 MB of call chains, the last 200 steps of a witness |
//! | page | 500 entries in the lists of cycles, suppressed findings and coverage |
//!
//! A larger graph is drawn from its shortest cycles, and then from the locks with the most edges.
//! Every output counts what it leaves out. `graph --focus LOCK` and `graph --from A --to B` draw
//! any part and count the rest. The formats `json` and `dot` are complete.

mod code;
mod findings;
mod graph_data;
mod graph_view;
mod order_findings;
pub(crate) mod story;
mod witness;

use base64::prelude::{BASE64_STANDARD, Engine};
use interlock_lints::FindingWitnesses;
use interlock_lints::internal::Report;
use interlock_lockgraph::LockGraph;
use sha2::{Digest, Sha256};

use self::code::{Excerpts, prose};
use crate::findings::coverage_text::{coverage_facts, verdict};
use crate::graph::drawing::diagram::Diagram;
use crate::graph::drawing::markup::escaped;
use crate::graph::drawing::svg;
use crate::text::plural::counted;
use crate::{Files, Heading};

/// The maximum number of entries in a list of suppressed findings, coverage notes or cycles.
const N_ENTRIES_MAX: usize = 500;

const STYLE: &str = concat!(
    include_str!("page.css"),
    include_str!("findings.css"),
    include_str!("graph.css"),
    include_str!("story.css"),
);

const SCRIPT: &str = concat!(
    include_str!("tabs.js"),
    include_str!("findings.js"),
    include_str!("stepper.js"),
    include_str!("viewport.js"),
    include_str!("picture.js"),
    include_str!("panel.js"),
    include_str!("graph.js"),
    include_str!("story.js"),
    include_str!("main.js"),
);

/// A part of the page, shown as a tab.
struct Section {
    id: &'static str,
    title: &'static str,
    content: String,
}

/// Renders the report and the graph as a page that needs no other file. `remarks` say which
/// findings were removed from the report.
#[must_use]
pub fn html(
    report: &Report,
    remarks: &[String],
    witnesses: &FindingWitnesses,
    graph: &LockGraph,
    heading: Heading<'_>,
    files: &dyn Files,
) -> String {
    let cycles = order_findings::cycles(graph, report);
    let diagram = Diagram::new(graph, &cycles, svg::LIMITS);
    let excerpts = Excerpts::new(files);
    let listed = findings::Listed::new(report, witnesses, &diagram, &excerpts);
    let remark = |remark: &String| format!("<p class=\"remark\">Note: {}</p>\n", prose(remark));
    let sections = [
        Section {
            id: "findings",
            title: "Findings",
            content: remarks.iter().map(remark).collect::<String>() + &listed.markup,
        },
        graph_section(graph_view::markup(
            &diagram,
            Some(&listed.findings),
            &excerpts,
        )),
        Section {
            id: "coverage",
            title: "Coverage",
            content: coverage(report),
        },
    ];
    document(heading, &verdict(report), &sections)
}

/// Renders `graph`, which is `whole` or a part of it, as a page that needs no other file.
#[must_use]
pub fn graph_html(
    graph: &LockGraph,
    whole: &LockGraph,
    heading: Heading<'_>,
    files: &dyn Files,
) -> String {
    let cycles = graph.cycles();
    let diagram = Diagram::new(graph, &cycles, svg::LIMITS).within(whole);
    let section = graph_section(graph_view::markup(&diagram, None, &Excerpts::new(files)));
    document(heading, "the order in which locks are acquired", &[section])
}

fn graph_section(content: String) -> Section {
    Section {
        id: "graph",
        title: "Lock graph",
        content,
    }
}

fn document(heading: Heading<'_>, summary: &str, sections: &[Section]) -> String {
    let (mut tabs, mut main) = (String::new(), String::new());
    for Section { id, title, content } in sections {
        tabs += &format!("<a href=\"#{id}\">{title}</a>");
        main += &format!("<section id=\"{id}\">\n<h2>{title}</h2>\n{content}</section>\n");
    }

    // The policy admits our script by its digest, and no other script or request.
    let digest = BASE64_STANDARD.encode(Sha256::digest(SCRIPT));
    let (workspace, version) = (escaped(heading.workspace), escaped(heading.version));
    format!(
        "<!DOCTYPE html>\n<html lang=\"en\">\n<head>\n<meta charset=\"utf-8\">\n\
         <meta http-equiv=\"Content-Security-Policy\" content=\"default-src 'none'; \
         style-src 'unsafe-inline'; script-src 'sha256-{digest}'; base-uri 'none'; \
         form-action 'none'\">\n\
         <meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n\
         <title>{workspace} · cargo interlock</title>\n<style>\n{}{STYLE}</style>\n</head>\n<body>\n\
         <header><h1>{workspace}</h1><p>{}</p><nav aria-label=\"Sections\">{tabs}</nav></header>\n\
         <main>\n{main}</main>\n<footer>Written by cargo-interlock {version}</footer>\n\
         <script>{SCRIPT}</script>\n</body>\n</html>\n",
        svg::STYLE,
        escaped(summary)
    )
}

/// Returns the table of the code that was and was not analysed.
fn coverage(report: &Report) -> String {
    let coverage = &report.coverage;
    let mut lines = coverage_facts(coverage);
    let causes = [
        ("unknown receivers", &coverage.unknown_receivers),
        ("unknown targets", &coverage.unknown_calls),
    ];
    for (topic, causes) in causes {
        let counts = causes
            .iter()
            .map(|it| (it.cause, counted(it.count, "place")));
        lines.extend(counts.map(|(cause, count)| (topic, format!("{cause}: {count}"))));
    }

    let mut markup = String::from(
        "<p class=\"remark\">Code that was left out, and calls with an unknown target, \
         can hide findings.</p>\n<dl class=\"facts\">\n",
    );
    let mut previous = "";
    for (topic, fact) in lines.iter().take(N_ENTRIES_MAX) {
        if std::mem::replace(&mut previous, topic) != *topic {
            markup += &format!("<dt>{}</dt>", escaped(topic));
        }
        markup += &format!("<dd>{}</dd>\n", prose(fact));
    }
    markup + "</dl>\n" + &left_out(lines.len().saturating_sub(N_ENTRIES_MAX), "more line")
}

/// Returns a remark that counts the entries which a list omits, if there are any.
fn left_out(n_entries: usize, noun: &str) -> String {
    if n_entries == 0 {
        return String::new();
    }
    format!(
        "<p class=\"remark\">Left out to keep the page small: {}. The JSON output has all.</p>\n",
        counted(n_entries, noun)
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sample::graph::{graph, random_graph};
    use crate::sample::{self, HEADING, Sample};

    fn page(report: &Report) -> String {
        html(
            report,
            &[],
            &FindingWitnesses::new(),
            &graph(),
            HEADING,
            &Sample,
        )
    }

    #[test]
    fn findings_suppressions_and_gaps_are_plain_markup() {
        let page = page(&sample::report());
        let (markup, _) = page.split_once("<script>").unwrap();
        for text in [
            "<code>raft_node</code> is acquired while this task holds it",
            "/* µ */ self.cluster.raft_node.<mark>blocking_lock()</mark>;",
            "one of 2 implementations of <code>Disk</code> runs",
            "use the guard already held",
            "writes a Vec&lt;u8&gt;",
            "the disk is a | ramdisk",
            "src/broken.rs:7: expected <code>;</code>",
            "check --witness",
        ] {
            assert!(markup.contains(text), "{text}");
        }
    }

    #[test]
    fn a_cycle_is_linked_only_to_a_finding_about_the_order_of_its_locks() {
        let mut report = sample::report();
        let locks = graph().nodes.into_iter().map(|node| node.class.to_string());
        report.findings[1].locks = locks.collect();
        assert!(page(&report).contains("\"finding\":null"));

        report.findings[1].lint = interlock_lints::find("lock-order-inversion").unwrap();
        assert!(page(&report).contains("\"finding\":{\"id\":\"finding-2\",\"level\":\"warn\","));
        assert!(page(&report).contains("\"has_other_locks\":true"));

        report.findings[1].locks.remove(0);
        assert!(page(&report).contains("\"finding\":null"));
    }

    #[test]
    fn too_many_findings_are_cut_from_the_mildest_and_counted() {
        let mut report = sample::report();
        let severe = report.findings.remove(0);
        report.findings = vec![report.findings[0].clone(); 20_000];
        report.findings.push(severe);
        let page = page(&report);
        assert!(page.len() < 5 << 20, "{}", page.len());
        assert!(page.contains("is acquired while this task holds it"));
        let n_missing = 20_001 - page.matches("<details class=\"finding\"").count();
        assert!(page.contains(&format!("small: {n_missing} more findings.")));
    }

    #[test]
    fn three_thousand_locks_give_a_small_page_that_says_what_it_omits() {
        let graph = random_graph(7, 3_000, 6_000);
        let page = graph_html(&graph, &graph, HEADING, &Sample);
        assert!(page.len() < 2 << 20, "{}", page.len());
        assert!(page.contains("Left out to stay within 400 locks"));
        assert!(page.contains("<code>graph --focus LOCK</code>"));
    }
}
