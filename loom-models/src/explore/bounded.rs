//! Bounded search: explores every schedule with at most a given number of preemptions or delays.
//! Both terms are defined below.
//!
//! **Preemptions.** Follows Musuvathi and Qadeer, "Iterative Context Bounding for Systematic
//! Testing of Multithreaded Programs" (PLDI 2007). Switching away from a task that could continue
//! costs one preemption. Most bugs need only a few, and the number of schedules is polynomial in
//! the program's length, with the bound as the exponent. These cases are treated specially:
//!
//! - *Forced switches.* When a task blocks, finishes or yields, each runnable task is tried in
//!   turn, at no cost. A yielding task is not picked again immediately if another task can run.
//! - *Fairness.* Tasks that yield to each other could starve a third task. A runnable task must
//!   therefore run once yields have skipped it a set number of times. If this limit removes an
//!   option, `met_the_limit` is set and the verdict mentions the limit. A program whose tasks do
//!   not spin never reaches the limit.
//! - *Choices* made by the model (`choose`) are explored with every value, at no cost.
//! - *A spurious wake-up*, which shuttle offers for a parked task, costs one preemption.
//!
//! **Delays** (`turns`). With many tasks, there are too many schedules even without preemptions. A
//! delay bound therefore also limits the choice of the next task after one blocks, finishes or
//! yields. All tasks are put in a round-robin order, and skipping a task in that order costs one
//! delay. A preemption is a delay of the running task. The order starves no task, so no fairness
//! limit is needed. `choose` is explored with every value here too.
//!
//! The search is depth-first over the points that have more than one option, and runs each
//! execution from the start. If a point offers different options than before, the search stops: the
//! model depends on something other than its schedule.
//!
//! **Shards.** A search can be split into shards, each run by one machine. An execution's first few
//! decisions are its *prefix*. Prefixes are numbered in search order and assigned to shards
//! round-robin. A shard abandons an execution after the prefix if another shard owns that prefix.
//! Every shard computes the same prefix length independently: the shortest of 1, 2, 4, .. decisions
//! that gives enough prefixes to balance the shards.
//!
//! In a delay-bounded search, most executions have their first delay early, so the prefix instead
//! ends with the first delay. Every shard runs the executions that have no delay, because they
//! reveal all points at which a first delay is possible.

use super::pick_request::PickRequest;
use super::policy::{Next, Policy};
use super::record::{Record, Stop};
use crate::shard::Shard;
use crate::verdict::Bound;

/// The settings that divide a search among shards (parts that run on separate machines).
#[derive(Clone, Copy, Debug)]
pub(crate) struct Split {
    pub(crate) shard: Shard,
    pub(crate) prefix: Prefix,
    /// If set, the search only counts prefixes (the distinct beginnings of executions), and stops
    /// once it has found this many.
    pub(crate) prefixes_only: Option<u64>,
}

/// The length of an execution's prefix: the first few scheduling decisions, which determine the
/// shard (part of a split search) that runs the execution.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Prefix {
    /// A fixed number of decisions.
    Points(usize),
    /// All decisions up to and including the first delay, which is a skipped task in the
    /// round-robin order.
    FirstDelay,
}

impl Split {
    /// A search that is not split.
    pub(crate) const NONE: Split = Split {
        shard: Shard::WHOLE,
        prefix: Prefix::Points(0),
        prefixes_only: None,
    };
}

/// A decision point with more than one option.
#[derive(Debug, Default)]
struct Point {
    /// The task ids, or the values of a choice.
    options: Vec<u32>,
    is_choice: bool,
    /// The index of the option being explored.
    at: usize,
}

impl Point {
    /// Returns `true` if the option being explored is a delay: it skips the next task in the
    /// round-robin order.
    fn delays(&self) -> bool {
        self.at > 0 && !self.is_choice
    }
}

/// The state of a depth-first search with one fixed limit on preemptions or delays.
#[derive(Debug)]
pub(crate) struct Bounded {
    bound: Bound,
    passed_over_max: u32,
    split: Split,
    /// The decision points of the current execution. `depth` is the position among them.
    points: Vec<Point>,
    depth: usize,
    begun: bool,
    prefix: u64,
    is_foreign: bool,
    /// `true` if any execution was stopped after its first few decisions (its prefix), instead of
    /// running to the end.
    has_abandoned: bool,
    /// For each task, the number of times that yields have skipped it since it last ran.
    passed_over: Vec<u32>,
    /// A reusable buffer for the current options. `spare` holds the buffers of removed points.
    options: Vec<u32>,
    spare: Vec<Vec<u32>>,
    /// `true` if the limit on preemptions or delays excluded any schedule.
    pub(crate) met_the_bound: bool,
    /// `true` if any schedule was excluded because it would have starved a runnable task.
    pub(crate) met_the_limit: bool,
}

impl Bounded {
    pub(crate) fn new(bound: Bound, passed_over_max: u32, split: Split) -> Bounded {
        Bounded {
            bound,
            passed_over_max,
            split,
            points: Vec::new(),
            depth: 0,
            begun: false,
            prefix: 0,
            is_foreign: false,
            has_abandoned: false,
            passed_over: Vec::new(),
            options: Vec::new(),
            spare: Vec::new(),
            met_the_bound: false,
            met_the_limit: false,
        }
    }

    /// Returns `true` if the prefixes (the first decisions of each execution) are long enough to
    /// split the search: either the requested number was found, or no execution is longer than its
    /// prefix.
    pub(crate) fn is_split_enough(&self) -> bool {
        !self.has_abandoned
            || self
                .split
                .prefixes_only
                .is_some_and(|enough| self.prefix >= enough)
    }

    /// Returns `true` if the rest of this execution can be skipped because another shard runs it.
    /// Always `false` with [`Prefix::FirstDelay`], where every shard must finish the executions
    /// without delays to learn where a first delay is possible.
    fn is_abandoned(&self) -> bool {
        match self.split.prefix {
            Prefix::Points(n) => self.is_foreign && self.depth >= n,
            Prefix::FirstDelay => false,
        }
    }

    /// Backtracks to the next option of the last point that has one left. Returns `false` if there
    /// is none.
    fn advance(&mut self) -> bool {
        while let Some(mut point) = self.points.pop() {
            point.at += 1;
            if point.at == point.options.len() {
                self.spare.push(point.options);
                continue;
            }
            let is_in_prefix = match self.split.prefix {
                Prefix::Points(n) => self.points.len() < n,
                Prefix::FirstDelay => !self.points.iter().any(Point::delays),
            };
            self.prefix += u64::from(is_in_prefix);
            // If this option is the first delay, the prefix ends here and its shard is already
            // known. Skip the execution if it belongs to another shard.
            let is_known = self.split.prefix == Prefix::FirstDelay && point.delays();
            self.points.push(point);
            if !(is_in_prefix && is_known && !self.split.shard.has(self.prefix)) {
                return true;
            }
        }
        false
    }

    /// Returns the option to take at the next point, from `self.options`, which has at least two
    /// entries.
    fn take_option(&mut self, is_choice: bool, record: &mut Record) -> u32 {
        if let Some(point) = self.points.get(self.depth) {
            if point.options != self.options {
                let text = format!(
                    "point {} of the same schedule had the options {:?} and now has {:?}",
                    self.depth, point.options, self.options
                );
                record.stop = Some(Stop::Diverged(text));
                return self.options[0];
            }
        } else {
            let mut options = self.spare.pop().unwrap_or_default();
            options.clear();
            options.extend_from_slice(&self.options);
            self.points.push(Point {
                options,
                is_choice,
                at: 0,
            });
        }
        let point = &self.points[self.depth];
        self.depth += 1;
        point.options[point.at]
    }

    /// Fills `self.options` with the tasks that may run next without exceeding the bound, in
    /// round-robin order.
    fn list_options(&mut self, ask: &PickRequest<'_>, record: &Record) {
        record.turns.order(ask, &mut self.options);
        match self.bound {
            Bound::Preemptions(bound) => {
                self.keep_within_preemptions(ask, record.preemptions < bound)
            }
            Bound::Delays(bound) => {
                let n_left = bound.saturating_sub(record.delays.unwrap_or(0));
                self.keep(n_left as usize + 1);
            }
        }
    }

    /// Removes the options that cost a preemption, unless `may_preempt` is set. At a yield, also
    /// gives priority to tasks that have been skipped too often.
    fn keep_within_preemptions(&mut self, ask: &PickRequest<'_>, may_preempt: bool) {
        let n_free = if ask.continuing_task().is_some() {
            1
        } else {
            self.options.len() - ask.spuriously_wakeable().count()
        };
        if !may_preempt {
            self.keep(n_free);
        }
        if ask.is_yielding() {
            let costly = self.options.split_off(n_free.min(self.options.len()));
            self.keep_starved_tasks();
            self.options.extend(costly);
        }
    }

    /// Truncates the options to `n`, and notes if that excluded any.
    fn keep(&mut self, n: usize) {
        self.met_the_bound |= self.options.len() > n;
        self.options.truncate(n);
    }

    /// Keeps only the tasks that have been skipped the maximum number of times, if there are any.
    fn keep_starved_tasks(&mut self) {
        let (passed_over, max) = (&self.passed_over, self.passed_over_max);
        let is_overdue = |task: &u32| {
            passed_over
                .get(*task as usize)
                .is_some_and(|times| *times >= max)
        };
        let n_overdue = self.options.iter().filter(|task| is_overdue(task)).count();
        if n_overdue > 0 && n_overdue < self.options.len() {
            self.options.retain(is_overdue);
            self.met_the_limit = true;
        }
    }

    /// Updates the count of how often each task has been skipped.
    fn count(&mut self, ask: &PickRequest<'_>, picked: u32) {
        let n_tasks = ask.all().max().map_or(0, |task| task as usize + 1);
        if self.passed_over.len() < n_tasks {
            self.passed_over.resize(n_tasks, 0);
        }
        self.passed_over[picked as usize] = 0;
        if ask.is_yielding() {
            let current = ask.current.map(super::pick_request::number);
            for task in ask
                .ready()
                .filter(|task| *task != picked && Some(*task) != current)
            {
                self.passed_over[task as usize] += 1;
            }
        }
    }
}

impl Policy for Bounded {
    fn next_execution(&mut self, record: &mut Record) -> Option<Next> {
        if self.begun {
            let is_short = self.depth < self.points.len() && record.stop.is_none();
            if is_short {
                let text = format!(
                    "an execution ended after {} points of {}",
                    self.depth,
                    self.points.len()
                );
                record.stop = Some(Stop::Diverged(text));
                return None;
            }
            if !self.advance() {
                return None;
            }
        }

        self.begun = true;
        if self
            .split
            .prefixes_only
            .is_some_and(|enough| self.prefix >= enough)
        {
            return None;
        }

        self.is_foreign = self.split.prefixes_only.is_some() || !self.split.shard.has(self.prefix);
        self.depth = 0;
        self.passed_over.clear();
        Some(Next {
            seed: 0,
            is_foreign: self.is_foreign,
        })
    }

    fn pick(&mut self, ask: &PickRequest<'_>, record: &mut Record) -> Option<u32> {
        if self.is_abandoned() {
            self.has_abandoned = true;
            return None;
        }
        self.list_options(ask, record);
        let picked = match self.options[..] {
            [only] => only,
            _ => self.take_option(false, record),
        };
        self.count(ask, picked);
        Some(picked)
    }

    fn choose(&mut self, n: u32, record: &mut Record) -> u32 {
        if self.is_abandoned() {
            return 0;
        }
        self.options.clear();
        self.options.extend(0..n);
        self.take_option(true, record)
    }

    fn bound(&self) -> Option<u32> {
        Some(self.bound.number())
    }
}
