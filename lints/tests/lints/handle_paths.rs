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

/// Checks a function that starts one task and runs `code`, and its twin.
#[track_caller]
fn check_one(mark: &str, code: &str, edit: (&str, &str)) {
    check_with_twin(
        &format!(
            "
use tokio::{{select, time::timeout}};
pub async fn f(limit: Duration, quit: bool, runtime: &tokio::runtime::Runtime) -> Outcome {{
    let mut task = spawn(work()); {code} //~ {mark}
    Ok(())
}}"
        ),
        edit,
    );
}

/// Like [`check_one`], with a list of tasks that may fail.
#[track_caller]
fn check_all(mark: &str, code: &str, edit: (&str, &str)) {
    check_with_twin(
        &format!(
            "
use tokio::time::timeout;
async fn finish(all: Vec<JoinHandle<Outcome>>) {{ for task in all {{ task.await; }} }}
pub async fn f(limit: Duration, n: u8) -> Outcome {{
    let mut all = Vec::new();
    let n_before = all.len();
    for _ in 0..n {{ all.push(spawn(async {{ step() }})); }} {code} //~ {mark}
    Ok(())
}}"
        ),
        edit,
    );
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
    start(true); //~ warn also a possible source
}",
        ("start(true);", "start(true).await;"),
    );
}

#[test]
fn the_value_of_a_select_tells_whether_the_task_was_joined() {
    for test in [
        "match won { Some(_) => {} None => { task.await; } }",
        "if let Some(_) = won { return Ok(()); } task.await;",
        "let None = won else { return Ok(()) }; task.await;",
        "if won.is_none() { task.await; }",
    ] {
        let race = "let won = select! { _ = &mut task => Some(1), _ = work() => Some(2) };";
        check_one(
            "warn every path",
            &format!("{race} {test}"),
            ("Some(2)", "None"),
        );
    }
}

#[test]
fn an_unknown_test_of_a_race_gives_a_note() {
    check_one(
        "note may not be awaited",
        "while !other::won(timeout(limit, &mut task).await) {}",
        ("await) {}", "await) {} drop(task);"),
    );
}

#[test]
fn a_test_for_no_tasks_may_be_indirect() {
    check_all(
        "warn every path",
        "let n_now = all.len(); if n_before == 0 { return Ok(()); } finish(all).await;",
        ("if n_before", "if n_now"),
    );
    check_all(
        "warn every path",
        "anyhow::ensure!(all.is_empty()); finish(all).await;",
        ("!(all", "!(!all"),
    );
}

#[test]
fn a_false_constant_opens_no_path() {
    check_one(
        "warn every path",
        "const DRY: bool = true; if DRY { return Ok(()); } task.await;",
        ("true", "false"),
    );
}

#[test]
fn a_panic_is_no_path_however_it_is_passed_on() {
    for (bug, fix) in [
        ("runtime.block_on(first)??;", "runtime.block_on(first)?;"),
        ("first.await.ok()?.ok()?;", "first.await.ok()?;"),
        ("flat(first).await?;", "nested(first).await?;"),
    ] {
        let code = format!(
            "async fn flat(own: JoinHandle<Outcome>) -> Outcome {{ own.await? }} \
             async fn nested(own: JoinHandle<Outcome>) -> Outcome {{ own.await?; Ok(()) }} \
             let first = spawn(async {{ step() }}); {bug} task.await;"
        );
        check_one("warn every path", &code, (bug, fix));
    }
}

#[test]
fn the_winner_of_select_all_may_be_removed() {
    check_all(
        "warn discarded",
        "let (_, idx, _) = futures::future::select_all(all.iter_mut()).await; \
         all.remove(0); finish(all).await;",
        ("remove(0)", "remove(idx)"),
    );
}

#[test]
fn leaving_a_loop_over_borrowed_handles_loses_the_rest() {
    for all in ["&mut all", "all.iter_mut()"] {
        check_all(
            "warn every path",
            &format!("for task in {all} {{ task.await??; }}"),
            ("??", "?"),
        );
    }
    check_all(
        "warn every path",
        "for task in &mut all { task.await; if n > 1 { break; } } step();",
        ("step();", "drop(all);"),
    );
}

#[test]
fn leaving_a_loop_over_a_field_loses_the_rest_if_the_owner_ends() {
    for (receiver, all, level) in [
        ("self", "self.all", "warn"),
        ("mut self", "&mut self.all", "warn"),
        ("&mut self", "&mut self.all", "note"),
    ] {
        let text = format!(
            "
pub struct Pool {{ all: Vec<JoinHandle<Outcome>> }}
impl Pool {{
    pub fn add(&mut self) {{ self.all.push(spawn(async {{ step() }})) }} //~ {level} every path
    pub async fn stop({receiver}) -> Outcome {{ for task in {all} {{ task.await??; }} Ok(()) }}
}}"
        );
        check_with_twin(&text, ("??", "?"));
    }
}

#[test]
fn an_iterator_that_stops_at_an_error_loses_the_rest() {
    for join in [
        "try_for_each(|own| own.join().unwrap())",
        "map(|own| own.join().unwrap()).collect::<Result<Vec<_>, _>>()",
    ] {
        let text = format!(
            "
pub fn f() {{
    let all: Vec<_> = (0..4).map(|_| std::thread::spawn(step)).collect(); //~ warn every path
    all.into_iter().{join};
}}"
        );
        check_with_twin(&text, (".unwrap()", ""));
    }
}

#[test]
fn a_block_with_the_last_wait_must_not_leave_early() {
    for code in [
        "runtime.block_on(async { step()?; task.await; Ok(()) })?;",
        "async { step()?; task.await; Ok(()) }.await?;",
    ] {
        check_one("warn leaves without", code, ("step()?", "step()"));
    }
}

#[test]
fn a_loop_of_timeouts_must_not_end_before_the_task() {
    for (exit, mark) in [
        ("step()?;", "warn leaves without"),
        ("if quit { task.abort(); break; }", "warn aborted"),
    ] {
        let code =
            format!("loop {{ if timeout(limit, &mut task).await.is_ok() {{ break; }} {exit} }}");
        check_one(mark, &code, (exit, ""));
    }
}

#[test]
fn one_item_of_a_stream_leaves_the_other_handles() {
    check_with_twin(
        "
pub async fn f() {
    let mut all = futures::stream::FuturesUnordered::new();
    for _ in 0..4 { all.push(spawn(work())); } //~ warn only one
    if all.next().await.is_some() {}
}",
        ("if all", "while all"),
    );
}

#[test]
fn a_race_drops_the_handles_that_its_future_owns() {
    for wait in [
        "finish(all)",
        "async { for task in all { task.await; } }",
        "async { finish(all).await }",
    ] {
        let race = format!("timeout(limit, {wait})");
        check_all("warn gives up", &format!("{race}.await;"), (&race, wait));
    }
    check_one(
        "warn gives up",
        "let wait = async { task.await }; select! { _ = wait => {} _ = work() => {} }",
        ("select! { _ = wait => {} _ = work() => {} }", "wait.await;"),
    );
}

#[test]
fn an_error_in_try_join_drops_the_other_futures() {
    check_one(
        "warn gives up",
        "tokio::try_join!(async { task.await; Ok(()) }, async { other::step() })?;",
        ("other::step()", "Ok(())"),
    );
}

#[test]
fn a_handle_is_overwritten_with_the_struct_around_it() {
    for (ty, store) in [
        (
            "Option<Monitor>",
            "self.all = Some(Monitor { task: spawn(work()) });",
        ),
        (
            "Option<Monitor>",
            "let new = Monitor::start(); self.all = Some(new);",
        ),
        (
            "HashMap<u8, Monitor>",
            "self.all.insert(key, Monitor::start());",
        ),
    ] {
        let text = format!(
            "
pub struct Monitor {{ task: JoinHandle<()> }}
impl Monitor {{
    pub fn start() -> Monitor {{ Monitor {{ task: spawn(work()) }} }}
    pub async fn stop(self) {{ self.task.await; }}
}}
pub struct Node {{ all: {ty} }}
impl Node {{
    pub fn watch(&mut self, key: u8) {{ step(); {store} }} //~ warn may still run
}}"
        );
        check_with_twin(
            &text,
            ("step();", "if self.all.iter().count() > 0 { return; }"),
        );
        let dropping =
            "impl Drop for Monitor { fn drop(&mut self) { self.task.abort() } } impl Node";
        check_with_twin(&text, ("impl Node", dropping));
    }
}

#[test]
fn retain_drops_the_handles_that_it_rejects() {
    for (mark, test) in [
        ("warn may still run", "|_| n > 1"),
        (
            "warn aborted",
            "|own| { if n > 1 { own.abort(); return false; } true }",
        ),
    ] {
        let code = format!("all.retain({test}); finish(all).await;");
        check_all(mark, &code, (test, "|own| !own.is_finished()"));
    }
}

#[test]
fn an_aborted_handle_that_retain_keeps_can_be_joined() {
    for keeps in ["true", "!own.is_finished()"] {
        let code = "all.retain(|own| { own.abort(); false }); finish(all).await;";
        check_all("warn aborted", code, ("false", keeps));
    }
}

#[test]
fn a_race_that_cannot_be_lost_is_a_wait() {
    for (code, edit) in [
        ("timeout(limit, task).await.ok();", ("ok()", "unwrap()")),
        (
            "timeout(limit, async { task.await }).await.ok();",
            ("ok()", "unwrap()"),
        ),
        (
            "if timeout(limit, task).await.is_err() { step(); }",
            ("step();", "std::process::exit(1);"),
        ),
        (
            "select! { _ = task => {} _ = async { loop { work().await; break; } } => {} }",
            ("break;", ""),
        ),
    ] {
        check_one("warn gives up", code, edit);
    }
}
