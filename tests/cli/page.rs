//! Tests of the HTML page and the drawings.

use crate::harness::Scratch;
use crate::page_subject::{READERS, bank};

#[test]
fn every_drawing_is_the_same_each_time_and_keeps_hostile_text_out() {
    let scratch = bank("formats");
    for (arguments, code) in [
        (["graph", "--format", "html"], 0),
        (["graph", "--format", "svg"], 0),
        (["graph", "--format", "mermaid"], 0),
        (["check", "--message-format", "html"], 1),
    ] {
        let run = scratch.run(&arguments);
        run.assert_exit(code, "6 locks, 5 arrows, 2 cycles")
            .assert_exit(code, "Not drawn: 1 lock never held together with another");
        assert_eq!(run.out, scratch.run(&arguments).out);
        for hostile in ["<img", "<!--", "\u{202e}"] {
            assert!(!run.out.contains(hostile), "{arguments:?}: {hostile}");
        }
    }
}

#[test]
fn a_focus_narrows_the_drawing() {
    bank("focus")
        .run(&["graph", "--format", "svg", "--focus", "Bank::rates"])
        .assert_exit(0, "2 locks, 1 arrow, 0 cycles");
}

#[test]
fn a_focus_keeps_the_neighbours_on_both_sides_and_no_further_lock() {
    let mut source = String::from("use std::sync::Mutex;\n");
    for lock in 0..5 {
        source += &format!("static L{lock}: Mutex<u8> = Mutex::new(0);\n");
    }
    for (outer, inner) in (0..4).zip(1..) {
        source +=
            &format!("pub fn f{outer}() {{ let a = L{outer}.lock(); let b = L{inner}.lock(); }}\n");
    }
    Scratch::new("focus-chain")
        .package(&source)
        .run(&["graph", "--format", "svg", "--focus", "L2"])
        .assert_exit(0, "3 locks, 2 arrows, 0 cycles");
}

#[test]
fn a_part_of_the_graph_counts_the_rest() {
    let scratch = bank("part");
    for format in ["html", "svg", "mermaid"] {
        scratch
            .run(&["graph", "--format", format, "--focus", "Bank::rates"])
            .assert_exit(0, "Not selected: 5 locks, 4 arrows, 2 cycles.");
        let whole = scratch.run(&["graph", "--format", format]);
        assert!(!whole.out.contains("Not selected"));
    }
}

#[test]
fn a_reported_loop_of_readers_is_a_cycle_on_the_page() {
    let scratch = Scratch::new("page-readers");
    scratch
        .package(READERS)
        .run(&["check", "--witness", "--message-format", "html"])
        .assert_exit(1, "4 locks, 4 arrows, 2 cycles")
        .assert_exit(
            1,
            r#""id":"finding-1","level":"deny","has_other_locks":false"#,
        )
        .assert_exit(1, r#""id":"suppressed","level":"suppressed""#);
    scratch
        .run(&["graph", "--format", "svg"])
        .assert_exit(0, "Two reads can still deadlock behind a writer");

    scratch
        .package(&READERS.replace(".write()", ".read()"))
        .run(&["check", "--message-format", "html"])
        .assert_exit(0, "4 locks, 4 arrows, 1 cycle");
}

#[test]
fn the_list_of_findings_says_that_a_baseline_hides_some() {
    let scratch = bank("baseline");
    scratch.run(&["baseline"]);
    let page = scratch.run(&["check", "--message-format", "html"]).out;
    let (findings, _) = page.split_once("</section>").unwrap();
    assert!(findings.contains("the baseline hides findings"));
}

#[test]
fn a_page_without_analysed_code_does_not_look_clean() {
    let scratch = Scratch::new("page-empty");
    let run = scratch
        .package("")
        .run(&["check", "--message-format", "html"]);
    assert!(run.out.contains("\"empty\">Nothing was analysed."));
}

#[test]
fn the_page_suggests_witnesses_only_if_none_were_searched() {
    let scratch = Scratch::new("page-hint");
    scratch.package("// interlock: allow(no-such-lint): why\npub fn f() {}\n");
    let plain = scratch.run(&["check", "--message-format", "html"]).out;
    assert!(plain.contains("check --witness"));
    let searched = scratch.run(&["check", "--witness", "--message-format", "html"]);
    assert!(searched.out.contains("class=\"finding\""));
    assert!(!searched.out.contains("check --witness"));
}

#[test]
fn a_graph_of_three_thousand_locks_keeps_its_cycle_and_counts_the_rest() {
    let mut source = String::from("use std::sync::Mutex;\n");
    for lock in 0..3_000 {
        source += &format!("static L{lock}: Mutex<u8> = Mutex::new(0);\n");
    }
    let tree = (1..3_000).map(|lock| (lock / 8, lock));
    for (outer, inner) in tree.chain([(2_998, 2_999), (2_999, 2_998)]) {
        source += &format!(
            "pub fn f{outer}_{inner}() {{ let _a = L{outer}.lock(); let _b = L{inner}.lock(); }}\n"
        );
    }
    let scratch = Scratch::new("page-large");
    scratch.package(&source);

    for (format, omitted) in [("svg", "2600 locks"), ("mermaid", "2880 locks")] {
        let run = scratch.run(&["graph", "--format", format]);
        for text in ["arrows, 1 cycle.", "L2999", omitted, "graph --focus LOCK"] {
            run.assert_exit(0, text);
        }
    }
}
