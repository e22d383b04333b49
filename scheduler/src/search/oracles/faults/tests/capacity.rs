//! The rules of "Full queues".

use super::*;

const ROOM: Awaited = Awaited::Signal(Use::Transfer(End::Sender), CHANNEL);
const RECEIVE: Use = Use::Transfer(End::Receiver);
const DOUBTFUL: &str = "note: a send waits for ever";

/// Returns the beginning of `squares` of the docs, which makes a channel and a worker.
fn squares() -> Observation {
    execution(Ending::Passed)
        .entry(MAIN, EntryKind::Make, &[START, TEST])
        .spawns(MAIN, FIRST, &[START, TEST])
}

/// Returns its hang: the worker waits for room, and the caller joins it.
fn full(capacity: u64) -> Observation {
    squares()
        .inject(MAIN, Operation::Channel, &[START, TEST])
        .with(|run| run.injected_faults[0].point.detail = capacity)
        .sends(FIRST, &[WORK])
        .waits(FIRST, ROOM, &[WORK])
        .waits(MAIN, Awaited::Join(FIRST), &[GET, TEST])
        .ending(Ending::Deadlock)
}

/// Returns its baseline, with a send at each of these lines, and then a receive.
fn baseline(sends: &[usize], receive: &[usize]) -> [(ControlRun, Observation); 1] {
    let run = sends
        .iter()
        .fold(squares(), |run, line| run.sends(FIRST, &[*line]));
    [(
        ControlRun::FaultlessTraced,
        run.uses(MAIN, RECEIVE, receive),
    )]
}

fn three_jobs() -> [(ControlRun, Observation); 1] {
    baseline(&[WORK; 3], &[GET, TEST])
}

#[test]
fn a_sender_fails_if_its_receiver_waits_for_it() {
    assert_eq!(full(50).verdict(&[]), "needs FaultlessTraced");
    full(50).check_beside(&three_jobs(), "fails: hang");
    full(50)
        .entry(MAIN, EntryKind::Step, &[GET, TEST])
        .check_beside(&three_jobs(), "passes");
}

#[test]
fn a_sender_fails_if_its_receiver_has_ended() {
    let baseline = squares()
        .spawns(MAIN, SECOND, &[PUT])
        .sends(FIRST, &[WORK])
        .sends(FIRST, &[WORK])
        .uses(SECOND, RECEIVE, &[GET]);
    let baseline = [(ControlRun::FaultlessTraced, baseline)];
    let run = full(50).spawns(MAIN, SECOND, &[PUT]);
    run.ends(SECOND).check_beside(&baseline, "fails: hang");
    run.check_beside(&baseline, DOUBTFUL);
}

#[test]
fn a_capacity_that_the_test_half_fills_is_a_note() {
    full(6).check_beside(&three_jobs(), DOUBTFUL);
    full(7).check_beside(&three_jobs(), "fails: hang");
}

#[test]
fn a_capacity_that_equals_the_number_of_messages_is_a_note() {
    let in_turns = (0..5).fold(squares(), |run, _| {
        run.sends(FIRST, &[WORK]).uses(MAIN, RECEIVE, &[GET, TEST])
    });
    let baseline = [(ControlRun::FaultlessTraced, in_turns)];
    full(5).check_beside(&baseline, DOUBTFUL);
    full(6).check_beside(&baseline, "fails: hang");
}

#[test]
fn a_fixed_series_of_sends_is_a_note() {
    full(50).check_beside(&baseline(&[PUT, WORK], &[GET, TEST]), DOUBTFUL);
    full(50).check_beside(&baseline(&[WORK, WORK], &[GET, TEST]), "fails: hang");
}

#[test]
fn a_wait_with_an_unknown_peer_is_a_note() {
    let signal = |usage| Awaited::Signal(usage, Object::at(8));
    for awaited in [
        Awaited::Timer,
        Awaited::Descriptor,
        Awaited::Unknown,
        signal(Use::AwaitNotify),
        signal(Use::AwaitCondvar),
    ] {
        full(50)
            .waits(MAIN, awaited, &[GET, TEST])
            .check_beside(&three_jobs(), DOUBTFUL);
    }
}

#[test]
fn a_test_may_send_too_much_or_read_too_late() {
    full(50)
        .waits(FIRST, ROOM, &[HELPER])
        .check_beside(&three_jobs(), "passes");
    for receive in [&[TEST][..], &[GET, HELPER]] {
        full(50).check_beside(&baseline(&[WORK; 3], receive), "passes");
    }
}

#[test]
fn a_test_may_hold_up_the_receiver() {
    for (line, expected) in [(HELPER, "passes"), (PUT, "fails: hang")] {
        full(50)
            .entry(SECOND, EntryKind::Acquire(8, Mode::Write), &[line])
            .waits(SECOND, Awaited::Join(FIRST), &[line])
            .waits(MAIN, LOCK, &[GET, TEST])
            .check_beside(&three_jobs(), expected);
    }
}

#[test]
fn a_wait_for_a_dropped_message_passes() {
    full(50)
        .sends(FIRST, &[WORK])
        .ends(FIRST)
        .waits(MAIN, MESSAGE, &[GET, TEST])
        .check_beside(&three_jobs(), "passes");
}

#[test]
fn a_panic_is_a_note_even_if_the_test_tolerates_faults() {
    let shrunk = |maker| squares().inject(MAIN, Operation::Channel, &[maker, TEST]);
    shrunk(START)
        .ending(FAILED)
        .tolerated()
        .check("note: the test fails");
    shrunk(START)
        .panics(FIRST, UNWRAP, &[WORK])
        .check("note: a background thread panics");
    // A dependency's own channel does not count at all.
    shrunk(CATCH).ending(FAILED).check("passes");
}

#[test]
fn only_several_nested_requests_exhaust_the_blocking_pool() {
    let runs = |run: Observation| run.entry(FIRST, EntryKind::RunBlocking, &[]);
    let request = |run| runs(run).entry(FIRST, EntryKind::SpawnBlocking, &[WORK]);
    let requests = |n| {
        [(
            ControlRun::FaultlessTraced,
            (0..n).fold(execution(Ending::Passed), |run, _| request(run)),
        )]
    };
    let shrunk = execution(Ending::Deadlock).inject(MAIN, Operation::BlockingPool, &[TEST]);

    let nested = request(shrunk.clone()).waits(FIRST, Awaited::Unknown, &[WORK]);
    nested.check_beside(&requests(2), "fails: hang");
    nested.check_beside(&requests(1), "passes");
    runs(shrunk)
        .waits(FIRST, Awaited::Unknown, &[WORK])
        .check_beside(&requests(2), "passes");
}

#[test]
fn a_hang_with_one_processor_fails_unless_test_code_occupies_a_worker() {
    let run = execution(Ending::Deadlock)
        .inject(MAIN, Operation::Processors, &[START, TEST])
        .waits(MAIN, MESSAGE, &[GET, TEST]);
    run.waits(FIRST, Awaited::Unknown, &[WORK])
        .check("fails: hang");
    run.waits(FIRST, Awaited::Unknown, &[HELPER, WORK])
        .check("passes");
}
