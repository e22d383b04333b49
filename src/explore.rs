//! `test --explore` and `run --explore`: run a workspace's ordinary tests, or a program, under many schedules.

pub(crate) mod accepted;
mod gone;
mod printer;
pub(crate) mod regressions;
mod replay;
mod request;
mod selection;
mod since;
mod symptom;
mod test_table;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::Instant;

use anyhow::Context;
use interlock_model_runner::internal::{
    ExploreEvent, ExploreOptions, PairSearch, Reach, SerialRuns, TestLimits, catch_interrupt,
    explore, has_faults, is_interrupted, keep_updates,
};
use interlock_model_runner::{FoundModel, ModelId, RunOptions};
use interlock_reports::internal::{
    CiPart, ExploreReport, ExploredTest, NextCommand, SuiteStatus, TestStatus, counted,
    visible_line,
};

use self::accepted::Accepted;
use self::gone::GoneTests;
use self::printer::Printer;
use self::regressions::Regressions;
use self::request::Request;
pub(crate) use self::request::TIME_LIMIT;
use self::selection::Selection;
use self::since::Scope;
use self::test_table::Dating;
use crate::args::{ProgramArgs, TestArgs};
use crate::config::{self, suggestion};
use crate::ending::{print_next, retry};
use crate::exit_code::Outcome;
use crate::git::path_in_repository;
use crate::model::{Built, build};
use crate::model_failures::Failures;
use crate::output::{print, print_stderr};

pub(crate) fn tests(args: &TestArgs) -> anyhow::Result<Outcome> {
    run(&Request::of_tests(args)?)
}

pub(crate) fn program(args: &ProgramArgs) -> anyhow::Result<Outcome> {
    run(&Request::of_program(args)?)
}

/// Builds the tests or the program, and lists, explores or replays them.
fn run(request: &Request) -> anyhow::Result<Outcome> {
    if let Some(token) = &request.explore.replay {
        return replay::run(request, token);
    }
    let mut printer = Printer::new(request)?;
    let dating = Dating::of(&request.workspace);
    let mut accepted = Accepted::read(&request.workspace.root, dating, request.faults())?;
    if request.explore.accept {
        accepted.accept_new();
    }
    let mut scope = request
        .suite
        .since
        .as_ref()
        .map(|revision| Scope::since(request, revision))
        .transpose()?;
    let built = build(&request.build)?;
    if request.no_run {
        print_executables(request, &built);
        return Ok(Outcome::Clean);
    }
    let mut selection = Selection::new(request, &built.discovery);
    let start = Instant::now();
    let mut reach = Reach::default();
    if let Some(Scope::Code(code)) = &scope {
        request.build_programs(&selection.unsharded)?;
        let (tests, options) = (&selection.unsharded, request.run_options(&built));
        reach = code.reach(tests, &options, request.build.quiet)?;
        match code.add_tests_of_callers(tests, &options, &mut reach)? {
            Some(file) => scope = Some(Scope::All(file)),
            None => selection.keep_reaching(&reach),
        }
    }
    let dry_run_time = start.elapsed();
    if request.libtest.list {
        return list(request, &selection);
    }

    request.build_programs(&selection.tests)?;
    accepted.check_canary(&built.discovery);
    let regressions = Regressions::read(&request.workspace.root, dating);
    let mut report = search(
        request,
        &built,
        &selection,
        &reach,
        &accepted,
        &regressions,
        &mut printer,
    )?;

    report.elapsed_ms += u64::try_from(dry_run_time.as_millis()).unwrap_or_default();
    let mut selection_notes = Vec::from_iter(request.unselected_members());
    match scope {
        Some(Scope::Code(code)) => report.unreached = code.unreached(&reach),
        Some(Scope::All(file)) => selection_notes.push(format!(
            "all tests were explored, because the change of {file} could concern any"
        )),
        None => {}
    }
    report.notes.extend(selection_notes.iter().cloned());

    let gone = GoneTests::new(request, &built.discovery);
    let written = accepted.finish(&gone, &mut report);
    let is_accepting = request.explore.accept && !report.is_interrupted;
    regressions.save(is_accepting.then_some(&gone), &mut report);
    // The files of a CI job are gone when its log is read.
    if std::env::var_os("CI").is_none() {
        offer_names(request, &selection, &mut report);
    }
    report.next = if accepted.has_failed_canary {
        Some(retry())
    } else {
        next_command(request, &report)
    };
    offer_replay(request, &accepted, &mut report);
    let path = |file: &str| path_in_repository(&request.workspace.root, file);
    if leaves_out_doctests(request, &built, &report) {
        selection_notes.push("without doctests".to_owned());
    }
    crate::ci::account::save_unfixed_tests(&accepted.unfixed(&report, &selection.unaffected));
    crate::ci::account::save(|| CiPart::of_explored(&report, &selection_notes, &path));
    printer.finish(&report)?;
    written?;
    Ok(outcome(request, &selection, &report))
}

/// Returns the outcome of a run, and says why it had no test.
fn outcome(request: &Request, selection: &Selection<'_>, report: &ExploreReport) -> Outcome {
    match report.status() {
        SuiteStatus::Ok => Outcome::Clean,
        SuiteStatus::Failed => Outcome::Findings,
        SuiteStatus::Incomplete => Outcome::Undecided,
        SuiteStatus::Empty => {
            let why = selection.why_empty(request);
            crate::ci::account::save(|| CiPart::of_line(&why));
            print_stderr(&format!("error: {why}"));
            print_next(&match request
                .program_command()
                .filter(|_| selection.n_filtered_out == 0)
            {
                Some(command) => NextCommand::new("to explore the program itself", command),
                None => NextCommand::new("to list the tests", request.list_command()),
            });
            Outcome::NothingAnalysed
        }
    }
}

/// Explores the selected tests, and prints each result as it comes.
fn search(
    request: &Request,
    built: &Built,
    selection: &Selection<'_>,
    reach: &Reach,
    accepted: &Accepted,
    regressions: &Regressions,
    printer: &mut Printer,
) -> anyhow::Result<ExploreReport> {
    let mut notes = notes(request, built);
    let n_pairs = request.n_pairs()?;
    let known = BTreeSet::from_iter(accepted.names().chain(regressions.names()).cloned());
    let search = ExploreOptions {
        lists_uses: n_pairs != Some(0),
        reach: reach.clone(),
        accepted: accepted.failures(),
        accepts_all: request.explore.accept,
        omits_accepted_steps: !printer.shows_accepted_failures(),
        ..search_options(request, built, selection, regressions, &mut notes)?
    };
    let mut report = new_report(request, built, selection, notes);
    catch_interrupt().context("failed to handle interrupts")?;
    let start = Instant::now();
    printer.start(&report, selection.tests.len() + selection.unlisted.len());

    let options = request.run_options(built);
    let serial_runs = run_serially(request, selection, &options)?;

    let mut failures = Failures::new(built, &request.build, false);
    let mut on_event = |event: ExploreEvent<'_>| match event {
        ExploreEvent::Started { name } => printer.still_running(selection.label(&name), 0, 0),
        ExploreEvent::Progress {
            name,
            executions,
            elapsed_ms,
        } => printer.still_running(selection.label(&name), executions, elapsed_ms),
        ExploreEvent::Paused { .. } if is_interrupted() => {}
        ExploreEvent::Paused { name } => printer.paused(selection.label(&name)),
        ExploreEvent::Finished(result) => {
            serial_runs.correct(result);
            failures.post_process(&mut result.run);
            let found = selection.find(&result.run.name);
            let test = ExploredTest {
                label: selection.label(&result.run.name).to_owned(),
                is_accepted: accepted.accepts(result),
                replay: found.and_then(|test| request.replay_command(test, &result.run)),
                replay_by_name: None,
                result: result.clone(),
            };
            printer.ended(&test);
            report.tests.push(test);
        }
    };
    for result in &selection.unlisted {
        on_event(ExploreEvent::Finished(&mut result.clone()));
    }
    let results = explore(
        &selection.unsharded,
        &search,
        &options,
        Some(&|test| request.ordinary_build().build(test)),
        &mut on_event,
    );
    report.notes.extend(serial_runs.notes(&results));
    if search.lists_uses && !is_interrupted() {
        let pairs = PairSearch {
            tests: &[&selection.unsharded[..], &selection.unaffected].concat(),
            results: &results,
            search: &search,
            options: &options,
            n_pairs,
            known: &known,
            is_accepted: &|result| accepted.accepts(result),
        };
        report.pairs = pairs
            .run(&mut on_event)
            .context("failed to read the statics of a test binary")?;
    }
    let (tests, cargo_test) = (&selection.tests, request.cargo_test());
    keep_updates(tests, results, cargo_test.as_ref(), &options, &mut on_event);

    // The results are worth more than a file of steps.
    report
        .notes
        .extend(failures.error.map(|error| format!("{error:#}")));
    report
        .tests
        .sort_by(|a, b| a.result.run.id.cmp(&b.result.run.id));
    report.is_interrupted = is_interrupted();
    report.stopped = std::mem::take(&mut printer.running).into_iter().collect();
    note_limits_of_a_pass(request, built, &mut report);
    report.elapsed_ms = u64::try_from(start.elapsed().as_millis()).unwrap_or(u64::MAX);
    Ok(report)
}

/// Runs the tests one after another, in each binary in which `cargo test` would.
fn run_serially(
    request: &Request,
    selection: &Selection<'_>,
    options: &RunOptions,
) -> anyhow::Result<SerialRuns> {
    // Nextest gives each test a process of its own.
    if request.is_for_nextest {
        return Ok(SerialRuns::default());
    }
    let tests = selection.unsharded.iter().chain(&selection.unaffected);
    let build_ordinary = |test: &FoundModel| request.ordinary_build().build(test);
    SerialRuns::of(tests, request.has_one_thread()?, options, &build_ordinary)
        .context("failed to run the tests one after another")
}

fn new_report(
    request: &Request,
    built: &Built,
    selection: &Selection<'_>,
    notes: Vec<String>,
) -> ExploreReport {
    ExploreReport {
        workspace: built.workspace.name(),
        seed: request.seed(),
        faults: request.faults(),
        shard: request.shard(),
        is_program: request.is_program(),
        n_unaffected: selection.unaffected.len(),
        n_filtered_out: selection.n_filtered_out,
        n_in_other_shards: selection.n_in_other_shards,
        notes,
        ..ExploreReport::default()
    }
}

fn search_options(
    request: &Request,
    built: &Built,
    selection: &Selection<'_>,
    regressions: &Regressions,
    notes: &mut Vec<String>,
) -> anyhow::Result<ExploreOptions> {
    let mut searched = Vec::from_iter(
        regressions
            .names()
            .filter_map(|name| built.discovery.pair(name)),
    );
    searched.extend_from_slice(&selection.tests);
    let search = ExploreOptions {
        seed: request.seed(),
        executions: request.explore.executions,
        steps: request.explore.steps,
        limits: limits_of_tests(request, &built.discovery.models, notes)?,
        first: regressions.schedules_of(&searched),
        all_failures: request.explore.all_failures,
        has_stress_loop: config::load(&request.workspace.root)?.has_stress_loop,
        faults: request.faults(),
        tolerating: tolerating_tests(request, &built.discovery.models, notes)?,
        ..ExploreOptions::default()
    };
    let mut saved = search.first.values().flatten();
    if search.faults.is_empty() && saved.any(|token| has_faults(token)) {
        notes.push("saved failures that need a fault are retried only with --faults".to_owned());
    }
    Ok(search)
}

/// Keeps the notes that say what a pass is worth only where they help.
fn note_limits_of_a_pass(request: &Request, built: &Built, report: &mut ExploreReport) {
    let is_told = |test: &ExploredTest| {
        test.status() == TestStatus::Failed && !test.result.run.assumes_order()
    };
    if report.status() == SuiteStatus::Failed
        && report.tests.iter().all(is_told)
        && !request.style.verbose
    {
        report.notes.retain(|note| !built.notes.contains(note));
    }
    if leaves_out_doctests(request, built, report) {
        let note = "doctests are left out; `cargo test --doc` runs them";
        report.notes.push(note.to_owned());
    }
}

/// Returns `true` if a run has not failed, and the same `cargo test` may run doctests too.
fn leaves_out_doctests(request: &Request, built: &Built, report: &ExploreReport) -> bool {
    report.status() != SuiteStatus::Failed
        && request.build.targets.is_empty()
        && built.workspace.may_have_doctests()
}

/// Returns the limits of the tests that the configuration names. An option on the command line wins.
fn limits_of_tests(
    request: &Request,
    tests: &[FoundModel],
    notes: &mut Vec<String>,
) -> anyhow::Result<BTreeMap<ModelId, TestLimits>> {
    let given = TestLimits {
        executions: request.explore.executions,
        steps: request.explore.steps,
        max_delay: request.explore.max_delay,
        time_limit: request.explore.time_limit,
    };
    let paths = Vec::from_iter(tests.iter().map(|test| test.id.path.as_str()));
    let mut limits = BTreeMap::new();
    for (name, own) in config::load(&request.workspace.root)?.test_limits {
        let mut named = tests.iter().filter(|test| test.is_called(&name)).peekable();
        if named.peek().is_none() && request.build.has_all_tests() {
            notes.push(format!(
                "there are settings for the test `{name}`, but this build has no such test{}",
                suggestion(&name, &paths)
            ));
        }
        for test in named {
            let known = limits.entry(test.id.clone()).or_insert(given);
            *known = known.or(own);
        }
    }
    Ok(limits)
}

/// Returns the tests whose assertions count after a fault.
fn tolerating_tests(
    request: &Request,
    tests: &[FoundModel],
    notes: &mut Vec<String>,
) -> anyhow::Result<BTreeSet<ModelId>> {
    if request.faults().is_empty() {
        return Ok(BTreeSet::new());
    }
    let names = config::load(&request.workspace.root)?.tolerates_faults;
    let paths = Vec::from_iter(tests.iter().map(|test| test.id.path.as_str()));
    for name in &names {
        // Also in a narrowed build: a mistyped name would turn a test's failures into notes.
        if !tests.iter().any(|test| test.is_called(name)) {
            notes.push(format!(
                "`tolerate-faults` names `{name}`, but this build has no such test{}",
                suggestion(name, &paths)
            ));
        }
    }
    let tolerating = tests.iter().filter(|test| {
        request.explore.tolerate_faults || names.iter().any(|name| test.is_called(name))
    });
    Ok(tolerating.map(|test| test.id.clone()).collect())
}

/// Returns the ways in which the run does less than `cargo test` would.
fn notes(request: &Request, built: &Built) -> Vec<String> {
    let mut notes = built.notes.clone();
    if request.libtest.nocapture {
        notes.push(
            "output stays captured, because each test runs many times; a replay shows all of it"
                .to_owned(),
        );
    }
    notes
}

/// Adds the short command of each failure whose name now leads to its schedule.
fn offer_names(request: &Request, selection: &Selection<'_>, report: &mut ExploreReport) {
    let saved = regressions::saved(&request.workspace.root).unwrap_or_default();
    for test in &mut report.tests {
        let run = &test.result.run;
        let leads_here = |name: &&String| {
            !Path::new(name).is_file()
                && !name.contains('=')
                && regressions::token_of(&saved, name).ok() == run.replay_token()
        };
        if run.replay_token().is_some()
            && let Some(found) = selection.find(&run.name)
            && let Some(name) = [&test.label, &run.name].into_iter().find(leads_here)
        {
            test.replay_by_name = Some(request.replay_with(found, name));
        }
    }
}

/// Makes the replay of the first failure the next command.
fn offer_replay(request: &Request, accepted: &Accepted, report: &mut ExploreReport) {
    if report.status() == SuiteStatus::Failed
        && let Some(replay) = first_replay(report)
    {
        let failed = report
            .tests
            .iter()
            .filter(|it| it.status() == TestStatus::Failed);
        let has_several = failed.count() > 1;
        let purpose = match has_several {
            true => "to repeat the first failure, with all its output and steps",
            false => "to repeat it with all its output and steps",
        };
        let accept = report.next.replace(NextCommand::new(purpose, replay));
        let is_offered = (has_several || request.style.verbose) && !accepted.has_failed_canary;
        if let Some(accept) = accept.filter(|_| is_offered) {
            report
                .notes
                .push(format!("{}: {}", accept.purpose, accept.command));
        }
    }
}

fn first_replay(report: &ExploreReport) -> Option<String> {
    let mut failed = report
        .tests
        .iter()
        .filter(|test| test.status() == TestStatus::Failed);
    failed.find_map(|test| test.replay_by_name.clone().or(test.replay.clone()))
}

fn next_command(request: &Request, report: &ExploreReport) -> Option<NextCommand> {
    if report.is_interrupted || request.explore.accept {
        return None;
    }
    let purpose = match report.status() {
        SuiteStatus::Failed => "to fix these later, and fail only on new ones",
        SuiteStatus::Incomplete => "to accept these, and fail only on new ones",
        SuiteStatus::Ok if !report.now_passing.is_empty() || !report.gone.is_empty() => {
            "to update the accepted tests"
        }
        SuiteStatus::Ok if report.n_explored() > 0 => {
            return Some(NextCommand {
                purpose: "to try other schedules",
                command: request.command(report.seed.wrapping_add(1), &[]),
            });
        }
        SuiteStatus::Ok | SuiteStatus::Empty => return None,
    };
    Some(NextCommand {
        purpose,
        command: request.command(report.seed, &["--accept"]),
    })
}

fn print_executables(request: &Request, built: &Built) {
    if request.build.quiet {
        return;
    }
    for path in BTreeSet::from_iter(built.discovery.models.iter().map(FoundModel::executable)) {
        let path = path.strip_prefix(&built.workspace.root).unwrap_or(path);
        print_stderr(&format!("  Executable {}", path.display()));
    }
}

fn list(request: &Request, selection: &Selection<'_>) -> anyhow::Result<Outcome> {
    let mut text = String::new();
    for test in &selection.tests {
        text += &format!("{}: test\n", visible_line(&test.name));
    }
    if !request.style.terse {
        text += &format!("\n{}\n", counted(selection.tests.len(), "test"));
    }
    print(&text)?;
    for result in &selection.unlisted {
        let id = &result.run.id;
        print_stderr(&format!(
            "note: {}/{} does not list its tests",
            id.package, id.binary
        ));
    }
    Ok(Outcome::Clean)
}
