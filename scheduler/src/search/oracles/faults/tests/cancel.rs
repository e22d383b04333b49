//! The rules of "Cancelled futures".

use super::*;
use crate::cancel::{Control, Task, TaskState};

const EARLIER: ControlRun = ControlRun::Cancel(Control::Before(0));
const UNCANCELLED: ControlRun = ControlRun::Cancel(Control::Uncancelled);
const LONG_DRAIN: ControlRun = ControlRun::Cancel(Control::LongDrain);
const DOUBTFUL: &str = "note: the test never ends, perhaps only because the test relies on";

fn control(ending: Ending) -> Observation {
    execution(ending).with(|run| run.cancel.phase = Phase::Cancelled)
}

fn cancelled(ending: Ending, operation: Operation) -> Observation {
    control(ending)
        .inject(FIRST, operation, &[PUT, TEST])
        .with(|run| run.cancel.target.scope.operation = operation)
}

fn hang(operation: Operation, wait: usize) -> Observation {
    cancelled(Ending::Deadlock, operation)
        .waits(MAIN, MESSAGE, &[wait, TEST])
        .with(|run| run.cancel.main = position(wait))
}

fn position(call: usize) -> Position {
    Position {
        call,
        is_in_tested_code: call >= PUT,
        entry: TEST,
    }
}

impl Observation {
    /// Adds a second caller, whose state is that at the end of the drain.
    fn task(&self, state: TaskState, drain: Drain) -> Self {
        self.with(|run| {
            run.cancel.drain = drain;
            run.cancel.tasks.push(Task {
                header: 0,
                number: 2,
                spawn: HELPER,
                is_spawned_by_test: true,
                is_aborted: false,
                state,
                position: position(GET),
            });
        })
    }
}

#[test]
fn a_hang_fails_only_if_an_earlier_drop_ends_it() {
    for operation in [
        Operation::Timeout,
        Operation::Select,
        Operation::Abort,
        Operation::Call,
    ] {
        let run = hang(operation, PUT);
        run.check("needs Cancel(Before(0))");
        run.check_beside(&[(EARLIER, control(Ending::Passed))], "fails: hang");
        run.check_beside(&[(EARLIER, control(Ending::Deadlock))], "passes");
    }
}

#[test]
fn a_future_that_nobody_gives_up_has_no_result() {
    hang(Operation::Select, PUT)
        .with(|run| run.cancel.phase = Phase::Held)
        .check("passes");
}

#[test]
fn code_must_cope_with_its_own_timeout_at_any_poll() {
    for (operation, expected) in [
        (Operation::Timeout, "fails: hang"),
        (Operation::Select, DOUBTFUL),
    ] {
        hang(operation, PUT)
            .with(|run| run.cancel.target.is_internal = true)
            .check_beside(&[(EARLIER, control(Ending::Deadlock))], expected);
    }
}

#[test]
fn a_test_that_gives_up_is_to_blame_for_its_own_waits_and_steps() {
    let earlier = [(EARLIER, control(Ending::Passed))];
    hang(Operation::Call, TEST).check_beside(&earlier, DOUBTFUL);
    let run = hang(Operation::Call, PUT).with(|run| run.cancel.target.has_other_steps = true);
    run.check_beside(&earlier, DOUBTFUL);
    run.with(|run| run.cancel.target.entry = Some(TEST))
        .check_beside(&earlier, "fails: hang");
}

#[test]
fn a_task_is_stranded_if_it_ends_in_both_controls() {
    use TaskState::{Alive, Ended};
    let run = cancelled(FAILED, Operation::Call).task(Alive, Drain::Complete);
    let left = |state| control(Ending::Passed).task(state, Drain::Complete);
    for (earlier, uncancelled, expected) in [
        (Ended, Ended, "fails: stranded"),
        (Alive, Ended, "passes"),
        (Ended, Alive, "passes"),
    ] {
        run.check_beside(
            &[(EARLIER, left(earlier)), (UNCANCELLED, left(uncancelled))],
            expected,
        );
    }
}

#[test]
fn a_task_that_is_left_beside_a_busy_timer_is_a_note() {
    let left = |drain| cancelled(FAILED, Operation::Call).task(TaskState::Alive, drain);
    let ended = || control(Ending::Passed).task(TaskState::Ended, Drain::Complete);
    for (later, expected) in [
        (
            left(Drain::Truncated),
            "note: a task spawned at src/lib.rs:2 does not end",
        ),
        (left(Drain::Complete), "fails: stranded"),
        (ended(), "passes"),
    ] {
        let controls = [
            (EARLIER, ended()),
            (UNCANCELLED, ended()),
            (LONG_DRAIN, later),
        ];
        left(Drain::Truncated).check_beside(&controls, expected);
    }
}

#[test]
fn a_worker_must_not_panic_at_its_reply_to_a_cancelled_caller() {
    let dropped_by = |actor| {
        cancelled(FAILED, Operation::Call)
            .spawns(MAIN, SECOND, &[START, TEST])
            .uses(actor, Use::Drop(End::Receiver), &[PUT])
            .sends(SECOND, &[WORK])
            .fact(SECOND, FactKind::PanickedInDrain, &[WORK])
    };
    let earlier = [(EARLIER, control(FAILED))];
    dropped_by(FIRST).check_beside(&earlier, "fails: died");
    dropped_by(MAIN).check_beside(&earlier, "passes");
    dropped_by(FIRST).check_beside(
        &[(EARLIER, dropped_by(FIRST))],
        "note: a background thread died",
    );
}
