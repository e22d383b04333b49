//! Tests of `unawaited-task-handle` on a handle's way through calls, tests, futures and structs.

use interlock_lints::internal::run_by_place;
use interlock_lints::{Config, Level};
use interlock_lockgraph::LockGraph;
use interlock_source::internal::cuts_note;
use interlock_source::{Edition, Sources, Workspace};

use crate::unawaited_task_handle::{check, check_with_twin};

/// Returns a chain of functions, each of which passes its argument on in two ways.
fn chain(n_functions: usize, (left, right): (&str, &str)) -> String {
    let link = |idx: usize| {
        let next = idx + 1;
        format!(
            "fn f{idx}<T>(t: T, c: bool) {{ if c {{ f{next}({left}, c) }} else {{ f{next}({right}, c) }} }}"
        )
    };
    let links = String::from_iter((0..n_functions).map(link));
    format!(
        "{links} fn f{n_functions}<T>(t: T, c: bool) {{ drop(t); }}
pub fn f(c: bool) {{ f0(std::thread::spawn(|| ()), c) }}"
    )
}

#[test]
fn a_callee_is_searched_once_for_all_its_calls() {
    let text = chain(40, ("t", "t")).replace("drop(t);", "step();") + " //~ warn never awaited";
    check_with_twin(&text, ("step();", "drop(t);"));
}

#[test]
fn a_recursive_call_is_no_join() {
    let calls = "walk(depth - 1, all);".repeat(20);
    let text = format!(
        "
fn walk(depth: u8, all: &mut Vec<JoinHandle<()>>) {{
    if depth == 0 {{ all.push(spawn(work())) }} else {{ {calls} }}
}}
pub async fn f() {{
    let mut all = Vec::new();
    walk(2, &mut all); //~ warn never awaited
    step();
}}"
    );
    check_with_twin(&text, ("step();", "for task in all { task.await; }"));
}

#[test]
fn a_search_that_is_cut_is_counted() {
    let cuts = |n_functions: usize| {
        let text = chain(n_functions, ("(t, 0)", "(0, t)"));
        let workspace = Workspace::analyse(Sources::of_text("example", Edition::E2021, &text));
        let levels = [("unawaited-task-handle".to_owned(), Level::Warn)].into();
        let _ = run_by_place(
            &workspace,
            &LockGraph::build(&workspace),
            &Config { levels },
        );
        cuts_note(&workspace).unwrap_or_default()
    };
    assert!(cuts(30).contains("1 for owners of handles"));
    assert_eq!(cuts(4), "");
    check(&(chain(30, ("(t, 0)", "(0, t)")) + " //~ note not followed"));
}

#[test]
fn a_handle_may_come_from_either_of_two_spawns() {
    check_with_twin(
        "
fn start(is_quick: bool) -> JoinHandle<()> {
    if is_quick { spawn(work()) } else { tokio::task::spawn_blocking(|| ()) }
}
pub async fn f() {
    start(true); //~ warn can also come from here
}",
        ("start(true);", "start(true).await;"),
    );
}
