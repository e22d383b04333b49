//! Tests of await points: where a task may be suspended, and where a future is ready on its first
//! poll.

use interlock_source::{Edition, PointKind, Sources, Workspace};

const HEAD: &str = "
use std::{future::Future, pin::Pin, time::Duration};
use tokio::{sync::Mutex, task::yield_now, time::sleep};
struct Store { names: std::sync::Mutex<Vec<u8>>, turn: Mutex<u8> }
impl Store {
    async fn count(&self) -> usize { self.names.lock().unwrap().len() }
    async fn put(&self, name: u8) -> Result<usize, u8> {
        if name == 0 { return Err(name); }
        self.names.lock().unwrap().push(name);
        Ok(self.count().await)
    }
    async fn pause(&self) { yield_now().await }
    async fn wait(&self) { self.pause().await }
}
trait Hook { async fn run(&self); }
struct Idle;
impl Hook for Idle { async fn run(&self) { drop(1) } }
";

/// Counts the await points in `f` at which its task may be suspended.
fn suspensions(text: &str) -> usize {
    let workspace = Workspace::analyse(Sources::of_text(
        "t",
        Edition::E2021,
        &format!("{HEAD}{text}"),
    ));
    let of_f = workspace.bodies().iter().filter(|body| body.item == "t::f");
    of_f.flat_map(|body| &body.points)
        .filter(|point| matches!(point.kind, PointKind::Await { .. }))
        .count()
}

/// Returns `true` if the statement `code` has exactly one await point that may suspend.
fn statement(code: &str) -> bool {
    suspensions(&format!("async fn f(s: &Store) {{ {code} }}")) == 1
}

#[test]
fn what_never_waits_suspends_no_task() {
    assert!(!statement("s.count().await;"));
    assert!(!statement("s.put(1).await.unwrap();"));
    assert!(!statement("Idle.run().await;"));
    assert!(!statement("for n in 0..3 { s.put(n).await; }"));
    assert!(!statement(
        "tokio::time::timeout(Duration::ZERO, s.count()).await;"
    ));
    assert_eq!(
        suspensions("async fn f(s: &Store) { async { s.count().await; }.await }"),
        0
    );
}

#[test]
fn what_waits_somewhere_may_suspend_its_task() {
    assert!(statement("s.pause().await;"));
    assert!(statement("s.wait().await;"));
    assert!(statement("s.turn.lock().await;"));
    assert!(statement("sleep(Duration::ZERO).await;"));
    assert!(statement(
        "tokio::time::timeout(Duration::ZERO, s.wait()).await;"
    ));
    assert_eq!(
        suspensions("async fn f(s: &Store) { async { s.wait().await; }.await }"),
        2
    );
}

#[test]
fn all_that_a_macro_polls_has_to_run_through() {
    // Both the macro and the waiting branch count as await points.
    let select = |other: &str| {
        suspensions(&format!(
            "async fn f(s: &Store) {{ tokio::select! {{ _ = s.count() => {{}}, _ = {other} => {{}} }} }}"
        ))
    };
    assert_eq!(select("s.put(1)"), 0);
    assert_eq!(select("s.wait()"), 2);
    assert_eq!(
        suspensions("async fn f(s: &Store) { tokio::join!(s.count(), s.put(1)); }"),
        0
    );
    assert_eq!(
        suspensions("async fn f(s: &Store) { tokio::join!(s.count(), s.wait()); }"),
        1
    );
}

#[test]
fn what_is_not_known_may_suspend() {
    assert_eq!(
        suspensions("async fn f(hook: &impl Hook) { hook.run().await }"),
        1
    );
    assert_eq!(
        suspensions("async fn f(hook: &dyn Hook) { hook.run().await }"),
        1
    );
    assert_eq!(
        suspensions("async fn f(step: impl Future<Output = ()>) { step.await }"),
        1
    );
    assert_eq!(
        suspensions("async fn f(n: u8) { if n > 0 { Box::pin(f(n - 1)).await } }"),
        1
    );
    // The awaited task runs on another thread.
    assert!(statement("tokio::spawn(async { 1 }).await;"));
    assert!(statement("remote::with(s.count()).await;"));
    assert!(statement("futures::future::join_all([s.count()]).await;"));
}

#[test]
fn one_of_several_futures_may_suspend() {
    assert!(statement(
        "(if s.turn.try_lock().is_ok() { Box::pin(s.count()) } else { boxed(s) }).await;"
    ));
    assert!(statement(
        "let mut next = Box::pin(s.count()); next = boxed(s); next.await;"
    ));
}

#[test]
fn a_function_that_does_nothing_yet_may_suspend() {
    let awaits = |code: &str| suspensions(&format!("async fn f() {{ g(1).await }} {code}"));
    assert_eq!(awaits("async fn g(n: u8) {}"), 1);
    assert_eq!(awaits("async fn g(n: u8) { let _ = n; }"), 1);
    assert_eq!(awaits("async fn g(n: u8) -> Result<(), u8> { Ok(()) }"), 1);
    assert_eq!(awaits("async fn g(n: u8) { todo!() }"), 1);
    assert_eq!(awaits("async fn g(n: u8) -> u8 { n + 1 }"), 1);
    assert_eq!(
        awaits("async fn g(n: u8) -> Result<u8, u8> { let n = n + 1; Ok(n) }"),
        0
    );
}

#[test]
fn what_was_not_read_may_suspend() {
    let awaits = |code: &str| suspensions(&format!("async fn f() {{ g().await }} {code}"));
    assert_eq!(
        awaits(
            "async fn g() { log_error!(\"{}\", 1); let all = vec![1]; println!(\"{}\", all.len()); }"
        ),
        0
    );
    assert_eq!(awaits("async fn g() { retry!(3) }"), 1);
    assert_eq!(
        awaits("async fn g() { retry!(\"three times\", async { 1 }) }"),
        1
    );
    assert_eq!(awaits("async fn g() { let n = 1; let m = n; }"), 0);
    assert_eq!(
        awaits("#[cached] async fn g() { let n = 1; let m = n; }"),
        1
    );
    // `g` contains a statement that does not parse.
    assert_eq!(awaits("async fn g() { let n = 1; let m = n n; }"), 0);
    assert_eq!(awaits("async fn g() { let n = 1; let m = n n.await; }"), 1);
}

#[test]
#[expect(deprecated, reason = "the released query keeps working")]
fn the_awaited_type_is_known_on_demand() {
    let text =
        "async fn f() { let task = tokio::spawn(async {}); task.await; outside::get().await; }";
    let sources =
        interlock_source::Sources::of_text("example", interlock_source::Edition::E2021, text);
    let workspace = interlock_source::Workspace::analyse(sources);
    let body = &workspace.bodies()[0];
    let points = body.points.iter();
    let types: Vec<String> = points
        .filter_map(|point| workspace.awaited_type(body, point))
        .collect();
    assert_eq!(types, ["tokio::task::JoinHandle"]);
}
