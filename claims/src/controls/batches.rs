//! Lets several controls (edits that put a bug back) share one analysis. This is possible if no
//! control edits a function that another control's checks examine.

use std::collections::{BTreeMap, BTreeSet};

use interlock_source::{Name, Span, Workspace};

use super::plan::OVERLAP;
use super::{Plan, run, without_edits};
use crate::base::analysis::Analysis;
use crate::internal::{CheckResult, ControlResult, ControlVerdict};
use crate::{Assume, Control, Method};

/// The number of controls up to which each gets its own analysis. Batching is avoided for small
/// audits, because other edits would shift the line numbers in the evidence. The pieces of a fix
/// are always batched.
const MAX_UNBATCHED: usize = 16;

/// The number of edited functions at which a batch is full. Each control's listing compares all the
/// changed lines of its batch.
const MAX_EDITED: usize = 32;

/// A control (a source edit that puts a bug back) that is ready to run, with the checks that should
/// detect the bug.
pub(crate) struct Trial<'a> {
    pub(crate) control: &'a Control,
    pub(crate) checks: &'a [CheckResult],
    pub(crate) methods: &'a [Method],
    /// The assumptions that the checks rely on.
    pub(crate) assumed: &'a [Assume],
    pub(crate) plan: Plan,
    /// The functions that the claim's checks examine.
    pub(crate) followed: &'a BTreeSet<Name>,
}

#[derive(Default)]
struct Batch {
    /// Indices of the trials in this batch.
    trials: Vec<usize>,
    texts: BTreeMap<Span, String>,
    edited: BTreeSet<Name>,
    followed: BTreeSet<Name>,
}

/// Applies each trial's edits and reruns its checks. Returns the results in order. Calls `announce`
/// with the index of each trial before it runs, and `observe` with its edited workspace and result.
pub(crate) fn run_all(
    original: &Analysis<'_>,
    trials: &[Trial<'_>],
    announce: &mut dyn FnMut(usize),
    observe: &dyn Fn(usize, &Workspace, &ControlResult),
) -> Vec<ControlResult> {
    let mut batches: Vec<Batch> = Vec::new();
    for (at, trial) in trials.iter().enumerate() {
        let may_share = |batch: &Batch| {
            trials.len() > MAX_UNBATCHED || trial.is_undo() && trials[batch.trials[0]].is_undo()
        };
        match batches
            .iter_mut()
            .find(|batch| may_share(batch) && batch.admits(trial))
        {
            Some(batch) => batch.add(at, trial),
            None => batches.push(Batch::of(at, trial)),
        }
    }

    let mut results = BTreeMap::new();
    batches.reverse();
    while let Some(batch) = batches.pop() {
        let workspace = original.workspace.with_texts(&batch.texts);
        let edited = workspace
            .as_ref()
            .map(|workspace| Analysis::of(workspace, Some(original.workspace)));
        for (at, trial) in batch.trials.iter().map(|at| (*at, &trials[*at])) {
            announce(at);
            let result = edited.as_ref().map(|edited| run(original, edited, trial));
            if batch.texts != trial.plan.texts
                && result.as_ref().is_none_or(|result| {
                    batch.depends_on_other_edit(trial, result)
                        || trial.is_undo() && result.verdict.has_lapsed()
                })
            {
                batches.push(Batch::of(at, trial));
                continue;
            }

            if let Some((workspace, result)) = workspace.as_ref().zip(result.as_ref()) {
                observe(at, workspace, result);
            }
            let overlap = || ControlVerdict::CouldNotApply(OVERLAP.to_owned());
            results.insert(
                at,
                result.unwrap_or_else(|| without_edits(trial.control, overlap())),
            );
        }
    }

    results.into_values().collect()
}

impl Trial<'_> {
    fn is_undo(&self) -> bool {
        self.control.edits.is_empty()
    }

    fn edited(&self) -> impl Iterator<Item = Name> {
        self.plan
            .edits
            .iter()
            .map(|edit| Name::new(&edit.place.item))
    }
}

impl Batch {
    fn of(at: usize, trial: &Trial<'_>) -> Batch {
        let mut batch = Batch::default();
        batch.add(at, trial);
        batch
    }

    fn admits(&self, trial: &Trial<'_>) -> bool {
        let is_apart = || {
            trial.edited().all(|own| !self.followed.contains(&own))
                && self.edited.is_disjoint(trial.followed)
        };
        self.texts == trial.plan.texts || (self.edited.len() < MAX_EDITED && is_apart())
    }

    fn add(&mut self, at: usize, trial: &Trial<'_>) {
        self.trials.push(at);
        self.texts.extend(trial.plan.texts.clone());
        self.edited.extend(trial.edited());
        self.followed
            .extend(trial.edited().chain(trial.followed.iter().copied()));
    }

    /// Returns `true` if the failure's evidence passes through a function that another control of
    /// the batch edited.
    fn depends_on_other_edit(&self, trial: &Trial<'_>, result: &ControlResult) -> bool {
        let places = result.evidence.iter().flat_map(|found| {
            found
                .steps
                .iter()
                .map(|step| &step.place)
                .chain([&found.primary])
        });
        places
            .map(|place| Name::new(&place.item))
            .any(|item| self.edited.contains(&item) && !trial.edited().any(|own| own == item))
    }
}
