//! Tests of the library without the scheduler: its texts, its oracle and its stress test.

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
use std::sync::{Arc, Mutex, mpsc};
use std::time::{Duration, Instant};

use interlock_scenarios::internal::{
    Cancel, Drawer, Event, History, List, Operation, OperationId, Scenario, Verdict, judge,
};
use interlock_scenarios::{Scenarios, leak};

/// Returns the list of a semaphore.
fn list() -> List {
    let operations = ["add", "take", "count", "guess"].map(|name| Operation {
        name: name.to_owned(),
        is_async: name == "take",
        is_atomic: name != "guess",
        ..Operation::default()
    });
    List {
        operations: operations.into(),
        has_invariant: true,
        ..List::default()
    }
}

/// Runs a reference on a semaphore that wakes nobody.
fn run_reference(scenario: &Scenario) -> Option<History> {
    let (mut history, mut n_permits) = (History::default(), 0_u8);
    for (at, call) in scenario.calls().iter().enumerate() {
        history.add(at, Event::Begins, b"");
        let mut result = Vec::new();
        match (list().name(call.operation)?, n_permits, call.cancel) {
            ("add", ..) => n_permits += 1,
            ("take", 1.., _) => n_permits -= 1,
            ("take", _, Cancel::Never) => continue,
            ("take", ..) => {
                history.add(at, Event::IsCancelled, b"");
                continue;
            }
            _ => result.push(b'0' + n_permits),
        }
        history.add(at, Event::Returns, &result);
    }
    Some(history)
}

/// Judges calls that all begin together, given the result of each, or `waits` or `cancelled`.
fn verdict(race: &str, fates: &[&str]) -> Verdict {
    let scenario = Scenario::from_lines(&list(), &["size=1 threads=3", race]).unwrap();
    let mut history = History::default();
    (0..fates.len()).for_each(|at| history.add(at, Event::Begins, b""));
    for (at, fate) in fates.iter().enumerate() {
        match *fate {
            "waits" => {}
            "cancelled" => history.add(at, Event::IsCancelled, b""),
            result => history.add(at, Event::Returns, result.as_bytes()),
        }
    }
    judge(&list(), &scenario, &history, &mut run_reference)
}

#[test]
fn a_wait_fails_only_if_no_order_leaves_it_waiting() {
    assert!(
        matches!(verdict("A: add | B: take", &["", "waits"]), Verdict::Fails(it) if it.call_idx == 1)
    );
    assert_eq!(
        verdict("A: add | B: take | C: take", &["", "waits", ""]),
        Verdict::Passes
    );
    assert_eq!(
        verdict("A: add | B: take | C: guess", &["", "waits", "7"]),
        Verdict::Unknown
    );
}

#[test]
fn a_cancelled_call_may_have_had_its_effect() {
    let verdict = verdict(
        "A: add | B: take | C: take cancel=at-wait",
        &["", "waits", "cancelled"],
    );
    assert!(matches!(verdict, Verdict::FailsIfRetryReturns(_)));
}

#[test]
fn only_atomic_results_beside_atomic_calls_are_compared() {
    assert_eq!(verdict("A: add | B: count", &["", "0"]), Verdict::Passes);
    assert!(matches!(
        verdict("A: add | B: count", &["", "2"]),
        Verdict::Fails(_)
    ));
    assert_eq!(verdict("A: add | B: guess", &["", "2"]), Verdict::Passes);
    assert_eq!(verdict("A: guess | B: count", &["0", "2"]), Verdict::Passes);
}

#[test]
fn each_text_gives_its_scenario_back_and_a_damaged_token_does_not() {
    let (mut list, mut drawer, mut n_draws) = (list(), Drawer::default(), 0_u64);
    let mut below = |n: usize| {
        n_draws += 1;
        BuildHasherDefault::<DefaultHasher>::new().hash_one(n_draws) as usize % n
    };
    for _ in 0..500 {
        list.only = None;
        let scenario = drawer.draw(&list, &mut below);
        let mut history = History::default();
        for at in 0..scenario.calls().len() {
            for event in [Event::Begins, Event::UsesKey, Event::UsesValue] {
                history.add(at, event, b"");
            }
        }
        let text = scenario.lines(&list, &history).join("\n");
        assert_eq!(
            Scenario::from_lines(&list, &Vec::from_iter(text.lines())),
            Ok(scenario)
        );
        let cut = Vec::from_iter(text[..below(text.len() - 1)].lines());
        assert_ne!(Scenario::from_lines(&list, &cut), Ok(scenario));

        list.only = Some(scenario);
        assert_eq!(List::parse(&list.to_string()).as_ref(), Some(&list));
        let mut token = scenario.token();
        token.remove(below(token.len()));
        assert_ne!(Scenario::from_token(&token), Some(scenario));
    }
}

#[test]
fn the_token_of_a_saved_scenario_keeps_its_meaning() {
    let scenario = Scenario::from_token("203-10712e40c292c").unwrap();
    let [call] = scenario.calls() else {
        panic!("{scenario:?}")
    };
    assert_eq!((scenario.size, scenario.n_threads), (2, 3));
    assert_eq!((call.key, call.value, call.thread), (1, 7, 1));
    assert_eq!(
        (call.operation, call.cancel),
        (OperationId::of("a"), Cancel::AtWakeUp)
    );
}

#[test]
fn calls_that_rightly_wait_pass_the_stress_test() {
    static N_VALUES: AtomicUsize = AtomicUsize::new(0);
    Scenarios::new(|size| {
        N_VALUES.fetch_add(1, SeqCst);
        let (sender, receiver) = mpsc::sync_channel(size);
        (sender, Arc::new(Mutex::new(receiver)), leak(Mutex::new(())))
    })
    .op("send", |(sender, ..), call| sender.send(call.value()))
    .op("recv", |(_, receiver, _), _| {
        receiver.lock().unwrap().recv()
    })
    .op("lock", |(.., mutex), call| call.keep(mutex.lock()))
    .async_op("wait", async |_, _| std::future::pending::<()>().await)
    .invariant(|(.., mutex)| assert!(mutex.try_lock().is_ok()))
    .run();
    assert!(N_VALUES.load(SeqCst) > 0);
}

/// A slow machine can only make the run longer.
#[test]
fn a_passing_stress_test_lasts_at_least_a_second() {
    let started = Instant::now();
    Scenarios::new(|_| ()).op("get", |_, _| ()).run();
    let elapsed = started.elapsed();
    assert!(elapsed >= Duration::from_secs(1), "{elapsed:?}");
}

#[test]
#[should_panic(expected = "`put value=7` panics")]
fn a_panic_fails_the_stress_test() {
    Scenarios::new(|_| ())
        .async_op("put", async |_, call| assert_ne!(call.value(), 7))
        .run_only(&["size=1 threads=1", "A: put value=7"]);
}

#[test]
#[should_panic(expected = "the list has no operation `got`")]
fn a_mistyped_scenario_is_refused() {
    Scenarios::new(|_| ())
        .op("get", |_, _| ())
        .run_only(&["size=1 threads=1", "A: got"]);
}
