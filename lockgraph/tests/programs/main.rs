//! Tests of the search for interleavings, against known answers, shuttle and the wait-for graph.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod known;
mod on_shuttle;
mod on_wait_graph;

use interlock_lockgraph::program::{
    Access, Channel, MoveKind, Op, Outcome, Policy, Program, Task, Wait,
};
use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};

use known::{lock, one_worker, read, threads};

const MAX_STATES: usize = 100_000;

fn gets_stuck(program: &Program) -> bool {
    let outcome = program.search(MAX_STATES).outcome;
    assert_ne!(outcome, Outcome::CutOff);
    outcome != Outcome::Ends
}

/// Returns each move as its task, its kind and the moves that hold it up.
fn moves(program: &Program) -> Vec<(usize, MoveKind, Vec<usize>)> {
    let Outcome::Stuck(moves) = program.search(MAX_STATES).outcome else {
        panic!("not stuck");
    };
    let moves = moves.into_iter();
    moves
        .map(|own| (own.task_idx, own.kind, own.held_by))
        .collect()
}

/// Returns two or three tasks that use two locks of any policy, a channel and a worker.
fn random_program(rng: &mut StdRng) -> Program {
    let policies = [
        Policy::Unfair,
        Policy::Reentrant,
        Policy::WritersFirst,
        Policy::Fifo,
        Policy::Permits(2),
    ];
    let locks: Vec<Policy> = (0..2).map(|_| policies[rng.gen_range(0..5)]).collect();

    let task = |task_idx: usize| {
        let worker = rng.gen_bool(0.3).then_some(0);
        let n_ops = rng.gen_range(1..4);
        let op = |_| {
            let lock = rng.gen_range(0..2);
            let is_read = rng.gen_bool(0.6) && locks[lock] != Policy::Reentrant;
            let access = if is_read {
                Access::Shared
            } else {
                Access::Exclusive
            };
            let wait = match locks[lock] {
                Policy::Fifo | Policy::Permits(_) => Wait::Task,
                _ => Wait::Thread,
            };
            match rng.gen_range(0..12) {
                0 => Op::Release(lock),
                1 => Op::Await,
                2 if task_idx == 0 => Op::Recv(0, Wait::Thread),
                2 | 3 => Op::Send(0, Wait::Thread),
                _ => Op::Acquire(lock, access, wait),
            }
        };
        let ops = (0..n_ops).map(op).collect();
        Task { worker, ops }
    };
    let mut tasks: Vec<Task> = (0..3).map(task).collect();
    tasks.truncate(rng.gen_range(2..4));

    let channel = Channel {
        capacity: rng.gen_range(0..3),
        n_messages: 0,
    };
    Program {
        locks,
        channels: vec![channel],
        tasks,
    }
}

#[test]
fn the_search_gives_the_known_answers() {
    for known in known::all() {
        assert_eq!(
            gets_stuck(&known.program),
            known.gets_stuck,
            "{}",
            known.name
        );
    }
}

#[test]
fn shuttle_gives_the_known_answers() {
    for known in known::all() {
        let gets_stuck = on_shuttle::gets_stuck(&known.program, 1_000);
        assert_eq!(gets_stuck, known.gets_stuck, "{}", known.name);
    }
}

#[test]
fn the_search_and_shuttle_agree_on_random_programs() {
    let n_programs = match std::env::var("INTERLOCK_SCALE").as_deref() {
        Ok("full") => 2_000,
        Ok("ci") => 200,
        _ => 60,
    };
    let mut rng = StdRng::seed_from_u64(23);
    let mut n_stuck = 0;
    for _ in 0..n_programs {
        let program = random_program(&mut rng);
        let expected = gets_stuck(&program);
        // Sampling stops at the first deadlock, so a rare one may be given more schedules.
        let n_schedules = if expected { 20_000 } else { 100 };
        let sampled = on_shuttle::gets_stuck(&program, n_schedules);
        assert_eq!(sampled, expected, "{program:?}");
        n_stuck += usize::from(expected);
    }
    assert!(
        (n_programs / 5..n_programs * 4 / 5).contains(&n_stuck),
        "{n_stuck}"
    );
}

#[test]
fn a_reader_is_held_up_by_the_writer_and_the_writer_by_the_first_read() {
    let program = threads(&[Policy::WritersFirst], &[&[read(0), read(0)], &[lock(0)]]);
    let expected = [
        (0, MoveKind::Runs, vec![]),
        (1, MoveKind::Waits, vec![0]),
        (0, MoveKind::Waits, vec![1]),
    ];
    assert_eq!(moves(&program), expected);
}

#[test]
fn a_task_without_its_worker_is_held_up_by_the_blocked_task() {
    let program = one_worker(&[Policy::Unfair], &[&[lock(0), Op::Await], &[lock(0)]]);
    let expected = [
        (0, MoveKind::Runs, vec![]),
        (0, MoveKind::Runs, vec![]),
        (1, MoveKind::Waits, vec![0]),
        (0, MoveKind::LacksWorker, vec![2]),
    ];
    assert_eq!(moves(&program), expected);
}

#[test]
fn a_search_at_its_limit_is_cut_off_and_not_complete() {
    let program = threads(
        &[Policy::Unfair; 2],
        &[&[lock(0), lock(1)], &[lock(0), lock(1)]],
    );
    let n_states = program.search(MAX_STATES).n_states;
    assert_eq!(program.search(n_states).outcome, Outcome::Ends);
    assert_eq!(program.search(n_states - 1).outcome, Outcome::CutOff);
}
