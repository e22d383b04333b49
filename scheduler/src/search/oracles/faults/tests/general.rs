//! The rules that all kinds share: "What fails" and "Tests that expect errors".

use super::*;
use crate::sys::Signal;

const DOUBTFUL: &str = "note: the test never ends, perhaps only because a part of it gave up";
const BACKGROUND_PANIC: &str = "note: a background thread panics";

fn failed_write(ending: Ending) -> Observation {
    execution(ending).fails(MAIN, Operation::Write, &[PUT, TEST])
}

/// Returns a hang in which a thread of the test has unwrapped the error of `PUT`.
fn part_gave_up() -> Observation {
    execution(Ending::Deadlock)
        .spawns(MAIN, FIRST, &[TEST])
        .fails(FIRST, Operation::Write, &[PUT, TEST])
        .unwraps(FIRST, &[TEST])
        .ends(FIRST)
}

fn worker_fails(operation: Operation) -> Observation {
    execution(Ending::Passed)
        .spawns(MAIN, FIRST, &[START, TEST])
        .fails(FIRST, operation, &[WORK])
}

fn worker_died() -> Observation {
    worker_fails(Operation::Write).unwraps(FIRST, &[WORK])
}

#[test]
fn a_test_may_fail_at_the_error_unless_it_tolerates_faults() {
    let run = failed_write(FAILED).unwraps(MAIN, &[TEST]);
    run.check("passes");
    run.tolerated().check("fails: assertion");
}

#[test]
fn another_assertion_is_a_note_unless_the_test_had_the_error() {
    let run = failed_write(FAILED).panics(MAIN, ASSERT, &[TEST]);
    run.check("note: the test fails");
    run.fact(MAIN, FactKind::ErrorDropped, &[TEST])
        .check("passes");
}

#[test]
fn an_abort_is_a_note_and_another_signal_fails() {
    let abort = failed_write(Ending::Killed(Signal::ABORT));
    abort.check("note: the test fails");
    abort.tolerated().check("fails: crash");
    failed_write(Ending::Killed(Signal::SEGMENTATION_FAULT)).check("fails: crash");
}

#[test]
fn a_hang_fails_if_no_part_was_handed_the_error() {
    let run = failed_write(Ending::Deadlock).waits(MAIN, MESSAGE, &[TEST]);
    run.check("fails: hang");
    run.fact(MAIN, FactKind::ErrorDropped, &[TEST])
        .check("passes");
}

#[test]
fn test_code_may_wait_for_a_part_that_gave_up() {
    let run = part_gave_up().waits(MAIN, MESSAGE, &[TEST]);
    run.check("passes");
    run.tolerated().check("fails: hang");
    run.with(|run| run.has_cycle = true).check("fails: hang");
}

#[test]
fn a_lock_is_owed_to_the_rest_but_a_permit_is_not() {
    let waits = |awaited| part_gave_up().waits(MAIN, awaited, &[GET, TEST]);
    waits(LOCK).check("fails: hang");
    waits(Awaited::Lock(8, Mode::Permit)).check(DOUBTFUL);
}

#[test]
fn a_wait_in_the_failed_function_fails_and_one_elsewhere_is_a_note() {
    let waits_in = |function| part_gave_up().waits(MAIN, MESSAGE, &[function, TEST]);
    waits_in(PUT).check("fails: hang");
    waits_in(GET).check(DOUBTFUL);
}

#[test]
fn the_threads_of_one_loop_do_not_need_each_other() {
    let spawned_at = |line| {
        part_gave_up()
            .spawns(MAIN, SECOND, &[line])
            .waits(SECOND, MESSAGE, &[GET, TEST])
            .waits(MAIN, Awaited::Join(SECOND), &[TEST])
    };
    spawned_at(TEST).check("fails: hang");
    spawned_at(HELPER).check(DOUBTFUL);
}

#[test]
fn a_stuck_part_fails_if_the_test_collects_its_result() {
    let run = execution(Ending::Deadlock)
        .spawns(MAIN, FIRST, &[TEST])
        .spawns(MAIN, SECOND, &[TEST])
        .fails(FIRST, Operation::Write, &[PUT, TEST])
        .fact(FIRST, FactKind::ErrorDropped, &[TEST])
        .sends(FIRST, &[TEST])
        .ends(FIRST)
        .waits(SECOND, Awaited::Unknown, &[PUT, TEST]);
    run.waits(MAIN, MESSAGE, &[TEST]).check("fails: hang");
    run.waits(MAIN, Awaited::Timer, &[TEST]).check(DOUBTFUL);
}

#[test]
fn a_hang_while_the_test_unwinds_fails_unless_a_worker_is_left() {
    let run = failed_write(Ending::Deadlock).unwraps(MAIN, &[TEST]).waits(
        MAIN,
        Awaited::Unknown,
        &[DROP, TEST],
    );
    run.check("fails: hang");
    run.waits(FIRST, MESSAGE, &[WORK]).check(DOUBTFUL);
}

#[test]
fn a_background_panic_fails_a_passing_test() {
    worker_died().check("fails: died");
    worker_died().ending(FAILED).check("note: the test fails");
    worker_died().tolerated().check(BACKGROUND_PANIC);
}

#[test]
fn a_panic_that_is_caught_or_needs_no_fault_is_no_death() {
    worker_fails(Operation::Write)
        .panics(FIRST, CATCH, &[WORK])
        .check("passes");
    for (line, expected) in [(WORK, "passes"), (GET, "fails: died")] {
        let baseline = execution(Ending::Passed).panics(FIRST, ASSERT, &[line]);
        worker_died().check_beside(&[(ControlRun::Faultless, baseline)], expected);
    }
}

#[test]
fn a_join_outside_a_destructor_makes_a_death_a_note() {
    let joined_in = |function| {
        worker_died()
            .fact(MAIN, FactKind::JoinedThread, &[function, TEST])
            .with(|run| run.facts.last_mut().unwrap().value = thread_of(FIRST) as u64)
    };
    joined_in(GET).check(BACKGROUND_PANIC);
    joined_in(DROP).check("fails: died");
}

#[test]
fn a_spawn_at_the_same_line_makes_a_death_a_note() {
    let spawns_at = |line| worker_died().spawns(MAIN, SECOND, &[line]);
    spawns_at(START).check(BACKGROUND_PANIC);
    spawns_at(GET).check("fails: died");
}

#[test]
fn a_death_of_a_reset_is_a_note() {
    let dies_of = |operation| worker_fails(operation).unwraps(FIRST, &[WORK]);
    dies_of(Operation::Reset).check(BACKGROUND_PANIC);
    dies_of(Operation::Accept).check("fails: died");
}

#[test]
fn a_hang_asks_for_a_baseline_and_a_trace_but_a_handed_error_for_nothing() {
    let hang = failed_write(Ending::Deadlock);
    let baseline = (ControlRun::Faultless, execution(Ending::Passed));
    assert_eq!(hang.verdict(&[]), "needs Faultless");
    assert_eq!(hang.verdict(&[baseline]), "needs Traced");
    assert_eq!(
        failed_write(FAILED).unwraps(MAIN, &[TEST]).verdict(&[]),
        "passes"
    );
}

#[test]
fn an_incomplete_or_unrepeatable_execution_has_no_verdict() {
    let hang = failed_write(Ending::Deadlock);
    hang.check("fails: hang");
    hang.with(|run| run.is_at_limit = true).check("unknown");
    hang.with(|run| run.lacks_facts = true).check("unknown");
    hang.check_beside(&[(ControlRun::Traced, hang.ending(FAILED))], "unknown");
}
