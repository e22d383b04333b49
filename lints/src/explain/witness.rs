//! Witnesses of findings: the shortest interleaving of a finding's tasks that gets stuck.
//!
//! The formats `human`, `full`, `steps`, `markdown` and `json` show witnesses, and the page
//! steps through them. The coverage counts the verdicts.
//!
//! # Verdicts
//!
//! | verdict | meaning | effect |
//! | --- | --- | --- |
//! | gets stuck | after these steps no task can move. An "if" names what the program takes for granted | none |
//! | cannot get stuck | the program's tasks end in every interleaving. The reason is given | the finding becomes a `note`, in every format |
//! | cut off | the search reached its limit | none |
//! | not searched | no program describes the finding. The reason is given | none |
//!
//! A witness explains a finding and never raises its level or certainty. Its "if" has the
//! finding's assumption, the meeting of the parties, and the tests on their paths. If one is wrong,
//! the witness is wrong too. A finding that lists further places is never lowered, because only the
//! first is searched. With `--each-feature`, only findings of the first build are searched.
//!
//! # Programs
//!
//! | lint | tasks |
//! | --- | --- |
//! | `lock-order-inversion` | one for each lock of the cycle, and the writer that blocks a reader |
//! | `reentrant-lock`, `recursive-read`, the two `dashmap-` lints | the holder, and the writer between two reads |
//! | `guard-across-await` | the holder and a waiter, on one worker thread |
//! | `guard-held-over-blocking-wait`, `wait-cycle` | one for each party of the channel, join or notification |
//! | `futurelock` | the task and the future that it no longer polls |
//! | `lost-wakeup` | the waiter and the notifier, if the notification comes too early |
//!
//! Other lints have no witnesses. A task of a cycle also takes the other guards on its way, in
//! callees too, if a second task takes the same lock. A `try_` call gives up instead of waiting. So
//! does an awaited lock that the holder itself races against `tokio::time::sleep` in a `select!`,
//! outside any loop and without a precondition. Any other wait in a `select!` gets stuck only "if
//! no other branch ends the wait". A bounded channel starts full.
//!
//! For the last three rows of the table, the program restates the finding: it orders the steps, but
//! cannot refute them.
//!
//! | lock | policy |
//! | --- | --- |
//! | `Mutex` of `std` and `parking_lot` | any waiter may be next |
//! | `ReentrantMutex` | the holder may lock again |
//! | `RwLock` of `parking_lot`, `async-lock`, and `std` on Linux | a reader queues behind a waiting writer, except with `read_recursive` or while an upgradable read is held |
//! | a `DashMap` shard, `spin::RwLock` | readers overtake waiting writers |
//! | tokio's `Mutex`, `RwLock` and `Semaphore` | first come, first served, even if the waiter is no longer polled |
//!
//! # Evidence
//!
//! `lockgraph/tests/programs` has 46 programs with known answers. They also run under shuttle,
//! through an interpreter that shares no code with the search, as do random programs. The verdicts
//! must agree. `cargo bench -p interlock-lockgraph` times the search against 100 schedules of
//! shuttle.

mod builder;
mod locks;
mod parties;
mod waits;

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};

use interlock_source::internal::{node_at, path_conditions};
use interlock_source::{Trees, Workspace};

use self::builder::ProgramBuilder;
use self::parties::Facts;
use crate::findings::finding::Finding;
use crate::findings::help::HelpKind;
use crate::findings::report::Report;
use crate::findings::step::Step;
use crate::queries::waits::Waits;
use crate::rules::{
    dashmap_guard_reentry, dashmap_mutation_in_iteration, futurelock, guard_across_await,
    guard_held_over_blocking_wait, lock_order_inversion, lost_wakeup, recursive_read,
    reentrant_lock, wait_cycle,
};
use crate::{Certainty, Level, Place};

/// The maximum number of states that the search for one witness visits.
const MAX_STATES: usize = 50_000;

/// The maximum number of tasks in a lock cycle that is searched.
const MAX_TASKS: usize = 12;

/// The reason for not searching a finding whose steps match no facts. With `--each-feature`, the
/// facts are those of the first build.
const NO_FACTS: &str = "its steps are not found in the analysed build";

/// The program of a finding, or the reason that it has none.
type Staged = Result<ProgramBuilder, String>;

/// The witnesses of a report's findings, by fingerprint. Only the lints that describe a wait have
/// any.
pub type FindingWitnesses = BTreeMap<String, FindingWitness>;

/// The result of searching the interleavings of a finding's tasks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FindingWitness {
    /// The outcome of the search.
    pub verdict: WitnessVerdict,
    /// The names of the tasks, such as `send_ping` and `send_ping (2)`. No two are equal.
    pub tasks: Vec<String>,
    /// The interleaving. It is empty unless the verdict is `Stuck`.
    pub steps: Vec<WitnessStep>,
    /// The number of states that the search visited.
    pub n_states: usize,
    /// The circumstances that the program takes for granted.
    pub assumptions: Vec<String>,
}

/// The outcome of a search for a witness.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum WitnessVerdict {
    /// The steps lead to a state in which some task waits for ever.
    Stuck,
    /// Every interleaving ends, for the given reason.
    CannotGetStuck(String),
    /// The search reached its limit of states.
    CutOff,
    /// No search ran, for the given reason.
    NotSearched(String),
}

/// One step of an interleaving.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WitnessStep {
    /// The index of the task in `FindingWitness::tasks`.
    pub task_idx: usize,
    /// The source location of the step.
    pub place: Place,
    /// The action, as a lower-case fragment such as "locks `Node::raft`".
    pub what: String,
    /// `true` if the task never gets past this step.
    pub is_stuck: bool,
    /// The indices of the steps that keep this one waiting, such as the holder's acquisition.
    pub held_by: Vec<usize>,
    /// The locks that the task holds after the step.
    pub holds: Vec<String>,
}

impl WitnessVerdict {
    /// Returns `stuck`, `cannot-get-stuck`, `cut-off` or `not-searched`.
    #[must_use]
    pub fn word(&self) -> &'static str {
        match self {
            WitnessVerdict::Stuck => "stuck",
            WitnessVerdict::CannotGetStuck(_) => "cannot-get-stuck",
            WitnessVerdict::CutOff => "cut-off",
            WitnessVerdict::NotSearched(_) => "not-searched",
        }
    }
}

impl FindingWitness {
    /// Returns the verdict as one sentence, in lower case and without a full stop.
    #[must_use]
    pub fn summary(&self) -> String {
        let n_states = self.n_states;
        match &self.verdict {
            WitnessVerdict::Stuck if self.assumptions.is_empty() => "gets stuck".to_owned(),
            WitnessVerdict::Stuck => format!("gets stuck if {}", self.assumptions.join(", and ")),
            WitnessVerdict::CannotGetStuck(reason) => {
                format!("cannot get stuck: {reason} (all {n_states} states searched)")
            }
            WitnessVerdict::CutOff => {
                format!("the search stopped at its limit of {n_states} states")
            }
            WitnessVerdict::NotSearched(reason) => format!("not searched: {reason}"),
        }
    }
}

/// Searches for a witness of each finding, and adds the counts to the report's coverage notes.
///
/// A finding that cannot get stuck is lowered to a note. No level or certainty is ever raised.
#[must_use]
pub fn run_witnesses(workspace: &Workspace, report: &mut Report) -> FindingWitnesses {
    let trees = workspace.trees();
    let (facts, all_waits) = (Facts::of(&trees), OnceCell::new());
    let all_waits = || all_waits.get_or_init(|| Waits::of(&trees));
    let reentries = [
        &recursive_read::LINT,
        &dashmap_guard_reentry::LINT,
        &dashmap_mutation_in_iteration::LINT,
    ];

    let mut witnesses = FindingWitnesses::new();
    for finding in &mut report.findings {
        let mut staged = match finding.lint {
            // A joined task has a third step: the join.
            lint if *lint == reentrant_lock::LINT => locks::reentry(&facts, finding)
                .or_else(|reason| waits::under_guard(&facts, all_waits(), finding).or(Err(reason))),
            lint if reentries.contains(&lint) => locks::reentry(&facts, finding),
            lint if *lint == lock_order_inversion::LINT => locks::cycle(&facts, finding),
            lint if *lint == guard_across_await::LINT => locks::across_await(&facts, finding),
            lint if *lint == guard_held_over_blocking_wait::LINT => {
                waits::under_guard(&facts, all_waits(), finding)
            }
            lint if *lint == wait_cycle::LINT => waits::cycle(all_waits(), finding),
            lint if *lint == futurelock::LINT => waits::futurelock(finding),
            lint if *lint == lost_wakeup::LINT => waits::lost_wakeup(finding),
            _ => continue,
        };

        // The subject of these two lints is the `select!` itself.
        let is_about_select = [&futurelock::LINT, &lost_wakeup::LINT].contains(&finding.lint);
        let is_raced = || {
            finding
                .story()
                .0
                .iter()
                .any(|step| facts.is_in_select(&step.place))
        };
        if let Ok(builder) = &mut staged
            && !is_about_select
            && is_raced()
        {
            builder.assume("no other branch of the `select!` ends the wait");
        }

        if let Ok(builder) = &mut staged {
            for condition in ignored_conditions(&trees, finding) {
                builder.assume(condition);
            }
        }
        let witness = witness(finding, staged);
        if matches!(witness.verdict, WitnessVerdict::CannotGetStuck(_)) {
            finding.level = finding.level.min(Level::Note);
            finding
                .help
                .clauses
                .insert(0, (HelpKind::Advice, witness.summary()));
        }
        witnesses.insert(finding.fingerprint.clone(), witness);
    }

    let note = counts(&witnesses, report.findings.len());
    report.coverage.notes.push(note);
    report.are_witnesses_searched = true;
    witnesses
}

/// Returns the conditions of a finding that its program leaves out.
fn ignored_conditions(trees: &Trees<'_>, finding: &Finding) -> Vec<String> {
    let mut conditions = Vec::new();
    // The program of two objects of one class states this assumption in its own terms.
    let is_of_two_objects = *finding.lint == lock_order_inversion::LINT && finding.locks.len() == 1;
    if let Certainty::Assumed(assumption) = &finding.certainty
        && !is_of_two_objects
    {
        conditions.push(assumption.clone());
    }
    if finding.threads().len() > 1 {
        conditions.push("the threads or tasks run at once on the same objects".to_owned());
    }

    let nodes = finding
        .story()
        .0
        .into_iter()
        .filter_map(|step| node_at(trees, step.item(), step.place.span));
    let tests = nodes
        .flat_map(path_conditions)
        .map(|test| test.value.span());
    let lines = BTreeSet::from_iter(tests.map(|test| {
        (
            &trees.workspace().file(test.file).path,
            test.range.start.line,
        )
    }));
    conditions.extend(lines.first().map(|(file, line)| match lines.len() - 1 {
        0 => format!("the condition at {file}:{line} takes this branch"),
        n_more => format!("the conditions at {file}:{line} and {n_more} more take these branches"),
    }));
    conditions
}

/// Runs a finding's program. The program covers only the location that the finding explains, so it
/// cannot clear a finding that lists others.
fn witness(finding: &Finding, staged: Staged) -> FindingWitness {
    let not_searched = |reason: String| FindingWitness {
        verdict: WitnessVerdict::NotSearched(reason),
        tasks: Vec::new(),
        steps: Vec::new(),
        n_states: 0,
        assumptions: Vec::new(),
    };
    let witness = staged.map_or_else(not_searched, ProgramBuilder::run);
    match witness.verdict {
        WitnessVerdict::CannotGetStuck(reason) if finding.steps.iter().any(Step::is_further) => {
            not_searched(format!(
                "only the first of the finding's locations was tried, and it cannot get stuck, \
                 because {reason}"
            ))
        }
        _ => witness,
    }
}

/// Returns the steps of the explanation without the calls that lead to them.
fn acts(finding: &Finding) -> Vec<&Step> {
    let mut steps = finding.story().0;
    steps.retain(|step| !step.calls() && !step.is_in_macro() && !step.only_marks_primary());
    steps
}

fn counts(witnesses: &FindingWitnesses, n_findings: usize) -> String {
    let count = |is_it: fn(&WitnessVerdict) -> bool| {
        witnesses
            .values()
            .filter(|witness| is_it(&witness.verdict))
            .count()
    };
    format!(
        "witnesses: {} stuck, {} cannot get stuck, {} stopped at \
         {MAX_STATES} states, {} not searched, {} of lints that the search for a deadlocking schedule \
         does not support",
        count(|verdict| *verdict == WitnessVerdict::Stuck),
        count(|verdict| matches!(verdict, WitnessVerdict::CannotGetStuck(_))),
        count(|verdict| *verdict == WitnessVerdict::CutOff),
        count(|verdict| matches!(verdict, WitnessVerdict::NotSearched(_))),
        n_findings - witnesses.len(),
    )
}
