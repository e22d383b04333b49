//! Tests the table of steps in a failure report, built from the events that `interlock-sync`
//! records under shuttle.

#[test]
fn the_table_of_a_deadlock_says_who_holds_what() {
    crate::opposite::check(interlock_models::Search::Bounded { preemptions: 2 });
}
