//! The races behind a test's accepted failures.
//!
//! One assertion can fail for several bugs, so `--accept` also lists the updates that a race interrupts, and a later search
//! fails for a new race. Which statements of a function race varies with the schedule. So an update is listed with the text
//! of its function, which stands for all of them until it is edited.
//!
//! Naming a race takes many executions. So only some failures are examined: those that preempt a call which no simpler
//! one does, and a few with a message of their own.

use std::collections::{BTreeMap, BTreeSet};

use crate::accepted_failure::{AcceptedFailure, FailureClass};
use crate::failure_text::{bare_statement, function_name, without_comments};
use crate::hash::hash_of;
use crate::search::base::token::Schedule;
use crate::search::executor::run::Run;
use crate::search::explain::cause::Cause;
use crate::search::oracles::Oracle;
use crate::search::trace::frames::Frame;

/// The number of messages that `--accept` examines. A later search takes half, so that it rarely meets an old race first.
const MESSAGES_MAX: usize = 12;

/// The fingerprint that accepts every failure without an interrupted update. Those cannot be listed: a test that assumes
/// an order fails for a race with whatever is slow.
const OTHER_RACES: u32 = 0;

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
    /// The number of failures that may have a new race, since theirs is not known.
    pub(crate) n_untraced: u32,
}

/// The race of a failed execution.
struct Race {
    run: Run,
    /// The fingerprints of which any one accepts it.
    known_by: Vec<u32>,
    /// Those that `--accept` writes for it.
    listed_as: Vec<u32>,
}

impl Race {
    fn is_update(&self) -> bool {
        self.listed_as != [OTHER_RACES]
    }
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
        for schedule in self.in_order(n_messages) {
            let has_budget = oracle.runs.work < oracle.runs.report_work_max;
            match has_budget.then(|| race_of(oracle, &schedule)).flatten() {
                Some(race) => races.push(race),
                None => new.n_untraced += 1,
            }
        }

        let is_accepted = |fingerprint: &u32| {
            let entries = AcceptedFailure::all_of(FailureClass::Races, &[*fingerprint], &[]);
            entries.iter().all(|it| it.is_among(&request.accepted))
        };
        // An update's entries also cover the races in which it has another part.
        races.sort_by_key(|race| !race.is_update());
        for race in races {
            let is_covered = |it: &u32| !race.is_update() && new.fingerprints.contains(it);
            if !(race.known_by.iter()).any(|it| is_accepted(it) || is_covered(it)) {
                new.fingerprints.extend(race.listed_as);
                new.first.get_or_insert(race.run);
            }
        }
        // A later search may trace what this one could not.
        if request.accepts_all && new.n_untraced > 0 {
            new.fingerprints.insert(OTHER_RACES);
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

fn race_of(oracle: &mut Oracle<'_>, schedule: &Schedule) -> Option<Race> {
    let run = oracle.run(schedule)?;
    let cause = Cause::find(oracle, &run);
    let of_frame = |frame: &Frame| function_and_statement(oracle, frame);
    let (known_by, listed_as) = if let Some(ends) = cause.interrupted_update() {
        let [first, second] = ends.map(of_frame);
        (second.to_vec(), [first, second].concat())
    } else {
        // The explanation may have missed an accepted update, but not if nobody has interrupted its function.
        let places = cause.interrupted_calls()?.into_iter().flat_map(of_frame);
        (places.chain([OTHER_RACES]).collect(), vec![OTHER_RACES])
    };
    Some(Race {
        run,
        known_by,
        listed_as,
    })
}

/// Returns two fingerprints of a place. A dependency's function is known only by its name.
fn function_and_statement(oracle: &Oracle<'_>, frame: &Frame) -> [u32; 2] {
    let source = oracle.runs.places.source(&frame.file);
    [bare_function, bare_statement].map(|text_at| {
        let text = (source.as_ref()).and_then(|source| text_at(source, frame.line as usize));
        hash_of(
            0,
            &format!("{} {}", frame.function, text.unwrap_or_default()),
        )
    })
}

/// Returns the code from the start of the function at a line to that of the next one, without comments and spaces.
fn bare_function(source: &str, line: usize) -> Option<String> {
    let (code, line) = without_comments(source, line);
    let begins_function = |text: &&str| function_name(text).is_some();
    let start = code[..line].iter().rposition(begins_function)?;
    let rest = code[line..]
        .iter()
        .take_while(|text| !begins_function(text));
    let lines = code[start..line].iter().chain(rest);
    Some(lines.flat_map(|text| text.split_whitespace()).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_function_has_none_of_the_code_of_its_neighbours() {
        let source = "fn one() { a() }\nfn two() {\n  // Why.\n  b( );\n}\nfn three() { c() }";
        assert_eq!(
            [1, 4, 6].map(|line| bare_function(source, line).unwrap()),
            ["fnone(){a()}", "fntwo(){b();}", "fnthree(){c()}"]
        );
    }
}
