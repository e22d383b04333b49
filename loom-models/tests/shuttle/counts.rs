//! Checks that the bounded search explores each schedule exactly once, by comparing its counts with
//! a recursive count on an abstract machine.

use crate::programs::{Op, Program, counted, drawn, searched, searched_of, steps};
use interlock_models::{Bound, Outcome, Shard, Verdict};

#[track_caller]
fn check(program: &Program, bound: Bound) {
    let outcome = searched(program, bound, Shard::WHOLE);
    assert!(!outcome.bounds.is_empty(), "{program:?}: {outcome:?}");
    for (bound, executions) in &outcome.bounds {
        assert_eq!(
            *executions,
            counted(program, *bound),
            "{bound} of {program:?}"
        );
    }

    let last = outcome
        .bounds
        .last()
        .map(|(bound, _)| *bound)
        .expect("one is complete");
    let executions: u64 = outcome
        .bounds
        .iter()
        .map(|(_, executions)| executions)
        .sum();
    assert_eq!(outcome.executions, executions);

    let all = counted(program, Bound::Preemptions(1_000));
    match outcome.verdict {
        Verdict::Complete => assert_eq!(counted(program, last), all),
        Verdict::CompleteUpTo {
            bound,
            passed_over: None,
        } => {
            assert_eq!(bound, last);
            assert!(counted(program, bound) < all);
        }
        other => panic!("{program:?}: {other}"),
    }
}

fn check_preemptions(program: &Program, preemptions: u32) {
    check(program, Bound::Preemptions(preemptions));
}

fn check_delays(program: &Program, delays: u32) {
    check(program, Bound::Delays(delays));
}

#[test]
fn two_tasks_of_n_steps() {
    for n in 0..4 {
        for preemptions in 0..5 {
            check_preemptions(&steps(&[n, n]), preemptions);
        }
    }
}

#[test]
fn a_high_preemption_bound_explores_each_schedule_of_two_tasks_once() {
    check_preemptions(&steps(&[2, 2]), 20);
}

#[test]
fn three_tasks_of_unlike_length() {
    check_preemptions(&steps(&[1, 2, 1]), 3);
    check_preemptions(&steps(&[3, 0, 1]), 4);
}

#[test]
fn yields_hand_over_and_choices_take_each_value() {
    check_preemptions(
        &vec![
            vec![Op::Step, Op::Yield, Op::Step],
            vec![Op::Yield, Op::Step],
        ],
        3,
    );
    check_preemptions(
        &vec![
            vec![Op::Choose(3), Op::Step],
            vec![Op::Step, Op::Choose(2), Op::Choose(2)],
        ],
        2,
    );
}

#[test]
fn sixty_drawn_programs() {
    for seed in 0..60 {
        check_preemptions(&drawn(seed), 2);
    }
}

#[test]
fn delays_of_tasks_of_unlike_length() {
    for delays in 0..5 {
        check_delays(&steps(&[2, 2]), delays);
        check_delays(&steps(&[1, 2, 1]), delays);
        check_delays(
            &vec![
                vec![Op::Step, Op::Yield, Op::Step],
                vec![Op::Yield, Op::Step],
            ],
            delays,
        );
        check_delays(
            &vec![
                vec![Op::Choose(3), Op::Step],
                vec![Op::Step, Op::Choose(2), Op::Choose(2)],
            ],
            delays,
        );
    }
}

#[test]
fn delays_of_sixty_drawn_programs() {
    for seed in 0..60 {
        check_delays(&drawn(seed), 3);
    }
}

/// A preemption bound does not limit which task runs after another one ends, but a delay bound
/// does. Five tasks have at least 120 schedules without a preemption, and only one without a delay
/// (a skip in the round-robin order).
#[test]
fn delays_also_limit_who_follows_a_task_that_ends() {
    let program = steps(&[0, 0, 0, 0, 0]);
    assert!(counted(&program, Bound::Preemptions(0)) >= 120);
    assert_eq!(counted(&program, Bound::Delays(0)), 1);
    check_delays(&program, 2);
}

/// The search covers every schedule if it may skip tasks in the round-robin order (delay them)
/// often enough.
#[test]
fn without_a_bound_delays_are_all_schedules() {
    check_delays(&steps(&[2, 1]), 100);
    assert_eq!(
        searched(&steps(&[2, 1]), Bound::Delays(100), Shard::WHOLE).verdict,
        Verdict::Complete
    );
}

#[test]
fn shards_add_up() {
    let programs = [
        steps(&[3, 3]),
        steps(&[1, 2, 1]),
        drawn(3),
        drawn(11),
        drawn(17),
    ];
    for program in programs {
        for bound in [Bound::Preemptions(3), Bound::Delays(3)] {
            for count in [2, 3, 4, 7] {
                check_shards(&program, bound, count);
            }
        }
    }
}

/// In a split search, every shard runs the default round-robin execution, even if another shard
/// owns it. If that execution fails, every shard reports it as its first.
#[test]
fn what_always_fails_is_the_first_execution_of_each_part() {
    let fails = || {
        let task = shuttle::thread::spawn(|| ());
        assert!(task.join().is_err(), "always");
    };
    for index in 0..3 {
        let outcome = searched_of(fails, Bound::Delays(2), Shard { index, count: 3 });
        assert_eq!(
            (
                outcome.verdict,
                outcome.failure.map(|failure| failure.execution)
            ),
            (Verdict::Failed, Some(1))
        );
    }
}

#[track_caller]
fn check_shards(program: &Program, bound: Bound, count: u32) {
    let whole = searched(program, bound, Shard::WHOLE);
    let parts: Vec<_> = (0..count)
        .map(|index| searched(program, bound, Shard { index, count }))
        .collect();
    for (bound, executions) in &whole.bounds {
        let of = |outcome: &Outcome| {
            outcome
                .bounds
                .iter()
                .find(|(part, _)| part == bound)
                .map(|(_, executions)| *executions)
        };
        let sum: Option<u64> = parts.iter().map(of).sum();
        assert_eq!(
            sum,
            Some(*executions),
            "{bound} of {program:?} in {count} parts"
        );
    }
}

/// A split search assigns executions to shards by the point of their first delay (skipped task).
/// The points are dealt out one by one, so that no shard gets most of the work.
#[test]
fn parts_of_a_search_by_delays_are_alike() {
    let program = steps(&[12, 12]);
    let executions =
        |index| searched(&program, Bound::Delays(2), Shard { index, count: 4 }).executions;
    let parts: Vec<u64> = (0..4).map(executions).collect();
    let (least, most) = (parts.iter().min().copied(), parts.iter().max().copied());
    assert!(
        least
            .zip(most)
            .is_some_and(|(least, most)| most < 2 * least),
        "{parts:?}"
    );
}
