//! Names the lints that cover a deadlock, from the wait-for graph at the end of its execution.

use std::collections::BTreeMap;

use interlock_waits::internal::{
    BlockReason, Edge, Event, Mode, Target, WaitGraph, disjoint_cycles,
};

use crate::protocol::failure::{Failure, FailureKind};
use crate::protocol::step::{FailureStep, ObjectKey, ObjectKind, StepKind};

/// The methods of a concurrent map and its iterators that hold a shard during an iteration.
const ITERATIONS: [&str; 4] = ["iter", "iter_mut", "next", "retain"];

/// A graph whose actors are the names of tasks. Each site is the step that reports a wait or hold.
type Graph<'a> = WaitGraph<&'a str, ObjectKey, &'a FailureStep>;
type GraphEdge<'a> = Edge<&'a str, ObjectKey, &'a FailureStep>;

/// Returns the id of each lint that covers the stuck steps, with the reason.
pub(crate) fn deadlock_lints(failure: &Failure) -> BTreeMap<&'static str, String> {
    let stuck = Vec::from_iter(failure.steps.iter().filter(|step| step.is_stuck()));
    let graph = final_graph(&stuck);
    let edges = Vec::from_iter(graph.waits().flat_map(|wait| graph.edges(wait)));

    // The execution is over, so every wait lasts, and the graph needs no reduction.
    let cycles = disjoint_cycles(graph.waits().map(|wait| wait.waiter), |task| {
        let waits = graph.waits_of(task).iter();
        waits
            .flat_map(|wait| graph.edges(wait))
            .map(|edge| edge.blocker)
            .collect()
    });
    let mut lints = BTreeMap::new();
    for tasks in cycles {
        let (lint, reason) = cycle_lint(tasks, &edges);
        lints.entry(lint).or_insert(reason);
    }

    for Edge {
        wait,
        blocker,
        reason,
    } in edges
    {
        if !matches!(reason, BlockReason::Guard(..)) || blocker == wait.waiter {
            continue;
        }
        for step in stuck.iter().filter(|step| step.task == blocker) {
            if step.awaits && wait.site.is_on_blocking_lock() {
                let reason = format!("{blocker} awaits and holds what {} waits for", wait.waiter);
                lints.entry("guard-across-await").or_insert(reason);
            } else if failure.kind == FailureKind::Deadlock
                && step.kind == StepKind::Stuck
                && !step.is_on_lock()
            {
                // The steps do not say who would end a wait for a scope or channel, so no cycle shows.
                let reason = format!("{blocker} waits and holds what {} waits for", wait.waiter);
                lints
                    .entry("guard-held-over-blocking-wait")
                    .or_insert(reason);
            }
        }
    }
    lints
}

fn final_graph<'a>(stuck: &[&'a FailureStep]) -> Graph<'a> {
    let mut graph = Graph::default();
    // The holds come first, because an acquisition would end its task's wait for the same lock.
    for &step in stuck {
        let lock = step.object_key();
        if graph.holds_of(lock).is_empty() {
            for holder in &step.holders {
                let mode = holder.mode.unwrap_or(Mode::Write);
                graph.apply(&holder.task, Event::Acquire(lock, mode, step));
            }
        }
    }
    for &step in stuck.iter().filter(|step| step.kind == StepKind::Stuck) {
        let target = match &step.joins {
            Some(task) => Target::Join(task.as_str()),
            None if step.is_on_lock() && step.object_id.is_some() => {
                Target::Lock(step.object_key(), step.mode.unwrap_or(Mode::Write))
            }
            None => Target::Outside,
        };
        graph.apply(&step.task, Event::Request(target, step));
    }
    graph
}

fn cycle_lint(mut tasks: Vec<&str>, edges: &[GraphEdge<'_>]) -> (&'static str, String) {
    let mut has_join = false;
    let mut has_lock = false;
    for edge in edges {
        let waiter = edge.wait.waiter;
        if !tasks.contains(&waiter) || !tasks.contains(&edge.blocker) {
            continue;
        }
        // A second read waits for its own task only through a queued writer, in a cycle of two.
        if (edge.blocker == waiter || matches!(edge.reason, BlockReason::QueuedWriter(_)))
            && let Some(lint) = reentry_lint(edge.wait.site)
        {
            return (
                lint,
                format!("{waiter} waits for a lock that it holds itself"),
            );
        }
        if edge.reason == BlockReason::Join {
            has_join = true;
        } else {
            has_lock = true;
        }
    }

    let lint = if !has_join {
        "lock-order-inversion"
    } else if has_lock {
        "guard-held-over-blocking-wait"
    } else {
        "wait-cycle"
    };

    tasks.sort_unstable();
    let last = tasks.pop().unwrap_or_default();
    if tasks.is_empty() {
        return (lint, format!("{last} waits for itself"));
    }
    (
        lint,
        format!("{} and {last} wait for each other", tasks.join(", ")),
    )
}

/// Returns the lint for a task that waits for a lock, if it holds that lock itself.
fn reentry_lint(step: &FailureStep) -> Option<&'static str> {
    let hold = step
        .holders
        .iter()
        .find(|holder| holder.task == step.task)?;
    let is_shard = step.object_kind == Some(ObjectKind::Shard);
    let method = hold.operation.rsplit("::").next()?;
    Some(match (hold.mode, step.mode) {
        (_, Some(Mode::Write)) if is_shard && ITERATIONS.contains(&method) => {
            "dashmap-mutation-in-iteration"
        }
        _ if is_shard => "dashmap-guard-reentry",
        (Some(Mode::Read | Mode::RecursiveRead), Some(Mode::Read)) => "recursive-read",
        _ => "reentrant-lock",
    })
}
