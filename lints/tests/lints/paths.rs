//! Tests of findings that a function's own logic rules out: mutually exclusive branches, and keys
//! that it compares.

use interlock_lints::{Config, run};
use interlock_lockgraph::LockGraph;
use interlock_source::{Edition, Sources, Workspace};

/// Counts the findings of `lint` in `text`.
fn found(lint: &str, text: &str) -> usize {
    let text = format!("use std::sync::Mutex;\n{text}");
    let workspace = Workspace::analyse(Sources::of_text("example", Edition::E2021, &text));
    assert_eq!(workspace.coverage().unparsed, []);
    let report = run(
        &workspace,
        &LockGraph::build(&workspace),
        &Config::default(),
    );
    report
        .findings
        .iter()
        .filter(|finding| finding.lint.id == lint)
        .count()
}

#[test]
fn a_guard_of_the_other_branch_is_not_held() {
    let all = |params: &str, before: &str, asked: &str| {
        let body = format!(
            "let g = if fast {{ Some(self.m.lock().unwrap()) }} else {{ None }}; {before}
            if {asked} {{ self.m.lock().unwrap().push(1); }} drop(g);"
        );
        let db = "pub struct Db { m: Mutex<Vec<u8>> }";
        found(
            "reentrant-lock",
            &format!("{db} impl Db {{ pub fn all(&self, {params}) {{ {body} }} }}"),
        )
    };
    assert_eq!(all("fast: bool", "", "!fast"), 0);
    assert_eq!(all("fast: bool", "", "fast"), 1);
    assert_eq!(all("fast: bool, slow: bool", "", "!slow"), 1);
    assert_eq!(all("mut fast: bool", "fast = false;", "!fast"), 1);
}

#[test]
fn elements_whose_keys_are_compared_are_two() {
    let moved = |before: &str, keys: [&str; 2]| {
        let [one, other] = keys.map(|key| format!("self.s[{key}].lock().unwrap()"));
        let body = format!("{before} let mut x = {one}; let mut y = {other}; *x += *y;");
        let shards = "pub struct Shards { s: Vec<Mutex<i64>> }";
        found(
            "reentrant-lock",
            &format!(
                "{shards} impl Shards {{ pub fn mv(&self, a: usize, b: usize) {{ {body} }} }}"
            ),
        )
    };
    let (asks, sorts) = (
        "if a == b { return; }",
        "let (lo, hi) = (a.min(b), a.max(b));",
    );
    assert_eq!(moved(asks, ["a", "b"]), 0);
    assert_eq!(moved(&format!("{asks} {sorts}"), ["lo", "hi"]), 0);
    assert_eq!(moved("", ["a", "b"]), 1);
    assert_eq!(moved(sorts, ["lo", "hi"]), 1);
    assert_eq!(moved("if a == 7 { return; }", ["a", "b"]), 1);
}

#[test]
fn a_guard_that_some_variants_do_without_is_not_held_for_them() {
    let run = |without: &str, asked: &str| {
        let body = format!(
            "let _life = if matches!(&request, {without}) {{ None }} else {{ Some(self.life.lock().unwrap()) }};
            match {asked} {{ Req::Reset(n) => self.reset(n), Req::Info(n) => self.reset(n), Req::Other(n) => {{}} }}"
        );
        let api = "pub struct Api { life: Mutex<u8> } #[derive(Clone)] pub enum Req { Reset(u8), Info(u8), Other(u8) }";
        let reset = "fn reset(&self, n: u8) { *self.life.lock().unwrap() = n; }";
        found(
            "reentrant-lock",
            &format!("{api} impl Api {{ pub fn run(&self, request: Req) {{ {body} }} {reset} }}"),
        )
    };
    assert_eq!(run("Req::Reset(_) | Req::Info(_)", "request"), 0);
    assert_eq!(run("Req::Reset(_) | Req::Info(_)", "request.clone()"), 0);
    assert_eq!(run("Req::Other(_)", "request"), 1);
}
