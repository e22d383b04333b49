//! `test --explore --replay`: runs the one execution of a failure again.

use std::path::Path;

use interlock_model_runner::ReplayToken;
use interlock_model_runner::internal::{Replayed, TestResult, Verdict, has_faults};
use interlock_reports::internal::{ExploreReport, ExploredTest, NextCommand, SuiteStatus};

use super::printer::Printer;
use super::regressions;
use super::request::Request;
use super::selection::short_name;
use crate::exit_code::{Outcome, UsageError};
use crate::replay::{Replay, ReplayRequest};

pub(super) fn run(request: &Request, argument: &str) -> anyhow::Result<Outcome> {
    let is_token = argument.contains('=')
        || argument.starts_with("is1:")
        || ReplayToken::parse(argument).is_some();
    let token = &if is_token || Path::new(argument).is_file() {
        argument.to_owned()
    } else {
        regressions::token_of(&regressions::saved(&request.workspace.root)?, argument)?
    };
    let mut printer = Printer::new(request)?;
    let replay = Replay::prepare(ReplayRequest {
        token,
        build: &request.build,
        gdb: request.explore.gdb,
        trace: request.explore.trace.as_deref(),
    })?;
    request.build_programs(std::slice::from_ref(&replay.test))?;
    let options = request.run_options(&replay.built);
    let Replayed { run, trace } = replay.run(&options)?;
    if let Verdict::Refused(reason) = run.verdict {
        return Err(UsageError(reason).into());
    }

    let mut report = ExploreReport {
        workspace: replay.built.workspace.name(),
        is_program: request.is_program(),
        elapsed_ms: run.elapsed_ms,
        notes: replay.built.notes.clone(),
        ..ExploreReport::default()
    };
    report.next = Some(NextCommand {
        purpose: if run.is_failure() {
            "once you have fixed this"
        } else {
            "to run the search again"
        },
        command: request.search_command(&replay.test, &run, has_faults(&replay.token.token)),
    });
    report.tests.push(ExploredTest {
        label: short_name(&replay.test).to_owned(),
        is_accepted: false,
        replay_by_name: None,
        replay: request.replay_command(&replay.test, &run),
        result: TestResult::of_replay(run, options.budget),
    });
    printer.ended(&report.tests[0]);
    printer.finish(&report)?;
    replay.finish(&report.tests[0].result.run, trace, &options)?;
    Ok(match report.status() {
        SuiteStatus::Ok => Outcome::Clean,
        SuiteStatus::Failed => Outcome::Findings,
        SuiteStatus::Incomplete | SuiteStatus::Empty => Outcome::Undecided,
    })
}
