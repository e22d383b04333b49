//! Models of the removal of unused consumers (`engine/src/consumer/inactivity_timer.rs`). A timer
//! proposes the removal, and retries with back-off. It races with cluster metadata changes, a
//! client and a shutdown.
//!
//! The engine runs on one server, with a single-replica consumer. The test simulates the raft group
//! for cluster metadata.

use std::sync::Arc;

use crate::bodies::bare::{Bare, ME, consumer, group, key, stream};
use interlock_engine::api::{AckKind, Fetch, FetchEnd, Request, Response};
use interlock_engine::consumer::Consumer;
use interlock_engine::core::config::ConsumerConfig;
use interlock_engine::core::meta::{Identity, MetaChange};
use interlock_engine::events::Event;
use interlock_engine::mutation;
use interlock_models::{Limits, WithoutExploration, without_exploration};
use interlock_sync::model::{Config, TimeMode, block_on, configure};
use interlock_sync::select;
use interlock_sync::task::yield_now;
use interlock_sync::time::{Duration, sleep};

fn enable_bug(bug: &str) {
    mutation::set(Some(
        bug.parse().expect("the bug is in the engine's catalogue"),
    ));
}

/// The default limits, with the larger stack that the set-up needs.
const LIMITS: Limits = Limits {
    stack_bytes: 0x10_0000,
    ..Limits::DEFAULT
};

/// The creation times of the original consumer and of a later one with the same name.
const FIRST: u64 = 10;
const SECOND: u64 = 20;

/// From now on, allows one timer to fire while a task is still runnable.
async fn allow_one_early_timer() {
    configure(Config {
        time: TimeMode::DeadlineOrder,
        max_early: 1,
        ..Config::default()
    });
    // The clock picks up the new configuration when a timer is set.
    sleep(Duration::from_millis(1)).await;
}

/// Ends the part under test. From here on, timers fire only when no task can run, and tasks run in
/// one fixed order.
fn end_exploration() -> WithoutExploration {
    configure(Config::default());
    without_exploration()
}

/// A time shortly before the inactivity timer first fires.
const NEARLY: Duration = Duration::from_secs(4);

/// Returns the metadata change that creates a consumer. The consumer created at `FIRST` is removed
/// after five seconds of inactivity. The one created at `SECOND` has the same name and is durable.
fn assigned(created_ns: u64) -> MetaChange {
    let name = format!("c{created_ns}");
    let config = ConsumerConfig {
        durable: created_ns == SECOND,
        ..ConsumerConfig::default()
    };
    MetaChange::AssignConsumer(consumer(config, created_ns, group(&name, &[ME])))
}

/// Starts an engine with a stream and a consumer that is removed after five seconds of inactivity.
async fn with_consumer() -> (Bare, Arc<Consumer>) {
    let bare = Bare::new();
    bare.follow_meta().await;
    let engine = &bare.engine;
    engine
        .decide(MetaChange::AssignStream(stream(group("t", &[ME]))))
        .await;
    engine.decide(assigned(FIRST)).await;
    let consumer = engine.consumer(&key()).expect("it runs");
    while consumer.member().leadership().is_none() {
        yield_now().await;
    }
    (bare, consumer)
}

/// Stops the background task that drives the stream. That task is not under test, and its timers
/// would add scheduling steps.
async fn stop_stream_driver(bare: &Bare) {
    bare.engine
        .stream("T")
        .expect("it runs")
        .member()
        .slot
        .stop()
        .await;
}

/// Returns the attempt number, starting at 0, of each proposal to remove the consumer.
fn proposals(bare: &Bare) -> Vec<u64> {
    let told = bare
        .engine
        .context()
        .events
        .matching(|event| matches!(event, Event::RemovalProposed { .. }));
    told.iter()
        .filter_map(|event| {
            if let Event::RemovalProposed { n_earlier, .. } = event {
                Some(*n_earlier)
            } else {
                None
            }
        })
        .collect()
}

fn n_deleted(bare: &Bare) -> usize {
    bare.engine
        .context()
        .events
        .matching(|event| matches!(event, Event::ConsumerDeleted { .. }))
        .len()
}

fn identity(bare: &Bare) -> Identity {
    Identity::of(
        &bare
            .engine
            .consumer_assignment(&key())
            .expect("it is assigned"),
    )
}

interlock_models::model! {
    /// Is an unused consumer removed once the cluster has agreed, and not before, even if a
    /// proposal is lost?
    mod an_unused_consumer_goes = Model {
        property: "it stays until its removal is committed, and then it goes, once",
        search: Search::Bounded { preemptions: 2 },
        twins: &[
            Twin { bug: "M-30", symptom: "gone before its removal was committed", found_within: 0 },
            Twin { bug: "M-31", symptom: "not proposed again", found_within: 0 },
        ],
        pinned: Some(11_835),
        arm: Some(enable_bug),
        limits: LIMITS,
    };
    fn body() {
        block_on(async {
            let begins = without_exploration();
            let (mut bare, consumer) = with_consumer().await;
            stop_stream_driver(&bare).await;
            let leadership = consumer.member().leadership().expect("it leads");
            sleep(NEARLY).await;
            drop(begins);

            // The first proposal is lost.
            for n_earlier in 0..2 {
                let proposed = select! {
                    biased;
                    proposed = bare.proposed.recv() => proposed.expect("the engine lives"),
                    () = leadership.cancelled() => panic!("gone before its removal was committed"),
                    () = sleep(Duration::from_secs(100)) => panic!("not proposed again"),
                };
                assert_eq!(proposed, identity(&bare), "another consumer is to be removed");
                assert_eq!((proposals(&bare).len(), n_deleted(&bare)), (n_earlier + 1, 0), "proposed, and deleted");
                assert!(bare.engine.consumer(&key()).is_some(), "gone before its removal was committed");
            }

            bare.engine.decide(MetaChange::RemoveConsumer(identity(&bare))).await;
            assert!(bare.engine.consumer(&key()).is_none() && n_deleted(&bare) == 1, "it stays");

            let _ends = without_exploration();
            drop(consumer);
            bare.end().await;
        });
    }
}

/// Publishes one message and fetches it without acknowledging it. The acknowledgement timeout is
/// longer than the consumer's inactivity threshold.
async fn deliver(bare: &Bare) {
    let stored = bare.publish().await;
    assert!(matches!(stored, Response::Published(_)), "{stored:?}");
    let fetch = Fetch {
        batch: 1,
        expires: Duration::ZERO,
    };
    let fetched = bare
        .engine
        .handle(Request::Fetch {
            stream: "T".to_owned(),
            consumer: "C".to_owned(),
            fetch,
        })
        .await;
    assert!(
        matches!(&fetched, Response::Fetched(sent, FetchEnd::Full) if sent.len() == 1),
        "{fetched:?}"
    );
}

interlock_models::model! {
    /// Does the timer find a consumer idle while an acknowledgement is being processed?
    mod an_acknowledgement_meets_the_timer = Model {
        property: "what waits for its acknowledgement holds the consumer until that counts as its use",
        search: Search::Bounded { preemptions: 2 },
        twins: &[Twin { bug: "M-50", symptom: "an active consumer was to be removed", found_within: 1 }],
        pinned: Some(13_631),
        arm: Some(enable_bug),
        limits: LIMITS,
    };
    fn body() {
        block_on(async {
            let begins = without_exploration();
            let (bare, consumer) = with_consumer().await;
            deliver(&bare).await;
            stop_stream_driver(&bare).await;
            sleep(NEARLY).await;
            allow_one_early_timer().await;
            drop(begins);
            let (stream, name) = ("T".to_owned(), "C".to_owned());
            let acked = bare.engine.handle(Request::Ack { stream, consumer: name, seq: 1, kind: AckKind::Ack }).await;
            assert_eq!(acked, Response::Done);
            let _ends = end_exploration();
            // The timer fires during this sleep, if it has not fired yet.
            sleep(Duration::from_secs(3)).await;
            assert!(proposals(&bare).is_empty(), "an active consumer was to be removed");
            drop(consumer);
            bare.end().await;
        });
    }
}

interlock_models::model! {
    /// If the consumer is recreated just as its timer fires, which consumer's removal is proposed?
    mod made_anew_as_the_timer_fires = Model {
        property: "nothing is proposed against the new consumer, and it runs",
        search: Search::Bounded { preemptions: 2 },
        twins: &[Twin { bug: "M-34", symptom: "the new consumer was to be removed", found_within: 2 }],
        pinned: Some(204),
        arm: Some(enable_bug),
        limits: LIMITS,
    };
    fn body() {
        block_on(async {
            let begins = without_exploration();
            let (mut bare, consumer) = with_consumer().await;
            stop_stream_driver(&bare).await;
            sleep(NEARLY).await;
            allow_one_early_timer().await;
            drop(begins);

            // The server records the removal and the re-creation together, and acts on them later.
            let changed = bare.engine.learn(vec![MetaChange::RemoveConsumer(identity(&bare)), assigned(SECOND)]);

            let _ends = end_exploration();
            // One second is long enough for any proposal to arrive, and too short for the new
            // consumer to count as idle.
            sleep(Duration::from_secs(1)).await;
            let proposed = select! {
                biased;
                proposed = bare.proposed.recv() => proposed,
                () = std::future::ready(()) => None,
            };
            bare.engine.carry_out_all(changed).await;

            let is_of_new = proposed.is_some_and(|proposed| proposed.created_ns == SECOND);
            assert!(!is_of_new, "the new consumer was to be removed");
            assert_eq!(bare.engine.consumer(&key()).map(|new| new.created_ns()), Some(SECOND), "it does not run");
            drop(consumer);
            bare.end().await;
        });
    }
}

interlock_models::model! {
    /// What does the loop that waits to repeat its proposal do about a new consumer with the same
    /// name?
    mod made_anew_in_the_back_off = Model {
        property: "the old consumer is neither proposed again nor deleted by its own loop, and the new one runs",
        search: Search::Bounded { preemptions: 2 },
        twins: &[
            Twin { bug: "M-32", symptom: "deleted by its own loop", found_within: 1 },
            Twin { bug: "M-33", symptom: "the old consumer was proposed again", found_within: 1 },
        ],
        pinned: Some(131),
        arm: Some(enable_bug),
        limits: LIMITS,
    };
    fn body() {
        block_on(async {
            let begins = without_exploration();
            let (mut bare, consumer) = with_consumer().await;
            stop_stream_driver(&bare).await;
            let proposed = bare.proposed.recv().await.expect("the engine lives");
            allow_one_early_timer().await;
            drop(begins);
            // The server records the removal and the re-creation together, and acts on them much
            // later.
            let changed = bare.engine.learn(vec![MetaChange::RemoveConsumer(proposed), assigned(SECOND)]);
            let _ends = end_exploration();
            // The retry loop may have checked the assignment just before it changed, so allow one
            // more proposal.
            let n_allowed = proposals(&bare).len() + 1;
            sleep(Duration::from_secs(400)).await;
            assert!(proposals(&bare).len() <= n_allowed, "the old consumer was proposed again");
            assert_eq!(n_deleted(&bare), 0, "deleted by its own loop");
            bare.engine.carry_out_all(changed).await;
            assert_eq!(bare.engine.consumer(&key()).map(|new| new.created_ns()), Some(SECOND), "it does not run");
            drop(consumer);
            bare.end().await;
        });
    }
}

interlock_models::model! {
    /// Does a leadership's loop end with that leadership, even if the next one begins immediately?
    mod leadership_ends_in_the_back_off = Model {
        property: "one loop asks for the removal, and it is the last leadership's",
        search: Search::Bounded { preemptions: 2 },
        twins: &[Twin { bug: "M-38", symptom: "two loops", found_within: 0 }],
        pinned: Some(446),
        arm: Some(enable_bug),
        limits: LIMITS,
    };
    fn body() {
        block_on(async {
            let begins = without_exploration();
            let (mut bare, consumer) = with_consumer().await;
            stop_stream_driver(&bare).await;
            drop(bare.proposed.recv().await);
            allow_one_early_timer().await;
            drop(begins);
            consumer.member().end_leadership();
            consumer.watch_until(&bare.engine, consumer.member().begin_leadership());
            let _ends = end_exploration();
            sleep(Duration::from_secs(200)).await;
            let all = proposals(&bare);
            let begun = all.iter().rposition(|n_earlier| *n_earlier == 0).expect("one at least");
            let since = &all[begun..];
            let is_one_loop = since.iter().enumerate().all(|(n, n_earlier)| *n_earlier == n as u64);
            assert!(is_one_loop && begun > 0 && since.len() > 1, "two loops: {all:?}");
            drop(consumer);
            bare.end().await;
        });
    }
}

interlock_models::model! {
    /// What does the back-off loop do when the engine quits?
    mod a_quit_in_the_back_off = Model {
        property: "all tasks end, nothing is deleted, and what the consumer has stays on the disk",
        search: Search::Bounded { preemptions: 2 },
        twins: &[Twin { bug: "M-44", symptom: "deleted by a quit", found_within: 0 }],
        pinned: Some(82),
        arm: Some(enable_bug),
        limits: LIMITS,
    };
    fn body() {
        block_on(async {
            let begins = without_exploration();
            let (mut bare, consumer) = with_consumer().await;
            stop_stream_driver(&bare).await;
            drop(bare.proposed.recv().await);
            let context = bare.engine.context().clone();
            allow_one_early_timer().await;
            drop(begins);
            bare.engine.stopping().cancel();
            bare.engine.cluster_quit().cancel();
            let _ends = end_exploration();
            context.quit.cancel();
            context.tasks.close();
            context.tasks.wait().await;
            assert_eq!(n_deleted(&bare), 0, "deleted by a quit");
            assert!(proposals(&bare).len() <= 2, "proposed by a quit");
            drop(consumer);
            let disk = bare.disk.clone();
            bare.end().await;
            assert!(disk.files().keys().any(|path| path.ends_with("state")), "its state is gone");
        });
    }
}
