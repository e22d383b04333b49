//! Tests of `graph --since`.

use super::{nested, source};
use crate::harness::{Run, Scratch};
use crate::validation::{closed, validate};

/// Commits `before`, and compares `after` with it.
fn compared(name: &str, before: &str, after: &str, options: &[&str]) -> Run {
    let scratch = Scratch::new(&format!("graph-since-{name}"));
    scratch.package(before).commit();
    scratch.package(after);
    scratch.run(&[&["graph", "--since", "HEAD"], options].concat())
}

fn changed(name: &str, before: &str, after: &str) -> Run {
    compared(name, &source(&nested(before)), &source(&nested(after)), &[])
}

#[test]
fn a_new_cycle_fails_and_its_removal_does_not() {
    changed("new", "ab", "ab ba")
        .assert_exit(1, "added: `sample::S::b` -> `sample::S::a`")
        .assert_exit(1, "src/lib.rs:4:60: acquires `sample::S::a`")
        .assert_exit(1, "reports it, in a `deny` finding");
    changed("gone", "ab ba", "ab").assert_exit(0, "1 removed; 1 cycle removed; no new cycle");
}

#[test]
fn moved_lines_and_further_places_change_nothing() {
    changed("moved", "ab ba", "c ba2 ba ab").assert_exit(0, "0 edges added, 0 removed");
}

#[test]
fn an_edge_at_an_old_tangle_counts_only_if_it_closes_a_cycle() {
    changed("joins", "ab ba", "ab ba ca").assert_exit(0, "1 edge added");
    changed("within", "ab bc ca", "ab bc ca ba").assert_exit(1, "already connected these locks");
    // The longer cycle becomes the shortest through its edges, but it is not new.
    let (before, after) = ("ab bc ca ba cb ac", "ab bc ca");
    changed("uncovered", before, after).assert_exit(0, "no new cycle");
}

#[test]
fn a_renamed_lock_keeps_its_cycle() {
    let before = source(&nested("ab ba"));
    let fields = before.replace(".a.", ".z.").replace(" a:", " z:");
    let both = fields.replace(".b.", ".y.").replace(" b:", " y:");
    let moved = format!("pub mod inner {{ {} }}", before.replace(" S ", " T "));
    for after in [fields, both, moved] {
        compared("renamed", &before, &after, &[])
            .assert_exit(0, "assumed to be renamed: `sample::S::a`")
            .assert_exit(0, "0 edges added, 0 removed");
    }
}

#[test]
fn turning_to_another_existing_lock_is_no_rename() {
    changed("turned", "ab ba", "ac ca").assert_exit(1, "2 edges added, 2 removed");
}

#[test]
fn a_cycle_counts_once_its_threads_can_block() {
    changed("readers", "ad", "ad da").assert_exit(0, "not counted: ");
    changed("writer", "ad da", "aD da").assert_exit(1, "these lock orders existed before");
    changed("gate", "cab", "cab cba").assert_exit(0, "hold the same outer lock");
}

#[test]
fn a_cycle_that_the_lint_rules_out_is_said_to_be() {
    let before = source(&nested("ab"));
    let after = source(&(nested("ab") + &nested("ba").replace("&self", "&mut self")));
    compared("unreported", &before, &after, &[]).assert_exit(1, "does not report it");
}

#[test]
fn the_change_is_also_json() {
    let (before, after) = (source(&nested("ab bc")), source(&nested("ab ba")));
    let run = compared("json", &before, &after, &["--format", "json"]);
    let change: serde_json::Value = serde_json::from_str(&run.out).unwrap();
    validate(closed("graph-change-1.json"), &run.out).unwrap();
    assert_eq!(run.code, 1);
    assert_eq!(change["added"][0]["places"][0]["place"]["line"], 4);
    assert_eq!(change["removed"][0]["acquired"], "sample::S::c");
    assert_eq!(change["new_cycles"][0]["inversion"], "deny");

    compared("dot", &before, &after, &["--format", "dot"]).assert_exit(2, "print text");
    compared("focus", &before, &after, &["--focus", "a"]).assert_exit(2, "cannot be used");
}
