//! The rules of "I/O errors".

use super::*;
use FactKind::*;

const LOGGED: &str = "note: the error is only logged";
const TEXT: &str = "note: the error is only turned into text";
const LOST_MESSAGE: &str = "note: the test never ends, perhaps only because a message is lost";
const GAVE_UP: &str = "note: the test never ends, perhaps only because a part of it gave up";
const MOCK: Actor = Actor::Thread(4);

/// Returns a pass in which a write of `PUT` fails, and these facts follow there.
fn failed_write(facts: &[FactKind]) -> Observation {
    let run = execution(Ending::Passed).fails(MAIN, Operation::Write, &[PUT, TEST]);
    facts
        .iter()
        .fold(run, |run, kind| run.fact(MAIN, *kind, &[PUT, TEST]))
}

fn worker_fails(spawn: usize, operation: Operation) -> Observation {
    execution(Ending::Passed)
        .spawns(MAIN, FIRST, &[spawn])
        .fails(FIRST, operation, &[WORK])
}

/// Returns a hang in which a client's reader has ended at a reset.
fn reset() -> Observation {
    worker_fails(START, Operation::Reset)
        .ends(FIRST)
        .ending(Ending::Deadlock)
}

impl Observation {
    fn awaits_answer(&self) -> Self {
        self.fact(MAIN, Sent, &[GET, TEST])
            .waits(MAIN, MESSAGE, &[GET, TEST])
    }

    fn gives_up(&self, part: Actor) -> Self {
        self.unwraps(part, &[HELPER]).ends(part)
    }
}

#[test]
fn each_call_gets_its_errors_and_only_in_the_code_under_test() {
    for (operation, errors) in [
        (Operation::Write, &["EIO", "ENOSPC"][..]),
        (Operation::ShortWrite, &["ENOSPC"]),
        (Operation::Sync, &["EIO"]),
        (Operation::Truncate, &["EIO"]),
        (Operation::Rename, &["ENOSPC"]),
        (Operation::Reset, &["ECONNRESET"]),
        (Operation::Accept, &["EMFILE", "ENFILE"]),
    ] {
        let names = crate::sys::errors_of(operation)
            .iter()
            .map(|(_, name)| *name);
        assert_eq!(Vec::from_iter(names), errors);
        let run = execution(FAILED).tolerated();
        run.fails(MAIN, operation, &[PUT]).check("fails: assertion");
        run.fails(MAIN, operation, &[TEST]).check("passes");
    }
}

#[test]
fn an_error_that_is_dropped_before_it_reaches_the_test_is_a_note() {
    failed_write(&[])
        .fact(MAIN, ErrorDropped, &[TEST])
        .check("passes");
    failed_write(&[ErrorDropped]).check("note: the error is dropped");
    failed_write(&[ErrorDropped])
        .tolerated()
        .check("note: the error is dropped, or replaced");
    failed_write(&[ErrorLostInBuffer]).check("note: the error is lost in the drop");
    failed_write(&[]).check("note: nobody reads the error");
}

#[test]
fn an_ignored_short_write_is_a_note() {
    let run = execution(Ending::Passed).inject(MAIN, Operation::ShortWrite, &[PUT]);
    run.check("note: the rest is never written");
    run.fact(MAIN, CallFailed, &[PUT])
        .fact(MAIN, ErrorDropped, &[TEST])
        .check("passes");
}

#[test]
fn a_text_reaches_a_test_that_unwraps_it() {
    let panics = |facts, callee| {
        failed_write(facts)
            .panics(MAIN, callee, &[TEST])
            .ending(FAILED)
    };
    panics(&[ErrorFormatted], UNWRAP).check("passes");
    panics(&[ErrorFormatted, Printed, ErrorFormatted], UNWRAP).check("passes");
    panics(&[ErrorFormatted, Printed], UNWRAP).check("note: the test fails");
    panics(&[ErrorFormatted], ASSERT).check("note: the test fails");
}

#[test]
fn a_text_reaches_the_test_over_a_channel_unless_it_was_logged_first() {
    let run = worker_fails(START, Operation::Write)
        .fact(FIRST, ErrorFormatted, &[WORK])
        .waits(MAIN, MESSAGE, &[TEST])
        .ending(Ending::Deadlock);
    run.check("fails: hang");
    run.sends(FIRST, &[WORK])
        .fact(FIRST, Printed, &[WORK])
        .check("passes");
    for log in [Printed, Logged] {
        run.fact(FIRST, log, &[WORK])
            .sends(FIRST, &[WORK])
            .check("fails: hang");
    }
}

#[test]
fn a_logged_error_is_a_note_outside_a_destructor() {
    for (facts, note) in [
        (&[Logged][..], LOGGED),
        (&[ErrorFormatted, Printed], LOGGED),
        (&[ErrorFormatted], TEXT),
    ] {
        let dropped_in = |function| failed_write(facts).fact(MAIN, ErrorDropped, &[function]);
        dropped_in(PUT).check(note);
        dropped_in(DROP).check("passes");
    }
}

#[test]
fn a_print_of_the_test_is_no_log() {
    failed_write(&[ErrorFormatted, ErrorDropped])
        .fact(MAIN, Printed, &[TEST])
        .check(TEXT);
}

#[test]
fn the_error_of_a_file_must_not_end_a_detached_worker() {
    let ends =
        |spawn, operation| worker_fails(spawn, operation).fact(FIRST, ErrorReturnedDetached, &[]);
    ends(START, Operation::Write).check("fails: died");
    ends(TEST, Operation::Write).check("passes");
    ends(START, Operation::Reset).check("passes");
}

#[test]
fn a_worker_that_is_never_joined_fails_a_test_that_goes_on() {
    let run = worker_fails(START, Operation::Write).fact(MAIN, ErrorNeverJoined, &[TEST]);
    run.check("note: the error is the result of a thread or task that nobody joins");
    run.fact(FIRST, Outlived, &[]).check("fails: died");
}

#[test]
fn a_hang_after_a_reset_fails_in_a_call_with_a_request_or_a_lock() {
    reset().awaits_answer().check("fails: hang");
    reset().waits(MAIN, LOCK, &[GET, TEST]).check("fails: hang");
    reset()
        .awaits_answer()
        .fact(FIRST, Retried, &[])
        .check(LOST_MESSAGE);

    let listens = reset().waits(MAIN, MESSAGE, &[GET, TEST]);
    listens.check(LOST_MESSAGE);
    listens.tolerated().check("fails: hang");
}

#[test]
fn a_dead_mock_server_does_not_excuse_an_unanswered_call() {
    for (accepter, spawner) in [(MOCK, MAIN), (SECOND, SECOND), (MAIN, MAIN)] {
        let run = reset()
            .spawns(spawner, MOCK, &[HELPER])
            .fact(accepter, Accepts, &[HELPER])
            .gives_up(MOCK);
        run.awaits_answer().check("fails: hang");
        run.waits(MAIN, MESSAGE, &[TEST]).check("passes");
        run.awaits_answer()
            .with(|run| run.injected_faults[0].point.operation = Operation::Write)
            .check(GAVE_UP);
    }
}

#[test]
fn a_dead_client_is_no_mock_server() {
    let run = reset().spawns(MAIN, SECOND, &[HELPER]).awaits_answer();
    for accepter in [MAIN, MOCK] {
        run.fact(accepter, Accepts, &[HELPER])
            .sends(SECOND, &[PUT, HELPER])
            .gives_up(SECOND)
            .check(GAVE_UP);
    }
    // Here the code under test is the server.
    run.fact(MAIN, Accepts, &[GET, TEST])
        .gives_up(SECOND)
        .check(GAVE_UP);
}
