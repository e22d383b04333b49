//! The list of lints. Each line expands to the lint's module and to an entry with its declaration
//! and check.

use crate::findings::finding::Finding;
use crate::{Lint, LintContext};

/// The function that finds the instances of one lint.
pub(crate) type Check = fn(&LintContext<'_>, &mut Vec<Finding>);

macro_rules! rules {
    ($($name:ident,)*) => {
        $(pub(crate) mod $name;)*

        /// Every lint with its check, sorted by id.
        pub(crate) const RULES: &[(&Lint, Check)] = &[$((&$name::LINT, $name::check)),*];

        /// The kind of code that each lint examines, in the order of `RULES`.
        pub(crate) const SUBJECTS: &[crate::Subject] = &[$($name::SUBJECT),*];
    };
}

rules! {
    blocking_in_async,
    callback_under_lock,
    cancel_unsafe_in_select,
    check_then_act,
    dashmap_guard_reentry,
    dashmap_mutation_in_iteration,
    declared_order,
    dropped_task_handle,
    endless_join,
    futurelock,
    guard_across_await,
    guard_held_over_blocking_wait,
    guard_held_over_io,
    handler_after_shutdown,
    let_underscore_guard,
    lock_order_inversion,
    lock_order_violation,
    lost_stop_signal,
    lost_wakeup,
    pool_starvation,
    recursive_read,
    reentrant_init,
    reentrant_lock,
    refcell_borrow_across_await,
    restart_before_join,
    stale_map_slot,
    suppression_without_reason,
    swallowed_io_error,
    task_outlives_owner,
    temporary_guard_extended,
    unawaited_future,
    unawaited_task_handle,
    undeclared_lock_order,
    unflushed_writer,
    unstoppable_retry,
    unused_suppression,
    wait_cycle,
}
