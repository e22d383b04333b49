//! The state of a running search: the current execution, its schedule, and the reason for stopping.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::{Duration, Instant};

use super::pick_request::PickRequest;
use super::policy::Next;
use super::schedule::{Schedule, draw};
use super::turns::Turns;
use crate::table::Switch;
use crate::verdict::Cut;

/// A value shared by the runner, the scheduler and the panic hook, which all run on one thread.
pub(crate) type Shared<T> = Rc<RefCell<T>>;

/// Wraps a value for sharing within the thread.
pub(crate) fn shared<T>(value: T) -> Shared<T> {
    Rc::new(RefCell::new(value))
}

/// The reason why a search stopped early.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Stop {
    Cut(Cut),
    /// The model behaved differently than before under the same schedule.
    Diverged(String),
}

/// The resource limits of a search. They are not reset when the search is repeated with a higher
/// bound.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SearchBudget {
    pub(crate) steps: u32,
    pub(crate) executions: u64,
    pub(crate) until: Instant,
}

/// The state of the current execution, and totals over the earlier ones.
#[derive(Debug)]
pub(crate) struct Record {
    /// The number of started executions that belong to this shard of the search. `prefixes` counts
    /// the executions that were started but belong to another shard.
    pub(crate) own: u64,
    pub(crate) prefixes: u64,
    /// The number of steps in this execution.
    pub(crate) steps: u32,
    /// The number of preemptions in this execution.
    pub(crate) preemptions: u32,
    /// The number of delays (skipped tasks in the round-robin order) in this execution, if delays
    /// are counted.
    pub(crate) delays: Option<u32>,
    /// The round-robin order of the tasks.
    pub(crate) turns: Turns,
    /// The number of random numbers that this execution requested other than through `choose`.
    /// `n_drawn_choices` counts the `choose` calls that were answered at random.
    pub(crate) n_draws: u64,
    pub(crate) n_drawn_choices: u64,
    pub(crate) schedule: Schedule,
    /// `true` if the search ever had a decision to make: two tasks were runnable at once, or the
    /// model called `choose`.
    pub(crate) ever_chose: bool,
    /// `true` if any execution requested a random number other than through `choose`.
    pub(crate) ever_drew: bool,
    /// `true` if a timer was ever kept from firing because another task was runnable.
    pub(crate) ever_held_time_back: bool,
    pub(crate) stop: Option<Stop>,
    pub(crate) budget: SearchBudget,
    /// The context switches of this execution, if they are being collected.
    pub(crate) switches: Option<Vec<Switch>>,
    pub(crate) last_progress: Instant,
}

impl Record {
    pub(crate) fn new(budget: SearchBudget, counts_delays: bool) -> Record {
        Record {
            own: 0,
            prefixes: 0,
            steps: 0,
            preemptions: 0,
            delays: counts_delays.then_some(0),
            turns: Turns::default(),
            n_draws: 0,
            n_drawn_choices: 0,
            schedule: Schedule::default(),
            ever_chose: false,
            ever_drew: false,
            ever_held_time_back: false,
            stop: None,
            budget,
            switches: None,
            last_progress: Instant::now(),
        }
    }

    /// Returns `true` if the search omitted executions for a reason other than its limit on
    /// preemptions or delays.
    pub(crate) fn is_narrowed(&self) -> bool {
        #[cfg(feature = "model-overlay")]
        if crate::overlaid::is_partly_real() {
            return true;
        }
        self.ever_drew || self.ever_held_time_back
    }

    /// Starts another execution if the limits allow it. Returns `true` if it was started.
    pub(crate) fn begin(&mut self, next: Next) -> bool {
        if self.stop.is_none() && self.own + self.prefixes >= self.budget.executions {
            self.stop = Some(Stop::Cut(Cut::Executions));
        }
        self.check_deadline();
        if self.stop.is_some() {
            return false;
        }

        *(if next.is_foreign {
            &mut self.prefixes
        } else {
            &mut self.own
        }) += 1;

        self.steps = 0;
        self.preemptions = 0;
        self.delays = self.delays.map(|_| 0);
        self.turns.restart();
        self.n_draws = 0;
        self.n_drawn_choices = 0;
        self.schedule.restart(next.seed);
        if let Some(switches) = &mut self.switches {
            switches.clear();
        }

        true
    }

    fn check_deadline(&mut self) {
        if self.stop.is_none() && Instant::now() >= self.budget.until {
            self.stop = Some(Stop::Cut(Cut::Budget));
        }
    }

    /// Counts a step. Returns `false` if the execution must stop.
    pub(crate) fn step(&mut self) -> bool {
        self.steps += 1;
        if self.steps > self.budget.steps {
            self.stop = Some(Stop::Cut(Cut::Steps));
        }
        // Enforce the time budget within a long execution too, without reading the clock at every
        // step.
        if self.steps.is_multiple_of(1024) {
            self.check_deadline();
        }
        self.stop.is_none()
    }

    /// Records the task that was picked.
    pub(crate) fn picked(&mut self, ask: &PickRequest<'_>, picked: u32) {
        let cost = ask.cost(picked);
        self.preemptions += cost;
        match &mut self.delays {
            Some(delays) => *delays += self.turns.ran_in_order(ask, picked),
            None => self.turns.ran(picked),
        }
        if ask.tasks.len() > 1 {
            self.ever_chose |= ask.ready().nth(1).is_some();
            self.schedule.push(ask.all(), picked, ask.default_pick());
        }
        if let Some(switches) = &mut self.switches {
            switches.push(Switch {
                task: ask.name(picked),
                preempts: cost > 0,
            });
        }
    }

    /// Records a value that was chosen among `n`.
    pub(crate) fn chose(&mut self, n: u32, chosen: u32) {
        self.ever_chose = true;
        self.schedule.push([n].into_iter(), chosen, 0);
    }

    /// Returns the next random number for a request that does not come from `choose`, and whose
    /// range is therefore unknown.
    pub(crate) fn draw(&mut self) -> u64 {
        self.ever_drew = true;
        self.n_draws += 1;
        draw(self.schedule.seed, self.n_draws)
    }

    /// Returns the next random number for answering a `choose` call. A replay reads those answers
    /// from the schedule, so they use a separate stream and do not shift the numbers that `draw`
    /// returns.
    pub(crate) fn draw_choice(&mut self) -> u64 {
        self.n_drawn_choices += 1;
        draw(!self.schedule.seed, self.n_drawn_choices)
    }

    /// Returns `true`, and restarts the interval, if a second has passed since the last progress
    /// report.
    pub(crate) fn is_progress_due(&mut self) -> bool {
        let is_time = self.last_progress.elapsed() >= Duration::from_secs(1);
        if is_time {
            self.last_progress = Instant::now();
        }
        is_time
    }
}
