//! The search: it plans executions, judges them, and writes the lines of the model protocol.

mod all_steps;
mod budget;
mod checks;
mod control;
mod divergence;
mod dry_run;
mod failure;
mod faults;
mod files;
mod hang;
mod hints;
mod history;
mod judge;
mod nearby;
mod notes;
mod numbers;
mod one_thread;
mod output;
mod partial_runs;
mod paused;
mod places;
mod plans;
mod probe;
mod probe_budget;
mod protocol;
mod replay;
mod runs;
mod scenarios;
mod sequential;
mod set_ups;
mod signature;
mod stages;
mod steps;
mod story;
mod sweep;
mod symbolizer;
mod symptom;
mod systematic;
mod table;
mod task_order;
mod token;
mod verdict;

use budget::{Budget, N_COMPLETE_MIN, Spent, Stage};
use runs::{Run, Runs};
use sweep::Sweep;
use verdict::{Coverage, TruncationReason};

use crate::random::{Random, mix};
use crate::settings::Settings;
use crate::sys::ForkServer;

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
    runs: Runs<'a>,
    random: Random,
    coverage: Coverage,
    /// `true` if tokio's tasks may be run in parallel.
    is_parallel: bool,
    /// For each granularity, the number of choices in its latest execution.
    n_choices: [u64; 4],
    /// The number of steps of the longest execution that ended.
    longest: Option<u64>,
    budget: Budget,
    /// The stage whose budget is checked before each execution, if any is.
    stage: Option<Stage>,
    sweep: Sweep,
    /// The part of the budget that was spent when the last new order showed.
    novel: Spent,
    set_up: Option<set_ups::SharedSetUp>,
    /// The work after which an execution is cut, or 0.
    work_max: u64,
    /// `true` if an execution has failed only because time was sped up.
    needs_steady_clock: bool,
}

/// Answers the runner's request.
pub(crate) fn answer(settings: &Settings, server: ForkServer) {
    let mut runs = Runs::new(settings, server);
    protocol::describe(settings, settings.search.least.unwrap_or(N_COMPLETE_MIN));
    if let Some(token) = &settings.token {
        return replay::answer(&mut runs, token);
    }

    // A test gets the same samples in every run, whichever other tests are selected.
    let seed = settings
        .test
        .bytes()
        .fold(settings.search.seed, |seed, byte| mix(seed, byte.into()));
    let mut search = Search {
        runs,
        random: Random(seed),
        coverage: Coverage {
            has_native_code: settings.has_native_code,
            has_choice: true,
            ..Coverage::default()
        },
        is_parallel: !settings.keeps_runtime,
        n_choices: [0; 4],
        longest: None,
        budget: Budget::new(&settings.search),
        stage: None,
        sweep: Sweep::default(),
        novel: Spent::default(),
        set_up: None,
        work_max: 0,
        needs_steady_clock: false,
    };
    let result = if settings.search.is_dry_run {
        search.only_dry_run()
    } else if settings.roll_call.is_empty() {
        search.explore()
    } else {
        search.call_roll()
    };
    search.runs.totals.counted_steps = search.runs.counted_steps;
    if matches!(result, Ok(()) | Err(Halt::Saturated | Halt::PassedOnce(_))) {
        search.runs.tell_updates();
    }
    match result {
        Ok(()) | Err(Halt::Saturated) => verdict::passed(&mut search.runs, &search.coverage),
        Err(Halt::PassedOnce(reason)) => {
            verdict::passed_once(&mut search.runs, &search.coverage, reason)
        }
        Err(Halt::OutOfTime) => {
            verdict::cut_off(&mut search.runs, &search.coverage, &TruncationReason::Time)
        }
        Err(Halt::CutOff(reason)) => verdict::cut_off(&mut search.runs, &search.coverage, &reason),
        Err(Halt::FailedAgain(run)) => {
            let message = failure::message(&run, &search.runs.server.output(), &settings.test);
            verdict::not_repeatable(&search.runs, &message);
        }
        Err(Halt::Failed(run)) => search.report_with_control(&run),
    }
}
