//! Compares the search with the wait-for graph of the runtimes, which knows the same locks by other
//! code. The graph alone decides which step can run.

use std::collections::BTreeSet;

use interlock_lockgraph::program::{Access, Op, Policy, Program, Task, Wait};
use interlock_waits::internal::{ActorStatus, Ending, Event, Mode, Target, WaitGraph};
use rand::rngs::StdRng;
use rand::seq::SliceRandom;
use rand::{Rng, SeedableRng};

const N_THREADS: usize = 3;

#[derive(Clone, Default)]
struct State {
    graph: WaitGraph<usize, usize, ()>,
    next_ops: [usize; N_THREADS],
}

impl State {
    fn has_ended(&self, thread: usize) -> bool {
        matches!(self.graph.status(thread), ActorStatus::Ended(_))
    }

    /// Returns the state after one step of a thread, if it can take one.
    fn after(&self, program: &Program, thread: usize) -> Option<State> {
        let mut next = self.clone();
        let target = match program.tasks[thread].ops.get(self.next_ops[thread]) {
            _ if self.has_ended(thread) => return None,
            None => {
                next.graph.apply(thread, Event::End(Ending::Returned));
                return Some(next);
            }
            Some(Op::Release(lock)) => {
                next.graph.apply(thread, Event::Release(*lock));
                next.next_ops[thread] += 1;
                return Some(next);
            }
            Some(Op::Acquire(lock, access, _)) => {
                Target::Lock(*lock, mode(program.locks[*lock], *access))
            }
            Some(Op::Join(other, _)) => Target::Join(*other),
            Some(other) => panic!("{other:?} is not generated"),
        };

        next.graph.apply(thread, Event::Request(target, ()));
        let edges = next.graph.edges(&next.graph.waits_of(thread)[0]);
        if edges.iter().any(|edge| !self.has_ended(edge.blocker)) {
            return (self.graph.status(thread) == ActorStatus::Running).then_some(next);
        }
        match target {
            Target::Lock(lock, mode) => next.graph.apply(thread, Event::Acquire(lock, mode, ())),
            _ => next.graph.apply(thread, Event::Resume),
        }
        next.next_ops[thread] += 1;
        Some(next)
    }
}

fn mode(policy: Policy, access: Access) -> Mode {
    match access {
        _ if policy == Policy::Reentrant => Mode::Reentrant,
        Access::Exclusive => Mode::Write,
        Access::Shared => Mode::Read,
        Access::Recursive => Mode::RecursiveRead,
        Access::Upgradable => Mode::Upgradable,
    }
}

/// Returns `true` if the graph has a deadlock in some interleaving. Checks on the way that no thread
/// of a deadlock moves, and that every standstill has a deadlock.
fn has_deadlock(program: &Program) -> bool {
    let mut open = vec![State::default()];
    let mut seen = BTreeSet::new();
    let mut is_found = false;
    while let Some(state) = open.pop() {
        let statuses = (0..N_THREADS)
            .map(|thread| (state.has_ended(thread), state.graph.waits_of(thread).len()));
        if !seen.insert((state.next_ops, Vec::from_iter(statuses))) {
            continue;
        }
        let deadlocks = state.graph.deadlocks(|_, _| true);
        for edge in deadlocks.iter().flatten() {
            assert!(
                state.after(program, edge.wait.waiter).is_none(),
                "{program:?}"
            );
        }

        let next = Vec::from_iter((0..N_THREADS).filter_map(|thread| state.after(program, thread)));
        if next.is_empty() {
            let is_done = (0..N_THREADS).all(|thread| state.has_ended(thread));
            assert_eq!(deadlocks.is_empty(), is_done, "{program:?}");
        }
        is_found |= !deadlocks.is_empty();
        open.extend(next);
    }
    is_found
}

/// Returns a thread that nests guards of `locks`, and may join a later thread under them.
fn random_thread(rng: &mut StdRng, locks: &[Policy], thread: usize) -> Task {
    let accesses = [
        Access::Exclusive,
        Access::Shared,
        Access::Shared,
        Access::Recursive,
        Access::Upgradable,
    ];
    let mut ops = Vec::new();
    let mut releases = Vec::new();
    for _ in 0..rng.gen_range(1..3) {
        let lock = rng.gen_range(0..locks.len());
        let access = match locks[lock] {
            Policy::WritersFirst => *accesses.choose(rng).unwrap(),
            _ => Access::Exclusive,
        };
        ops.push(Op::Acquire(lock, access, Wait::Thread));
        releases.insert(0, Op::Release(lock));
    }
    if thread + 1 < N_THREADS && rng.gen_bool(0.15) {
        ops.push(Op::Join(thread + 1, Wait::Thread));
    }
    ops.append(&mut releases);
    Task { worker: None, ops }
}

#[test]
fn the_search_and_the_wait_graph_agree_on_random_programs() {
    let n_programs = match std::env::var("INTERLOCK_SCALE").as_deref() {
        Ok("full") => 20_000,
        _ => 1_000,
    };
    let mut n_stuck = 0;
    for seed in 0..n_programs {
        let mut rng = StdRng::seed_from_u64(seed);
        let policies = [Policy::Unfair, Policy::Reentrant, Policy::WritersFirst];
        let locks = vec![Policy::WritersFirst, *policies.choose(&mut rng).unwrap()];
        let tasks = (0..N_THREADS)
            .map(|thread| random_thread(&mut rng, &locks, thread))
            .collect();
        let program = Program {
            locks,
            channels: Vec::new(),
            tasks,
        };

        let is_stuck = super::gets_stuck(&program);
        assert_eq!(has_deadlock(&program), is_stuck, "{program:?}");
        n_stuck += u64::from(is_stuck);
    }
    assert!(
        (n_programs / 5..n_programs * 4 / 5).contains(&n_stuck),
        "{n_stuck}"
    );
}
