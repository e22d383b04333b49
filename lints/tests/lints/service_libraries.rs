//! Tests of the library models of caches, pools, streams and other libraries that services use.

use interlock_lints::{Config, run};
use interlock_lockgraph::LockGraph;
use interlock_source::{Edition, Sources, Workspace};

/// A method that runs `CODE`, where `x` has the type `TYPE`. `now` and `later` lock `s.m`.
const PROGRAM: &str = "
    use std::sync::Arc;
    use futures::{FutureExt, StreamExt};
    use rayon::prelude::*;
    use tokio::sync::Mutex;
    use tokio_util::future::FutureExt as _;
    pub type Item = Arc<Mutex<u8>>;
    pub struct Manager;
    impl r2d2::ManageConnection for Manager { type Connection = Item; }
    impl deadpool::managed::Manager for Manager { type Type = Item; }
    pub struct S { m: Mutex<u8> }
    impl S {
        fn now(&self) -> u8 { *self.m.blocking_lock() }
        async fn later(&self) -> u8 { *self.m.lock().await }
    }
    pub async fn run(s: &'static S, mut x: TYPE) { CODE }";

/// Calls that run their closure or future before they finish.
#[rustfmt::skip]
const IN_PLACE: &[(&str, &str)] = &[
    ("tracing::Span", "x.in_scope(|| s.now())"),
    ("tracing::Dispatch", "tracing::dispatcher::with_default(&x, || s.now())"),
    ("tokio_util::sync::CancellationToken", "x.run_until_cancelled(s.later()).await"),
    ("tokio_util::task::TaskTracker", "x.track_future(s.later()).await"),
    ("rayon::ThreadPool", "x.broadcast(|_| s.now())"),
    ("rayon::ThreadPoolBuilder", "x.num_threads(2).build().unwrap().install(|| s.now())"),
    ("Vec<u8>", "x.par_iter().for_each_with(0, |_, _| { s.now(); })"),
    ("Vec<u8>", "x.par_iter().with_min_len(2).map_init(|| 0, |_, _| s.now()).count()"),
    ("Vec<u8>", "x.par_iter().map(|_| s.now()).find_any(|n| *n > 0)"),
    ("futures::executor::LocalPool", "x.run_until(s.later())"),
    ("u8", "futures::future::lazy(|_| s.now()).await"),
    ("u8", "futures::future::join(s.later(), async {}).await"),
    ("u8", "futures::stream::iter(0..x).then(|_| s.later()).next().await"),
    ("futures::channel::mpsc::Receiver<u8>", "x.then(|_| s.later()).next().await"),
    ("moka::sync::Cache<u8, u8>", "x.get_with(1, || s.now())"),
    ("moka::sync::Cache<u8, u8>", "x.entry(1).or_insert_with(|| s.now())"),
    ("moka::future::Cache<u8, u8>", "x.get_with(1, s.later()).await"),
    ("moka::future::Cache<u8, u8>", "x.entry(1).or_insert_with(s.later()).await"),
    ("lru::LruCache<u8, u8>", "x.get_or_insert(1, || s.now())"),
    ("papaya::HashMap<u8, u8>", "x.pin().update(1, |_| s.now())"),
    ("quick_cache::sync::Cache<u8, u8>", "x.get_or_insert_with(&1, || Ok(s.now()))"),
    ("quick_cache::sync::Cache<u8, u8>", "x.get_or_insert_async(&1, async { Ok(s.later().await) }).await"),
    ("tonic::Request<u8>", "x.map(|_| s.now())"),
];

/// Calls that spawn or store their closure or future, or give up on it.
#[rustfmt::skip]
const ELSEWHERE: &[(&str, &str)] = &[
    ("tokio_util::task::TaskTracker", "x.spawn(s.later())"),
    ("tokio_util::task::TaskTracker", "x.spawn_blocking(|| s.now())"),
    ("tokio_util::task::TaskTracker", "x.spawn_on(s.later(), &tokio::runtime::Handle::current())"),
    ("tokio_util::task::JoinMap<u8, u8>", "x.spawn(1, s.later())"),
    ("std::time::Duration", "s.later().timeout(x).await"),
    ("rayon::ThreadPool", "x.spawn_fifo(|| { s.now(); })"),
    ("Vec<u8>", "x.par_iter().map_init(|| 0, |_, _| s.now())"),
    ("futures::executor::ThreadPool", "x.spawn_ok(async { s.later().await; })"),
    ("u8", "s.later().now_or_never()"),
    ("u8", "if s.m.lock().now_or_never().is_some() {}"),
    ("u8", "tower::service_fn(|_| s.later())"),
    ("u8", "tower::layer::layer_fn(|_| s.now())"),
];

/// Expressions that lead from a library's type to the lock inside it.
#[rustfmt::skip]
const CONTENTS: &[(&str, &str)] = &[
    ("slab::Slab<Item>", "x.get(1).unwrap()"),
    ("slab::Slab<Item>", "&x[1]"),
    ("lru::LruCache<u8, Item>", "x.peek(&1).unwrap()"),
    ("indexmap::IndexMap<u8, Item>", "x.get_index(1).unwrap().1"),
    ("indexmap::IndexMap<u8, Item>", "x.entry(1).or_default()"),
    ("moka::sync::Cache<u8, Item>", "x.get(&1).unwrap()"),
    ("moka::future::Cache<u8, Item>", "x.get(&1).await.unwrap()"),
    ("papaya::HashMap<u8, Item>", "x.pin().get(&1).unwrap().clone()"),
    ("quick_cache::sync::Cache<u8, Item>", "x.get(&1).unwrap()"),
    ("triomphe::Arc<Mutex<u8>>", "x.clone()"),
    ("tonic::Request<u8>", "x.extensions().get::<Item>().unwrap()"),
    ("r2d2::Pool<Manager>", "x.get().unwrap()"),
    ("bb8::Pool<Manager>", "x.get().await.unwrap()"),
    ("deadpool::managed::Pool<Manager>", "x.get().await.unwrap()"),
    ("deadpool::unmanaged::Pool<Item>", "x.get().await.unwrap()"),
    ("futures::channel::mpsc::Receiver<Item>", "x.next().await.unwrap()"),
    ("futures_channel::oneshot::Receiver<Item>", "x.await.unwrap()"),
    ("futures_core::stream::BoxStream<'static, Item>", "x.next().await.unwrap()"),
    ("futures::future::LocalBoxFuture<'static, Item>", "x.await"),
    ("tokio_stream::wrappers::ReceiverStream<Item>", "x.next().await.unwrap()"),
    ("flume::Receiver<Item>", "x.stream().next().await.unwrap()"),
    ("event_listener::Event<Item>", "x.listen().await"),
];

/// Calls that do nothing unless they are awaited.
#[rustfmt::skip]
const FUTURES: &[(&str, &str)] = &[
    ("moka::future::Cache<u8, u8>", "x.insert(1, 2)"),
    ("sqlx::PgPool", "x.begin().await.unwrap().commit()"),
    ("futures::channel::mpsc::Sender<u8>", "x.send(1)"),
    ("tokio_util::sync::CancellationToken", "x.cancelled()"),
    ("tokio_util::task::TaskTracker", "x.wait()"),
    ("flume::Sender<u8>", "x.into_send_async(1)"),
];

/// Asserts that `code` has exactly the findings of `lints`.
fn check(ty: &str, code: &str, lints: &[&str]) {
    let text = PROGRAM.replace("TYPE", ty).replace("CODE", code);
    let workspace = Workspace::analyse(Sources::of_text("example", Edition::E2021, &text));
    let graph = LockGraph::build(&workspace);
    let findings = run(&workspace, &graph, &Config::default()).findings;

    let found: Vec<&str> = findings
        .iter()
        .map(|finding| finding.lint.id)
        .filter(|id| interlock_lints::lints_after((0, 1)).all(|new| new.id != *id))
        .collect();
    assert_eq!(found, lints, "{ty}: {code}");
}

#[test]
fn code_that_a_library_runs_in_place_runs_under_the_callers_guards() {
    for (ty, call) in IN_PLACE {
        let held = format!("let g = s.m.lock().await; {call};");
        check(ty, &held, &["reentrant-lock"]);
        let released = format!("let g = s.m.lock().await; drop(g); {call};");
        check(ty, &released, &[]);
    }
}

#[test]
fn code_that_a_library_spawns_stores_or_gives_up_on_is_no_deadlock() {
    for (ty, call) in ELSEWHERE {
        check(ty, &format!("let g = s.m.lock().await; {call};"), &[]);
    }
}

#[test]
fn types_lead_through_a_library_to_locks() {
    for (ty, content) in CONTENTS {
        let first = format!("let item = {content}; let g = item.lock().await;");
        let second = "let h = item.lock().await;";
        check(ty, &format!("{first} {second}"), &["reentrant-lock"]);
        check(ty, &format!("{first} drop(g); {second}"), &[]);
    }
}

#[test]
fn a_future_of_a_library_must_be_awaited() {
    for (ty, call) in FUTURES {
        check(ty, &format!("{call};"), &["unawaited-future"]);
        check(ty, &format!("{call}.await;"), &[]);
    }
}

#[test]
fn a_cache_holds_its_lock_for_a_predicate_but_not_for_an_initialiser() {
    let ty = "quick_cache::sync::Cache<u8, u8>";
    let predicate = "x.retain(|_, n| x.contains_key(n));";
    check(ty, predicate, &["dashmap-guard-reentry"]);
    check(ty, "x.get_or_insert_with(&1, || x.get(&2).ok_or(()));", &[]);
    check(ty, "for (key, _) in x.iter() { x.remove(&key); }", &[]);
}

#[test]
fn spans_connections_and_pins_are_not_guards() {
    check(
        "tracing::Span",
        "let a = x.enter(); let b = x.enter();",
        &[],
    );
    for (ty, call) in [
        ("r2d2::Pool<Manager>", "x.get().unwrap()"),
        ("sqlx::PgPool", "x.acquire().await.unwrap()"),
        ("papaya::HashMap<u8, u8>", "x.pin_owned()"),
    ] {
        let code = format!("let a = {call}; let b = {call}; s.later().await;");
        check(ty, &code, &[]);
    }
}

#[test]
fn a_pooled_connection_does_not_own_its_manager() {
    let manager = "impl Drop for Manager { fn drop(&mut self) { ALL.lock(); } }
        static ALL: parking_lot::Mutex<u8> = parking_lot::Mutex::new(0);";
    let ty = "r2d2::Pool<Manager>";
    let code = |value: &str| format!("{manager} let g = ALL.lock(); drop({value});");
    check(ty, &code("x.get().unwrap()"), &[]);
    check(ty, &code("Manager {}"), &["reentrant-lock"]);
}

#[test]
fn an_extension_trait_of_the_workspace_wins_over_a_librarys() {
    let own = "trait Limit { fn timeout(self, s: &S); }
        impl<F: std::future::Future> Limit for F { fn timeout(self, s: &S) { s.now(); } }
        let g = s.m.lock().await;";
    let call = "std::future::ready(x).timeout(s);";
    check("u8", &format!("{own} {call}"), &["reentrant-lock"]);
    check("u8", &format!("{own} drop(g); {call}"), &[]);
}
