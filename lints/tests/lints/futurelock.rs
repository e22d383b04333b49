//! Tests of `futurelock`.

const PRELUDE: &str = "
use futures::{StreamExt, stream::{self, FuturesUnordered}};
use tokio::{select, sync::{Mutex, RwLock, Semaphore, mpsc}, time::timeout};
struct S { m: Mutex<u8>, other: Mutex<u8>, rw: RwLock<u8>, slots: Semaphore, tx: mpsc::Sender<u8>, pool: sqlx::Pool<u8> }
async fn io() { tokio::task::yield_now().await; }
impl S {
    async fn hold(&self) { let _g = self.m.lock().await; io().await; }
    async fn brief(&self) { *self.m.lock().await += 1; }
    async fn read(&self) { let _g = self.rw.read().await; io().await; }
    async fn query(&self) { let _g = self.slots.acquire().await; io().await; }
}
";

#[track_caller]
fn check(text: &str) {
    crate::marked::check("futurelock", &format!("{PRELUDE}{text}"));
}

#[test]
fn borrowed_future_blocks_the_handler_of_another_branch() {
    check(
        "async fn borrowed(s: &S) {
            let mut f = Box::pin(s.query());
            select! { _ = &mut f => {}, _ = io() => s.query().await } //~ warn s.slots
        }
        async fn lent(s: &S) {
            let mut f = Box::pin(s.tx.send(1));
            select! { _ = f.as_mut() => {}, _ = io() => { s.tx.send(2).await; } } //~ warn s.tx
        }
        async fn pinned(s: &S) {
            let f = s.query();
            tokio::pin!(f);
            select! { _ = f => {}, _ = io() => s.query().await } //~ warn
        }
        async fn moved(s: &S) {
            let f = s.query();
            select! { _ = f => {}, _ = io() => s.query().await }
        }
        async fn own_handler(s: &S) {
            let mut f = Box::pin(s.query());
            select! { _ = &mut f => s.query().await, _ = io() => {}, else => s.query().await }
        }
        async fn other_object(s: &S, t: &S) {
            let mut f = Box::pin(s.query());
            select! { _ = &mut f => {}, _ = io() => t.query().await }
        }
        async fn left_to_reentrant_lock(s: &S) {
            let mut f = Box::pin(s.hold());
            select! { _ = &mut f => {}, _ = io() => s.hold().await }
        }",
    );
}

#[test]
fn future_that_still_runs_or_is_dropped_blocks_nothing() {
    check(
        "async fn dropped(s: &S) {
            let mut f = Box::pin(s.query());
            select! { _ = &mut f => {}, _ = io() => { drop(f); s.query().await } }
        }
        async fn joined(s: &S) {
            let mut f = Box::pin(s.query());
            select! { _ = &mut f => {}, _ = io() => { futures::future::join(s.query(), f).await; } }
        }
        async fn spawned(s: &'static S) {
            let mut f = tokio::spawn(async move { s.query().await });
            select! { _ = &mut f => {}, _ = io() => s.query().await }
        }
        async fn bounded(s: &S, d: std::time::Duration) {
            let mut f = Box::pin(s.query());
            select! { _ = &mut f => {}, _ = io() => { timeout(d, s.query()).await; } }
        }
        async fn raced(s: &S) {
            let mut f = Box::pin(s.query());
            select! { _ = &mut f => {}, _ = io() => select! { _ = s.query() => {}, _ = io() => {} } }
        }
        async fn only_made(s: &S) {
            let mut f = Box::pin(s.query());
            select! { _ = &mut f => {}, _ = io() => { let g = s.query(); drop(f); g.await } }
        }",
    );
}

#[test]
fn future_stays_unpolled_after_the_select_or_timeout() {
    check(
        "async fn after(s: &S) {
            let mut f = Box::pin(s.hold());
            select! { _ = &mut f => {}, _ = io() => {} }
            s.hold().await; //~ warn s.m
        }
        async fn returned(s: &S) {
            let mut f = Box::pin(s.hold());
            select! { _ = &mut f => {}, _ = io() => return }
            s.hold().await;
        }
        async fn finished(s: &S) {
            let mut f = Box::pin(s.hold());
            loop { select! { _ = &mut f => break, _ = io() => {} } }
            s.hold().await;
        }
        async fn broken_off(s: &S) {
            let mut f = Box::pin(s.hold());
            loop { select! { _ = &mut f => break, _ = io() => break } }
            s.hold().await; //~ warn
        }
        async fn timed_out(s: &S, d: std::time::Duration) {
            let mut f = Box::pin(s.query());
            if timeout(d, &mut f).await.is_err() { s.query().await; } //~ warn
        }
        async fn in_time(s: &S, d: std::time::Duration) {
            let mut f = Box::pin(s.query());
            match timeout(d, &mut f).await { Ok(()) => s.query().await, Err(_) => {} }
        }",
    );
}

#[test]
fn one_future_exhausts_only_a_capacity_of_one() {
    check(
        "async fn one() {
            let (tx, _rx) = mpsc::channel(1);
            let mut f = Box::pin(tx.send(1));
            select! { _ = &mut f => {}, _ = io() => { tx.send(2).await; } } //~ warn
        }
        async fn many() {
            let (tx, _rx) = mpsc::channel(8);
            let mut f = Box::pin(tx.send(1));
            select! { _ = &mut f => {}, _ = io() => { tx.send(2).await; } } //~ note
        }",
    );
}

#[test]
fn consumer_of_a_concurrent_stream_waits_behind_its_futures() {
    check(
        "async fn adapter(s: &S) {
            let rows = stream::iter(0..9).map(|_| s.query());
            rows.buffered(3).for_each(|()| s.query()).await; //~ warn
        }
        async fn single(s: &S) {
            stream::iter(0..9).map(|_| s.query()).buffered(1).for_each(|()| s.query()).await;
        }
        async fn concurrent(s: &S) {
            let rows = stream::iter(0..9).map(|_| s.query()).buffered(3);
            rows.for_each_concurrent(3, |()| s.query()).await;
        }
        async fn looped(s: &S) {
            let mut rows = stream::iter(0..9).map(|_| s.hold()).buffer_unordered(3).enumerate();
            while let Some(_) = rows.next().await { s.brief().await; } //~ warn
        }
        async fn pushed(s: &S) {
            let mut set = FuturesUnordered::new();
            set.push(s.brief());
            loop { select! { _ = set.next() => {}, _ = io() => s.hold().await } } //~ warn
        }
        async fn refilled(s: &S) {
            let mut set = FuturesUnordered::new();
            while let Some(()) = set.next().await { set.push(s.hold()); }
        }
        async fn collected(s: &S) {
            let mut set: FuturesUnordered<_> = (0..9).map(|_| s.pool.acquire()).collect();
            while let Some(_) = set.next().await { s.pool.acquire().await; } //~ warn s.pool
        }
        fn rows(s: &S) -> impl futures::Stream<Item = ()> { stream::iter(0..9).map(|_| s.query()).buffered(3) }
        async fn from_helper(s: &S) { rows(s).for_each(|()| s.query()).await; } //~ warn
        async fn in_order(s: &S) {
            let mut rows = stream::iter(0..9).then(|_| s.hold());
            while let Some(_) = rows.next().await { s.hold().await; }
        }",
    );
}

#[test]
fn locks_must_conflict_and_be_contended() {
    check(
        "async fn reads(s: &S) {
            stream::iter(0..9).map(|_| s.read()).buffered(3).for_each(|()| s.read()).await;
        }
        async fn writes(s: &S) {
            let mut rows = stream::iter(0..9).map(|_| s.read()).buffered(3);
            while let Some(()) = rows.next().await { s.rw.write().await; } //~ warn
        }
        async fn brief(s: &S) {
            stream::iter(0..9).map(|_| s.brief()).buffered(3).for_each(|()| s.brief()).await; //~ note
        }
        async fn tries(s: &S) {
            let mut rows = stream::iter(0..9).map(|_| s.hold()).buffered(3);
            while let Some(()) = rows.next().await { s.m.try_lock(); s.other.lock().await; }
        }",
    );
}

#[test]
fn future_that_is_polled_once_stays_queued() {
    check(
        "async fn peeks(s: &S) {
            let mut f = Box::pin(s.hold());
            f.as_mut().now_or_never();
            s.hold().await; //~ warn
        }
        async fn consumes(s: &S) {
            let f = Box::pin(s.hold());
            f.now_or_never();
            s.hold().await;
        }",
    );
}

#[test]
fn blocking_for_a_lock_stops_the_other_futures_of_the_task() {
    let case = |wanted: &str, polls: &str, mark: &str| {
        check(&format!(
            "fn callback(s: &S) {{ tokio::task::block_in_place(|| {{ {wanted}; }}); }} {mark}
            async fn blocks(s: &S) {{ callback(s); }}
            async fn both(s: &S) {{ s.brief().await; callback(s); }}
            async fn run(s: &S, all: &[S]) {{ {polls}; }}"
        ));
    };
    let wanted = "futures::executor::block_on(s.brief())";
    for polls in [
        "tokio::join!(s.hold(), blocks(s))",
        "select! { _ = blocks(s) => {}, _ = s.hold() => {} }",
        "let each = (0..3).map(|_| both(s)); futures::future::join_all(each).await",
    ] {
        case(wanted, polls, "//~ warn blocks for `m`");
    }
    for polls in [
        "tokio::join!(io(), both(s))",
        "tokio::join!(s.read(), blocks(s))",
        "keep(s.hold(), blocks(s)); tokio::join!(io(), io())",
        "futures::future::join_all((0..3).map(|_| blocks(s))).await",
        "futures::future::join_all(all.iter().map(|own| both(own))).await",
    ] {
        case(wanted, polls, "");
    }
    let polls = "tokio::join!(s.read(), blocks(s))";
    case("s.rw.blocking_write()", polls, "//~ warn");
    case("s.rw.blocking_read()", polls, "");
    case("s.rw.try_write()", polls, "");
}
