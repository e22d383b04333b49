//! The verdict of a search without a failure, and the notes on what it left out.

use std::time::Duration;

use super::runs::Runs;
use super::systematic::Searched;
use super::{places, protocol};
use crate::json::json;
use crate::settings::N_EXECUTIONS_MIN;
use crate::shared::Seen;

/// The note by which the runner recognises a test that passed and has only one schedule.
const NO_CHOICE: &str = "there was no step at which two tasks could go on, and nothing was chosen";

/// The things that a systematic search does not vary.
const NOT_VARIED: [Seen; 12] = [
    Seen::LOCAL_TASKS,
    Seen::TOKIO,
    Seen::OUTPUT_LOCK,
    Seen::OUTSIDE,
    Seen::BLOCKING_TASKS,
    Seen::TIME,
    Seen::RANDOM,
    Seen::HASHER,
    Seen::QUEUED_TASKS,
    Seen::SOCKET,
    Seen::PROCESS,
    Seen::FOREIGN_THREAD,
];

/// The part of a test's behaviour that a search has covered.
#[derive(Debug, Default)]
pub(super) struct Coverage {
    pub(super) seen: Seen,
    pub(super) has_native_code: bool,
    pub(super) has_choice: bool,
    pub(super) n_sampled: u64,
    /// The number of executions that were cut short.
    pub(super) n_cut: u64,
    pub(super) searched: Searched,
    /// `true` if the systematic search was not offered every choice.
    pub(super) is_pruned: bool,
    /// `true` if one schedule gave two different executions.
    pub(super) is_nondeterministic: bool,
    /// The note on a failure that needs a longer delay than is allowed.
    pub(super) late_failure: Option<String>,
    /// The start function of a thread that foreign code started, or 0.
    pub(super) foreign_start: usize,
}

impl Coverage {
    pub(super) fn is_complete(&self) -> bool {
        self.searched == Searched::All
            && !self.has_native_code
            && !self.is_pruned
            && !self.is_nondeterministic
            && !self.seen.has_any(&NOT_VARIED)
    }
}

/// Describes the source of wake-ups that the scheduler does not control.
pub(super) fn gap(coverage: &Coverage) -> String {
    let source = match coverage.foreign_start {
        0 => "another process".to_owned(),
        start => format!("the foreign thread `{}`", places::function_at(start)),
    };
    format!("wake-ups through {source} were not explored")
}

/// Ends a search that did all that was asked.
pub(super) fn passed(runs: &Runs<'_>, coverage: &Coverage) {
    let seen = coverage.seen;
    if seen.has(Seen::FOREIGN_THREAD) {
        return cut_off(runs, coverage, &gap(coverage));
    }
    if seen.has(Seen::LOCAL_TASKS) && !seen.has(Seen::RUN_QUEUE) && !runs.keeps_order() {
        return cut_off(
            runs,
            coverage,
            "the order of tasks on one thread was not explored",
        );
    }
    let mut notes = notes(runs, coverage);
    let verdict = match (runs.settings.preemptions, coverage.searched) {
        _ if !coverage.has_choice => {
            notes.push(NO_CHOICE.to_owned());
            json!({"kind": "nothing-explored"})
        }
        _ if coverage.is_complete() => json!({"kind": "complete"}),
        (None, _) if runs.settings.turn.is_some() => {
            json!({"kind": "sampled", "schedules": runs.n_executions})
        }
        (None, _) => json!({"kind": "sampled", "schedules": coverage.n_sampled}),
        (Some(_), _) if coverage.is_nondeterministic => {
            json!({"kind": "not-deterministic", "cause": ERRATIC})
        }
        (Some(bound), Searched::All) => json!({"kind": "complete-up-to", "preemptions": bound}),
        (Some(bound), Searched::UpTo(done)) if done >= bound => {
            json!({"kind": "complete-up-to", "preemptions": bound})
        }
        (Some(_), _) => return cut_off(runs, coverage, "executions"),
    };
    protocol::end(runs, &verdict, &notes);
}

/// Ends a search after its first execution, for a reason.
pub(super) fn passed_once(runs: &Runs<'_>, reason: &str) {
    protocol::describe(runs.settings, 1);
    protocol::end(
        runs,
        &json!({"kind": "sampled", "schedules": 1_u32}),
        &[reason.to_owned()],
    );
}

/// Ends a search whose budget or turn is over.
pub(super) fn out_of_time(runs: &Runs<'_>, coverage: &Coverage) {
    match runs.settings.turn.is_some() && runs.n_executions >= N_EXECUTIONS_MIN {
        true => passed(runs, coverage),
        false => cut_off(runs, coverage, "budget"),
    }
}

/// Ends a search that did less than was asked.
pub(super) fn cut_off(runs: &Runs<'_>, coverage: &Coverage, reason: &str) {
    let done = match coverage.searched {
        Searched::UpTo(done)
            if runs.settings.preemptions.is_some() && !coverage.is_nondeterministic =>
        {
            Some(done)
        }
        _ => None,
    };
    let verdict = json!({"kind": "cut-off", "reason": reason, "preemptions_done": done});
    protocol::end(runs, &verdict, &notes(runs, coverage));
}

/// Ends a search whose first schedule passed, and then failed.
pub(super) fn not_repeatable(runs: &Runs<'_>, failure: &str) {
    let cause = format!(
        "the test passed, and then failed under the same schedule, perhaps over a file that it had left: {failure}"
    );
    protocol::end(
        runs,
        &json!({"kind": "not-deterministic", "cause": cause}),
        &[],
    );
}

const ERRATIC: &str = "one schedule gave two different executions, so the test depends on something outside, such as files";

fn notes(runs: &Runs<'_>, coverage: &Coverage) -> Vec<String> {
    let (seen, is_bounded) = (coverage.seen, runs.settings.preemptions.is_some());
    let delays = format!(
        "time ran ahead of a thread by at most {:?} (--max-delay)",
        Duration::from_nanos(runs.settings.max_delay_ns)
    );
    let notes = [
        (
            seen.has(Seen::TOKIO) && is_bounded,
            "each operation of tokio was one step (--also tokio switches inside them)",
        ),
        (
            seen.has(Seen::OUTPUT_LOCK) && coverage.has_choice,
            "taking the lock of stdout or stderr is no step",
        ),
        (
            seen.has(Seen::SETTLED),
            "the test's `yield_now` waited until every task had waited or yielded, as it does on one thread",
        ),
        (
            seen.has(Seen::TIME) && !is_bounded && coverage.late_failure.is_none(),
            delays.as_str(),
        ),
        (
            seen.has(Seen::TIME) && is_bounded,
            "time did not run ahead: what a slow thread meets was not explored",
        ),
        (
            seen.has_any(&[Seen::RANDOM, Seen::HASHER]) && is_bounded,
            "random numbers came from one fixed stream",
        ),
        (
            seen.has(Seen::QUEUED_TASKS),
            "while every worker was busy, further tasks waited in tokio's order",
        ),
        (
            coverage.is_pruned && is_bounded,
            "some schedules were left out, such as those in which a thread keeps spinning",
        ),
        (
            seen.has(Seen::SOCKET),
            "sockets are real: delays and partial reads on them were not explored",
        ),
        (
            seen.has(Seen::PROCESS),
            "other processes ran outside the scheduler",
        ),
        (coverage.is_nondeterministic, ERRATIC),
        (
            runs.places.hints.are_lost,
            "the search is not aimed at findings: the analyser's hints could not be read",
        ),
        (
            runs.has_missed_aims,
            "the search may miss a finding's lines: the test takes locks through too many calls",
        ),
        (
            seen.has(Seen::LOCAL_TASKS) && runs.keeps_order(),
            "tasks on one thread ran only in tokio's own order, as asked",
        ),
    ];
    let notes = notes
        .into_iter()
        .filter(|(applies, _)| *applies)
        .map(|(_, note)| note.to_owned());
    let cut = (coverage.n_cut > 0).then(|| {
        format!(
            "long executions were sampled only as far as a limit on steps: {} of {}",
            coverage.n_cut, runs.n_executions
        )
    });
    notes
        .chain(cut)
        .chain(runs.places.symbolizer.problem())
        .chain(coverage.late_failure.clone())
        .collect()
}
