//! Tests the lists of the engine's known bugs. `audits/controls/engine.toml` restores their static
//! forms in memory, and `.ci/run controls` checks that the analysis reports each one.
//!
//! `audits/controls/README.md` lists these bugs, and those that exist only as run-time mutations
//! (`engine/docs/testing.md`). `INTERLOCK_BLESS=1 cargo test --test repository static_mutations`
//! rewrites the lists.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use interlock_claims::{CheckKind, Claim, Manifest};

const CONTROLS: &str = "audits/controls/engine.toml";
const CATALOGUE: &str = "engine/src/mutation/catalogue.rs";
const PAGE: &str = "audits/controls/README.md";
const TABLE: &str = "| id | holds as shipped | seen by |\n";

fn root() -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR"))
}

fn read(path: impl AsRef<Path>) -> String {
    std::fs::read_to_string(root().join(path)).expect("a file of this workspace is readable")
}

/// Returns the name and id of each catalogue line, such as
/// `AckFailedWrite "M-61" "S-50" "the bug"`.
fn catalogue() -> Vec<(String, String)> {
    let row = |line: &str| {
        let (name, rest) = line.trim_start().split_once(" \"M-")?;
        Some((name.to_owned(), format!("M-{}", rest.split_once('"')?.0)))
    };
    read(CATALOGUE).lines().filter_map(row).collect()
}

/// Collects the names in all switches such as `mutant!(AckFailedWrite)` under a directory.
fn switches(folder: &Path, found: &mut BTreeSet<String>) {
    for entry in std::fs::read_dir(folder).expect("the engine's source is readable") {
        let path = entry.expect("its entries too").path();
        if path.is_dir() {
            switches(&path, found);
        } else {
            let text = read(&path);
            let calls = text.split("mutant!(").skip(1);
            found.extend(calls.filter_map(|rest| Some(rest.split_once(')')?.0.trim().to_owned())));
        }
    }
}

/// Returns the ids of the mutations that have a run-time switch.
fn at_run_time() -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    switches(&root().join("engine/src"), &mut names);
    let switched = catalogue()
        .into_iter()
        .filter(|(name, _)| names.contains(name));
    switched.map(|(_, id)| id).collect()
}

fn controls() -> Manifest {
    Manifest::parse(CONTROLS, &read(CONTROLS)).expect("the manifest can be read")
}

/// Returns the lints and check kinds that detect the static form of a bug.
fn seen_by(claim: &Claim) -> String {
    let names = claim.checks.iter().map(|check| match &check.kind {
        CheckKind::LintAbsent { lint, .. } => format!("`{lint}`"),
        other => format!("`{}`", other.word()),
    });
    names.collect::<Vec<_>>().join(", ")
}

/// Renders the page's lists: the static forms, then the bugs that have only a run-time or only a
/// static form.
fn lists(bugs: &[String], at_run_time: &BTreeSet<String>, manifest: &Manifest) -> String {
    let mut text = format!("{TABLE}| --- | --- | --- |\n");
    for claim in &manifest.claims {
        let row = format!("| {} | {} | {} |\n", claim.id, claim.title, seen_by(claim));
        text.push_str(&row);
    }
    let is_static = |id: &String| manifest.claims.iter().any(|claim| claim.id == *id);
    let ids = |has_only: &dyn Fn(&String) -> bool| {
        let ids: Vec<&str> = bugs
            .iter()
            .filter(|id| has_only(id))
            .map(String::as_str)
            .collect();
        if ids.is_empty() {
            "none".to_owned()
        } else {
            ids.join(" ")
        }
    };
    let only_run_time = ids(&|id| at_run_time.contains(id) && !is_static(id));
    let only_static = ids(&|id| !at_run_time.contains(id) && is_static(id));
    format!("{text}\nOnly at run time: {only_run_time}\n\nOnly in the source: {only_static}\n")
}

/// Returns `page` with its trailing lists replaced by `lists`.
fn with_lists(page: &str, lists: &str) -> String {
    let begin = page.find(TABLE).expect("the page has its table");
    format!("{}{lists}", &page[..begin])
}

#[test]
fn every_bug_has_a_form_and_the_page_lists_them() {
    let bugs: Vec<String> = catalogue().into_iter().map(|(_, id)| id).collect();
    let (at_run_time, manifest) = (at_run_time(), controls());
    assert_eq!(bugs.len(), 110);
    let static_ids = manifest.claims.iter().map(|claim| claim.id.clone());
    let with_a_form: BTreeSet<String> = at_run_time.iter().cloned().chain(static_ids).collect();
    assert_eq!(
        with_a_form,
        bugs.iter().cloned().collect(),
        "ids that have a form, and those of the catalogue"
    );

    let current = with_lists(&read(PAGE), &lists(&bugs, &at_run_time, &manifest));
    if std::env::var_os("INTERLOCK_BLESS").is_some_and(|value| value == "1") {
        std::fs::write(root().join(PAGE), &current).expect("audits/ is writable");
    }

    let page = read(PAGE);
    let stale = page
        .lines()
        .zip(current.lines())
        .find(|(old, new)| old != new);
    assert_eq!(
        stale, None,
        "run `INTERLOCK_BLESS=1 cargo test --test repository static_mutations` and read what changes"
    );
    assert_eq!(page.len(), current.len());
}
