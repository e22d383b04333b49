//! A failure's scenario as the runner gets it (`model-runner/src/protocol/scenario.rs`).

use super::pasted_test::pasted_test;
use crate::json::{Value, json};
use crate::script::{State, THREAD_NAMES, ViolationKind};
use crate::search::executor::run::{Ending, Run};
use crate::search::oracles::Oracle;
use crate::shared::Actor;

/// Describes the scenario of the last execution, if it has one.
pub(crate) fn describe(oracle: &mut Oracle<'_>, run: &Run) -> Option<Value> {
    let (scenario_run, scenario) = (run.scenario_run.as_ref()?, run.scenario());
    let (list, history) = (oracle.list()?, &scenario_run.log.history);
    let violation = scenario_run
        .violation
        .as_ref()
        .map(|(violation, _)| violation);
    let mut calls = Vec::new();
    for (group_idx, group) in scenario.groups().enumerate() {
        for at in group.filter(|at| history.records[*at].is_made()) {
            let (call, record) = (scenario.calls()[at], &history.records[at]);
            let thread = usize::from(call.thread);
            let fate = match (
                violation.filter(|it| it.call_idx == at).map(|it| it.kind),
                record.state,
            ) {
                (Some(ViolationKind::Result), _) => "wrong-result",
                (Some(ViolationKind::Wait), _) => "stuck",
                (_, State::Returned) => "returned",
                (_, State::Cancelled) => "cancelled",
                _ if scenario_run.panicker
                    == Some(Actor::Thread(scenario_run.log.threads[thread])) =>
                {
                    "panicked"
                }
                _ if run.ending == Ending::Deadlock || violation.is_some() => "waiting",
                _ => "running",
            };
            calls.push(json!({
                "group": group_idx, "thread": thread, "call": scenario.describe(&list, history, at),
                "fate": fate, "result": record.result.has_value().then(|| record.result.to_string()),
            }));
        }
    }
    if calls.is_empty() {
        return None;
    }
    let lines = scenario.lines(&list, history);
    let source = oracle
        .runs
        .places
        .source(&list.place.file)
        .filter(|_| list.only.is_none());
    let test = source.and_then(|source| {
        pasted_test(&source, &oracle.runs.settings.test, list.place.line, &lines)
    });
    Some(json!({
        "size": u32::from(scenario.size), "threads": THREAD_NAMES[..scenario.n_threads.into()],
        "calls": calls, "lines": lines, "test": test, "drawn": list.only.is_none(),
    }))
}
