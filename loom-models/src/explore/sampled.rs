//! Random sampling of schedules with shuttle's random, PCT (probabilistic concurrency testing) and
//! URW (uniform random walk) schedulers. The schedulers alternate after each batch of schedules,
//! called a *unit*.
//!
//! A unit is one scheduler with one seed and a hundred schedules. PCT and URW learn the program's
//! length from the first of these. Units are assigned to shards round-robin, so the shards together
//! run the same schedules as an unsharded run.

use std::panic::{AssertUnwindSafe, catch_unwind};

use shuttle::scheduler::{PctScheduler, RandomScheduler, Scheduler, UrwRandomScheduler};

use super::pick_request::{PickRequest, number};
use super::policy::{Next, Policy};
use super::record::Record;
use super::schedule::draw;
use crate::session;

/// The number of schedules in a unit: a batch that one scheduler generates from one seed.
pub(crate) const UNIT: u64 = 100;

/// The shuttle scheduler that generates one batch of random schedules.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Sampler {
    Random,
    Pct(u32),
    Urw,
}

/// The schedulers, in the order in which successive batches of schedules use them.
const TURNS: [Sampler; 6] = [
    Sampler::Random,
    Sampler::Pct(1),
    Sampler::Pct(2),
    Sampler::Pct(3),
    Sampler::Pct(4),
    Sampler::Urw,
];

impl Sampler {
    /// Returns the scheduler for the batch of schedules numbered `unit`.
    pub(crate) fn of_unit(unit: u64) -> Sampler {
        TURNS[usize::try_from(unit % TURNS.len() as u64).expect("it is below the number of turns")]
    }

    pub(crate) fn name(self) -> String {
        match self {
            Sampler::Random => "random".to_owned(),
            Sampler::Pct(depth) => format!("pct-{depth}"),
            Sampler::Urw => "urw".to_owned(),
        }
    }

    fn scheduler(self, seed: u64, schedules: u64) -> Box<dyn Scheduler> {
        let n = usize::try_from(schedules).unwrap_or(usize::MAX);
        match self {
            Sampler::Random => Box::new(RandomScheduler::new_from_seed(seed, n)),
            Sampler::Pct(depth) => Box::new(PctScheduler::new_from_seed(seed, depth as usize, n)),
            Sampler::Urw => Box::new(UrwRandomScheduler::new_from_seed(seed, n)),
        }
    }
}

/// The search policy that runs one batch of random schedules.
pub(crate) struct Sampled {
    sampler: Sampler,
    inner: Box<dyn Scheduler>,
    seed: u64,
    begun: u64,
    /// `true` if any step in this batch of schedules had more than one task to pick from.
    chose: bool,
}

impl Sampled {
    /// Creates the policy for the batch numbered `unit`. Its seed is derived from that number and
    /// the model's name.
    pub(crate) fn new(unit: u64, name: &str, schedules: u64) -> Sampled {
        let sampler = Sampler::of_unit(unit);
        let of_name = name
            .bytes()
            .fold(0, |seed, byte| draw(seed, u64::from(byte)));
        let seed = draw(of_name, unit);
        Sampled {
            sampler,
            inner: sampler.scheduler(seed, schedules),
            seed,
            begun: 0,
            chose: false,
        }
    }

    /// Calls shuttle's scheduler. A panic in the scheduler ends this batch of schedules and is not
    /// a failure of the model. The PCT scheduler panics if a model has no concurrency.
    fn ask_inner<T>(
        &mut self,
        ask: impl FnOnce(&mut Box<dyn Scheduler>) -> Option<T>,
    ) -> Option<T> {
        let inner = &mut self.inner;
        session::ignoring_panics(|| catch_unwind(AssertUnwindSafe(|| ask(inner))))
            .ok()
            .flatten()
    }
}

impl Policy for Sampled {
    fn next_execution(&mut self, _: &mut Record) -> Option<Next> {
        // PCT panics if it is asked for another execution of a program that offers no choices.
        if self.begun > 0 && !self.chose && matches!(self.sampler, Sampler::Pct(_)) {
            return None;
        }
        self.ask_inner(|inner| inner.new_execution())?;
        self.begun += 1;
        Some(Next {
            seed: draw(self.seed, self.begun),
            is_foreign: false,
        })
    }

    fn pick(&mut self, ask: &PickRequest<'_>, _: &mut Record) -> Option<u32> {
        self.chose |= ask.tasks.len() > 1;
        self.ask_inner(|inner| inner.next_task(ask.tasks, ask.current, ask.yields))
            .map(number)
    }

    fn choose(&mut self, n: u32, record: &mut Record) -> u32 {
        let drawn = record.draw_choice();
        u32::try_from(drawn % u64::from(n)).expect("it is below a u32")
    }
}
