//! Tests that a current-thread runtime of test code keeps its workers for as long as the test cannot tell.

use std::sync::LazyLock;

use serde_json::{Value, json};

use super::harness::{Scratch, interlock_with};
use super::model_command::{lines, scratch};

const SOURCE: &str = r#"
use std::sync::atomic::{AtomicU32, Ordering::SeqCst};
use std::sync::{Arc, Mutex};
use tokio::{runtime::{Builder, Runtime}, sync::Notify};

pub fn add(count: &AtomicU32) { count.store(count.load(SeqCst) + 1, SeqCst) }
pub fn own_runtime() -> Runtime { Builder::new_current_thread().build().unwrap() }

#[derive(Default)]
pub struct Queue { items: Mutex<Vec<u8>>, filled: Notify }
impl Queue {
    pub fn push(&self) { self.items.lock().unwrap().push(1); self.filled.notify_one() }
    pub fn len(&self) -> usize { self.items.lock().unwrap().len() }
    pub async fn pop(&self) { self.filled.notified().await; self.items.lock().unwrap().pop(); }
    pub async fn wait(&self) { if self.len() == 0 { self.filled.notified().await } }
    pub fn push_for_all(&self) { self.items.lock().unwrap().push(1); self.filled.notify_waiters() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::task::LocalSet;
    use tokio::time::{self, Duration};

    const SECOND: Duration = Duration::from_secs(1);
    const DAY: Duration = Duration::from_secs(86_400);

    async fn two_tasks_add() { two_tasks_add_before(async {}).await }
    async fn two_tasks_add_before(wait: impl std::future::Future) {
        let has_lost_one = two_tasks_lose_one().await;
        wait.await;
        assert!(!has_lost_one);
    }
    async fn two_tasks_lose_one() -> bool {
        let count = Arc::new(AtomicU32::new(0));
        for task in [count.clone(), count.clone()].map(|own| tokio::spawn(async move { add(&own) })) {
            task.await.unwrap();
        }
        count.load(SeqCst) == 1
    }
    fn runtime() -> Runtime { Builder::new_current_thread().build().unwrap() }
    fn run(test: impl std::future::Future<Output = ()>) { runtime().block_on(test) }

    #[tokio::test(start_paused = true)]
    async fn racy_before_an_advance() { two_tasks_add().await; time::advance(SECOND).await }
    #[tokio::test]
    async fn racy_before_a_pause() { two_tasks_add().await; time::pause() }
    #[tokio::test(start_paused = true)]
    async fn racy_after_a_blocking_task() {
        tokio::task::spawn_blocking(|| ()).await.unwrap();
        time::sleep(SECOND).await;
        two_tasks_add().await
    }
    #[tokio::test(start_paused = true)]
    async fn racy_with_the_test() {
        let count = Arc::new(AtomicU32::new(0));
        let other = count.clone();
        let task = tokio::spawn(async move { add(&other) });
        add(&count);
        task.await.unwrap();
        assert_eq!(count.load(SeqCst), 2);
    }
    #[tokio::test(start_paused = true)]
    async fn racy_hang_that_polls() {
        let count = Arc::new(AtomicU32::new(0));
        for own in [count.clone(), count.clone()] { tokio::spawn(async move { add(&own) }); }
        while count.load(SeqCst) != 2 { time::sleep(SECOND / 1_000).await }
    }
    #[tokio::test(start_paused = true)]
    async fn racy_hang_that_yields() {
        tokio::spawn(async { loop { time::sleep(SECOND).await } });
        let count = Arc::new(AtomicU32::new(0));
        for own in [count.clone(), count.clone()] { tokio::spawn(async move { add(&own) }); }
        while count.load(SeqCst) != 2 { tokio::task::yield_now().await }
    }
    #[tokio::test(start_paused = true)]
    async fn racy_hang_before_a_long_sleep() {
        hang_beside_a_ticker().await;
        time::sleep(1_100 * SECOND).await
    }
    #[tokio::test(start_paused = true)]
    async fn racy_hang_beside_a_ticker() { hang_beside_a_ticker().await }
    async fn hang_beside_a_ticker() {
        tokio::spawn(async { loop { time::sleep(SECOND).await } });
        let queue = Arc::new(Queue::default());
        let other = queue.clone();
        let waiter = tokio::spawn(async move { other.wait().await });
        tokio::spawn(async move { queue.push_for_all() });
        waiter.await.unwrap();
    }
    #[tokio::test(start_paused = true)]
    async fn racy_and_expensive() {
        two_tasks_add().await;
        let queue = Queue::default();
        (0..20_000).for_each(|_| _ = queue.len());
    }
    #[tokio::test(start_paused = true)]
    async fn racy_after_a_long_sleep() {
        tokio::spawn(async { loop { time::sleep(SECOND).await } });
        time::sleep(1_100 * SECOND).await;
        two_tasks_add().await
    }
    #[tokio::test(start_paused = true)]
    async fn racy_before_a_year() { two_tasks_add_before(time::sleep(365 * DAY)).await }
    #[tokio::test(start_paused = true)]
    async fn racy_before_ticks() { two_tasks_add_before(tick(1_200, DAY / 300)).await }
    #[tokio::test(start_paused = true)]
    async fn racy_hang_beside_a_far_timer() {
        tokio::spawn(time::sleep(Duration::MAX));
        if two_tasks_lose_one().await { std::future::pending().await }
    }
    #[tokio::test(start_paused = true)]
    async fn rarely_waits_for_weeks() { if two_tasks_lose_one().await { tick(1_100, DAY / 24).await } }
    #[tokio::test(start_paused = true)]
    async fn endless_wait() {
        tokio::spawn(async { loop { time::sleep(SECOND).await } });
        std::future::pending().await
    }
    #[tokio::test(start_paused = true)]
    async fn sleeps_for_years() {
        tokio::spawn(async { loop { time::sleep(SECOND).await } });
        for _ in 0..100 { time::sleep(10 * DAY).await }
    }
    #[tokio::test(start_paused = true)]
    async fn counts_off_weeks() { tick(20_000_000, SECOND / 10).await }
    async fn yield_until_a_task_has_run(n_yields: u32) {
        let count = Arc::new(AtomicU32::new(0));
        let own = count.clone();
        tokio::spawn(async move { own.store(1, SeqCst) });
        for _ in 0..n_yields {
            if count.load(SeqCst) == 1 { return }
            tokio::task::yield_now().await
        }
        panic!("the task has not run")
    }
    #[tokio::test]
    async fn settles_soon() { yield_until_a_task_has_run(100).await }
    #[tokio::test(start_paused = true)]
    async fn rare_lease() {
        tokio::spawn(async { loop { time::sleep(60 * SECOND).await } });
        if two_tasks_lose_one().await { time::sleep(30 * DAY).await }
    }
    async fn tick(n_ticks: u32, period: Duration) {
        tokio::spawn(async move { for _ in 0..n_ticks { time::sleep(period).await } }).await.unwrap()
    }
    #[test]
    fn racy_in_a_helpers_runtime() { run(two_tasks_add()) }

    #[test]
    fn in_the_products_runtime() { own_runtime().block_on(two_tasks_add()) }
    #[tokio::test]
    async fn beside_a_local_set() { LocalSet::new().run_until(two_tasks_add()).await }
    #[tokio::test(start_paused = true)]
    async fn paused_beside_a_local_set() { LocalSet::new().run_until(two_tasks_add()).await }
    #[test]
    fn in_a_helpers_local_set() { LocalSet::default().block_on(&runtime(), two_tasks_add()) }
    #[tokio::test]
    async fn racy_beside_another_threads_local_set() {
        std::thread::spawn(|| drop(LocalSet::new())).join().unwrap();
        two_tasks_add().await
    }
    #[test]
    fn on_a_further_thread() { std::thread::spawn(|| run(two_tasks_add())).join().unwrap() }
    #[test]
    fn yields_in_a_helpers_runtime() {
        run(async {
            let task = tokio::spawn(async {});
            tokio::task::yield_now().await;
            assert!(task.is_finished());
        })
    }
    #[tokio::test(start_paused = true)]
    async fn counts_the_queue_first() {
        let queue = Arc::new(Queue::default());
        let other = queue.clone();
        let consumer = tokio::spawn(async move { other.pop().await });
        queue.push();
        assert_eq!(queue.len(), 1);
        consumer.await.unwrap();
    }
    #[tokio::test(start_paused = true)]
    async fn waits_for_a_blocking_task() {
        let blocking = tokio::task::spawn_blocking(|| std::thread::sleep(SECOND / 10));
        tokio::spawn(async {});
        time::timeout(SECOND / 100, blocking).await.unwrap().unwrap();
    }
}
"#;

static RESULTS: LazyLock<Vec<Value>> = LazyLock::new(|| {
    let package = Scratch::lasting("explore-workers").with_fixture("search");
    let manifest = package
        .read("Cargo.toml")
        .replace("\"search\"", "\"workers\"");
    package
        .write("Cargo.toml", manifest)
        .write("src/lib.rs", SOURCE)
        .write(
            "interlock.toml",
            "test.'tests::racy_and_expensive'.steps = 100_000
            test.'tests::endless_wait'.steps = 4_000_000
            test.'tests::sleeps_for_years'.steps = 4_000_000
            test.'tests::counts_off_weeks'.steps = 4_000_000
            test.'tests::rare_lease'.steps = 2_000_000",
        );
    let variables = [("CARGO_TARGET_DIR", &*scratch("target"))];
    let run = interlock_with(
        &package.0,
        &variables,
        &["test", "--explore", "--format=json"],
    );
    lines(&run.assert_exit(1, "racy_").out)
});

fn result(name: &str) -> &'static Value {
    let path = format!("tests::{name}");
    RESULTS.iter().find(|line| line["path"] == *path).unwrap()
}

#[test]
fn a_race_between_tasks_is_found_and_named() {
    for name in [
        "before_an_advance",
        "before_a_pause",
        "after_a_blocking_task",
        "with_the_test",
        "hang_beside_a_ticker",
        "and_expensive",
        "after_a_long_sleep",
        "before_a_year",
        "before_ticks",
        "in_a_helpers_runtime",
        "beside_another_threads_local_set",
    ] {
        let test = result(&format!("racy_{name}"));
        assert!(test["failure"]["story"]["race"].is_object(), "{test}");
    }
    for name in [
        "that_polls",
        "that_yields",
        "before_a_long_sleep",
        "beside_a_far_timer",
    ] {
        let test = result(&format!("racy_hang_{name}"));
        assert_eq!(test["outcome"], "failed", "{test}");
    }
}

#[test]
fn a_wait_on_a_paused_clock_is_a_hang_unless_a_deadline_ends_it() {
    let hang = result("endless_wait");
    assert_eq!(hang["outcome"], "failed", "{hang}");
    for lease in ["rare_lease", "sleeps_for_years", "counts_off_weeks"].map(result) {
        assert_eq!(lease["outcome"], "not-explored", "{lease}");
    }
    // Nothing tells this one from a hang, so it gets the line of its wait.
    let lease = result("counts_off_weeks").to_string();
    assert!(lease.contains("the test waits at src/lib.rs:"), "{lease}");
}

#[test]
fn a_test_for_one_thread_may_rely_on_many_yields() {
    let test = result("settles_soon");
    assert_eq!(test["outcome"], "ok", "{test}");
}

#[test]
fn an_accepted_hang_of_one_task_hides_none_of_another() {
    let package = Scratch::lasting("explore-accepted-task").with_fixture("search");
    let manifest = (package.read("Cargo.toml")).replace("\"search\"", "\"accepted\"");
    package.write("Cargo.toml", manifest).write(
        "src/lib.rs",
        r#"async fn wait_if(file: &str) {
            if std::path::Path::new(file).exists() { tokio::sync::Notify::new().notified().await }
        }
        async fn other() {
            if std::path::Path::new("new").exists() { tokio::sync::Notify::new().notified().await }
        }
        #[tokio::test] async fn set() {
            let mut tasks = tokio::task::JoinSet::new();
            tasks.spawn(wait_if("Cargo.toml"));
            tasks.spawn(other());
            tasks.join_all().await;
        }"#,
    );
    let variables = [("CARGO_TARGET_DIR", &*scratch("target"))];
    let explore = |flag| interlock_with(&package.0, &variables, &["test", "--explore", flag]);
    for file in ["new", "interlock-accepted.toml"] {
        let _ = std::fs::remove_file(package.0.join(file));
    }
    explore("--accept").assert_exit(0, "1 accepted");
    explore("--seed=1").assert_exit(0, "1 accepted");
    package.write("new", "");
    explore("--seed=1").assert_exit(1, "hangs in another place");
}

#[test]
fn a_test_that_may_rely_on_one_thread_passes_and_says_what_was_not_varied() {
    for (name, not_varied) in [
        ("in_the_products_runtime", json!(["local-tasks"])),
        ("yields_in_a_helpers_runtime", json!([])),
        ("rarely_waits_for_weeks", json!(["rare-wait"])),
        ("on_a_further_thread", json!(["local-tasks"])),
        ("beside_a_local_set", json!(["local-tasks"])),
        ("paused_beside_a_local_set", json!(["local-tasks"])),
        ("in_a_helpers_local_set", json!(["local-tasks"])),
        ("counts_the_queue_first", json!(["head-start"])),
        ("waits_for_a_blocking_task", json!(["workers-in-part"])),
    ] {
        let test = result(name);
        assert_eq!(
            (&test["outcome"], &test["not_varied"]),
            (&json!("ok"), &not_varied),
            "{test}"
        );
    }
}
