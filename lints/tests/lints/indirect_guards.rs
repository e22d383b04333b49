//! Tests of guards that a join, a callee or a closure takes or ends.

use crate::marked::{check_at, check_with_twin};

#[test]
fn the_branches_of_a_join_lock_in_any_order() {
    let text = "pub struct Shop { stock: tokio::sync::Mutex<u32>, till: tokio::sync::Mutex<u32> }
impl Shop {
    pub async fn sell(&self) { let _stock = self.stock.lock().await; *self.till.lock().await += 1; } //~ warn
    pub async fn count(&self) { let _both = tokio::join!(self.stock.lock(), self.till.lock()); }
}";
    let in_turn = "(self.stock.lock().await, self.till.lock().await)";
    check_with_twin(
        "lock-order-inversion",
        text,
        ("tokio::join!(self.stock.lock(), self.till.lock())", in_turn),
    );
}

#[test]
fn one_shard_is_held_while_all_are_locked() {
    let text = "use std::sync::{Mutex, MutexGuard};
pub struct Drawers<T> { list: Vec<Mutex<T>> }
impl<T> Drawers<T> {
    fn write_any(&self) -> MutexGuard<'_, T> { self.list[0].lock().unwrap() }
    fn all(&self) -> Vec<MutexGuard<'_, T>> { self.list.iter().map(|it| it.lock().unwrap()).collect() } //~ warn
}
pub struct Shop { drawers: Drawers<u32> }
impl Shop { pub fn sell(&self) { let drawer = self.drawers.write_any(); /* end */ self.drawers.all(); } }";
    check_with_twin("reentrant-lock", text, ("/* end */", "drop(drawer);"));
}

#[test]
fn an_async_function_leaves_a_guard_in_its_callers_list() {
    let text = "use {std::sync::Arc, tokio::sync::{OwnedRwLockReadGuard, RwLock}};
async fn open(ledger: &Arc<RwLock<u32>>, views: &mut Vec<OwnedRwLockReadGuard<u32>>) { views.push(ledger.clone().read_owned().await); }
pub async fn run(ledger: Arc<RwLock<u32>>) {
    let mut views = Vec::new();
    open(&ledger, &mut views).await;
    /* end */ *ledger.write().await += 1; //~ warn
}";
    check_with_twin("reentrant-lock", text, ("/* end */", "views.clear();"));
}

#[test]
fn the_next_index_is_another_lock() {
    let text = "pub fn take(racks: &[std::sync::Mutex<u8>], at: usize) {
    let _own = racks[at + 1].lock().unwrap();
    let next = 1 + at;
    let _next = racks[next].lock().unwrap(); //~ warn
}";
    for other in ["at", "at - 1", "2 + at"] {
        check_with_twin("reentrant-lock", text, ("1 + at", other));
    }
    let both_ways = "pub struct Row(Vec<std::sync::Mutex<u8>>);
impl Row {
    pub fn up(&self) { let mut at = 0; while at < 9 { let _both = (self.0[at].lock(), self.0[at + 1].lock()); at += 1; } }
    pub fn down(&self, at: usize) { let _both = (self.0[at].lock(), self.0[at - 1].lock()); } //~ warn
}";
    check_with_twin("reentrant-lock", both_ways, ("at - 1", "at + 1"));
    let moving = text.replace("at: usize", "mut at: usize");
    let moving = moving.replace("let next = 1 + at;", "at += 1; let next = at;");
    crate::marked::check("reentrant-lock", &moving);
}

#[test]
fn a_closure_that_returns_a_shared_object_ends_a_maps_guard() {
    let text = "use std::sync::Arc;
async fn pause() {}
pub struct Shelf { books: dashmap::DashMap<u32, Vec<Arc<dyn Send + Sync>>> }
impl Shelf {
    pub async fn read(&self) {
        let _page = self.books.get(&0).and_then(|book| Some(book));
        pause().await; //~ warn
    }
    pub fn weed(&self) { self.books.clear(); }
}";
    check_with_twin(
        "guard-across-await",
        text,
        ("Some(book)", "book.first().cloned()"),
    );
}

#[test]
fn an_entered_span_is_live_across_an_await() {
    let text = "async fn pause() {}
pub async fn late() { let span = tracing::info_span!(\"a\"); let _in = span.enter(); pause().await; pause().await; } //~ warn `_in`
pub async fn owned() { let span = tracing::info_span!(\"a\").entered(); span.record(\"b\", 1); pause().await; } //~ warn
pub async fn dropped(span: tracing::Span) { let inside = span.enter(); drop(inside); pause().await; }
pub async fn left(span: tracing::Span) { let inside = span.entered(); let _span = inside.exit(); pause().await; }
pub async fn scoped(span: tracing::Span) { { let _in = span.enter(); } pause().await; }
pub async fn unnamed(span: tracing::Span) { let _ = span.enter(); pause().await; }";
    check_at("guard-across-await", None, text);
}

#[test]
fn a_dropped_set_aborts_its_tasks() {
    let text = "pub async fn serve(port: Option<u8>) -> Option<u8> {
    let mut tasks = tokio::task::JoinSet::new();
    let task = tokio::spawn(async { loop { tokio::task::yield_now().await } }); //~ warn
    let port = port?;
    task.abort(); tasks.abort_all();
    Some(port)
}";
    check_with_twin("task-outlives-owner", text, ("tokio::spawn", "tasks.spawn"));
}
