//! The races behind a test's accepted failures.
//!
//! One assertion can fail for several bugs, so `--accept` also lists the functions whose updates a race interrupts, and a later search
//! fails for a new one. Naming a race takes many executions. So only a few failures are examined: those that preempt
//! a call which no simpler one does, and those with a message of their own.

use std::collections::{BTreeMap, BTreeSet};

use crate::hash::hash_of;
use crate::search::base::token::Schedule;
use crate::search::executor::run::Run;
use crate::search::explain::cause::Cause;
use crate::search::oracles::Oracle;

/// The number of failures that `--accept` examines. A later search takes half, so that it rarely meets an old race first.
const EXAMINED_MAX: usize = 24;

/// The simplest of the accepted failures that a search has met.
#[derive(Default)]
pub(crate) struct Suspects {
    /// One for each bit of the preempted calls.
    by_call: BTreeMap<u32, Suspect>,
    by_message: BTreeMap<String, Suspect>,
}

#[derive(Clone)]
struct Suspect {
    schedule: Schedule,
    n_preemptions: u32,
    preempted_calls: u128,
}

/// A function with an interrupted update, with an execution that fails for it.
pub(crate) struct Race {
    pub(crate) fingerprint: u32,
    pub(crate) run: Run,
}

impl Suspects {
    pub(crate) fn add(&mut self, run: &Run, message: String) {
        let (n_preemptions, preempted_calls) =
            (run.outcome.n_preemptions, run.outcome.preempted_calls);
        let suspect = || Suspect {
            schedule: run.schedule.clone(),
            n_preemptions,
            preempted_calls,
        };
        let is_simpler =
            |known: Option<&Suspect>| known.is_none_or(|it| n_preemptions < it.n_preemptions);
        for bit in (0..u128::BITS).filter(|bit| preempted_calls >> bit & 1 == 1) {
            if is_simpler(self.by_call.get(&bit)) {
                self.by_call.insert(bit, suspect());
            }
        }
        let known = self.by_message.get(&message);
        if is_simpler(known) && (known.is_some() || self.by_message.len() < EXAMINED_MAX) {
            self.by_message.insert(message, suspect());
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.by_message.is_empty()
    }

    /// Returns the distinct races, within the budget of one report.
    pub(crate) fn races(self, oracle: &mut Oracle<'_>) -> Vec<Race> {
        let n_max = match oracle.runs.settings.search.accepts_all {
            true => EXAMINED_MAX,
            false => EXAMINED_MAX / 2,
        };
        let mut races = Vec::<Race>::new();
        for schedule in self.in_order().iter().take(n_max) {
            if oracle.runs.work >= oracle.runs.report_work_max {
                break;
            }
            if let Some(race) = race_of(oracle, schedule)
                && races.iter().all(|it| it.fingerprint != race.fingerprint)
            {
                races.push(race);
            }
        }
        races
    }

    /// Returns the schedules, taking turns between the two kinds.
    fn in_order(self) -> Vec<Schedule> {
        let mut by_call = Vec::from_iter(self.by_call.into_values());
        let mut by_message = Vec::from_iter(self.by_message.into_values());
        by_call.sort_by_key(|it| it.n_preemptions);
        by_message.sort_by_key(|it| it.n_preemptions);
        let mut covered = 0;
        by_call.retain(|it| {
            let is_new = it.preempted_calls & !covered != 0;
            covered |= it.preempted_calls;
            is_new
        });

        let mut all = Vec::from_iter(by_call.into_iter().enumerate());
        all.extend(by_message.into_iter().enumerate());
        all.sort_by_key(|(rank, _)| *rank);
        let mut tokens = BTreeSet::new();
        let schedules = all.into_iter().map(|(_, it)| it.schedule);
        Vec::from_iter(schedules.filter(|it| tokens.insert(it.token())))
    }
}

fn race_of(oracle: &mut Oracle<'_>, schedule: &Schedule) -> Option<Race> {
    let run = oracle.run(schedule)?;
    let cause = Cause::find(oracle, &run);
    // Which statements of a function race varies with the schedule.
    let fingerprint = hash_of(0, cause.interrupted_function()?);
    Some(Race { fingerprint, run })
}
