//! The races behind a test's accepted failures.
//!
//! One assertion can fail for several bugs, so `--accept` also lists their races, and a later search fails for a new one.
//!
//! Naming a race takes many executions. So only some failures are examined: those that preempt a call which no simpler
//! one does, and a few with a message of their own.

use std::collections::{BTreeMap, BTreeSet};

use super::race_fingerprints::{Fingerprinter, Kind, RaceFingerprints};
use crate::accepted_failure::{AcceptedFailure, FailureClass};
use crate::search::base::token::Schedule;
use crate::search::executor::run::Run;
use crate::search::explain::cause::Cause;
use crate::search::oracles::Oracle;

/// The number of messages that `--accept` examines. A later search takes half, so that it rarely meets an old race first.
const MESSAGES_MAX: usize = 12;

/// The fingerprint of the failures whose race has no name.
const UNNAMED: u32 = 0;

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

/// What the accepted failures of a test have shown.
#[derive(Default)]
pub(crate) struct NewRaces {
    /// The entries that would accept the new races.
    pub(crate) fingerprints: BTreeSet<u32>,
    /// An execution that fails for the first one.
    pub(crate) first: Option<Run>,
    /// The number of failures that are accepted although their race is not known.
    pub(crate) n_untraced: u32,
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
        if is_simpler(known) && (known.is_some() || self.by_message.len() < MESSAGES_MAX) {
            self.by_message.insert(message, suspect());
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.by_message.is_empty()
    }

    /// Looks for races that are not accepted yet, within the budget of one report.
    pub(crate) fn new_races(self, oracle: &mut Oracle<'_>) -> NewRaces {
        let request = &oracle.runs.settings.search;
        let n_messages = MESSAGES_MAX / if request.accepts_all { 1 } else { 2 };
        let (mut races, mut new) = (Vec::new(), NewRaces::default());
        let mut fingerprinter = Fingerprinter::default();
        for schedule in self.in_order(n_messages) {
            let has_budget = oracle.runs.work < oracle.runs.report_work_max;
            let race = has_budget.then(|| race_of(oracle, &mut fingerprinter, &schedule));
            match race.flatten() {
                Some(race) => races.push(race),
                None => new.n_untraced += 1,
            }
        }

        let is_accepted = |fingerprint: &u32| {
            let entries = AcceptedFailure::all_of(FailureClass::Races, &[*fingerprint], &[]);
            entries.iter().all(|it| it.is_among(&request.accepted))
        };
        // A test without any entry would accept every race.
        if request.accepts_all && new.n_untraced > 0 {
            new.fingerprints.insert(UNNAMED);
        }
        // An update's entries also cover the races in which it has another part.
        races.sort_by_key(|(_, race)| race.kind);
        for (run, race) in races {
            let is_known = |it: &u32| is_accepted(it) || new.fingerprints.contains(it);
            if race.is_among(is_accepted) || race.may_be_among(Kind::Update, is_known) {
                continue;
            }
            let is_unnamed = race.kind == Kind::Unnamed;
            if is_unnamed && is_accepted(&UNNAMED) || race.may_be_among(Kind::Order, is_accepted) {
                new.n_untraced += 1;
                continue;
            }
            new.fingerprints.extend(is_unnamed.then_some(UNNAMED));
            new.fingerprints.extend(race.entries);
            new.first.get_or_insert(run);
        }
        new.fingerprints.retain(|it| !is_accepted(it));
        new
    }

    /// Returns the schedules, taking turns between the two kinds.
    fn in_order(self, n_messages: usize) -> Vec<Schedule> {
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
        all.extend(by_message.into_iter().take(n_messages).enumerate());
        all.sort_by_key(|(rank, _)| *rank);
        let mut tokens = BTreeSet::new();
        let schedules = all.into_iter().map(|(_, it)| it.schedule);
        Vec::from_iter(schedules.filter(|it| tokens.insert(it.token())))
    }
}

fn race_of(
    oracle: &mut Oracle<'_>,
    fingerprinter: &mut Fingerprinter,
    schedule: &Schedule,
) -> Option<(Run, RaceFingerprints)> {
    let run = oracle.run(schedule)?;
    let cause = Cause::find(oracle, &run);
    Some((run, fingerprinter.of_cause(&oracle.runs.places, &cause)?))
}
