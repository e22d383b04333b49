//! Tests of which bodies run concurrently, based on where their threads start.

use interlock_source::{Body, Condition, Edition, LockClass, Overlap, Sources, Workspace};

const HEAD: &str = "use std::thread::spawn;\nfn a() {}\nfn b() {}\n";

fn workspace(text: &str) -> Workspace {
    Workspace::analyse(Sources::of_text(
        "example",
        Edition::E2021,
        &format!("{HEAD}{text}"),
    ))
}

fn beside(workspace: &Workspace, first: &str, second: &str) -> Overlap {
    let body = |name: &str| -> &Body {
        let found = workspace
            .bodies()
            .iter()
            .find(|body| body.item == format!("example::{name}").as_str());
        found.unwrap()
    };
    workspace.runs_concurrently(body(first).id, body(second).id)
}

#[test]
fn threads_begin_at_main_at_spawns_and_with_functions_that_others_call() {
    let cases = [
        ("fn main() { a(); b(); }", Overlap::Never),
        ("fn main() { spawn(|| a()); b(); }", Overlap::Surely),
        (
            "fn main() { spawn(|| a()); spawn(|| b()); }",
            Overlap::Surely,
        ),
        ("fn main() { spawn(|| { a(); b(); }); }", Overlap::Perhaps),
        (
            "fn main() { for _ in 0..2 { spawn(|| { a(); b(); }); } }",
            Overlap::Surely,
        ),
        (
            "fn main() { for _ in 0..2 { c(); } } fn c() { spawn(|| { a(); b(); }); }",
            Overlap::Surely,
        ),
        ("pub fn f() { a(); b(); }", Overlap::Surely),
        ("pub fn f() { a(); } pub fn g() { b(); }", Overlap::Surely),
        ("#[test] fn f() { a(); b(); }", Overlap::Surely),
        (
            "struct S; impl S { fn f(&mut self) { a(); } fn g(&mut self) { b(); } }",
            Overlap::Perhaps,
        ),
        (
            "struct S; impl S { fn f(&mut self) { a(); } fn g(&self) { b(); } }",
            Overlap::Surely,
        ),
        (
            "fn main() { c(); } fn c() { a(); d(); } fn d() { b(); c(); }",
            Overlap::Never,
        ),
    ];

    let found: Vec<_> = cases
        .iter()
        .map(|(text, _)| (*text, beside(&workspace(text), "a", "b")))
        .collect();
    assert_eq!(found, cases);
}

#[test]
fn branches_of_one_join_run_beside_each_other() {
    let head = "use tokio::{join, select};\nasync fn x() { a(); }\nasync fn y() { b(); }\nasync fn z() {}\n";
    let cases = [
        ("join!(x(), y());", Overlap::Surely),
        (
            "join!(async { x().await; }, async { y().await; });",
            Overlap::Surely,
        ),
        ("select! { _ = x() => {} _ = y() => {} }", Overlap::Surely),
        (
            "let (one, other) = (x(), y()); join!(one, other);",
            Overlap::Surely,
        ),
        (
            "futures::future::join_all((0..2).map(|_| async { x().await; y().await; })).await;",
            Overlap::Surely,
        ),
        ("join!(x(), z()); join!(y(), z());", Overlap::Never),
        (
            "join!(async { x().await; y().await; }, z());",
            Overlap::Never,
        ),
    ];

    let of_main = |body: &str| {
        beside(
            &workspace(&format!("{head}async fn main() {{ {body} }}")),
            "a",
            "b",
        )
    };
    let found: Vec<_> = cases
        .iter()
        .map(|(body, _)| (*body, of_main(body)))
        .collect();
    assert_eq!(found, cases);
}

#[test]
fn a_function_with_many_callers_runs_beside_anything() {
    let callers: String = (0..8)
        .map(|at| format!("pub fn f{at}() {{ a(); }}\n"))
        .collect();
    assert_eq!(beside(&workspace(&callers), "a", "a"), Overlap::Surely);
}

#[test]
fn without_the_condition_everything_runs_beside_everything() {
    let text = format!("{HEAD}fn main() {{ a(); b(); }}");
    let sources =
        Sources::of_text("example", Edition::E2021, &text).ignoring(&[Condition::Threads]);
    assert_eq!(
        beside(&Workspace::analyse(sources), "a", "b"),
        Overlap::Surely
    );
}

#[test]
fn the_clones_of_a_struct_share_its_lock() {
    for (before, is_shared) in [
        ("#[derive(Debug)]", false),
        ("#[cfg_attr(all(), derive(Debug, Clone))]", true),
        ("#[derive(Debug, std::clone::Clone)]", true),
        ("impl<T> Clone for Hub<T> {}", true),
    ] {
        let workspace = workspace(&format!(
            "use std::sync::{{Arc, Mutex}};
            {before} struct Hub<T> {{ lock: Arc<Mutex<T>> }}
            fn new() -> Hub<u8> {{ Hub {{ lock: Arc::new(Mutex::new(0)) }} }}"
        ));
        let lock = LockClass::Field {
            owner: "example::Hub".into(),
            field: "lock".into(),
        };
        assert_eq!(workspace.has_own_lock(&lock), !is_shared, "{before}");
    }
}
