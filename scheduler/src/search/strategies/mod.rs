//! The choice of the schedules and faults that a search tries, and its verdict.

mod accepted;
mod checks;
mod control;
mod dry_run;
mod endless;
mod faults;
mod long_holds;
mod partial_runs;
mod paused;
mod plans;
mod scenarios;
mod sequential;
mod set_ups;
mod shrinking;
mod stages;
mod stress_loop;
mod sweep;
mod systematic;
mod undecided;
mod verdict;

use self::sweep::Sweep;
use self::verdict::{Coverage, Totals, TruncationReason};
use crate::explore_result::SearchEnd;
use crate::random::{Random, mix};
use crate::search::base::notes::Note;
use crate::search::executor::budget::{Budget, Spent, Stage};
use crate::search::executor::run::Run;
use crate::search::executor::symptom;
use crate::search::oracles::Oracle;
use crate::search::oracles::faults::Account;
use crate::search::triage::accepted_races::Suspects;
use crate::settings::Settings;
use crate::shared::Granularity;

/// The reason why a search ends early.
enum Halt {
    Failed(Box<Run>),
    /// A schedule that had passed failed when it was repeated.
    FailedAgain(Box<Run>),
    /// A limit was reached, or the test cannot be explored further, for this reason.
    CutOff(TruncationReason),
    /// The outer limit on time was reached.
    OutOfTime,
    /// The executions show no new orders, or the budget is spent.
    Saturated,
    /// No search is needed, for this reason.
    PassedOnce(&'static str),
    /// The test has one thread, and its child processes cannot be scheduled.
    OnlyChildrenRace,
}

impl Halt {
    /// Returns the halt of a schedule that has passed before. With other random numbers, it may truly fail.
    fn after_pass(self) -> Halt {
        match self {
            Halt::Failed(run) if !run.outcome.has_salted_numbers => Halt::FailedAgain(run),
            other => other,
        }
    }
}

/// A search in progress.
struct Search<'a> {
    settings: &'a Settings,
    oracle: Oracle<'a>,
    totals: Totals,
    faults: Account,
    /// `true` if the failure is that of a schedule which had failed in an earlier run.
    is_regression: bool,
    /// `true` if the test takes locks through more calls than the search can aim at.
    has_missed_aims: bool,
    random: Random,
    coverage: Coverage,
    /// `true` if tokio's tasks may be run in parallel.
    is_parallel: bool,
    /// For each granularity, the number of choices in its latest execution.
    n_choices: [u64; Granularity::COUNT],
    /// The number of steps of the longest execution that ended.
    longest: Option<u64>,
    /// The same among those in which a logger takes steps, which may be hundreds of times as many.
    longest_with_logger: Option<u64>,
    /// `true` once an execution has muted a logger.
    has_logger: bool,
    budget: Budget,
    /// The stage whose budget is checked before each execution, if any is.
    stage: Option<Stage>,
    sweep: Sweep,
    /// The part of the budget that was spent when the last new order showed.
    novel: Spent,
    set_up: Option<set_ups::SharedSetUp>,
    /// The work after which an execution is cut, or 0.
    work_max: u64,
    /// `true` if an execution has failed or run away only because time was sped up.
    needs_steady_clock: bool,
    /// `true` if one whose clock has run away does not end with a steady one either.
    needs_fast_clock: bool,
    /// `true` once a schedule that runs for ever has been followed in vain.
    has_endless_schedule: bool,
    /// `true` once the default schedule has run, whose failure may be retried with more patience.
    is_measured: bool,
    put_aside: Vec<accepted::PutAside>,
    /// The work of accepted hangs that the budget does not count.
    refunded_work: u64,
    suspects: Suspects,
    /// The work of each round of long holds, which the budget does not count either.
    hold_work: [u64; long_holds::N_ROUNDS],
}

/// Searches a test, and writes the result.
pub(super) fn search(oracle: Oracle<'_>) {
    let settings = oracle.runs.settings;
    // A test gets the same samples in every run, whichever other tests are selected.
    let seed = settings
        .test
        .bytes()
        .fold(settings.search.seed, |seed, byte| mix(seed, byte.into()));
    let mut search = Search {
        settings,
        oracle,
        totals: Totals::default(),
        faults: Account::default(),
        is_regression: false,
        has_missed_aims: false,
        random: Random(seed),
        coverage: Coverage {
            has_native_code: settings.has_native_code,
            has_choice: true,
            ..Coverage::default()
        },
        is_parallel: !settings.keeps_runtime,
        n_choices: [0; Granularity::COUNT],
        longest: None,
        longest_with_logger: None,
        has_logger: false,
        budget: Budget::new(&settings.search),
        stage: None,
        sweep: Sweep::default(),
        novel: Spent::default(),
        set_up: None,
        work_max: 0,
        needs_steady_clock: false,
        needs_fast_clock: false,
        has_endless_schedule: false,
        is_measured: false,
        put_aside: Vec::new(),
        refunded_work: 0,
        suspects: Suspects::default(),
        hold_work: [0; long_holds::N_ROUNDS],
    };
    let result = if settings.search.is_dry_run {
        search.only_dry_run()
    } else if settings.roll_call.is_empty() {
        let result = search.explore();
        search.with_accepted(result)
    } else {
        search.call_roll()
    };
    search.totals.counted_steps = search.oracle.runs.counted_steps;
    if matches!(
        result,
        Ok(()) | Err(Halt::Saturated | Halt::PassedOnce(_) | Halt::OnlyChildrenRace)
    ) {
        search.oracle.runs.tell_updates();
    }
    let conclusion = match result {
        Ok(()) | Err(Halt::Saturated) => search.passed(),
        Err(Halt::PassedOnce(reason)) => {
            search.passed_once(Note::PassedOnce(reason), SearchEnd::Sequential)
        }
        Err(Halt::OnlyChildrenRace) => search.passed_once(Note::OtherProcesses, SearchEnd::Sampled),
        Err(Halt::OutOfTime) => {
            if search.totals.n_complete == 0 {
                search.coverage.long_loop = search.busy_lines(search.coverage.calls_when_cut);
            }
            search.cut_off(&TruncationReason::Time)
        }
        Err(Halt::CutOff(reason)) => search.cut_off(&reason),
        Err(Halt::FailedAgain(run)) => {
            let output = search.oracle.runs.server.output();
            verdict::not_repeatable(&symptom::message(&run, &output, &settings.test))
        }
        Err(Halt::Failed(run)) => return search.report_with_control(&run),
    };
    search.conclude(&conclusion);
}
