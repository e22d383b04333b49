//! The account of a search with faults: its points, its cuts and its notes.

use std::collections::{BTreeMap, BTreeSet};

use super::{cancel, describe, rules};
use crate::faults::{FaultKind, FaultKinds, InjectedFault, Reached};
use crate::json::{Value, json};
use crate::search::base::places::{Place, Places};
use crate::search::executor::fault_verdict::{FaultNote, Verdict};
use crate::search::executor::run::{Ending, Run};

/// The number of notes that one test gets.
const NOTES_MAX: usize = 40;

/// The results so far.
#[derive(Default)]
pub(crate) struct Account {
    /// The kinds that were asked for. There are none until the ordinary search has passed.
    pub(crate) kinds: FaultKinds,
    pub(crate) n_executions: u64,
    pub(crate) n_unjudged: u64,
    /// The number of further visits, variants and combinations that were beyond the budget.
    pub(crate) n_untried_combinations: u64,
    /// `true` if an execution had more points than it can report.
    pub(crate) has_more_points: bool,
    /// The kind of each point that is worth trying, and the points whose fault has had a verdict.
    points: BTreeMap<u64, FaultKind>,
    tried: BTreeSet<u64>,
    noted: BTreeSet<(&'static str, Option<Place>)>,
    notes: Vec<Value>,
}

impl Account {
    /// Counts a point if it is worth trying. Returns `true` if it can be tried too.
    pub(crate) fn add_point(&mut self, places: &mut Places<'_>, reached: &Reached) -> bool {
        let kind = reached.point.kind();
        let locations = places.locate(reached.point.stack.iter().copied());
        let is_worth_trying = rules(kind).is_worth_trying(locations, &reached.point);
        if is_worth_trying {
            self.points.insert(reached.id, kind);
        }
        is_worth_trying && reached.point.n_variants > 0
    }

    pub(crate) fn add_run(&mut self, places: &mut Places<'_>, run: &Run) {
        match &run.verdict {
            Some(Verdict::Unknown) => return self.n_unjudged += 1,
            Some(Verdict::Survives(notes)) => {
                for note in notes {
                    self.add_note(places, run, note);
                }
            }
            _ => {}
        }
        self.tried.extend(
            run.injected_faults
                .iter()
                .map(|injected_fault| injected_fault.fault.point),
        );
    }

    fn add_note(&mut self, places: &mut Places<'_>, run: &Run, note: &FaultNote) {
        if !self.noted.insert((note.id, note.place.clone())) || self.notes.len() == NOTES_MAX {
            return;
        }
        // A replay shows only a failure, so its token makes the test's own failure count.
        let mut schedule = run.schedule.clone();
        schedule.plan.faults.is_tolerated = true;
        let would_fail = run.ending != Ending::Passed
            && !run.has_shrunk()
            && !cancel::excuses_again(&run.injected_faults, note);
        let token = would_fail.then(|| schedule.token());
        let (file, line) = note.place.clone().unzip();
        self.notes.push(json!({
            "kind": note.id, "file": file, "line": line, "text": note.text,
            "faults": injected_faults_to_json(places, &run.injected_faults), "token": token,
        }));
    }

    pub(crate) fn to_json(&self) -> Value {
        let mut kinds = Vec::new();
        for kind in self.kinds.iter() {
            let points = self.points.iter().filter(|(_, other)| **other == kind);
            let n_tried = points
                .clone()
                .filter(|(id, _)| self.tried.contains(id))
                .count();
            kinds.push(json!({"kind": kind.id(), "points": points.count(), "tried": n_tried}));
        }
        json!({
            "executions": self.n_executions, "unjudged": self.n_unjudged, "kinds": kinds,
            "untried_combinations": self.n_untried_combinations, "more_points": self.has_more_points,
            "notes": self.notes, "more_notes": self.noted.len() - self.notes.len(),
        })
    }
}

pub(crate) fn injected_faults_to_json(
    places: &mut Places<'_>,
    injected_faults: &[InjectedFault],
) -> Value {
    let mut faults = Vec::new();
    for injected_fault in injected_faults {
        let (kind, operation) = injected_fault.point.operation.kind_and_id();
        let (file, line) = places
            .origin(&injected_fault.point.stack)
            .map(|origin| origin.place)
            .unzip();
        faults.push(json!({
            "kind": kind.id(), "operation": operation, "file": file, "line": line,
            "text": describe(injected_fault),
        }));
    }
    Value::Array(faults)
}

/// Returns the lines that name the faults at the end of a failure's message.
pub(crate) fn message_lines(places: &mut Places<'_>, injected_faults: &[InjectedFault]) -> String {
    let mut text = String::new();
    for injected_fault in injected_faults {
        text += &format!("\nafter the fault: {}", describe(injected_fault));
        if let Some(origin) = places.origin(&injected_fault.point.stack) {
            let (file, line) = origin.place;
            text += &format!(" ({file}:{line})");
        }
    }
    text
}
