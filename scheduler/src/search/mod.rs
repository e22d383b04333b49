//! The search: it plans executions, judges them, and writes the lines of the model protocol.

mod all_steps;
mod allowance;
mod budget;
mod control;
mod counted;
mod departure;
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
mod places;
mod plans;
mod portfolio;
mod probe;
mod protocol;
mod replay;
mod runs;
mod signature;
mod steps;
mod story;
mod symbolizer;
mod symptom;
mod systematic;
mod table;
mod task_order;
mod token;
mod turns;
mod verdict;

use budget::{Budget, N_WHOLE_MIN};
use runs::{Run, Runs};
use verdict::{Coverage, Cut};

use crate::json::Value;
use crate::random::{Random, mix};
use crate::settings::{N_EXECUTIONS_MIN, Settings};
use crate::sys::ForkServer;

/// The reason why a search ends early.
enum Halt {
    Failed(Box<Run>),
    /// A schedule that had passed failed when it was repeated.
    FailedAgain(Box<Run>),
    /// A limit was reached, or the test cannot be explored further, for this reason.
    CutOff(Cut),
    /// The budget or the turn is over.
    OutOfTime,
    /// The executions show no new orders, or a counted budget is spent.
    Saturated,
    /// The first execution is enough, for this reason.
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
    /// `true` if the test shares a budget, and has been seen to end after many steps.
    is_stress: bool,
    /// The number of the last execution that showed a new order.
    last_new_order: u64,
    /// `true` once the systematic search has begun.
    has_searched: bool,
    /// The progress of the last turn, until the search has resumed from it.
    last_turn: Option<Value>,
    /// The budget of a counted search, once the test is known to fit into it.
    budget: Option<Budget>,
    /// The work after which an execution is cut, or 0.
    work_max: u64,
    /// `true` if an execution has failed only because time was sped up.
    needs_steady_clock: bool,
}

/// Answers the runner's request.
pub(crate) fn answer(settings: &Settings, server: ForkServer) {
    let mut runs = Runs::new(settings, server);
    let n_needed = match (&settings.explore, &settings.turn) {
        (Some(_), _) => N_WHOLE_MIN,
        (None, Some(_)) => N_EXECUTIONS_MIN,
        (None, None) => settings.n_schedules,
    };
    protocol::describe(settings, n_needed);
    if let Some(token) = &settings.token {
        return replay::answer(&mut runs, token);
    }

    // A test gets the same samples in every run, whichever other tests are selected.
    let seed = settings.explore.as_ref().map_or(0, |explore| explore.seed);
    let seed = settings
        .test
        .bytes()
        .fold(seed, |seed, byte| mix(seed, byte.into()));
    let last_turn = settings.turn.as_ref().and_then(turns::take_progress);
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
        is_stress: false,
        last_new_order: 0,
        has_searched: false,
        last_turn,
        budget: None,
        work_max: 0,
        needs_steady_clock: false,
    };
    let result = match &settings.explore {
        _ if !settings.roll_call.is_empty() => search.call_roll(),
        Some(explore) => search.explore_counted(explore),
        None => search.explore(),
    };
    search.runs.totals.work = search.runs.work;
    if matches!(result, Ok(()) | Err(Halt::Saturated | Halt::PassedOnce(_))) {
        search.runs.leave_changes();
    }
    match result {
        Ok(()) | Err(Halt::Saturated) => verdict::passed(&mut search.runs, &search.coverage),
        Err(Halt::PassedOnce(reason)) => verdict::passed_once(&mut search.runs, reason),
        Err(Halt::OutOfTime) => {
            search.resume();
            match settings
                .turn
                .as_ref()
                .map_or(Ok(()), |turn| search.save(turn))
            {
                Ok(()) => verdict::out_of_time(&mut search.runs, &search.coverage),
                Err(error) => {
                    let reason = Cut::Unsaved(error);
                    verdict::cut_off(&mut search.runs, &search.coverage, &reason);
                }
            }
        }
        Err(Halt::CutOff(reason)) => verdict::cut_off(&mut search.runs, &search.coverage, &reason),
        Err(Halt::FailedAgain(run)) => {
            let message = failure::message(&run, &search.runs.server.output(), &settings.test);
            verdict::not_repeatable(&search.runs, &message);
        }
        Err(Halt::Failed(run)) => search.report_with_control(&run),
    }
}
