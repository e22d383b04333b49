//! Tests of `unawaited-task-handle`. Each lost handle has a twin that waits for its task.

use crate::marked;

const LINT: &str = "unawaited-task-handle";

const PRELUDE: &str = "use std::collections::HashMap; use std::sync::{Arc, Mutex}; \
    use std::time::Duration; use tokio::spawn; use tokio::task::{JoinHandle, JoinSet}; \
    type Outcome = Result<(), std::io::Error>; async fn work() {} fn step() -> Outcome { Ok(()) }";

#[track_caller]
pub(crate) fn check(text: &str) {
    marked::check(LINT, &format!("{PRELUDE}{text}"));
}

#[track_caller]
pub(crate) fn check_with_twin(text: &str, edit: (&str, &str)) {
    assert!(text.contains(edit.0), "the edit must apply");
    marked::check_with_twin(LINT, &format!("{PRELUDE}{text}"), edit);
}

#[test]
fn the_lint_is_off_by_default() {
    marked::check_at(LINT, None, "pub fn f() { std::thread::spawn(|| ()); }");
}

#[test]
fn only_drop_detaches_on_purpose() {
    check(
        "
pub fn f() {
    spawn(work()); //~ warn discarded
    let _ = spawn(work()); //~ warn discarded
    let _kept = spawn(work()); //~ warn never awaited
    std::mem::forget(spawn(work())); //~ warn discarded
    std::thread::Builder::new().spawn(|| ()).unwrap(); //~ warn discarded
    drop(spawn(work()));
    let named = spawn(work());
    drop(named);
}",
    );
}

#[test]
fn an_early_exit_skips_the_join() {
    for exit in [
        "step()?;",
        "if quit { return Ok(()); }",
        "anyhow::ensure!(quit);",
    ] {
        let text = format!(
            "
pub async fn f(quit: bool) -> Outcome {{
    let task = spawn(work()); //~ warn leaves without the wait
    {exit}
    task.await.unwrap();
    Ok(())
}}"
        );
        check_with_twin(&text, (exit, "assert!(quit);"));
    }
}

#[test]
fn every_branch_must_join() {
    check_with_twin(
        "
pub async fn f(waits: bool) {
    let task = spawn(work()); //~ warn can go out of scope
    if waits { task.await.unwrap() } else { work().await }
}",
        ("work().await", "drop(task)"),
    );
}

#[test]
fn a_jump_loses_only_the_variables_of_its_loop() {
    check(
        "
pub async fn f(quit: bool) {
    let outer = spawn(work());
    loop {
        let inner = spawn(work()); //~ warn leaves without the wait
        if quit { break; }
        inner.await.unwrap();
    }
    outer.await.unwrap();
}",
    );
}

#[test]
fn a_panic_of_a_task_and_the_end_of_the_process_are_no_paths() {
    check(
        "
pub async fn f(quit: bool) -> Result<(), tokio::task::JoinError> {
    let (first, second) = (spawn(work()), spawn(work()));
    if quit { std::process::exit(1); }
    first.await?;
    second.await?;
    Ok(())
}",
    );
}

#[test]
fn a_collection_must_be_joined() {
    let fills = [
        "let mut all = Vec::new(); for _ in 0..4 { all.push(spawn(work())); }",
        "let all: Vec<_> = (0..4).map(|_| spawn(work())).collect();",
        "let all = vec![spawn(work())];",
    ];
    let joins = [
        "for task in all { task.await.unwrap(); }",
        "futures::future::join_all(all).await;",
        "if !all.is_empty() { futures::future::join_all(all).await; }",
        "while let Some(task) = all.pop() { task.await.unwrap(); }",
    ];
    for (fill, join) in fills
        .into_iter()
        .flat_map(|fill| joins.map(|join| (fill, join)))
    {
        let text = format!(
            "
pub async fn f() {{
    {fill} //~ warn never awaited
    println!(\"{{}}\", all.len());
}}"
        );
        check_with_twin(&text, ("println!(\"{}\", all.len());", join));
    }
}

#[test]
fn leaving_a_loop_of_joins_loses_the_rest() {
    check_with_twin(
        "
pub async fn f() -> Outcome {
    let all: Vec<_> = (0..4).map(|_| spawn(async { step() })).collect(); //~ warn every path
    for task in all { task.await??; }
    Ok(())
}",
        ("await??", "await?.ok()"),
    );
}

#[test]
fn a_helper_passes_the_duty_to_each_caller() {
    check(
        "
fn start() -> (u8, JoinHandle<()>) { (1, spawn(work())) }
async fn start_later() -> Result<JoinHandle<()>, std::io::Error> { Ok(spawn(work())) }
pub fn exported() -> JoinHandle<()> { spawn(work()) }
pub async fn f() -> Outcome {
    let (_port, _) = start(); //~ warn discarded
    start_later().await?; //~ warn discarded
    start_later().await?.await.unwrap();
    let (_, task) = start();
    task.await.unwrap();
    Ok(())
}",
    );
}

#[test]
fn a_helper_may_be_called_by_another_name() {
    check_with_twin(
        "
mod tasks { pub fn start() -> tokio::task::JoinHandle<()> { tokio::spawn(async {}) } }
use tasks::start as begin;
pub async fn f() {
    begin(); //~ warn discarded
}",
        ("begin();", "begin().await.unwrap();"),
    );
}

#[test]
fn a_callee_must_join_what_it_is_given() {
    check_with_twin(
        "
async fn finish(task: JoinHandle<()>) { task.is_finished(); }
pub async fn f() {
    finish(spawn(work())).await; //~ warn never awaited
}",
        ("task.is_finished()", "task.await.unwrap()"),
    );
}

#[test]
fn a_callee_may_fill_the_list_of_its_caller() {
    check_with_twin(
        "
fn add(all: &mut Vec<JoinHandle<()>>) -> Outcome { step()?; all.push(spawn(work())); Ok(()) }
pub async fn f() -> Outcome {
    let mut all = Vec::new();
    add(&mut all)?; //~ warn never awaited
    work().await;
    Ok(())
}",
        ("work().await", "for task in all { task.await.unwrap() }"),
    );
}

#[test]
fn a_method_of_the_workspace_is_no_join_because_of_its_name() {
    check_with_twin(
        "
trait Finish { fn shutdown(&mut self); }
impl Finish for Vec<std::thread::JoinHandle<()>> { fn shutdown(&mut self) { self.len(); } }
pub fn f() {
    let mut all: Vec<std::thread::JoinHandle<()>> = Vec::new();
    all.push(std::thread::spawn(|| ())); //~ warn never awaited
    all.shutdown();
}",
        (
            "self.len();",
            "for task in self.drain(..) { task.join().unwrap() }",
        ),
    );
}

#[test]
fn a_race_drops_a_handle_that_it_owns() {
    check(
        "
pub async fn f(limit: Duration) {
    let task = spawn(work());
    let _ = tokio::time::timeout(limit, task).await; //~ warn gives up
    let task = spawn(work());
    tokio::select! { _ = task => {}, _ = work() => {} } //~ warn gives up
}
pub async fn timed(limit: Duration) {
    let mut task = spawn(work());
    if tokio::time::timeout(limit, &mut task).await.is_err() {
        task.abort();
        let _ = task.await;
    }
}",
    );
}

#[test]
fn the_other_branches_of_a_select_must_join_a_borrowed_handle() {
    check_with_twin(
        "
pub async fn f() {
    let mut task = spawn(work());
    tokio::select! {
        _ = &mut task => {}
        _ = work() => { task.abort(); } //~ warn aborted
    }
}",
        ("task.abort();", "task.abort(); let _ = task.await;"),
    );
}

#[test]
fn a_field_needs_an_owner_that_joins_it() {
    let ends = [
        "impl Service { pub async fn stop(self) { self.task.await.unwrap() } }",
        "impl Service { pub async fn stop(self) { let Self { task } = self; task.await.unwrap() } }",
        "impl Drop for Service { fn drop(&mut self) { self.task.abort() } }",
        "impl Service { fn end(&self) { self.task.abort() } }
         impl Drop for Service { fn drop(&mut self) { self.end() } }",
    ];
    for end in ends {
        check_with_twin(
            "
pub struct Service { task: JoinHandle<()> }
pub struct Other { task: JoinHandle<()> }
pub async fn stop(other: Other) { other.task.await.unwrap() }
pub fn start() -> Service {
    Service { task: spawn(work()) } //~ warn stored, but never awaited
}
struct End;",
            ("struct End;", end),
        );
    }
}

#[test]
fn a_future_that_wraps_a_handle_is_a_handle() {
    check_with_twin(
        "
pub struct Task { inner: JoinHandle<()> }
impl std::future::Future for Task {
    type Output = ();
    fn poll(mut self: std::pin::Pin<&mut Self>, cx: &mut std::task::Context<'_>) -> std::task::Poll<()> {
        std::pin::Pin::new(&mut self.inner).poll(cx).map(drop)
    }
}
impl Task { pub fn end(&self) { self.inner.abort() } }
pub async fn finish(task: Task) { task.end(); task.await }
pub struct Guard(Task);
impl Drop for Guard { fn drop(&mut self) { self.0.end() } }
pub fn guarded() -> Guard { Guard(start()) }
fn start() -> Task { Task { inner: spawn(work()) } }
pub async fn f() {
    start().await;
    let task = start(); //~ warn never awaited
    work().await;
}",
        ("work().await;", "task.await;"),
    );
}

#[test]
fn a_variant_is_a_field() {
    check_with_twin(
        "
pub enum State { Idle, Running(u8, JoinHandle<()>) }
pub fn start() -> State {
    State::Running(1, spawn(work())) //~ warn stored, but never awaited
}
pub async fn stop(state: State) {
    if let State::Running(_, task) = state { task.is_finished(); }
}",
        ("task.is_finished()", "task.await.unwrap()"),
    );
}

#[test]
fn a_store_must_not_overwrite_a_handle() {
    let text = "
pub struct Slot { task: Option<JoinHandle<()>> }
impl Slot {
    pub async fn start(&mut self) {
        work().await;
        self.task = Some(spawn(work())); //~ warn may still run
    }
    pub async fn stop(&mut self) {
        if let Some(task) = self.task.take() { task.await.unwrap() }
    }
}";
    for fix in [
        "self.stop().await;",
        "if self.task.is_some() { return; }",
        "drop(self.task.take());",
    ] {
        check_with_twin(text, ("work().await;", fix));
    }
}

#[test]
fn a_variable_must_not_be_overwritten_in_a_loop() {
    check_with_twin(
        "
pub async fn f() {
    let mut current = None;
    for _ in 0..4 {
        work().await;
        current = Some(spawn(work())); //~ warn may still run
    }
    if let Some(task) = current { task.await.unwrap() }
}",
        (
            "work().await;",
            "if let Some(old) = current.take() { old.await.unwrap() }",
        ),
    );
}

#[test]
fn an_entry_of_a_map_must_not_be_overwritten() {
    check_with_twin(
        "
pub struct Monitors { by_name: Mutex<HashMap<String, JoinHandle<()>>> }
impl Monitors {
    pub fn start(&self, name: &str) {
        let mut by_name = self.by_name.lock().unwrap();
        step();
        by_name.insert(name.to_owned(), spawn(work())); //~ warn may still run
    }
    pub async fn stop(&self, name: &str) {
        let task = self.by_name.lock().unwrap().remove(name);
        if let Some(task) = task { task.await.unwrap() }
    }
}",
        ("step();", "if by_name.contains_key(name) { return; }"),
    );
}

#[test]
fn an_abort_before_a_replacement_needs_a_wait() {
    for old in ["self.task.take()", "&mut self.task"] {
        let text = format!(
            "
pub struct Monitor {{ task: Option<JoinHandle<()>> }}
impl Monitor {{
    pub async fn restart(&mut self) {{
        if let Some(old) = {old} {{
            old.abort(); //~ warn aborted, but not awaited
        }}
        self.task = Some(spawn(work()));
    }}
    pub async fn stop(&mut self) {{
        if let Some(task) = self.task.take() {{ task.await.unwrap() }}
    }}
}}"
        );
        check_with_twin(&text, ("old.abort();", "old.abort(); let _ = old.await;"));
    }
}

#[test]
fn an_abort_and_its_replacement_may_be_in_two_functions() {
    check_with_twin(
        "
pub struct Monitor { task: Option<JoinHandle<()>> }
impl Monitor {
    fn cancel(&self) {
        if let Some(task) = &self.task { task.abort() } //~ warn aborted, but not awaited
    }
    fn start(&mut self) { self.task = Some(spawn(work())); }
    async fn wait(&mut self) {
        if let Some(task) = self.task.take() { let _ = task.await; }
    }
    pub async fn restart(&mut self) { self.cancel(); work().await; self.start(); }
}",
        ("work().await;", "self.wait().await;"),
    );
}

#[test]
fn a_timeout_in_a_loop_waits_to_the_end() {
    check_with_twin(
        "
pub async fn f(limit: Duration) {
    let mut task = spawn(work()); //~ warn no other wait follows
    if tokio::time::timeout(limit, &mut task).await.is_err() { println!(); }
}",
        ("if tokio", "while tokio"),
    );
}

#[test]
fn only_a_test_for_no_elements_excuses_a_path() {
    check_with_twin(
        "
pub async fn f() {
    let all = vec![spawn(work())]; //~ warn every path
    if all.len() > 2 { futures::future::join_all(all).await; }
}",
        ("> 2", "> 0"),
    );
}

#[test]
fn leaving_a_loop_that_pops_handles_loses_the_rest() {
    check_with_twin(
        "
pub async fn f() -> Outcome {
    let mut all = vec![spawn(async { step() })]; //~ warn every path
    while let Some(task) = all.pop() { task.await.unwrap()?; }
    Ok(())
}",
        ("await.unwrap()?", "await?.unwrap()"),
    );
}

#[test]
fn a_path_without_a_task_needs_no_join() {
    check(
        "
fn die() -> ! { std::process::exit(1) }
pub async fn dies(quit: bool) {
    let task = spawn(work());
    if quit { die() } else { task.await.unwrap() }
}
pub async fn flagged(wanted: bool) {
    let mut task = None;
    if wanted { task = Some(spawn(work())); }
    if wanted { task.unwrap().await.unwrap(); }
}
pub async fn raced() {
    let mut task = spawn(work());
    let is_done = tokio::select! { _ = &mut task => true, _ = work() => false };
    if !is_done { task.abort(); let _ = task.await; }
}
pub fn failed() -> Outcome {
    let started = std::thread::Builder::new().spawn(|| ());
    if let Err(error) = started { return Err(error); }
    started.unwrap().join().unwrap();
    Ok(())
}
pub async fn drained() {
    let mut all = futures::stream::FuturesUnordered::new();
    all.push(spawn(work()));
    loop { tokio::select! { Some(_) = all.next() => {}, else => break } }
}",
    );
}

#[test]
fn a_set_must_be_read_but_not_on_every_path() {
    check_with_twin(
        "
pub async fn f() -> Outcome {
    let mut set = JoinSet::new();
    set.spawn(work()); //~ warn never awaited
    step()?;
    work().await;
    Ok(())
}",
        ("work().await;", "while set.join_next().await.is_some() {}"),
    );
}

#[test]
fn a_shared_list_is_joined_through_any_clone() {
    check_with_twin(
        "
pub fn f() {
    let all = Arc::new(Mutex::new(Vec::<std::thread::JoinHandle<()>>::new()));
    let shared = all.clone();
    shared.lock().unwrap().push(std::thread::spawn(|| ())); //~ warn never awaited
    step();
}",
        (
            "step();",
            "for task in all.lock().unwrap().drain(..) { task.join().unwrap() }",
        ),
    );
}

#[test]
fn unknown_code_gives_a_note() {
    check(
        "
pub fn f(tasks: std::sync::mpsc::Sender<JoinHandle<()>>) {
    tasks.send(spawn(work())).unwrap(); //~ note not followed
    elsewhere::keep(spawn(work())); //~ note not followed
}",
    );
}

#[test]
fn a_scope_joins_its_threads() {
    check("pub fn f() { std::thread::scope(|scope| { scope.spawn(|| ()); }); }");
}

#[test]
fn a_handle_keeps_its_place_in_the_elements_of_an_iterator() {
    check_with_twin(
        "
pub async fn f() {
    let started = (0..4).map(|id| (id, spawn(work()))); //~ warn never awaited
    let (ids, all): (Vec<_>, Vec<_>) = started.unzip();
    drop(ids);
    for (_, task) in [(1, spawn(work())), (2, spawn(work()))] { task.await.unwrap() }
    let pairs = vec![(spawn(work()), 1)];
    for (_, (task, _)) in pairs.into_iter().enumerate() { task.await.unwrap() }
}",
        ("drop(ids);", "futures::future::join_all(all).await;"),
    );
}

#[test]
fn a_handle_that_only_unknown_callers_get_gives_a_note() {
    check_with_twin(
        "
pub struct Service;
impl Service {
    fn start(&self) -> JoinHandle<()> { spawn(work()) } //~ note not followed
}
pub async fn f() { elsewhere::get().first.start().await.unwrap(); }",
        ("elsewhere::get().first", "Service"),
    );
}

#[test]
fn a_spawn_on_another_runtime_has_a_handle() {
    check_with_twin(
        "
pub async fn f(runtime: &tokio::runtime::Handle) {
    tokio::task::Builder::new().spawn_on(work(), runtime).unwrap(); //~ warn discarded
}",
        ("unwrap();", "unwrap().await.unwrap();"),
    );
}

#[test]
fn a_returned_argument_goes_back_to_its_own_call() {
    check_with_twin(
        "
fn traced<T>(value: T) -> T { value }
pub async fn f() {
    traced(1);
    traced(spawn(work())).await.unwrap();
    traced(spawn(work())); //~ warn discarded
}",
        ("work()));", "work())).await.unwrap();"),
    );
}

#[test]
fn a_handle_is_followed_inside_its_owner() {
    let text = |replace: &str, mark: &str| {
        let text = format!(
            "use tokio::{{sync::oneshot, task::JoinHandle}};
struct Monitor {{ quit: oneshot::Sender<()>, task: JoinHandle<()> }}
struct Entry {{ monitor: Monitor }}
pub struct Stream {{ one: Option<Monitor>, all: std::collections::HashMap<u8, Entry> }}
fn start() -> Monitor {{ Monitor {{ quit: oneshot::channel().0, task: tokio::spawn(async {{}}) }} }}
impl Stream {{
    pub fn new() -> Stream {{ Stream {{ one: Some(start()), all: [(0, Entry {{ monitor: start() }})].into() }} }}
    pub async fn close(&mut self) {{
        if let Some(old) = self.one.take() {{ let _ = old.task.await; }}
        for (_, old) in self.all.drain() {{ let _ = old.monitor.task.await; }}
    }}
    pub async fn replace(&mut self) {{ {replace} }} {mark}
}}"
        );
        crate::marked::check("unawaited-task-handle", &text);
    };
    for (taken, used, joined) in [
        ("old) = self.one.take()", "old.quit", "old.task"),
        ("Monitor { quit, task }) = self.one.take()", "quit", "task"),
        (
            "old) = self.all.remove(&0)",
            "old.monitor.quit",
            "old.monitor.task",
        ),
    ] {
        let replace =
            |rest: &str| format!("if let Some({taken} {{ let _ = {used}.send(()); {rest} }}");
        text(&replace(""), "//~ warn");
        text(&replace(&format!("let _ = {joined}.await;")), "");
    }
    text("self.one.take();", "//~ warn discarded");
    text("drop(self.one.take());", "");
}
