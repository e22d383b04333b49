//! Runs a scenario on its own thread with virtual time, and compares its outcome with the expected
//! one.

use std::future::Future;
use std::panic::AssertUnwindSafe;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::time::Duration;

use crate::scale::scaled;
use interlock_engine::mutation::{self, Mutation};
use interlock_engine::raft::NodeHost;
use interlock_engine::sim::World;

/// The result of a scenario: success, or a description of the symptom.
pub(crate) type Outcome = Result<(), String>;

/// A scenario's body.
pub(crate) type Body = fn() -> Pin<Box<dyn Future<Output = Outcome>>>;

/// Virtual time after which a scenario counts as hanging.
const VIRTUAL_LIMIT: Duration = Duration::from_secs(3 * 3600);
/// Interval at which the harness polls a scenario's thread.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Number of consecutive polls (five seconds) after which a thread counts as blocked if it has
/// neither parked its runtime nor used any CPU time.
const MAX_IDLE: u32 = 50;
/// Number of consecutive polls after which a thread counts as blocked if its tasks keep running and
/// its runtime never parks.
const MAX_BUSY: u32 = 30 * MAX_IDLE;

/// Declares a scenario: name, id, the mutations that it catches with their symptoms, and the body.
///
/// The body is an async block that evaluates to an [`Outcome`].
macro_rules! scenario {
    ($name:ident, $id:literal, [$($mutation:ident => $symptom:literal),* $(,)?], $body:expr) => {
        #[allow(non_snake_case, reason = "the tests of twins carry the names of their mutations")]
        mod $name {
            #[allow(unused_imports, reason = "not every body names something of its file")]
            use super::*;

            fn body() -> std::pin::Pin<Box<dyn Future<Output = $crate::harness::Outcome>>> {
                Box::pin($body)
            }

            #[test]
            fn shipped() {
                $crate::harness::holds($id, body);
            }

            $(
                #[test]
                fn $mutation() {
                    let mutation = interlock_engine::mutation::Mutation::$mutation;
                    $crate::harness::is_caught($id, mutation, $symptom, body);
                }
            )*
        }
    };
}

/// Returns `symptom` as an error unless the condition holds.
pub(crate) fn expect(holds: bool, symptom: impl Into<String>) -> Outcome {
    if holds { Ok(()) } else { Err(symptom.into()) }
}

/// Asserts that a scenario holds without a mutation. At the scales `ci` and `full`, a scenario that
/// starts a cluster runs a second time, with raft nodes behind locks instead of in actors.
#[track_caller]
pub(crate) fn holds(id: &str, body: Body) {
    let hosts = [NodeHost::Actor, NodeHost::SharedLock];
    for host in hosts.into_iter().take(scaled(1, 2, 2)) {
        let ran = run(None, host, body);
        if let Err(symptom) = ran.outcome {
            panic!("{id}, {host:?}: {symptom}");
        }
        if ran.n_worlds == 0 {
            return;
        }
    }
}

/// Asserts that a scenario fails with `symptom` when the mutation `bug` is enabled.
#[track_caller]
pub(crate) fn is_caught(id: &str, bug: Mutation, symptom: &str, body: Body) {
    match run(Some(bug), NodeHost::Actor, body).outcome {
        Ok(()) => panic!("{id} does not catch {bug}: {}", bug.bug()),
        Err(found) => assert!(
            found.contains(symptom),
            "{id} fails under {bug} for another reason: {found}"
        ),
    }
}

/// Environment variable that selects the log lines to print, with the syntax of `RUST_LOG`.
const LOG: &str = "INTERLOCK_LOG";

fn print_logs() {
    if let Ok(filter) = std::env::var(LOG) {
        let subscriber = tracing_subscriber::fmt()
            .without_time()
            .with_env_filter(filter)
            .with_test_writer();
        // This fails harmlessly if an earlier test in the process has installed the subscriber.
        let _already = subscriber.try_init();
    }
}

/// The result of one run of a scenario.
struct RunResult {
    outcome: Outcome,
    /// Number of clusters that the scenario created.
    n_worlds: u64,
}

fn run(bug: Option<Mutation>, host: NodeHost, body: Body) -> RunResult {
    print_logs();
    let (sender, receiver) = mpsc::channel();
    let signs = Arc::new(ThreadProgress::default());
    let signs_of_thread = signs.clone();

    let work = move || {
        signs_of_thread.note_thread();
        mutation::set(bug);
        World::set_node_host(host);
        let outcome =
            std::panic::catch_unwind(AssertUnwindSafe(|| in_virtual_time(body, signs_of_thread)));
        let outcome =
            outcome.unwrap_or_else(|panic| Err(format!("panic: {}", text_of(panic.as_ref()))));
        // The receiver is gone if the harness has abandoned this thread as blocked.
        let _late = sender.send(RunResult {
            outcome,
            n_worlds: World::n_made(),
        });
    };

    std::thread::Builder::new()
        .stack_size(8 << 20)
        .spawn(work)
        .unwrap();
    wait_for(&receiver, &signs)
}

/// Waits for the scenario's thread, and abandons it if it is blocked.
///
/// Machine load does not affect the verdict: a thread that only waits to be scheduled gets some CPU
/// time within the limit, while a thread that waits for a lock gets none.
fn wait_for(receiver: &Receiver<RunResult>, signs: &ThreadProgress) -> RunResult {
    let blocked = || RunResult {
        outcome: Err("the thread is blocked".to_owned()),
        n_worlds: 0,
    };
    let (mut seen, mut n_idle, mut n_busy) = (signs.look(), 0, 0);
    loop {
        match receiver.recv_timeout(POLL_INTERVAL) {
            Ok(ran) => return ran,
            Err(RecvTimeoutError::Disconnected) => panic!("the thread ended without an outcome"),
            Err(RecvTimeoutError::Timeout) => {}
        }
        let now = signs.look();
        n_busy = if now.0 == seen.0 { n_busy + 1 } else { 0 };
        n_idle = if now == seen { n_idle + 1 } else { 0 };
        if n_idle >= MAX_IDLE || n_busy > MAX_BUSY {
            return blocked();
        }
        seen = now;
    }
}

/// Progress indicators of a scenario's thread.
#[derive(Default)]
struct ThreadProgress {
    /// Number of times that the runtime parked because all of its tasks were waiting.
    n_parks: AtomicU64,
    /// The thread's OS id, or 0 if the system does not provide it.
    thread: AtomicU64,
}

impl ThreadProgress {
    /// Records the id of the calling thread, which must be the scenario's thread.
    fn note_thread(&self) {
        let own = std::fs::read_link("/proc/thread-self").ok();
        let number = own
            .as_deref()
            .and_then(|path| path.file_name()?.to_str()?.parse().ok());
        self.thread.store(number.unwrap_or(0), Ordering::Relaxed);
    }

    /// Returns how often the runtime has parked, and how many CPU ticks the thread has used.
    fn look(&self) -> (u64, u64) {
        let thread = self.thread.load(Ordering::Relaxed);
        let stat =
            std::fs::read_to_string(format!("/proc/self/task/{thread}/stat")).unwrap_or_default();
        // The thread's name, which may contain spaces, is followed by the state, ten other fields,
        // and the user and system ticks.
        let fields = stat.rsplit(") ").next().unwrap_or_default().split(' ');
        let ticks = fields
            .skip(11)
            .take(2)
            .filter_map(|field| field.parse::<u64>().ok())
            .sum();
        (self.n_parks.load(Ordering::Relaxed), ticks)
    }
}

fn in_virtual_time(body: Body, signs: Arc<ThreadProgress>) -> Outcome {
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    runtime
        .enable_time()
        .start_paused(true)
        .on_thread_park(move || {
            signs.n_parks.fetch_add(1, Ordering::Relaxed);
        });
    runtime.build().unwrap().block_on(async {
        let ended = tokio::time::timeout(VIRTUAL_LIMIT, body()).await;
        ended.unwrap_or_else(|_| Err("the scenario hangs".to_owned()))
    })
}

fn text_of(panic: &(dyn std::any::Any + Send)) -> String {
    let text = panic.downcast_ref::<String>().cloned();
    text.or_else(|| panic.downcast_ref::<&str>().map(|text| (*text).to_owned()))
        .unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::{expect, holds, is_caught};
    use interlock_engine::mutation::{self, Mutation};
    use interlock_engine::raft::NodeHost;
    use interlock_engine::sim::World;
    use std::sync::Mutex;

    fn claims_to_write() -> std::pin::Pin<Box<dyn Future<Output = super::Outcome>>> {
        Box::pin(async {
            expect(
                !mutation::is(Mutation::AckFailedWrite),
                "acknowledged a lost message",
            )
        })
    }

    scenario!(a_declared_scenario_runs_with_its_bug_and_without, "S-47", [AckFailedWrite => "lost message"], claims_to_write());

    static HOSTS: Mutex<Vec<NodeHost>> = Mutex::new(Vec::new());

    #[test]
    fn a_cluster_is_run_with_each_host_of_the_scale() {
        holds("S-00", || {
            Box::pin(async {
                HOSTS.lock().unwrap().push(World::machines(3, 1).host);
                Ok(())
            })
        });
        assert_eq!(
            *HOSTS.lock().unwrap(),
            [NodeHost::Actor, NodeHost::SharedLock][..super::scaled(1, 2, 2)]
        );
    }

    #[test]
    #[should_panic(expected = "S-47 does not catch M-62")]
    fn a_bug_that_shows_no_symptom_is_reported() {
        is_caught(
            "S-47",
            Mutation::HealthHidesSingleReplicaError,
            "lost message",
            claims_to_write,
        );
    }

    #[test]
    #[should_panic(expected = "fails under M-61 for another reason")]
    fn another_symptom_than_the_named_one_is_reported() {
        is_caught("S-47", Mutation::AckFailedWrite, "hangs", claims_to_write);
    }

    #[test]
    #[should_panic(expected = "S-00, Actor: the thread is blocked")]
    fn a_lock_that_is_never_free_blocks_the_thread() {
        holds("S-00", || {
            Box::pin(async {
                let lock = interlock_sync::lock::Mutex::new(());
                std::mem::forget(lock.lock());
                drop(lock.lock());
                Ok(())
            })
        });
    }

    #[test]
    fn a_thread_that_works_is_not_blocked() {
        let signs = super::ThreadProgress::default();
        signs.note_thread();
        let before = signs.look();
        let until = std::time::Instant::now() + std::time::Duration::from_secs(2);
        while std::time::Instant::now() < until {
            std::hint::black_box(signs.look());
        }
        let after = signs.look();
        assert!(
            after.1 > before.1 || !std::path::Path::new("/proc/self/task").exists(),
            "{before:?}, {after:?}"
        );
    }

    #[test]
    #[should_panic(expected = "S-00, Actor: the scenario hangs")]
    fn a_hang_is_a_symptom() {
        holds("S-00", || Box::pin(std::future::pending()));
    }
}
