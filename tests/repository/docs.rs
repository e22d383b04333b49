//! Checks that `docs/lints.md` lists the lints, and that tests check the manual's sample output.
//!
//! `INTERLOCK_BLESS=1 cargo test --test repository docs` rewrites the file.

use std::fmt::Write;
use std::path::{Path, PathBuf};

use interlock_lints::{Lint, lints};

const INTRODUCTION: &str = "\
# Lints

<!-- Generated from lints/src/rules/. Rewrite with: INTERLOCK_BLESS=1 cargo test --test repository docs -->

`cargo interlock explain LINT` says what a lint finds and why it matters, with examples and limits.

A lint at `allow` is off until you [set its level](check.md#levels). An `assumed` finding is at most
`warn`. A lint may lower a finding, or raise it by one level and show the reason as a step. A level
set in `interlock.toml` is never raised.
";

fn page() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("docs/lints.md")
}

fn render(lints: &[&Lint]) -> String {
    let mut text = INTRODUCTION.to_owned();
    text.push_str("\n| lint | level | finds |\n| --- | --- | --- |\n");
    for lint in lints {
        writeln!(
            text,
            "| `{}` | {} | {} |",
            lint.id, lint.level, lint.summary
        )
        .unwrap();
    }
    text
}

#[test]
fn the_page_of_lints_is_up_to_date() {
    let rendered = render(&lints().collect::<Vec<_>>());
    if std::env::var_os("INTERLOCK_BLESS").is_some_and(|value| value == "1") {
        std::fs::write(page(), &rendered).expect("docs/ is writable");
    }
    let written = std::fs::read_to_string(page()).unwrap_or_default();
    let differs = written
        .lines()
        .zip(rendered.lines())
        .position(|(old, new)| old != new);
    let line = differs.unwrap_or_else(|| written.lines().count().min(rendered.lines().count())) + 1;
    let same = written == rendered;
    assert!(
        same,
        "docs/lints.md differs from line {line} on: run INTERLOCK_BLESS=1 cargo test --test repository docs"
    );
}

#[test]
fn a_changed_lint_changes_the_page() {
    let known = lints().next().expect("there are lints");
    let changed = Lint {
        id: known.id,
        level: known.level,
        summary: "something else",
        docs: known.docs,
    };
    assert_ne!(render(&[known]), render(&[&changed]));
}

#[test]
fn every_lint_has_its_row() {
    let text = render(&lints().collect::<Vec<_>>());
    for lint in lints() {
        assert!(
            text.contains(&format!("\n| `{}` |", lint.id)),
            "{}",
            lint.id
        );
    }
}

#[test]
fn a_test_follows_every_page_that_shows_output() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let read = |path: &str| std::fs::read_to_string(root.join(path)).unwrap();
    let tests = ["builds/guide", "builds/model_failures", "cli/manual"];
    let tests = tests.map(|name| read(&format!("tests/{name}.rs"))).concat();

    for link in read("docs/SUMMARY.md").split("](").skip(1) {
        let path = format!("docs/{}", link.split_once(')').unwrap().0);
        let page = read(&path);
        if page.contains("```console") || page.contains("```text") {
            assert!(
                tests.contains(&format!("(\"{path}\")")),
                "no test follows {path}"
            );
        }
    }
}
