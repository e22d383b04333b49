//! Tests of an audit's formats, on one claim of each outcome.

use serde_json::{Value, json};

use super::audit_subject::{EDIT, HEAD, ORDER, SWITCH, TEST, subject};
use super::harness::Scratch;
use super::schemas::{closed, validate};

const MARKUP: &str = "<script>x</script> [a](javascript:b) ![c](http://d/e) `<i>` & \\\"";

/// Creates an audit with a VERIFIED, a REFUTED, an INCONCLUSIVE and an overridden claim.
fn mixed(name: &str) -> Scratch {
    let scratch = subject(name, &[]);
    let claim = |id: &str| format!("[[claim]]\nid = '{id}'\ntitle = \"{id} {MARKUP}\"\n");
    let wrong = |first: &str| {
        ORDER.replace(
            "['Monitor::stop']",
            &format!("['{first}', 'Monitor::stop']"),
        )
    };
    let accepted =
        "[claim.override]\naccepts = 'REFUTED'\nby = 'us'\nreason = 'known'\nuntil = 9999-01-01";
    let parts = [
        format!(
            "[audit]\ntitle = \"{MARKUP}\"\nabout = \"# {MARKUP}\"\n{HEAD}{ORDER}{TEST}{EDIT}{SWITCH}"
        ),
        claim("wrong") + &wrong("Monitor::stop"),
        claim("lost") + &ORDER.replace("remap", "absent"),
        claim("accepted") + &wrong("Monitor::remap") + accepted,
    ];
    scratch.write("audit.toml", parts.concat());
    scratch
}

fn document(scratch: &Scratch, format: &str) -> String {
    let run = scratch.run(&["audit", "--message-format", format]);
    run.assert_exit(3, "").out.clone()
}

fn parsed(scratch: &Scratch, format: &str) -> Value {
    serde_json::from_str(&document(scratch, format)).unwrap()
}

#[test]
fn json_has_the_evidence_and_fits_its_schema() {
    let text = document(&mixed("audit-json"), "json");
    validate(closed("audit-1.json"), &text).unwrap();
    let report: Value = serde_json::from_str(&text).unwrap();
    let (held, wrong) = (&report["claims"][0], &report["claims"][1]);
    assert_eq!(held["confidence"], "HIGH");
    assert_eq!(held["executions"][1]["bug"], "no-stop");
    assert_eq!(
        held["controls"][0]["edits"][0]["before"],
        "        self.stop();"
    );
    assert_eq!(wrong["checks"][0]["evidence"][0]["place"]["line"], 10);
    assert!(report["environment"]["files"]["tests/remap.rs"].is_string());
}

#[test]
fn sarif_and_junit_tell_the_verdicts_apart() {
    let scratch = mixed("audit-sarif");
    let results = &parsed(&scratch, "sarif")["runs"][0]["results"];
    let field = |key: &str| -> Value {
        results
            .as_array()
            .unwrap()
            .iter()
            .map(|own| own[key].clone())
            .collect()
    };
    assert_eq!(field("kind"), json!(["pass", "fail", "open", "fail"]));
    assert_eq!(field("level"), json!(["none", "error", "none", "error"]));
    let file =
        |at: usize| &results[at]["locations"][0]["physicalLocation"]["artifactLocation"]["uri"];
    assert_eq!(
        (file(1), file(2)),
        (&json!("src/lib.rs"), &json!("audit.toml"))
    );
    assert_eq!(results[3]["suppressions"][0]["status"], "accepted");

    let junit = document(&scratch, "junit");
    assert!(
        junit.contains(r#"tests="4" failures="1" errors="1" skipped="1""#),
        "{junit}"
    );
    assert!(!junit.contains("<script>"), "{junit}");
}

#[test]
fn a_statement_names_the_commit_only_if_the_tree_is_clean() {
    let scratch = mixed("audit-in-toto");
    let commit = scratch.commit();
    let statement = parsed(&scratch, "in-toto");
    assert_eq!(statement["subject"][0]["digest"]["gitCommit"], commit);
    assert_eq!(statement["predicate"]["result"], "FAILED");
    assert_eq!(
        statement["predicate"]["failedTests"],
        json!(["wrong", "accepted"])
    );

    // Only the runner reads this file, not the analysis.
    scratch.write(
        "tests/remap.rs",
        scratch.read("tests/remap.rs") + "fn more() {}",
    );
    assert!(!document(&scratch, "in-toto").contains(&commit));
}

#[test]
fn html_is_one_file_in_which_text_stays_text() {
    let html = document(&mixed("audit-html"), "html");
    for markup in [
        "<script",
        "<img",
        "<i>",
        "href=\"javascript",
        "href=\"http",
        "<link",
        "url(",
    ] {
        assert!(!html.contains(markup), "{markup} in {html}");
    }
    assert!(
        html.contains("<p># &lt;script&gt;x&lt;/script&gt;"),
        "{html}"
    );
    assert!(html.contains("<del>-        self.stop();</del>"), "{html}");

    let targets: Vec<&str> = html.split("href=\"#").skip(1).collect();
    assert_eq!(targets.len(), 5);
    for id in targets.iter().map(|rest| rest.split('"').next().unwrap()) {
        assert!(html.contains(&format!(" id=\"{id}\"")), "{id} in {html}");
    }
}

#[test]
fn the_first_page_says_what_is_not_known() {
    let page = document(&mixed("audit-summary"), "github-summary");
    for sentence in [
        "**Tests**: 1 ran; 1 passed.",
        "2 of 2 were noticed",
        "Nothing is shown either way for claim 3.",
        "accepted by us until 9999-01-01",
    ] {
        assert!(page.contains(sentence), "{sentence} in {page}");
    }
}
