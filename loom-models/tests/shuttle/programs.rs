//! Small programs for checking the scheduler's count of schedules. Each program runs under shuttle.
//! An abstract machine, which shares no code with the scheduler, counts the same schedules
//! recursively.

use std::sync::Arc;

use interlock_models::{Bound, Limits, Outcome, Plan, Search, Shard};
use shuttle::sync::atomic::{AtomicU32, Ordering};

/// An operation of a task. As in shuttle, a scheduling point precedes it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Op {
    Step,
    Yield,
    /// Chooses one of this many values. No scheduling point precedes a choice.
    Choose(usize),
}

/// The operations of each task. The main task spawns all tasks and then joins them.
pub(crate) type Program = Vec<Vec<Op>>;

/// Creates a program with one task per length, each consisting of plain steps.
pub(crate) fn steps(lengths: &[usize]) -> Program {
    lengths
        .iter()
        .map(|length| vec![Op::Step; *length])
        .collect()
}

fn run(program: &Program) {
    let count = Arc::new(AtomicU32::new(0));
    let tasks = program.iter().map(|ops| {
        let (ops, count) = (ops.clone(), count.clone());
        shuttle::thread::spawn(move || {
            for op in ops {
                match op {
                    Op::Step => drop(count.fetch_add(1, Ordering::SeqCst)),
                    Op::Yield => shuttle::thread::yield_now(),
                    Op::Choose(n) => drop(interlock_models::choose(n)),
                }
            }
        })
    });
    for task in tasks.collect::<Vec<_>>() {
        task.join().expect("no task of the program panics");
    }
}

/// Searches a program's schedules with limits from 0 up to `bound`. The outcome has the number of
/// executions for each limit.
pub(crate) fn searched(program: &Program, bound: Bound, shard: Shard) -> Outcome {
    let program = program.clone();
    searched_of(move || run(&program), bound, shard)
}

/// Searches an arbitrary body up to `bound`.
pub(crate) fn searched_of(
    body: impl Fn() + Send + Sync + 'static,
    bound: Bound,
    shard: Shard,
) -> Outcome {
    // Allow yielding tasks to skip another task so often that these short programs never reach the
    // limit.
    let limits = Limits {
        checked_twice: 2,
        passed_over: 1_000,
        ..Limits::DEFAULT
    };
    let search = match bound {
        Bound::Preemptions(preemptions) => Search::Bounded { preemptions },
        Bound::Delays(delays) => Search::Delays { delays },
    };
    let plan = Plan {
        limits,
        shard,
        ..Plan::new("program", search)
    };
    plan.run(body)
}

/// One operation of the abstract machine.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Do {
    /// An operation of the program, preceded by a scheduling point.
    Own(Op),
    Spawn(usize),
    Join(usize),
    /// The end of the main task, which has its own scheduling point.
    Exit,
}

struct Machine {
    tasks: Vec<Vec<Do>>,
    bound: Bound,
}

/// The position of a task: not spawned, not started, before an operation, or finished.
#[derive(Clone, Copy, PartialEq, Eq)]
enum At {
    NotSpawned,
    NotBegun,
    Before(usize),
    Ended,
}

impl Machine {
    fn can_run(&self, at: &[At], task: usize) -> bool {
        match at[task] {
            At::NotSpawned | At::Ended => false,
            At::NotBegun => true,
            At::Before(op) => match self.tasks[task][op] {
                Do::Join(other) => at[other] == At::Ended,
                _ => true,
            },
        }
    }

    /// Advances a task to the operation at index `from`, then past any `Choose` operations, which
    /// have no scheduling point. Returns the number of combinations of values that those operations
    /// can return.
    fn arrive(&self, at: &mut [At], task: usize, from: usize) -> u64 {
        let (mut op, mut values) = (from, 1);
        while let Some(Do::Own(Op::Choose(n))) = self.tasks[task].get(op) {
            values *= *n as u64;
            op += 1;
        }
        at[task] = if op < self.tasks[task].len() {
            At::Before(op)
        } else {
            At::Ended
        };
        values
    }

    /// Runs a task up to its next scheduling point. Returns the number of combinations of values
    /// that `Choose` operations on the way can return.
    fn step(&self, at: &mut [At], task: usize) -> u64 {
        match at[task] {
            At::NotBegun => self.arrive(at, task, 0),
            At::Before(op) => {
                if let Do::Spawn(other) = self.tasks[task][op] {
                    at[other] = At::NotBegun;
                }
                self.arrive(at, task, op + 1)
            }
            At::NotSpawned | At::Ended => unreachable!("it can run"),
        }
    }

    fn yields(&self, at: &[At], task: usize) -> bool {
        matches!(at[task], At::Before(op) if self.tasks[task][op] == Do::Own(Op::Yield))
    }

    /// Counts the schedules from this state, with `used` preemptions already spent.
    fn count_preempted(&self, at: &[At], current: usize, used: u32) -> u64 {
        let runnable: Vec<usize> = (0..at.len())
            .filter(|task| self.can_run(at, *task))
            .collect();
        if runnable.is_empty() {
            return 1;
        }
        let yields = self.yields(at, current);
        let goes_on = runnable.contains(&current) && !yields;
        let mut sum = 0;
        for task in runnable.iter().copied() {
            let is_other = task != current;
            if (!is_other && yields && runnable.len() > 1)
                || (goes_on && is_other && used == self.bound.number())
            {
                continue;
            }
            let mut next = at.to_vec();
            let values = self.step(&mut next, task);
            sum +=
                values * self.count_preempted(&next, task, used + u32::from(goes_on && is_other));
        }
        sum
    }

    /// Counts the schedules from this state, with `left` delays remaining. The tasks form a queue,
    /// whose first runnable task runs until it blocks or yields. A delay moves that task to the
    /// back instead of running it.
    fn count_delayed(&self, at: &[At], queue: &[usize], current: usize, left: u32) -> u64 {
        let mut waiting: Vec<usize> = queue
            .iter()
            .copied()
            .filter(|task| self.can_run(at, *task))
            .collect();
        if waiting.is_empty() {
            return 1;
        }

        if let Some(place) = waiting.iter().position(|task| *task == current) {
            waiting.remove(place);
            if !self.yields(at, current) || waiting.is_empty() {
                waiting.insert(0, current);
            }
        }

        let (mut queue, mut sum) = (queue.to_vec(), 0);
        for (delays, task) in (0..=left).zip(waiting) {
            queue.retain(|other| *other != task);
            queue.push(task);
            let mut next = at.to_vec();
            let values = self.step(&mut next, task);
            sum += values * self.count_delayed(&next, &queue, task, left - delays);
        }
        sum
    }
}

/// Counts the schedules of a program within a bound.
pub(crate) fn counted(program: &Program, bound: Bound) -> u64 {
    let others = 1..=program.len();
    let main = others
        .clone()
        .map(Do::Spawn)
        .chain(others.map(Do::Join))
        .chain([Do::Exit]);
    let mut tasks: Vec<Vec<Do>> = vec![main.collect()];
    tasks.extend(
        program
            .iter()
            .map(|ops| ops.iter().copied().map(Do::Own).collect::<Vec<_>>()),
    );
    let mut at = vec![At::NotSpawned; tasks.len()];
    at[0] = At::NotBegun;
    let queue: Vec<usize> = (0..at.len()).collect();
    let machine = Machine { tasks, bound };
    match bound {
        Bound::Preemptions(_) => machine.count_preempted(&at, 0, 0),
        Bound::Delays(delays) => machine.count_delayed(&at, &queue, 0, delays),
    }
}

/// Generates a program from a seed: two or three tasks with up to three operations each.
pub(crate) fn drawn(seed: u64) -> Program {
    let mut state = seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1;
    let mut below = |n: u64| {
        state = state
            .wrapping_mul(0x5851_f42d_4c95_7f2d)
            .wrapping_add(0x1405_7b7e_f767_814f);
        (state >> 33) % n
    };
    let n_tasks = 2 + below(2);
    let op = |kind: u64| match kind {
        0..=3 => Op::Step,
        4 => Op::Yield,
        _ => Op::Choose(2),
    };
    (0..n_tasks)
        .map(|_| (0..below(4)).map(|_| op(below(6))).collect())
        .collect()
}
