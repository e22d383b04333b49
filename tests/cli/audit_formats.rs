//! Tests of an audit's formats, on one claim of each outcome.

use serde_json::{Value, json};

use super::audit_subject::{EDIT, HEAD, ORDER, SWITCH, TEST, subject};
use super::harness::Scratch;
use super::validation::{closed, validate};

const MARKUP: &str =
    "<script>x</script> </details> [a](javascript:b) ![c](http://d/e) `<i>` & \\\"";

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
    assert_eq!(field("kind"), json!(["fail", "open", "fail"]));
    assert_eq!(field("level"), json!(["error", "none", "error"]));
    let file =
        |at: usize| &results[at]["locations"][0]["physicalLocation"]["artifactLocation"]["uri"];
    assert_eq!(
        (file(0), file(1)),
        (&json!("src/lib.rs"), &json!("audit.toml"))
    );
    assert_eq!(results[2]["suppressions"][0]["status"], "accepted");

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
    assert_eq!(html.matches("<details>").count(), 5);
    assert_eq!(html.matches("</details>").count(), 5);
}

#[test]
fn the_first_page_says_what_is_not_known() {
    let page = document(&mixed("audit-summary"), "github-summary");
    for sentence in [
        "`unmonitored_is_impossible` passes. It fails with the bug put back.",
        "Claim 3 is neither shown to hold nor refuted.",
        "accepted by us until 9999-01-01",
    ] {
        assert!(page.contains(sentence), "{sentence} in {page}");
    }
}

const DEPOT: &str = "
pub struct Depot { shelf: std::sync::RwLock<Vec<u8>> }
impl Depot {
    pub fn restock(&self) {
        let mut shelf = self.shelf.write().unwrap();
        shelf.push(1);
        self.note(&shelf);
        drop(shelf);
        self.rest();
    }
    fn note(&self, shelf: &[u8]) {
        // FILLER
        let _n_items = shelf.len();
    }
    fn rest(&self) {}
}
";

/// Creates two commits, of which the second fixes a callee among other changes, and its audit.
fn fixed_in_callee(name: &str) -> (Scratch, [String; 2]) {
    let scratch = Scratch::new(name);
    let filled = |word: &str| {
        let lines = (0..60).map(|n| format!("let _{word}_{n} = {n};\n        "));
        DEPOT.replace("// FILLER\n        ", &lines.collect::<String>())
    };
    let buggy = filled("old").replace("shelf.len()", "self.shelf.read().unwrap().len()");
    let parent = scratch.package(&buggy).commit();
    let claim = format!(
        "[target]\npath = '.'\n[[claim]]\nid = 'once'\ntitle = 'It is locked once'\n\
         check = [{{ kind = 'lock-not-acquired-while', lock = 'Depot::shelf', within = 'restock' }}]\n\
         control = [{{ commit = '{parent}' }}]"
    );
    let fix = scratch
        .package(&filled("new"))
        .write("audit.toml", claim)
        .commit();
    (scratch, [parent, fix])
}

#[test]
fn a_short_report_shows_the_fixed_line_and_the_scope_of_the_guard() {
    let (scratch, _) = fixed_in_callee("audit-callee");
    let run = scratch.run(&["audit"]);
    let pieces = run.assert_exit(0, "VERIFIED").out.split("</details>");
    let shown: String = pieces
        .filter_map(|own| own.split("<details>").next())
        .collect();
    assert!(shown.split_whitespace().count() <= 400, "{shown}");
    for line in [
        "-72┃     let _n_items = self.shelf.read().unwrap().len();",
        "+72┃     let _n_items = shelf.len();",
        "  5┃     let mut shelf = self.shelf.write().unwrap();",
    ] {
        assert!(shown.contains(line), "{line} in {shown}");
    }
}

#[test]
fn out_replaces_only_its_own_unedited_reports() {
    let (scratch, [_, fix]) = fixed_in_callee("audit-foreign");
    let audit = || scratch.run(&["audit", "--out", "notes"]);
    scratch.write("notes/report.md", "# My findings\n");
    audit().assert_exit(2, "report.md was not written by this command");
    scratch
        .run(&["audit", "--from-fix", &fix, "--out", "notes"])
        .assert_exit(2, "report.md was not written by this command");
    assert_eq!(scratch.0.join("notes").read_dir().unwrap().count(), 1);
    assert_eq!(scratch.read("notes/report.md"), "# My findings\n");

    // Earlier releases wrote no last line of their own.
    scratch.write(
        "notes/report.md",
        "# Audit\n### How to reproduce\n\nWith cargo-interlock 0.2.0",
    );
    audit().assert_exit(0, "wrote");
    let report = scratch.read("notes/report.md");
    scratch.write("notes/report.md", report.replace('\n', "\r\n"));
    audit().assert_exit(0, "wrote");

    for edited in [
        format!("My remark.\n{report}"),
        format!("{report}My remark.\n"),
    ] {
        scratch.write("notes/report.md", &edited);
        audit().assert_exit(2, "report.md was edited");
        assert_eq!(scratch.read("notes/report.md"), edited);
    }
}

#[test]
fn links_lead_to_the_commits_or_else_from_the_report_to_the_source() {
    let (scratch, [parent, fix]) = fixed_in_callee("audit-links");
    let report = |out: &str| {
        scratch.run(&["audit", "--out", out]).assert_exit(0, "");
        scratch.read(&format!("{out}/report.md"))
    };
    assert!(report("target/a/b").contains("](../../../src/lib.rs#L72)"));
    assert!(!scratch.run(&["audit"]).out.contains("]("));

    // The working tree's lines are not those of the commit that is audited.
    let source = scratch.read("src/lib.rs");
    let arguments = ["audit", "--from-fix", &fix, "--out", "target/copy"];
    scratch.package("\n").run(&arguments).assert_exit(0, "");
    assert!(!scratch.read("target/copy/report.md").contains("]("));
    scratch.package(&source);

    scratch.git(&["remote", "add", "origin", "git@example.com:team/depot.git"]);
    let linked = report("target/a/b");
    for commit in [parent, fix] {
        let link = format!("](https://example.com/team/depot/blob/{commit}/src/lib.rs#L72)");
        assert!(linked.contains(&link), "{link} in {linked}");
    }
    assert!(
        !linked.contains("](.") && !linked.contains("](#"),
        "{linked}"
    );
}

#[test]
fn several_audits_are_one_run_of_sarif() {
    let scratch = subject("audit-runs", &[]);
    let manifest = format!("{}{ORDER}", HEAD.replace("'.'", "'../..'"));
    scratch.write("audits/open/audit.toml", &manifest);
    scratch.write("audits/held/audit.toml", manifest + EDIT);
    let run = scratch.run(&["audit", "audits", "--message-format", "sarif"]);
    let log: Value = serde_json::from_str(&run.assert_exit(4, "").out).unwrap();
    assert_eq!(log["runs"].as_array().unwrap().len(), 1);
    let results = log["runs"][0]["results"].as_array().unwrap();
    let ids: Value = results.iter().map(|own| own["ruleId"].clone()).collect();
    assert_eq!(ids, json!(["open/handoff"]));
}

#[test]
fn a_read_behind_a_wrapper_is_called_shared() {
    let source = "
        use std::sync::{RwLock, RwLockReadGuard, RwLockWriteGuard};
        pub struct Logged<T> { inner: RwLock<T>, name: String }
        impl<T> Logged<T> {
            pub fn lock_read(&self) -> RwLockReadGuard<'_, T> { log(); self.inner.read().unwrap() }
            pub fn write(&self) -> RwLockWriteGuard<'_, T> { log(); self.inner.write().unwrap() }
        }
        pub struct Own<T>(T);
        pub struct Guard<'a, T>(&'a T);
        impl<T> std::ops::Deref for Guard<'_, T> { type Target = T; fn deref(&self) -> &T { self.0 } }
        impl<T> Drop for Guard<'_, T> { fn drop(&mut self) {} }
        impl<T> Own<T> {
            pub fn lock_shared(&self) -> Guard<'_, T> { Guard(&self.0) }
            pub fn lock(&self) -> Guard<'_, T> { Guard(&self.0) }
        }
        fn log() {}
        pub struct Shop { a: Logged<u8>, b: Own<u8> }
        pub fn first(shop: &Shop) { let _a = shop.a.lock_read(); let _again = shop.a.write(); }
        pub fn second(shop: &Shop) { let _b = shop.b.lock_shared(); let _again = shop.b.lock(); }
    ";
    let scratch = Scratch::new("audit-wrapper");
    let run = scratch.package(source).run(&["audit", "new"]);
    assert_eq!(
        run.out.matches("locked here, shared").count(),
        2,
        "{}",
        run.out
    );
}
