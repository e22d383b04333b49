//! The change of the lock graph since a revision, as text or as one JSON object, schema 1.

use std::collections::BTreeMap;

use interlock_lints::Level;
use interlock_lockgraph::{ChangedCycle, GraphChange, Nesting};
use serde::Serialize;

use super::steps::{EdgeObject, edge_object, push_edge, push_line};
use crate::Heading;
use crate::text::place::Files;
use crate::text::plural::counted;
use crate::text::visible::json_text;

const SCHEMA: u32 = 1;

/// The maximum number of new cycles, and of removed ones, that the text shows.
const N_CYCLES_MAX: usize = 20;

/// The inputs of the report on a change.
#[derive(Clone, Copy)]
pub struct GraphChangeReport<'a> {
    /// The difference between the graphs.
    pub change: &'a GraphChange,
    /// A description of the earlier state, such as "commit 1a2b3c".
    pub base: &'a str,
    /// The files of the earlier workspace. Only their paths are used.
    pub files_before: &'a dyn Files,
    /// The files of today's workspace.
    pub files: &'a dyn Files,
    /// The rings of the earlier graph that `lock-order-inversion` finds, with their levels.
    pub inverted_before: &'a BTreeMap<Vec<usize>, Level>,
    /// The rings of today's graph that `lock-order-inversion` finds, with their levels.
    pub inverted: &'a BTreeMap<Vec<usize>, Level>,
}

#[derive(Serialize)]
struct Document<'a> {
    schema: u32,
    version: &'a str,
    workspace: &'a str,
    base: &'a str,
    renamed: Vec<RenameObject>,
    added: Vec<EdgeObject<'a>>,
    removed: Vec<EdgeObject<'a>>,
    new_cycles: Vec<CycleObject>,
    removed_cycles: Vec<CycleObject>,
}

#[derive(Serialize)]
struct RenameObject {
    from: String,
    to: String,
}

#[derive(Serialize)]
struct CycleObject {
    locks: Vec<String>,
    changed: Vec<bool>,
    can_block: bool,
    in_known_tangle: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    inversion: Option<String>,
}

/// Renders the change as text: the edges, then the cycles, then the counts.
#[must_use]
pub fn graph_change_text(report: &GraphChangeReport<'_>) -> String {
    let (change, base, mut text) = (report.change, report.base, String::new());
    for (from, to) in &change.renamed {
        push_line(
            &mut text,
            0,
            &format!("assumed to be renamed: `{from}` to `{to}`"),
        );
    }
    text.extend((!change.renamed.is_empty()).then_some("\n"));

    for nesting in &change.removed {
        let title = format!("removed: {} (lines of {base})", arrow(nesting));
        push_line(&mut text, 0, &title);
        push_edge(&mut text, 1, nesting, report.files_before);
        text += "\n";
    }
    for nesting in &change.added {
        push_line(&mut text, 0, &format!("added: {}", arrow(nesting)));
        push_edge(&mut text, 1, nesting, report.files);
        text += "\n";
    }

    let removed: Vec<_> = change
        .removed_cycles
        .iter()
        .filter(|it| it.can_block)
        .collect();
    for cycle in removed.iter().take(N_CYCLES_MAX) {
        push_line(&mut text, 0, &format!("removed cycle: {}", ring(cycle)));
        if report.inverted_before.get(&cycle.ring) > Some(&Level::Allow) {
            push_line(&mut text, 1, "`lock-order-inversion` reported it");
        }
        text += "\n";
    }
    push_rest(&mut text, removed.len(), "removed cycle");
    for cycle in change.new_cycles.iter().take(N_CYCLES_MAX) {
        push_new_cycle(&mut text, cycle, report);
    }
    push_rest(&mut text, change.new_cycles.len(), "new cycle");

    let new = change.new_cycles.iter().filter(|cycle| cycle.can_block);
    let is_reported = |it: &&ChangedCycle| report.inverted.get(&it.ring) > Some(&Level::Allow);
    let verdict = match new.clone().count() {
        0 => "no new cycle".to_owned(),
        n_new => format!(
            "{}, of which `lock-order-inversion` reports {}",
            counted(n_new, "new cycle"),
            new.filter(is_reported).count()
        ),
    };
    let counts = format!(
        "since {base}: {} added, {} removed; {} removed; {verdict}",
        counted(change.added.len(), "edge"),
        change.removed.len(),
        counted(removed.len(), "cycle"),
    );
    push_line(&mut text, 0, &counts);
    text
}

/// Renders the change as JSON.
#[must_use]
pub fn graph_change_json(report: &GraphChangeReport<'_>, heading: Heading<'_>) -> String {
    let change = report.change;
    let cycles = |cycles: &[ChangedCycle], inverted: &BTreeMap<Vec<usize>, Level>| {
        let object = |cycle: &ChangedCycle| CycleObject {
            locks: cycle
                .edges
                .iter()
                .map(|(it, _)| it.held.to_string())
                .collect(),
            changed: cycle.edges.iter().map(|(_, is_own)| *is_own).collect(),
            can_block: cycle.can_block,
            in_known_tangle: cycle.is_in_known_tangle,
            inversion: inverted.get(&cycle.ring).map(Level::to_string),
        };
        cycles.iter().map(object).collect()
    };
    let renamed = change.renamed.iter().map(|(from, to)| RenameObject {
        from: from.to_string(),
        to: to.to_string(),
    });

    let (added, removed) = (change.added.iter(), change.removed.iter());
    let document = Document {
        schema: SCHEMA,
        version: heading.version,
        workspace: heading.workspace,
        base: report.base,
        renamed: renamed.collect(),
        added: added.map(|it| edge_object(it, report.files)).collect(),
        removed: removed
            .map(|it| edge_object(it, report.files_before))
            .collect(),
        new_cycles: cycles(&change.new_cycles, report.inverted),
        removed_cycles: cycles(&change.removed_cycles, report.inverted_before),
    };
    let text = serde_json::to_string_pretty(&document).expect("the schema has string keys only");
    json_text(&text)
}

fn push_new_cycle(text: &mut String, cycle: &ChangedCycle, report: &GraphChangeReport<'_>) {
    let title = if cycle.can_block {
        "new cycle"
    } else {
        "not counted"
    };
    push_line(text, 0, &format!("{title}: {}", ring(cycle)));
    let verdict = match report.inverted.get(&cycle.ring) {
        Some(Level::Allow) => {
            "`lock-order-inversion` finds it, but is off or suppressed".to_owned()
        }
        Some(level) => format!("`lock-order-inversion` reports it, in a `{level}` finding"),
        None if cycle.can_block => {
            "`lock-order-inversion` does not report it, so it may be harmless: the code may never \
         run at once on the same objects"
                .to_owned()
        }
        None => "both sides hold the same outer lock, or only read one of the locks, so \
         `lock-order-inversion` does not report it"
            .to_owned(),
    };
    push_line(text, 1, &verdict);
    if cycle.edges.iter().all(|(_, is_new)| !is_new) {
        push_line(
            text,
            1,
            "these lock orders existed before, but could not block each other",
        );
    } else if cycle.is_in_known_tangle {
        push_line(text, 1, "other cycles already connected these locks");
    }

    for (nesting, is_new) in &cycle.edges {
        let age = if *is_new { "added" } else { "old" };
        push_line(text, 1, &format!("{age}: {}", arrow(nesting)));
        push_edge(text, 2, nesting, report.files);
    }
    *text += "\n";
}

fn push_rest(text: &mut String, n_cycles: usize, noun: &str) {
    if n_cycles > N_CYCLES_MAX {
        let rest = counted(n_cycles - N_CYCLES_MAX, &format!("more {noun}"));
        *text += &format!("{rest}: `--format json` lists all\n\n");
    }
}

fn arrow(nesting: &Nesting) -> String {
    format!("`{}` -> `{}`", nesting.held, nesting.acquired)
}

fn ring(cycle: &ChangedCycle) -> String {
    let edges = cycle.edges.iter().chain(cycle.edges.first());
    let locks: Vec<String> = edges.map(|(it, _)| format!("`{}`", it.held)).collect();
    locks.join(" -> ")
}
