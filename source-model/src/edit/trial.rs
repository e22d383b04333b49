//! Writes trials: small tests that call given functions of the workspace with made-up values.
//!
//! The facts do not decide whether a trial compiles or reaches a given line. So several are written,
//! which differ in their choices, and the compiler and the run select among them.
//!
//! The tests are a module at the end of a party's file, so they see its private items. Values come
//! from constructors, `Default`, visible fields, enum variants and functions that return the type,
//! up to 6 types deep. Up to 32 tests vary these, the methods that are called first to create
//! state, and the caller through which a party starts. A call's arguments are different objects,
//! but constructors that take an `Arc` of one type share it. Tests that do not compile are dropped.
//! Each runs for at most `--budget` (5 s).

mod calls;
mod host;
mod kinds;
mod library_values;
mod scenario;
mod values;

use std::collections::{BTreeSet, VecDeque};
use std::ops::RangeInclusive;

use self::host::Host;
use self::values::{Choices, Writer};
use crate::analysis::workspace::Workspace;
use crate::base::ids::FnId;
use crate::base::span::{FileId, Span};
use crate::types::index::Index;

/// The maximum number of trials for one plan.
const N_TRIALS_MAX: usize = 32;

/// The maximum number of combinations of choices that are examined for one plan.
const N_ATTEMPTS_MAX: usize = 400;

/// The functions that a trial may call, each with the name by which a use of it is recognised.
const SUPPORT: [(&str, &str); 3] = [
    ("temp_path()", include_str!("trial/temp_path.txt")),
    ("self::block_on(", include_str!("trial/block_on.txt")),
    ("in_turns(", include_str!("trial/in_turns.txt")),
];

/// The calls that trials are to make.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct TrialPlan {
    /// The function that each party calls: its path, and a location in it.
    pub parties: Vec<(String, Span)>,
    /// The way in which the parties run side by side.
    pub schedule: TrialSchedule,
    /// The lock classes of interest. Methods that write to them are tried first as preparation.
    pub locks: Vec<String>,
    /// The locations to reach. Enum variants that their lines name are tried first.
    pub goals: Vec<Span>,
}

/// The way in which the parties of a trial run side by side.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum TrialSchedule {
    /// Each party has a thread.
    Threads,
    /// One thread polls the parties in turns.
    OneThread,
}

/// The trials of one plan.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Trials {
    /// The file at whose end the trials can name everything that they use.
    pub file: FileId,
    /// The statements of each trial, most promising trial first.
    pub bodies: Vec<Vec<String>>,
    /// The reasons for which a party's own function is not called, as lower-case fragments.
    pub obstacles: Vec<String>,
}

/// The items of a module with some trials.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct TrialModule {
    /// The source text.
    pub text: String,
    /// The lines of each trial in `text`, counted from 1.
    pub lines: Vec<RangeInclusive<usize>>,
}

impl TrialPlan {
    /// Creates a plan without locks and goals.
    #[must_use]
    pub fn new(parties: Vec<(String, Span)>, schedule: TrialSchedule) -> TrialPlan {
        TrialPlan {
            parties,
            schedule,
            locks: Vec::new(),
            goals: Vec::new(),
        }
    }
}

impl Trials {
    /// Returns the name of a trial's test function. No name contains another.
    #[must_use]
    pub fn name(trial_idx: usize) -> String {
        format!("trial_{:02}", trial_idx + 1)
    }

    /// Returns `heading`, the selected trials as tests, and the functions that they need.
    #[must_use]
    pub fn module(&self, heading: &str, selected: &[usize]) -> TrialModule {
        let mut text = format!("{heading}\nuse super::*;\n");
        let mut lines = Vec::new();
        for trial_idx in selected {
            let first = text.lines().count() + 2;
            text += &format!("\n#[test]\nfn {}() {{\n", Trials::name(*trial_idx));
            for statement in &self.bodies[*trial_idx] {
                text += &format!("    {statement}\n");
            }
            text += "}\n";
            lines.push(first..=text.lines().count());
        }

        for (call, function) in SUPPORT {
            if text.contains(call) {
                text += &format!("\n{function}");
            }
        }
        TrialModule { text, lines }
    }
}

impl Workspace {
    /// Writes the trials of a plan. Returns `None` if a party is no function of this workspace.
    #[must_use]
    pub fn trials(&self, plan: &TrialPlan) -> Option<Trials> {
        let index: &Index = self.definitions();
        let parties = plan.parties.iter();
        let parties: Vec<FnId> = parties
            .map(|(item, span)| self.function_at(item, *span))
            .collect::<Option<_>>()?;

        // A private function can only be called from its own file, so each party's file is tried.
        let in_file_of = |party: &FnId| {
            let host = Host::new(self, index, index.fn_data(*party).module, plan);
            search(&host, &parties)
        };
        let all = parties.iter().map(in_file_of);
        all.min_by_key(|trials| (trials.bodies.is_empty(), trials.obstacles.len()))
    }

    fn function_at(&self, item: &str, span: Span) -> Option<FnId> {
        let named = self.bodies().iter().filter(|body| body.item == item);
        let body = named.min_by_key(|body| !body.span.contains(span))?;
        Some(FnId(body.id.function))
    }
}

/// Writes the trial with the first option of every choice, then those that differ from it in one
/// choice, then in two.
fn search(host: &Host<'_>, parties: &[FnId]) -> Trials {
    let mut trials = Trials {
        file: host.file(),
        bodies: Vec::new(),
        obstacles: Vec::new(),
    };
    let mut open = VecDeque::from([Choices::new()]);
    let mut seen = BTreeSet::new();

    for _ in 0..N_ATTEMPTS_MAX {
        let Some(choices) = open.pop_front() else {
            break;
        };
        let mut writer = Writer::new(host, &choices);
        let body = writer.scenario(parties);
        if choices.is_empty() {
            trials.obstacles = std::mem::take(&mut writer.obstacles);
        }
        let Some(body) = body.filter(|body| !trials.bodies.contains(body)) else {
            continue;
        };
        trials.bodies.push(body);
        if trials.bodies.len() == N_TRIALS_MAX {
            break;
        }

        for (question, n_options) in writer.asked {
            for option in (1..n_options).filter(|_| !choices.contains_key(&question)) {
                let mut other = choices.clone();
                other.insert(question.clone(), option);
                if seen.insert(other.clone()) {
                    open.push_back(other);
                }
            }
        }
    }
    trials
}
