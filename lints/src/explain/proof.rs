//! Proofs of findings: the calls that a test must make, and the places at which it must get stuck.
//!
//! | lint | parties |
//! | --- | --- |
//! | `reentrant-lock`, `dashmap-guard-reentry`, `dashmap-mutation-in-iteration` | the holder |
//! | `recursive-read` | the reader and the writer, each on a thread |
//! | `lock-order-inversion` | one thread for each part of the cycle |
//! | `guard-across-await` | the holder and its waiter, polled by one thread |
//!
//! A run proves a finding if it never ends, each wait of the finding has a stuck thread or task at
//! its line, and nothing is stuck at another acquisition. The lock's holder must be a party, with
//! the finding's guard: the waiting thread in a double lock, and another one in an inversion. For
//! a lock whose holders a run does not show, the parties only have to pass the lines of their
//! guards, so check in the steps that no other guard causes the wait. A panic, or a hang elsewhere,
//! proves nothing.

pub(crate) mod aims;
mod record;

use std::ops::RangeInclusive;

use interlock_source::internal::node_around;
use interlock_source::{FileId, NodeKind, PointKind, Span, TrialPlan, TrialSchedule, Workspace};

pub use self::record::ProofRecord;
use crate::findings::finding::Finding;
use crate::findings::step::Step;
use crate::rules::{
    dashmap_guard_reentry, dashmap_mutation_in_iteration, guard_across_await, lock_order_inversion,
    recursive_read, reentrant_lock,
};

/// The hang that proves a finding.
#[derive(Clone, Debug)]
pub struct ProofGoal {
    plan: TrialPlan,
    waits: Vec<Site>,
    /// The acquisitions of the guards that the parties hold.
    guards: Vec<Site>,
    /// The locations of all steps, which include those of the guards.
    steps: Vec<Site>,
    holder: Holder,
}

/// The party whose guard keeps a party waiting.
#[derive(Clone, Copy, Debug)]
enum Holder {
    Itself,
    Another,
    Any,
}

/// A thread or task of a run, and the innermost line of the workspace on its stack.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TaskAt {
    /// The name of the thread or task.
    pub task: String,
    /// The file, relative to the workspace root.
    pub file: String,
    /// The line in `file`.
    pub line: u32,
}

/// A thread or task that never goes on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StuckTask {
    /// The place at which it waits.
    pub at: TaskAt,
    /// The acquisitions by the holders of the lock that it waits for, as far as the run shows them.
    pub holders: Vec<TaskAt>,
}

/// The lines at which a stack shows one acquisition. A macro gives it several.
#[derive(Clone, Debug)]
struct Site(Vec<(FileId, RangeInclusive<u32>)>);

impl ProofGoal {
    /// Returns the goal of a finding.
    ///
    /// # Errors
    /// Fails with the reason if the finding describes no threads that wait for locks.
    #[doc(hidden)]
    pub fn of_finding(workspace: &Workspace, finding: &Finding) -> Result<ProofGoal, String> {
        let is_opponent =
            |step: &&Step| finding.raised_by.as_ref() == Some(*step) || step.queues_readers();
        let (opponents, mut own): (Vec<&Step>, Vec<&Step>) =
            finding.story().0.into_iter().partition(is_opponent);
        own.retain(|step| !step.is_in_macro() && !step.only_marks_primary());
        let reentries = [
            &reentrant_lock::LINT,
            &recursive_read::LINT,
            &dashmap_guard_reentry::LINT,
            &dashmap_mutation_in_iteration::LINT,
        ];

        // Each party is the step at which it starts, and the step at which it waits, if it does.
        let mut parties: Vec<(&Step, Option<&Step>)> = Vec::new();
        let mut schedule = TrialSchedule::Threads;
        if reentries.contains(&finding.lint) {
            parties.extend(own.first().map(|first| (*first, own.last().copied())));
        } else if *finding.lint == lock_order_inversion::LINT {
            let threads = own.split_inclusive(|step| step.ends_thread());
            parties.extend(threads.map(|steps| (steps[0], steps.last().copied())));
            if let [only] = parties[..] {
                parties.push(only);
            }
        } else if *finding.lint == guard_across_await::LINT {
            schedule = TrialSchedule::OneThread;
            if let Some(first) = own.first() {
                parties.push((first, None));
                let acquisition = own.iter().copied().find(|step| !step.calls());
                parties.extend(opponents.is_empty().then_some((*first, acquisition)));
            }
        } else {
            let lint = finding.lint.id;
            return Err(format!("findings of `{lint}` cannot be proven"));
        }
        if parties.is_empty() {
            return Err("the finding names no line that takes a lock".to_owned());
        }
        parties.extend(opponents.iter().map(|step| (*step, Some(*step))));

        let holder = match schedule {
            _ if *finding.lint == lock_order_inversion::LINT => Holder::Another,
            TrialSchedule::Threads if parties.len() == 1 => Holder::Itself,
            _ => Holder::Any,
        };

        let starts = parties.iter().map(|(start, _)| &start.place);
        let starts = starts.map(|place| (place.item.clone(), place.span));
        let mut plan = TrialPlan::new(starts.collect(), schedule);
        plan.locks.clone_from(&finding.locks);
        plan.goals = own.iter().map(|step| step.place.span).collect();
        let waits = parties.iter().filter_map(|(_, wait)| *wait);
        let threads = own.split_inclusive(|step| step.ends_thread());
        let guards = threads.filter_map(|steps| steps.iter().copied().find(|step| !step.calls()));
        let site = |step: &Step| Site::of(workspace, step.place.span);
        Ok(ProofGoal {
            plan,
            waits: waits.map(site).collect(),
            guards: guards.map(site).collect(),
            steps: finding.steps.iter().map(site).collect(),
            holder,
        })
    }

    /// Returns the calls that a test must make.
    #[must_use]
    pub fn plan(&self) -> &TrialPlan {
        &self.plan
    }

    /// Decides whether the stuck threads and tasks of a run are the finding's.
    ///
    /// Each wait of the finding needs a thread of its own, which waits for one of the finding's
    /// guards. That guard is the thread's own in a double lock, and another thread's in an
    /// inversion. No thread may be stuck at another acquisition, because the finding's threads
    /// could then be the victims of another deadlock. If the run does not show a lock's holders,
    /// its `steps` must show that the parties took their guards.
    ///
    /// # Errors
    /// Fails with a description of the run if it proves nothing.
    pub fn judge(
        &self,
        workspace: &Workspace,
        stuck: &[StuckTask],
        steps: &[TaskAt],
    ) -> Result<(), String> {
        let is_among = |sites: &[Site], at| sites.iter().any(|site| site.has(workspace, at));
        let (parties, others): (Vec<&StuckTask>, Vec<&StuckTask>) = stuck
            .iter()
            .partition(|task| is_among(&self.waits, &task.at));
        if let Some(other) = others
            .iter()
            .find(|task| is_acquisition(workspace, &task.at))
        {
            let TaskAt { file, line, .. } = &other.at;
            return Err(format!("got stuck elsewhere, at {file}:{line}"));
        }

        // On one thread the holder is suspended. Otherwise it waits at the finding, too.
        let is_party = |holder: &TaskAt| {
            self.plan.schedule == TrialSchedule::OneThread
                || parties.iter().any(|party| party.at.task == holder.task)
        };
        let mut unmatched = parties.clone();
        for wait in &self.waits {
            let Some(at) = unmatched
                .iter()
                .position(|party| wait.has(workspace, &party.at))
            else {
                let place = wait.shown(workspace);
                return Err(format!("never ended, but nothing waits at {place}"));
            };
            let StuckTask { at, holders } = unmatched.remove(at);
            let fits = |holder: &TaskAt| match self.holder {
                Holder::Itself => holder.task == at.task,
                Holder::Another => holder.task != at.task && is_party(holder),
                Holder::Any => is_party(holder),
            };
            let mut at_steps = holders
                .iter()
                .filter(|holder| is_among(&self.steps, holder));
            if !at_steps.any(fits)
                && let Some(TaskAt { task, file, line }) = holders.first()
            {
                return Err(format!(
                    "got stuck behind another guard, which {task} took at {file}:{line}"
                ));
            }
        }

        let is_taken = |guard: &&Site| {
            steps
                .iter()
                .any(|at| guard.has(workspace, at) && is_party(at))
        };
        match self.guards.iter().find(|guard| !is_taken(guard)) {
            Some(guard) if parties.iter().any(|party| party.holders.is_empty()) => Err(format!(
                "got stuck without taking the guard at {}",
                guard.shown(workspace)
            )),
            _ => Ok(()),
        }
    }
}

impl Site {
    fn of(workspace: &Workspace, span: Span) -> Site {
        let in_macros = acquisitions(workspace).filter(|(acquired, _)| *acquired == span);
        let spans = [span]
            .into_iter()
            .chain(in_macros.filter_map(|spans| spans.1));
        Site(
            spans
                .map(|span| (span.file, lines(workspace, span)))
                .collect(),
        )
    }

    fn shown(&self, workspace: &Workspace) -> String {
        let (file, lines) = &self.0[0];
        format!("{}:{}", workspace.file(*file).path, lines.start())
    }

    fn has(&self, workspace: &Workspace, at: &TaskAt) -> bool {
        let mut all = self.0.iter();
        all.any(|(file, lines)| workspace.file(*file).path == at.file && lines.contains(&at.line))
    }
}

/// Iterates over the location of each acquisition, with that in a macro's definition.
fn acquisitions(workspace: &Workspace) -> impl Iterator<Item = (Span, Option<Span>)> {
    let points = workspace.bodies().iter().flat_map(|body| &body.points);
    points.filter_map(|point| match &point.kind {
        PointKind::Acquire(own) => Some((own.span, own.in_macro)),
        _ => None,
    })
}

fn is_acquisition(workspace: &Workspace, at: &TaskAt) -> bool {
    let spans = acquisitions(workspace).flat_map(|(span, in_macro)| [Some(span), in_macro]);
    let mut in_file = spans
        .flatten()
        .filter(|span| workspace.file(span.file).path == at.file);
    in_file.any(|span| lines(workspace, span).contains(&at.line))
}

/// Returns the lines of an acquisition, up to that of its `.await`.
fn lines(workspace: &Workspace, span: Span) -> RangeInclusive<u32> {
    let body = workspace
        .bodies()
        .iter()
        .rfind(|body| body.span.file == span.file && body.span.range.contains(span.range));
    let end = body.and_then(|body| {
        let trees = workspace.trees();
        let user = node_around(&trees, body.id, span)?.parent()?;
        (user.kind() == NodeKind::Await).then(|| user.extent().range.end)
    });
    span.range.start.line..=end.unwrap_or(span.range.end).line
}
