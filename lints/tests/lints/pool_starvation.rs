//! Tests of `pool-starvation`.

fn check(text: &str) {
    let uses = "use std::sync::{Arc, mpsc}; use tokio::sync::Semaphore;";
    crate::marked::check("pool-starvation", &format!("{uses}{text}"));
}

#[test]
fn a_second_connection_is_awaited_under_the_first() {
    check(
        "pub struct Store { pool: r2d2::Pool<Manager>, rows: std::sync::RwLock<u8> }
        impl Store {
            fn count(&self) { self.pool.get().unwrap(); }
            pub fn update(&self) {
                let first = self.pool.get().unwrap();
                self.count(); //~ warn waits for a second
                self.pool.try_get();
                self.pool.get_timeout(LIMIT);
                drop(first);
                self.count();
            }
            pub fn drain(&self) { let mut all = Vec::new(); for _ in 0..4 { all.push(self.pool.get().unwrap()); } }
            pub fn read(&self) { let _rows = self.rows.read(); let _again = self.rows.read(); }
        }",
    );
}

#[test]
fn a_task_is_joined_under_a_permit_that_it_needs() {
    check(
        "pub struct Limits { slots: Semaphore, other: Semaphore }
        pub async fn run(limits: Arc<Limits>) {
            let (first, second) = (limits.clone(), limits.clone());
            let _slot = limits.slots.acquire().await;
            tokio::spawn(async move { let _own = first.slots.acquire().await; }).await.ok(); //~ warn waits for a second
            tokio::spawn(async move { let _own = second.other.acquire().await; }).await.ok();
        }",
    );
}

#[test]
fn a_job_waits_for_a_job_of_its_own_pool() {
    let source = |inner: &str, mark: &str| {
        format!(
            "fn reply(sender: mpsc::Sender<u8>) {{ sender.send(1).ok(); }}
            fn load() -> u8 {{
                let (sender, receiver) = mpsc::channel();
                {inner}(move || reply(sender));
                receiver.recv().unwrap() {mark}
            }}
            pub fn all(items: Vec<u8>) {{ items.par_iter().for_each(|_| {{ load(); }}); }}"
        )
    };
    check(&source(
        "rayon::spawn",
        "//~ warn another thread of that pool",
    ));
    check(&source("std::thread::spawn", ""));
}

#[test]
fn the_blocking_pool_counts_only_if_it_is_limited() {
    let source = |limit: &str, mark: &str| {
        format!(
            "pub fn run(runtime: tokio::runtime::Handle) {{
                tokio::runtime::Builder::new_multi_thread(){limit}.build().ok();
                tokio::task::spawn_blocking(move || runtime.block_on(async {{
                    tokio::spawn(async {{}}).await.ok();
                    tokio::task::spawn_blocking(|| 1).await.ok(); {mark}
                }}));
            }}"
        )
    };
    check(&source(
        ".max_blocking_threads(2)",
        "//~ warn the end of a task",
    ));
    check(&source("", ""));
}

#[test]
fn a_discarded_connection_is_a_health_check() {
    let text =
        "pub fn probe(pool: &r2d2::Pool<Manager>) { let _ = pool.get().unwrap(); report(); }";
    crate::marked::check("let-underscore-guard", text);
}
