//! The results of `test --explore` as JSON lines, which `docs/schema/explore-1.json` describes.

use interlock_model_runner::internal::{Fault, Scenario, TestOutcome, TestResult};
use serde::Serialize;

use crate::explore::report::{
    ExploreReport, ExploredTest, SuiteStatus, TestStatus, UnreachedFunction,
};
use crate::explore::words::{limits_of_a_pass, outcome_id, verdict};
use crate::model::json::{DiagnosisObject, FailureObject, diagnosis_object, failure_object};
use crate::text::visible::json_text;

const SCHEMA: u32 = 1;

#[derive(Serialize)]
#[serde(tag = "reason", rename = "start")]
struct StartLine<'a> {
    schema: u32,
    version: &'a str,
    workspace: &'a str,
    /// A string, because many readers of JSON round numbers above 2^53.
    seed: String,
    shard: [u32; 2],
    #[serde(skip_serializing_if = "Vec::is_empty")]
    faults: Vec<&'static str>,
}

#[derive(Serialize)]
#[serde(tag = "reason", rename = "test")]
struct TestLine<'a> {
    name: &'a str,
    package: &'a str,
    target: &'a str,
    path: &'a str,
    outcome: &'static str,
    accepted: bool,
    words: String,
    not_explored: Option<&'static str>,
    unsupported_call: Option<&'a str>,
    cause: Option<&'a str>,
    concurrent: Option<bool>,
    whole_executions: u64,
    cut_executions: u64,
    plain_runs: u64,
    not_varied: Vec<&'static str>,
    sites_left: u64,
    steps: u64,
    cpu_ms: u64,
    elapsed_ms: u64,
    ran_in_turn: bool,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    shared: &'a [String],
    failure: Option<FailureObject<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    scenarios: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    scenario: Option<ScenarioObject<'a>>,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    further_failures: Vec<FurtherFailureObject<'a>>,
    replay: Option<String>,
    replay_command: Option<&'a str>,
    notes: Vec<NoteObject<'a>>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    faults: Vec<FaultObject<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    harm: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    fault_search: Option<FaultSearchObject<'a>>,
    #[serde(flatten)]
    diagnosis: Option<DiagnosisObject<'a>>,
}

#[derive(Serialize)]
struct ScenarioObject<'a> {
    size: u32,
    threads: &'a [String],
    calls: Vec<CallObject<'a>>,
    lines: &'a [String],
    test: Option<&'a str>,
    drawn: bool,
}

#[derive(Serialize)]
struct CallObject<'a> {
    group: usize,
    thread: usize,
    call: &'a str,
    fate: &'static str,
    result: Option<&'a str>,
}

#[derive(Serialize)]
struct FurtherFailureObject<'a> {
    message: &'a str,
    scenario: Option<ScenarioObject<'a>>,
}

#[derive(Serialize)]
struct NoteObject<'a> {
    kind: &'a str,
    text: &'a str,
}

#[derive(Serialize)]
struct FaultObject<'a> {
    kind: &'static str,
    operation: &'a str,
    file: Option<&'a str>,
    line: Option<u32>,
    text: &'a str,
}

#[derive(Serialize)]
struct FaultSearchObject<'a> {
    executions: u64,
    cut_executions: u64,
    kinds: Vec<FaultCountObject>,
    more_untried: bool,
    untried_combinations: u64,
    notes: Vec<FaultNoteObject<'a>>,
    more_notes: u64,
}

#[derive(Serialize)]
struct FaultCountObject {
    kind: &'static str,
    tried: u64,
    untried: u64,
}

#[derive(Serialize)]
struct FaultNoteObject<'a> {
    kind: &'a str,
    file: Option<&'a str>,
    line: Option<u32>,
    text: &'a str,
    faults: Vec<FaultObject<'a>>,
    replay: Option<String>,
}

#[derive(Serialize)]
#[serde(tag = "reason", rename = "end")]
struct EndLine<'a> {
    result: &'static str,
    passed: usize,
    not_concurrent: usize,
    failed: usize,
    not_explored: usize,
    not_supported: usize,
    accepted: usize,
    ignored: usize,
    filtered_out: usize,
    in_other_shards: usize,
    unaffected: usize,
    unreached: &'a [UnreachedFunction],
    explored_pairs: usize,
    untried_pairs: usize,
    now_passing: &'a [String],
    gone: &'a [String],
    interrupted: bool,
    elapsed_ms: u64,
    notes: &'a [String],
}

/// Renders a run as JSON lines.
#[must_use]
pub fn explore_json(report: &ExploreReport, version: &str) -> String {
    let mut text = line(&StartLine {
        schema: SCHEMA,
        version,
        workspace: &report.workspace,
        seed: report.seed.to_string(),
        shard: [report.shard.index, report.shard.count],
        faults: report.faults.ids(),
    });
    for test in &report.tests {
        text += &line(&test_line(test));
    }
    text + &line(&end_line(report))
}

fn line(value: &impl Serialize) -> String {
    json_text(&serde_json::to_string(value).expect("the schema has string keys only"))
}

fn test_line(test: &ExploredTest) -> TestLine<'_> {
    let result = &test.result;
    let run = &result.run;
    TestLine {
        name: &run.name,
        package: &run.id.package,
        target: &run.id.binary,
        path: &run.id.path,
        outcome: outcome_id(&result.outcome),
        accepted: test.status() == TestStatus::Accepted,
        words: verdict(test),
        not_explored: match &result.outcome {
            TestOutcome::NotExplored(reason) => Some(reason.id()),
            _ => None,
        },
        unsupported_call: match &result.outcome {
            TestOutcome::Unsupported { call } => Some(call),
            _ => None,
        },
        cause: run.verdict.cause(),
        concurrent: result.is_concurrent,
        whole_executions: result.n_complete,
        cut_executions: result.n_cut,
        plain_runs: result.n_plain_runs(),
        not_varied: Vec::from_iter(limits_of_a_pass(test).into_iter().map(|(topic, _)| topic)),
        sites_left: result.n_unswept_sites(),
        steps: result.n_steps,
        cpu_ms: result.cpu_ms,
        elapsed_ms: run.elapsed_ms,
        ran_in_turn: result.ran_in_turn,
        shared: &result.shared,
        failure: run.failure.as_ref().map(failure_object),
        scenarios: result.n_scenarios(),
        scenario: run
            .failure
            .as_ref()
            .and_then(|failure| failure.scenario.as_ref())
            .map(scenario_object),
        further_failures: (run.failure.iter().flat_map(|failure| &failure.further))
            .map(|further| FurtherFailureObject {
                message: &further.message,
                scenario: further.scenario.as_ref().map(scenario_object),
            })
            .collect(),
        replay: run.replay_token(),
        replay_command: test.replay.as_deref(),
        notes: Vec::from_iter(run.notes.iter().map(|note| NoteObject {
            kind: note.kind.id(),
            text: &note.text,
        })),
        faults: run
            .failure
            .iter()
            .flat_map(|failure| &failure.faults)
            .map(fault_object)
            .collect(),
        harm: run
            .failure
            .as_ref()
            .and_then(|failure| failure.harm.as_deref()),
        fault_search: fault_search_object(result),
        diagnosis: diagnosis_object(&run.diagnosis),
    }
}

fn scenario_object(scenario: &Scenario) -> ScenarioObject<'_> {
    let calls = scenario.calls.iter().map(|call| CallObject {
        group: call.group,
        thread: call.thread,
        call: &call.call,
        fate: call.fate.id(),
        result: call.result.as_deref(),
    });
    ScenarioObject {
        size: scenario.size,
        threads: &scenario.threads,
        calls: calls.collect(),
        lines: &scenario.lines,
        test: scenario.test.as_deref(),
        drawn: scenario.drawn,
    }
}

fn fault_object(fault: &Fault) -> FaultObject<'_> {
    FaultObject {
        kind: fault.kind.id(),
        operation: &fault.operation,
        file: fault.file.as_deref(),
        line: fault.line,
        text: &fault.text,
    }
}

fn fault_search_object(result: &TestResult) -> Option<FaultSearchObject<'_>> {
    let search = result.faults.as_ref()?;
    let kinds = search.kinds.iter().map(|count| FaultCountObject {
        kind: count.kind.id(),
        tried: count.tried,
        untried: count.n_untried(),
    });
    let notes = search.notes.iter().map(|note| FaultNoteObject {
        kind: &note.kind,
        file: note.file.as_deref(),
        line: note.line,
        text: &note.text,
        faults: note.faults.iter().map(fault_object).collect(),
        replay: note
            .token
            .as_ref()
            .map(|token| format!("{}={token}", result.run.name)),
    });
    Some(FaultSearchObject {
        executions: search.executions,
        cut_executions: search.unjudged,
        kinds: kinds.collect(),
        more_untried: search.more_points,
        untried_combinations: search.untried_combinations,
        notes: notes.collect(),
        more_notes: search.more_notes,
    })
}

fn end_line(report: &ExploreReport) -> EndLine<'_> {
    EndLine {
        result: match report.status() {
            SuiteStatus::Ok => "ok",
            SuiteStatus::Failed => "failed",
            SuiteStatus::Incomplete => "incomplete",
            SuiteStatus::Empty => "no-tests",
        },
        passed: report.count(TestStatus::Ok),
        not_concurrent: report.count(TestStatus::Ok) - report.n_explored(),
        failed: report.count(TestStatus::Failed),
        not_explored: report.count(TestStatus::NotExplored),
        not_supported: report.count(TestStatus::NotSupported),
        accepted: report.count(TestStatus::Accepted),
        ignored: report.count(TestStatus::Ignored),
        filtered_out: report.n_filtered_out,
        in_other_shards: report.n_in_other_shards,
        unaffected: report.n_unaffected,
        unreached: &report.unreached,
        explored_pairs: report.pairs.n_explored,
        untried_pairs: report.pairs.n_left,
        now_passing: &report.now_passing,
        gone: &report.gone,
        interrupted: report.is_interrupted,
        elapsed_ms: report.elapsed_ms,
        notes: &report.notes,
    }
}
