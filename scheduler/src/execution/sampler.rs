//! The strategies that draw an execution's decisions at random.

use crate::random::{Random, mix};
use crate::shared::{Choice, Plan, Strategy};

/// The lowest priority that a thread starts with. Demoted threads get ever lower ones.
const BASE_PRIORITY: u64 = 1 << 32;

/// The random state of one execution.
pub(super) struct Sampler {
    strategy: Strategy,
    random: Random,
    priorities: Vec<u64>,
    lowest: u64,
    /// The mean number of steps, or of call sites, between two preemptions.
    period: usize,
    /// The mean number of opportunities between two delays.
    delay_period: usize,
    salt: u64,
}

impl Sampler {
    pub(super) fn new(plan: &Plan) -> Sampler {
        let mut random = Random(plan.seed);
        let n_choices = plan.n_choices.max(2) as usize;
        let period = match plan.strategy {
            Strategy::Random => random.among(&[1, 2, 4, 16]),
            Strategy::Pct => (n_choices / random.among(&[1, 2, 3, 5])).max(2),
            _ => random.among(&[4, 8, 16, 32, 64]),
        };
        Sampler {
            strategy: plan.strategy,
            priorities: Vec::new(),
            lowest: BASE_PRIORITY,
            period,
            delay_period: random.among(&[2, 8, 32, n_choices]),
            salt: random.next(),
            random,
        }
    }

    pub(super) fn add_thread(&mut self) {
        let priority = self.new_priority();
        self.priorities.push(priority);
    }

    fn new_priority(&mut self) -> u64 {
        self.random.next() | BASE_PRIORITY
    }

    /// Notes that a thread is about to take a step at a call site.
    pub(super) fn reaches(&mut self, thread: usize, site: u64) {
        let is_demoted = match self.strategy {
            Strategy::Pos => {
                self.priorities[thread] = self.new_priority();
                false
            }
            Strategy::Pct => self.random.one_in(self.period),
            Strategy::Sites => {
                mix(self.salt, site).is_multiple_of(self.period as u64) && !self.random.one_in(4)
            }
            Strategy::Given | Strategy::Systematic | Strategy::Random => false,
        };
        if is_demoted {
            self.demote(thread);
        }
    }

    /// Notes that a thread has yielded. It usually falls behind all others.
    pub(super) fn yields(&mut self, thread: usize) {
        if self.strategy != Strategy::Pos && !self.random.one_in(4) {
            self.demote(thread);
        }
    }

    fn demote(&mut self, thread: usize) {
        self.lowest -= 1;
        self.priorities[thread] = self.lowest;
    }

    /// Picks one of the threads.
    pub(super) fn pick(&mut self, kind: Choice, options: &[usize], default: usize) -> usize {
        match self.strategy {
            Strategy::Given | Strategy::Systematic => default,
            _ if kind == Choice::Wake => self.random.among(options),
            Strategy::Random if self.random.one_in(self.period) => self.random.among(options),
            Strategy::Random => default,
            Strategy::Pct | Strategy::Pos | Strategy::Sites => {
                let highest = options
                    .iter()
                    .max_by_key(|thread| self.priorities[**thread]);
                highest.copied().unwrap_or(default)
            }
        }
    }

    /// Returns a delay of at most `left_ns`, which is usually 0. A step is delayed until the next
    /// timer, and a reading of the clock by any amount.
    pub(super) fn delay_ns(&mut self, next_timer_ns: Option<u64>, left_ns: u64) -> u64 {
        if self.strategy == Strategy::Given {
            return next_timer_ns.filter(|own| *own <= left_ns).unwrap_or(0);
        }
        if left_ns == 0 || !self.random.one_in(self.delay_period) {
            return 0;
        }
        match next_timer_ns {
            Some(delay_ns) if delay_ns <= left_ns => delay_ns,
            Some(_) => 0,
            None => left_ns >> self.random.below(6),
        }
    }
}
