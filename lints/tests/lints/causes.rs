//! Tests that findings with a single fix are merged, with all their locations, and that other
//! findings stay separate.

use interlock_lints::{Config, Finding, Report, run};
use interlock_lockgraph::LockGraph;
use interlock_source::{Edition, Sources, Workspace};

const SUPPORT: &str = "
use std::sync::Mutex;
pub struct S { a: Mutex<u32>, b: Mutex<u32>, c: Mutex<u32>, many: Vec<Mutex<u32>>, list: Mutex<Vec<u32>> }
impl S { fn take(&self) -> u32 { *self.a.lock().unwrap() } }
";

fn report(functions: &str) -> Report {
    let text = format!("{functions}\n{SUPPORT}");
    let workspace = Workspace::analyse(Sources::of_text("t", Edition::E2021, &text));
    assert_eq!(workspace.coverage().unparsed, []);
    run(
        &workspace,
        &LockGraph::build(&workspace),
        &Config::default(),
    )
}

/// Returns, for each finding of `lint`, the line numbers of its primary location and steps.
fn lines(report: &Report, lint: &str) -> Vec<Vec<u32>> {
    let own = report
        .findings
        .iter()
        .filter(|finding| finding.lint.id == lint);
    own.map(|finding| {
        let steps = finding
            .steps
            .iter()
            .map(|step| step.place.span.range.start.line);
        let mut lines: Vec<u32> = steps
            .chain([finding.primary.span.range.start.line])
            .collect();
        lines.sort_unstable();
        lines.dedup();
        lines
    })
    .collect()
}

#[track_caller]
fn check(functions: &str, expected: &[&[u32]]) {
    assert_eq!(lines(&report(functions), "reentrant-lock"), expected);
}

#[test]
fn places_of_one_function_are_one_finding() {
    check(
        "fn f(s: &S) {
            let g = s.a.lock().unwrap();
            s.a.lock().unwrap();
            s.a.lock().unwrap();
        }",
        &[&[2, 3, 4]],
    );
}

#[test]
fn calls_of_two_functions_need_two_changes() {
    check(
        "fn f(s: &S) { let g = s.a.lock().unwrap(); s.take(); }
        fn h(s: &S) { let g = s.a.lock().unwrap(); s.take(); }",
        &[&[1, 6], &[2, 6]],
    );
}

#[test]
fn two_locks_are_two_causes() {
    check(
        "fn f(s: &S) {
            let a = s.a.lock().unwrap(); s.a.lock().unwrap();
            drop(a);
            let b = s.b.lock().unwrap(); s.b.lock().unwrap();
        }",
        &[&[2], &[4]],
    );
}

#[test]
fn the_tasks_of_each_function_are_a_cause() {
    let report = report(
        "pub async fn f() { tokio::spawn(g()).await; }
        pub async fn h() { tokio::spawn(g()).await; }
        async fn g() -> std::io::Result<()> { read()?; Ok(()) }",
    );
    assert_eq!(lines(&report, "dropped-task-handle").len(), 2);
}

#[test]
fn rings_that_share_a_function_and_a_lock_are_one_finding() {
    let report = report(
        "impl S {
            fn all(&self) { let a = self.a.lock().unwrap(); self.b.lock().unwrap(); self.c.lock().unwrap(); }
            fn b(&self) { let b = self.b.lock().unwrap(); self.a.lock().unwrap(); }
            fn c(&self) { let c = self.c.lock().unwrap(); self.a.lock().unwrap(); }
        }",
    );
    assert_eq!(lines(&report, "lock-order-inversion"), [[2, 3, 4]]);
}

#[test]
fn a_call_that_comes_back_to_its_lock_closes_no_ring_of_its_own() {
    let found = |held: &str| {
        let report = report(&format!(
            "impl S {{
                fn post(&self) {{ let a = self.a.lock().unwrap(); {held} self.pass(); }}
                fn pass(&self) {{ let b = self.b.lock().unwrap(); self.take(); }}
            }}"
        ));
        report
            .findings
            .iter()
            .map(|finding| finding.lint.id)
            .collect::<Vec<_>>()
    };
    assert_eq!(found(""), ["reentrant-lock"]);
    assert_eq!(
        found(
            "drop(a); let b = self.b.lock().unwrap(); self.take(); drop(b); let a = self.a.lock().unwrap();"
        ),
        ["reentrant-lock"]
    );
}

#[test]
fn a_suppressed_place_hides_no_other() {
    let report = report(
        "fn f(s: &S) {
            let g = s.a.lock().unwrap();
            s.a.lock().unwrap(); // interlock: allow(reentrant-lock): never runs
            s.a.lock().unwrap();
        }",
    );
    assert_eq!(lines(&report, "reentrant-lock"), [[2, 4]]);
    assert_eq!(report.suppressed.len(), 1);
}

#[test]
fn many_guards_are_one_finding_that_names_each() {
    let guards: String = (0..60)
        .map(|n| format!("let g{n} = s.many[{n}].lock().unwrap();\n"))
        .collect();
    let report = report(&format!("fn f(s: &S) {{\n{guards}}}"));
    assert_eq!(
        lines(&report, "reentrant-lock"),
        [(2..62).collect::<Vec<u32>>()]
    );
}

#[test]
fn a_mistake_of_a_thousand_functions_is_told_of_some_and_counted() {
    let functions: String = (0..300)
        .map(|n| format!("fn f{n}(s: &S) {{ let g = s.a.lock().unwrap(); s.take(); }}\n"))
        .collect();
    let report = report(&functions);
    assert_eq!(lines(&report, "reentrant-lock").len(), 64);
    let notes = &report.coverage.notes;
    assert!(
        notes[0].ends_with("64 functions that hold `t::S::a`, and leaves out 236 others"),
        "{notes:?}"
    );
}

fn only(report: &Report) -> &Finding {
    assert_eq!(report.findings.len(), 1);
    &report.findings[0]
}

#[test]
fn the_argument_ends_with_the_primary_place() {
    let report = report(
        "fn f(s: &S) { let g = s.a.lock().unwrap(); s.a.lock().unwrap(); s.a.lock().unwrap(); }",
    );
    let (argument, further) = only(&report).story();
    assert_eq!(argument.last().unwrap().place, only(&report).primary);
    assert_eq!((argument.len(), further.len()), (2, 1));
}

#[test]
fn a_step_says_what_keeps_a_temporary_guard() {
    let of = |body: &str| {
        only(&report(&format!("fn f(s: &S) {{ {body} }}"))).steps[0]
            .message
            .clone()
    };

    let kept =
        of("if let Some(n) = s.list.lock().unwrap().pop() { s.list.lock().unwrap().push(n); }");
    assert!(
        kept.ends_with(", kept by this `if let` to its end"),
        "{kept}"
    );

    let long = of(
        "match s.list.lock().unwrap().pop() {\n Some(n) => s.list.lock().unwrap().push(n),\n None => {}\n}",
    );
    assert!(
        long.ends_with(", kept by this `match` until line 4"),
        "{long}"
    );

    let needed = of(
        "if let Some(n) = s.list.lock().unwrap().first() {\n s.list.lock().unwrap().push(*n);\n}",
    );
    assert!(
        needed.ends_with(", kept by this `if let` until line 3"),
        "{needed}"
    );

    let named = of("let mut list = s.list.lock().unwrap(); s.list.lock().unwrap();");
    assert!(!named.contains("kept"), "{named}");
}

#[test]
fn a_fingerprint_knows_the_places_but_not_their_lines() {
    let one = "fn f(s: &S) { let g = s.a.lock().unwrap(); s.a.lock().unwrap(); }";
    let of = |text: &str| only(&report(text)).fingerprint.clone();
    assert_eq!(of(one), of(&format!("fn other() {{}}\n\n{one}")));
    assert_ne!(of(one), of(&one.replace("; }", "; s.a.lock().unwrap(); }")));
}

#[test]
fn a_mistake_within_a_macro_is_one_finding_that_shows_the_definition() {
    let report = report(
        "macro_rules! twice { ($s:expr, $lock:ident) => {{
            let one = $s.$lock.lock().unwrap();
            *one + *$s.$lock.lock().unwrap()
        }}; }
        fn f(s: &S) -> u32 { twice!(s, a) }
        fn h(s: &S) -> u32 { twice!(s, b) }",
    );
    assert_eq!(lines(&report, "reentrant-lock"), [[2, 5, 6]]);
}

#[test]
fn a_macro_that_only_locks_is_told_by_its_calls() {
    let report = report(
        "macro_rules! lock { ($lock:expr) => { $lock.lock().unwrap() }; }
        fn f(s: &S) -> u32 { let one = lock!(s.a);
            *one + *lock!(s.a) }",
    );
    assert_eq!(lines(&report, "reentrant-lock"), [[2, 3]]);
}
