//! Tests of `unawaited-task-handle` on waits that are partial, late or not written as a join.

use crate::unawaited_task_handle::check_with_twin;

#[test]
fn select_all_leaves_the_other_handles() {
    let text = "
pub struct Server { all: Vec<JoinHandle<()>> }
impl Server {
    pub fn add(&mut self) { self.all.push(spawn(work())); } //~ warn only one
    pub async fn run(self) {
        let (_, _, _) = futures::future::select_all(self.all).await;
    }
}
pub async fn one_by_one() {
    let mut all = vec![spawn(work()), spawn(work())];
    while !all.is_empty() {
        let (_, _, rest) = futures::future::select_all(all).await;
        all = rest;
    }
}";
    for fix in [
        "rest) = futures::future::select_all(self.all).await; drop(rest);",
        "rest) = futures::future::select_all(self.all).await; for task in rest { task.await; }",
    ] {
        check_with_twin(
            text,
            ("_) = futures::future::select_all(self.all).await;", fix),
        );
    }
}

#[test]
fn one_pop_leaves_the_other_handles() {
    check_with_twin(
        "
pub async fn f() {
    let mut all = Vec::new();
    for _ in 0..4 { all.push(spawn(work())); } //~ warn only one
    if let Some(task) = all.pop() { task.await.unwrap() }
    let mut one = vec![spawn(work())];
    one.pop().unwrap().await.unwrap();
}",
        ("if let", "while let"),
    );
}

#[test]
fn a_lazy_map_joins_nothing() {
    check_with_twin(
        "
pub fn f() {
    let all = vec![std::thread::spawn(|| ())]; //~ warn never awaited
    let _ = all.into_iter().map(|task| task.join());
    let _ = Some(std::thread::spawn(|| ())).map(|one| one.join());
}",
        ("task.join())", "task.join()).count()"),
    );
}

#[test]
fn a_race_does_not_join_a_field() {
    let text = "
pub struct Link { task: JoinHandle<()> }
pub fn open() -> Link { Link { task: spawn(work()) } } //~ warn can be given up
impl Link {
    pub async fn next(&mut self) {
        step(); { tokio::select! { _ = &mut self.task => return, _ = work() => {} } }
    }
}";
    for fix in [
        "loop",
        "} pub async fn stop(self) { self.task.await; } pub async fn other(&mut self) {",
    ] {
        check_with_twin(text, ("step();", fix));
    }
}

#[test]
fn a_join_before_each_start_leaves_the_last_task() {
    let text = "
pub struct Slot { task: Option<JoinHandle<()>> }
impl Slot {
    pub async fn start(&mut self) {
        self.wait().await;
        self.task = Some(spawn(work())); //~ warn only if another one replaces it
    }
    async fn wait(&mut self) {
        if let Some(task) = self.task.take() { task.await.unwrap() }
    }
}";
    for fix in [
        "pub async fn wait",
        "pub async fn stop(mut self) { self.wait().await } async fn wait",
    ] {
        check_with_twin(text, ("async fn wait", fix));
    }
}

#[test]
fn a_start_that_may_be_skipped_is_also_a_stop() {
    let text = "
pub struct Slot { task: Option<JoinHandle<()>> }
impl Slot {
    pub async fn set(&mut self, is_on: bool) {
        if let Some(task) = self.task.take() { task.await.unwrap() }
        step(); { self.task = Some(spawn(work())); } //~ warn the last one
    }
}";
    for fix in ["if is_on", "if !is_on { return; }"] {
        check_with_twin(text, ("step();", fix));
    }
}

#[test]
fn an_aborted_task_is_awaited_before_its_replacement_starts() {
    let text = "
pub struct Slot { task: Option<JoinHandle<()>> }
impl Slot {
    fn start(&mut self) { self.task = Some(spawn(work())); }
    pub async fn restart(&mut self) {
        let old = self.task.take().unwrap();
        old.abort(); //~ warn before its replacement starts
        self.start(); let _ = old.await;
    }
    pub async fn stop(&mut self) {
        if let Some(task) = self.task.take() { task.await.unwrap() }
    }
}";
    for fix in [
        "let _ = old.await; self.start();",
        "self.start(); drop(old);",
    ] {
        check_with_twin(text, ("self.start(); let _ = old.await;", fix));
    }
}

#[test]
fn a_replacement_starts_at_its_spawn() {
    check_with_twin(
        "
pub async fn f() {
    let mut task = spawn(work());
    task.abort(); //~ warn before its replacement starts
    let new = spawn(work()); let _ = task.await;
    task = new;
    task.await.unwrap();
}",
        (
            "let new = spawn(work()); let _ = task.await;",
            "let _ = task.await; let new = spawn(work());",
        ),
    );
}

#[test]
fn only_a_test_that_stops_a_second_start_excuses_an_overwrite() {
    let text = "
pub struct Slot { task: Option<JoinHandle<()>>, is_off: bool }
impl Slot {
    fn mark(&mut self) { self.is_off = true; }
    pub fn start(&mut self) {
        if self.is_off { return; }
        if self.task.is_some() { step(); }
        self.task = Some(spawn(work())); //~ warn may still run
    }
    pub async fn stop(&mut self) {
        if let Some(task) = self.task.take() { task.await.unwrap() }
    }
}";
    for fix in [
        "return; }",
        "} self.is_off = true;",
        "} self.mark();",
        "} let Self { is_off, .. } = self; *is_off = true;",
    ] {
        check_with_twin(text, ("step(); }", fix));
    }
}

#[test]
fn the_start_of_a_typestate_runs_once() {
    check_with_twin(
        "
pub struct Idle;
pub struct Running;
pub struct Slot<S> { task: Option<JoinHandle<()>>, state: S }
impl Slot<Idle> {
    pub fn start(mut self) -> Slot<Idle> { let state = Idle;
        self.task = Some(spawn(work())); //~ warn may still run
        Slot { task: self.task, state }
    }
}
impl Slot<Running> {
    pub async fn stop(&mut self) {
        if let Some(task) = self.task.take() { task.await.unwrap() }
    }
}",
        (
            "<Idle> { let state = Idle",
            "<Running> { let state = Running",
        ),
    );
}

#[test]
fn an_awaited_local_set_joins_its_tasks() {
    check_with_twin(
        "
async fn serve() { tokio::task::spawn_local(work()); } //~ warn discarded
fn add(set: &tokio::task::LocalSet) { set.spawn_local(work()); } //~ warn discarded
pub async fn f() {
    let set = tokio::task::LocalSet::new();
    set.spawn_local(work()); //~ warn discarded
    add(&set);
    let entered = set.enter();
    tokio::task::spawn_local(work()); //~ warn discarded
    drop(entered);
    set.run_until(serve()).await;
    step();
}",
        ("step();", "set.await;"),
    );
}

#[test]
fn a_loop_that_ends_only_with_its_task_is_a_wait() {
    let text = "
pub fn f(quit: bool) {
    let task = std::thread::spawn(|| ()); //~ warn never awaited
    while !task.is_finished() && !quit {}
}";
    for fix in [
        "while !task.is_finished() {}",
        "let mut all = vec![task]; while !all.is_empty() { all.retain(|own| !own.is_finished()) }",
        "loop { if task.is_finished() { break; } }",
        "let all = vec![task]; while all.iter().any(|own| !own.is_finished()) {}",
        "let all = vec![task]; while !all.iter().all(|own| own.is_finished()) {}",
    ] {
        check_with_twin(text, ("while !task.is_finished() && !quit {}", fix));
    }
}

#[test]
fn an_exchange_starts_the_replacement_before_the_abort() {
    check_with_twin(
        "
pub struct Slot { task: Option<JoinHandle<()>> }
impl Slot {
    pub async fn restart(&mut self) {
        if let Some(old) = self.task.replace(spawn(work())) {
            old.abort(); //~ warn before its replacement starts
            let _ = old.await;
        }
    }
    pub async fn stop(self) { self.task.unwrap().await.unwrap() }
}",
        ("old.abort();", ""),
    );
}

#[test]
fn an_exchange_leaves_the_last_task() {
    check_with_twin(
        "
pub struct Slot { task: JoinHandle<()> }
pub async fn next(slot: &mut Slot) {
    std::mem::replace(&mut slot.task, spawn(work())).await.unwrap(); //~ warn the last one
}
struct End;",
        (
            "struct End;",
            "pub async fn stop(slot: Slot) { slot.task.await.unwrap() }",
        ),
    );
}
