//! Tests of the HTML page and the drawings.
//!
//! `cargo test --test cli page` uses the page in a headless Chromium, with key and mouse events.
//! Without `chromium` or `google-chrome` it prints `browser test NOT RUN` and passes. If
//! `INTERLOCK_BROWSER` names a browser, the test fails unless that browser starts. `.ci/run` sets
//! the variable, and installs Chromium with apt if it is missing.

#[cfg(unix)]
mod chromium;
#[cfg(unix)]
mod in_browser;

use crate::harness::Scratch;

/// Source text that would end an element or an attribute, or reverse the text after it.
const HOSTILE: &str = "</script></template><img src=x onerror=\"alert('x')\"> \u{202e} <!--";

/// A cycle that can deadlock, a cycle that cannot, an edge outside both, and a lock without edges.
const BANK: &str = "\
use std::sync::Mutex;

pub struct Bank {
    accounts: Mutex<u8>,
    journal: Mutex<u8>,
    rates: Mutex<u8>,
    clock: Mutex<u8>,
    motto: Mutex<u8>,
}

impl Bank {
    pub fn transfer(&self) {
        let _accounts = self.accounts.lock().unwrap();
        self.record(); // HOSTILE
    }

    fn record(&self) {
        *self.journal.lock().unwrap() += 1;
    }

    pub fn audit(&self) {
        let _journal = self.journal.lock().unwrap();
        let _accounts = self.accounts.lock().unwrap();
    }

    pub fn tick(&self) {
        *self.motto.lock().unwrap() = 1;
        let _rates = self.rates.lock().unwrap();
        let _clock = self.clock.lock().unwrap();
    }
}

pub struct Pair {
    left: Mutex<u8>,
    right: Mutex<u8>,
}

impl Pair {
    pub fn forth(&mut self) {
        let _left = self.left.lock().unwrap();
        let _right = self.right.lock().unwrap();
    }

    pub fn back(&mut self) {
        let _right = self.right.lock().unwrap();
        let _left = self.left.lock().unwrap();
    }
}
";

/// A loop of readers that deadlocks behind a writer, and a cycle whose finding is suppressed.
const READERS: &str = "\
use std::sync::{Mutex, RwLock};
pub struct S { a: RwLock<u8>, b: Mutex<u8>, c: Mutex<u8>, d: Mutex<u8> }
impl S {
    pub fn ab(&self) { let _a = self.a.read(); let _b = self.b.lock(); }
    pub fn ba(&self) { let _b = self.b.lock(); let _a = self.a.read(); }
    pub fn a(&self) { let _a = self.a.write(); }
    pub fn cd(&self) {
        let _c = self.c.lock();
        // interlock: allow(lock-order-inversion): known
        let _d = self.d.lock();
    }
    pub fn dc(&self) { let _d = self.d.lock(); let _c = self.c.lock(); }
}
";

/// Writes the bank, with hostile text in its source and, where possible, in its file's name.
fn bank(name: &str) -> Scratch {
    let file = if cfg!(unix) {
        "<img src=x>'&.rs"
    } else {
        "bank.rs"
    };
    let scratch = Scratch::new(&format!("page-{name}"));
    scratch
        .package(&format!("#[path = \"{file}\"]\npub mod bank;\n"))
        .write(&format!("src/{file}"), BANK.replace("HOSTILE", HOSTILE));
    scratch
}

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
            .assert_exit(code, "Not drawn: 1 lock without edges");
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
        .assert_exit(0, "4 locks, 4 arrows, 2 cycles")
        .assert_exit(
            0,
            r#""id":"finding-1","level":"warn","has_other_locks":false"#,
        )
        .assert_exit(0, r#""id":"suppressed","level":"suppressed""#);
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
