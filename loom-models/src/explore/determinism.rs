//! The determinism check, which runs each schedule twice: a model's behaviour must depend only on
//! its schedule.

use super::pick_request::PickRequest;
use super::policy::{Next, Policy};
use super::record::{Record, Stop};
use super::schedule::draw;
use crate::verdict::Bound;

/// The hint that lists the likely causes of a non-deterministic model.
pub(crate) const LIKELY_CAUSES: &str = "likely causes: a hash map's random order, `thread_rng` or another random \
    generator of its own, the real clock, a static that outlives the execution, a real thread, an address used as a number";

/// The inverse of the probability that a scheduling decision may skip a task (a *delay*). An
/// execution may have only a few delays, and a low probability spreads them over its whole length.
const DELAY_ONE_IN: usize = 16;

/// A scheduling decision and its result, to be compared with the second run of the schedule.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Decision {
    Task {
        tasks: Vec<u32>,
        names: Vec<String>,
        picked: u32,
    },
    Choice {
        n: u32,
        chosen: u32,
    },
}

impl Decision {
    fn text(&self) -> String {
        match self {
            Decision::Task { names, .. } => format!("{{{}}} could run", names.join(", ")),
            Decision::Choice { n, .. } => format!("one of {n} values was chosen"),
        }
    }
}

/// A policy that generates random schedules and runs each twice in a row.
#[derive(Debug)]
pub(crate) struct DeterminismCheck {
    schedules: u64,
    /// The limit on preemptions or delays in the main search. The determinism check runs first and
    /// stays within the same limit.
    bound: Bound,
    begun: u64,
    /// The decisions of the first run of the current schedule. `at` is the second run's position
    /// among them.
    asked: Vec<Decision>,
    at: usize,
    n_random: u64,
}

impl DeterminismCheck {
    pub(crate) fn new(schedules: u64, bound: Bound) -> DeterminismCheck {
        DeterminismCheck {
            schedules,
            bound,
            begun: 0,
            asked: Vec::new(),
            at: 0,
            n_random: 0,
        }
    }

    fn is_second(&self) -> bool {
        self.begun.is_multiple_of(2)
    }

    /// Returns the decision that the first run made at this position. If the second run now has
    /// different options, stops the search and reports the model as non-deterministic.
    fn answer(&mut self, now: &Decision, record: &mut Record) -> Option<Decision> {
        let before = self.asked.get(self.at).cloned();
        self.at += 1;
        let is_same = match (&before, now) {
            (Some(Decision::Task { tasks, .. }), Decision::Task { tasks: now, .. }) => tasks == now,
            (Some(Decision::Choice { n, .. }), Decision::Choice { n: now, .. }) => n == now,
            _ => false,
        };
        if is_same {
            return before;
        }
        let before = before.map_or_else(|| "it ended".to_owned(), |asked| asked.text());
        let text = format!(
            "one schedule run twice: at question {} first {before}, then {}",
            self.at,
            now.text()
        );
        record.stop = Some(Stop::Diverged(text));
        None
    }

    /// Returns the candidates for a random pick: the tasks that the bounded search may pick.
    fn candidates(&mut self, ask: &PickRequest<'_>, record: &Record) -> Vec<u32> {
        let bound = match self.bound {
            Bound::Preemptions(bound) => bound,
            Bound::Delays(bound) => {
                let mut order = Vec::new();
                record.turns.order(ask, &mut order);
                let left = bound.saturating_sub(record.delays.unwrap_or(0));
                let may_delay = order.len() > 1 && self.random(DELAY_ONE_IN) == 0;
                order.truncate(if may_delay { left as usize + 1 } else { 1 });
                return order;
            }
        };

        let current = ask.current.map(super::pick_request::number);
        match ask.continuing_task() {
            Some(current) if record.preemptions >= bound => vec![current],
            Some(_) => ask.ready().collect(),
            None => {
                let others: Vec<u32> = ask.ready().filter(|task| Some(*task) != current).collect();
                if others.is_empty() {
                    ask.ready().collect()
                } else {
                    others
                }
            }
        }
    }

    fn random(&mut self, n: usize) -> usize {
        self.n_random += 1;
        let drawn = draw(self.begun, self.n_random) % n as u64;
        usize::try_from(drawn).expect("it is below a length")
    }
}

impl Policy for DeterminismCheck {
    fn next_execution(&mut self, record: &mut Record) -> Option<Next> {
        let is_short = self.begun > 0 && self.is_second() && self.at < self.asked.len();
        if is_short {
            let text = format!(
                "one schedule run twice: first {} questions, then {}",
                self.asked.len(),
                self.at
            );
            record.stop = Some(Stop::Diverged(text));
            return None;
        }
        if self.begun >= 2 * self.schedules {
            return None;
        }

        self.begun += 1;
        self.at = 0;
        if !self.is_second() {
            self.asked.clear();
            self.n_random = 0;
        }

        Some(Next {
            seed: draw(0, self.begun.div_ceil(2)),
            is_foreign: false,
        })
    }

    fn pick(&mut self, ask: &PickRequest<'_>, record: &mut Record) -> Option<u32> {
        let tasks: Vec<u32> = ask.all().collect();
        let names = tasks.iter().map(|task| ask.name(*task)).collect();
        if self.is_second() {
            let now = Decision::Task {
                tasks,
                names,
                picked: 0,
            };
            return match self.answer(&now, record)? {
                Decision::Task { picked, .. } => Some(picked),
                Decision::Choice { .. } => None,
            };
        }
        let candidates = self.candidates(ask, record);
        let picked = candidates[self.random(candidates.len())];
        self.asked.push(Decision::Task {
            tasks,
            names,
            picked,
        });
        Some(picked)
    }

    fn choose(&mut self, n: u32, record: &mut Record) -> u32 {
        if self.is_second() {
            let now = Decision::Choice { n, chosen: 0 };
            return match self.answer(&now, record) {
                Some(Decision::Choice { chosen, .. }) => chosen,
                _ => 0,
            };
        }
        let chosen = u32::try_from(self.random(n as usize)).expect("it is below a u32");
        self.asked.push(Decision::Choice { n, chosen });
        chosen
    }
}
