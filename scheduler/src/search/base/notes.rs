//! The notes on a verdict. The runner acts on a note's id, and only shows its text.

use std::time::Duration;

use crate::subject::Subject;

/// The text for a test whose executions differ under one schedule.
pub(crate) const NONDETERMINISM: &str = "one schedule gave two different executions, so the test depends on something outside, such as files";

/// A fact that qualifies a verdict.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Note {
    NoChoice,
    /// The first execution was enough, for this reason.
    PassedOnce(&'static str),
    AtomicTokio,
    OutputLock,
    SettledYield,
    MaxDelay(Duration),
    NoDelay,
    FixedRandom,
    QueuedTasks,
    Pruned,
    RealSockets,
    OtherProcesses,
    ParallelChildren,
    Nondeterministic,
    LostHints,
    MissedAims,
    RefusedRing,
    NoLoop,
    UnsafeLoop,
    /// The test fails in this way under every schedule, after io_uring was refused.
    NeedsRing(String),
    KeptOrder,
    OneThread,
    PausedClock,
    WorkersInPart,
    HeadStart,
    LocalTasks,
    OneOrder,
    NoClients,
    UnsweptSites,
    FewSetUps(u64),
    UndecidedScenarios(u64),
    NotShrunk(LimitReached),
    NotAllFailures,
    OpenPanic(String),
    /// The message of a failure that only a fast clock may have caused.
    HurriedFailure(String),
    /// The lines at which a schedule that does not end spends its steps.
    EndlessSchedule(Option<Listing>),
    LongLoop(Listing),
    /// The line at which the test waits until its execution is cut.
    OpenWait(String),
    /// The lines of a loop in which no change is seen.
    IdleLoop(Listing),
    /// The virtual time after which a test had not ended, and that after which one had.
    StillRunning(Duration),
    LongWait(Duration),
    RareWait(Duration),
    /// A call whose computation is most of an execution.
    CostlyCall {
        place: String,
        callee: Option<String>,
    },
    TimedLoop(Listing, [u64; 2]),
    CutExecutions {
        n_truncated: u64,
        n_executions: u64,
    },
    /// The symbolizer's account of its failure.
    NoLines(String),
    /// The account of a failure that needs a longer delay than is allowed.
    LateFailure(String),
    /// The methods of locks that have no row in the table of operations.
    UnknownMethods(Listing),
    /// The lines of the waits that formed a doubtful cycle when the test ended.
    LeftCycle(Listing),

    AssumesOrder,
    MayAssumeOrder,
    NoTimeToRecord,
    NotRepeated,
    NotSimplified(LimitReached),
    NoLastChance(LimitReached),
    NoFirstMistake(LimitReached),
    NoPair,
    OrderUndecided(LimitReached),
    /// A replay has left its token's schedule. Only a token with a signature names its failure.
    FoundNearby {
        is_same: bool,
    },
    /// A replay has not found its failure in this many further executions.
    FailureGone(u64),
    OtherFailure(u64),
    BacktracesNearby,
    NoBacktraces,
    LostOutput(String),
    NoTrace(String),
    NoStepInSource,
    PartialSteps,
    FirstExecution,
    ClockSeed,
    StrayPanic,
    EmptyInput,
    ChangedOrder(OrderChange),
    /// Time ran ahead. A cycle counts whatever delay it needs, so no option limits that one.
    Delay {
        delay: Duration,
        is_limited: bool,
    },
    VirtualClock,
}

/// Some names, of which there may be more.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Listing {
    pub(crate) names: Vec<String>,
    pub(crate) is_cut: bool,
}

/// The way in which an execution left the order of a current-thread runtime or a `LocalSet`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum OrderChange {
    Parallel,
    Yield,
    Polls,
    Branch,
}

/// The reason why a search did not reach its end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LimitReached {
    Budget,
    TimeLimit,
}

impl Note {
    /// Returns the protocol's id of the note, and its text.
    #[rustfmt::skip]
    pub(crate) fn id_and_text(&self, subject: Subject) -> (&'static str, String) {
        let noun = subject.id();
        let command = if subject == Subject::Program { "cargo run" } else { "cargo test" };
        match self {
            Note::NoChoice => ("no-choice", "there was no step at which two tasks could go on, and nothing was chosen".into()),
            Note::PassedOnce(reason) => ("passed-once", (*reason).into()),
            Note::AtomicTokio => ("atomic-tokio", "each operation of tokio was one step, with no switch of threads inside it; to explore those too, add --also tokio".into()),
            Note::OutputLock => ("output-lock", "threads were not switched at the lock of stdout or stderr".into()),
            Note::SettledYield => ("settled-yield", "the test's `yield_now` waited until every task had waited or yielded, as it does on one thread".into()),
            Note::MaxDelay(delay) => ("max-delay", format!("a thread was held up for at most {delay:?} while timers went on; --max-delay changes that")),
            Note::NoDelay => ("no-delay", "no thread was held up while timers went on, so bugs that need a slow thread were not looked for".into()),
            Note::FixedRandom => ("fixed-random", "every execution got the same random numbers".into()),
            Note::QueuedTasks => ("queued-tasks", "while every worker was busy, further tasks waited in tokio's order".into()),
            Note::Pruned => ("pruned", "some schedules were left out, such as those in which a thread keeps spinning".into()),
            Note::RealSockets => ("real-sockets", "sockets are real: delays and partial reads on them were not explored".into()),
            Note::OtherProcesses => ("other-processes", "other processes ran outside the scheduler".into()),
            Note::ParallelChildren => ("parallel-children", "child processes ran side by side, in an order that the kernel chose".into()),
            Note::Nondeterministic => ("nondeterministic", NONDETERMINISM.into()),
            Note::LostHints => ("lost-hints", "the findings of `check` could not be read, so the search does not try their lines first".into()),
            Note::NeedsRing(failure) => ("needs-io-uring", format!("no schedule passes; if the test has a fallback, this is its bug: {failure}")),
            Note::NoLoop => ("no-loop", "the test sleeps for too long to be run without the scheduler; a higher --steps pays for that".to_owned()),
            Note::UnsafeLoop => ("no-loop", "the test is not run without the scheduler, because it starts a program, or may reach a server".to_owned()),
            Note::RefusedRing => ("no-io-uring", "the test ran without io_uring, which was refused as by an old kernel".into()),
            Note::MissedAims => ("missed-aims", "the search may miss a finding's lines: the test takes locks through too many calls".into()),
            Note::UndecidedScenarios(n) => ("undecided-scenarios", format!("executions whose waits or results were not judged, because their calls have too many orders or none with the same results: {n}")),
            Note::NotShrunk(cut) => ("not-shrunk", format!("a smaller scenario may fail too: that search {cut}")),
            Note::NotAllFailures => ("not-all-failures", "the search for further failures was cut short; raise --time-limit, --steps or --executions".into()),
            Note::KeptOrder => ("kept-order", "tasks on one thread ran only in tokio's own order, as your settings ask".into()),
            Note::OneThread => ("one-thread", "the tasks stayed on one thread, because the test fails whenever they run on others, as with a thread-local; their order was still varied".into()),
            Note::PausedClock => ("one-thread", "the tasks stayed on one thread, because the test steers tokio's paused clock, or uses real time beside it; their order was still varied".into()),
            Note::WorkersInPart => ("workers-in-part", "the tasks had workers only until the test steered tokio's paused clock, used real time or a blocking task beside it, or had run very long on it; after that only their order was varied".into()),
            Note::HeadStart => ("head-start", "no task interrupted the calls that the test makes itself, because it fails whenever one overtakes them; spawn both sides of a race".into()),
            Note::LocalTasks => ("local-tasks", "tasks got no workers in a test with a `LocalSet`, or in a current-thread runtime of the code under test or of a further thread; their order was still varied".into()),
            Note::CutExecutions { n_truncated, n_executions } => ("cut-executions", format!("executions that reached the limit on steps before the {noun} ended, and so do not count: {n_truncated} of {n_executions}")),
            Note::NoClients => ("no-clients", "to explore requests too, send some from a thread of an example or a test that starts the server".into()),
            Note::OneOrder => ("one-order", "no two threads, tasks or joined futures could ever go on at the same time, so every execution had the same order".into()),
            Note::UnsweptSites => ("unswept-sites", "the search ended before a thread had been held up at each call; --executions N gives it more".into()),
            Note::OpenPanic(message) => ("open-panic", format!("a thread panicked, and the {noun} ran on for longer than --steps allows: {message}")),
            Note::EndlessSchedule(lines) => ("endless-schedule", format!("one schedule runs far longer than the others{}; a larger --steps shows whether it ends", lines.as_ref().map_or(String::new(), |it| format!(", in the loop around {}", it.text())))),
            Note::HurriedFailure(message) => ("hurried-failure", format!("the {noun} failed while its clock was sped up, and is too long to be checked at the normal pace: {message}")),
            Note::FewSetUps(n) => ("few-set-ups", format!("the set-up is long, so its random numbers and hash keys were drawn only {}; --seed gives others", if *n == 1 { "once".to_owned() } else { format!("{n} times") })),
            Note::OpenWait(place) => ("open-wait", format!("the {noun} waits at {place} to the end, while timers keep other threads busy; it may hang there")),
            Note::LongLoop(lines) => ("long-loop", format!("to let the {noun} end, shorten the loop around {}", lines.text())),
            Note::IdleLoop(lines) => ("idle-loop", format!("no change is seen in the loop around {}, but the variables of tasks, the clock or the world outside may still end it", lines.text())),
            Note::StillRunning(time) => ("still-running", format!("the {noun} was still running after {} of simulated time", roughly(*time))),
            Note::RareWait(time) => ("rare-wait", format!("one schedule passes only after {} of simulated time; a timer may make up for a lost wake-up", roughly(*time))),
            Note::LongWait(time) => ("long-wait", format!("the {noun} waits for {} of simulated time, while timers fire", roughly(*time))),
            Note::CostlyCall { place, callee } => ("costly-call", format!("there are few executions, because each spends most of its time in {} at {place}", callee.as_ref().map_or("the call".to_owned(), |name| format!("`{name}`")))),
            Note::TimedLoop(lines, [usual, most]) => ("timed-loop", format!("a timer ends the loop around {}, which got only about {usual} operations in most executions, and {most} in a few; a fixed number of rounds would run whole", lines.text())),
            Note::NoLines(problem) => ("no-lines", problem.clone()),
            Note::LateFailure(account) => ("late-failure", account.clone()),
            Note::UnknownMethods(methods) => ("unknown-lock-methods", format!("a cycle through an unknown method of a lock may be missed: {} ({})", methods.names.len(), methods.text())),
            Note::LeftCycle(lines) => ("left-cycle", format!("tasks were still waiting for each other when the test ended; that is not counted as a deadlock, because a cancellation, a moved guard or a new permit could free them: {}", lines.text())),

            Note::AssumesOrder => ("assumes-order", "the test's own code seems to assume the order in which one thread polls tasks".into()),
            Note::MayAssumeOrder => ("may-assume-order", "the test passes in the fixed order of its one-thread runtime, so it or the code relies on that order".into()),
            Note::NoTimeToRecord => ("no-time-to-record", "there was no time to record the steps; a replay shows them".into()),
            Note::NotRepeated => ("not-repeated", "there are no steps, because the schedule ended in another way when it was repeated".into()),
            Note::NotSimplified(cut) => ("not-simplified", format!("the schedule may have needless switches: its simplification {cut}")),
            Note::NoLastChance(cut) => ("no-last-chance", format!("no race is named, because the search for it {cut}; shorten the {noun}'s loops, or {} gives it more", cut.option())),
            Note::NoFirstMistake(cut) => ("no-first-mistake", format!("an earlier race may lead to this one: the search for that {cut}, and {} gives it more", cut.option())),
            Note::NoPair => ("no-pair", format!("the {noun} passes in another order, but no two steps were confirmed as the cause")),
            Note::OrderUndecided(cut) => ("order-undecided", format!("the test may or may not fail in tokio's own order of tasks: that search {cut}")),
            Note::FoundNearby { is_same: true } => ("found-nearby", "the token no longer fits, as after logging or an edit; a schedule nearby has the same failure, and the replay command has its new token".into()),
            Note::FoundNearby { is_same: false } => ("found-nearby", "the token no longer fits, and does not say how the test failed; a schedule nearby has this failure, and the replay command has its new token".into()),
            Note::FailureGone(n) => ("failure-gone", format!("the failure is gone: this schedule no longer fails, nor do {n} nearby; if the source has changed, run the search again")),
            Note::OtherFailure(n) => ("other-failure", format!("this is another failure than the one that you replay, unless its statement was edited; that one did not occur in {n} similar schedules")),
            Note::BacktracesNearby => ("backtraces-nearby", "printing backtraces adds steps, so the output is that of a schedule nearby with the same failure".into()),
            Note::NoBacktraces => ("no-backtraces", "the output has no backtraces, because the failure did not recur with them; --gdb shows the stacks".into()),
            Note::LostOutput(error) => ("lost-output", format!("the test's output could not be saved: {error}")),
            Note::NoTrace(reason) => ("no-trace", format!("the trace could not be written: {reason}")),
            Note::NoStepInSource => ("no-step-in-source", "no step is in the workspace's own source".into()),
            Note::PartialSteps => ("partial-steps", "only some of the steps were recorded; a replay with --trace FILE writes them all".into()),
            Note::ClockSeed => ("clock-seed", "no other thread takes part: the result depends on the time, or on random numbers that are seeded from the clock; a replay gets the same time".into()),
            Note::StrayPanic => ("stray-panic", "a panic in any thread or task counts as a failure, even if `main` would go on; one inside your own `catch_unwind` does not".into()),
            Note::EmptyInput => ("empty-input", format!("the {noun} read its standard input, which is empty in every execution")),
            Note::FirstExecution => ("first-execution", format!("the very first execution failed, so plain `{command}` may fail too")),
            Note::ChangedOrder(OrderChange::Branch) => ("slow-branch", OrderChange::Branch.text().into()),
            Note::ChangedOrder(change) => ("changed-order", change.text().into()),
            Note::Delay { delay, is_limited: true } => ("delay", format!("a thread was held up for {delay:.1?} while timers went on, as on a busy machine; --max-delay limits that")),
            Note::Delay { delay, is_limited: false } => ("delay", format!("a thread was held up for {delay:.1?} in all, to make a timer fire at this point; in a long-running program, that also happens by chance")),
            Note::VirtualClock => ("virtual-clock", format!("the {noun}'s clock is virtual, but other processes keep real time")),
        }
    }
}

impl Listing {
    fn text(&self) -> String {
        let more = if self.is_cut { " and more" } else { "" };
        format!("{}{more}", self.names.join(", "))
    }
}

impl OrderChange {
    fn text(self) -> &'static str {
        match self {
            OrderChange::Parallel => "the tasks ran in parallel, as on a multi-threaded runtime",
            OrderChange::Yield => {
                "a task yielded at an `await`, as tokio makes it do after much work"
            }
            OrderChange::Branch => {
                "one of the futures in a join was held back, as if its input were late; if the test may rely on their order, list it in `keep-task-order`"
            }
            OrderChange::Polls => {
                "the tasks of one thread were polled in another order than tokio's usual one"
            }
        }
    }
}

impl LimitReached {
    /// Returns the option that raises the limit.
    pub(crate) fn option(self) -> &'static str {
        match self {
            LimitReached::Budget => "`test --explore --steps N`",
            LimitReached::TimeLimit => "`test --explore --time-limit TIME`",
        }
    }
}

impl std::fmt::Display for LimitReached {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str(match self {
            LimitReached::Budget => "used up its budget",
            LimitReached::TimeLimit => "reached the time limit",
        })
    }
}

/// Returns a time in the largest unit of which it has at least two.
fn roughly(time: Duration) -> String {
    match time.as_secs() {
        seconds @ 7_200.. => format!("{} hours", seconds / 3_600),
        seconds @ 120.. => format!("{} minutes", seconds / 60),
        seconds @ 2.. => format!("{seconds} seconds"),
        _ => format!("{} ms", time.as_millis()),
    }
}
