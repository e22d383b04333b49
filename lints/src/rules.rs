//! The list of lints. Each line expands to the lint's module and to an entry with its declaration
//! and check.

use crate::{Finding, Lint, LintContext};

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
    callback_under_lock,
    check_then_act,
    dashmap_guard_reentry,
    dashmap_mutation_in_iteration,
    dropped_task_handle,
    guard_across_await,
    let_underscore_guard,
    lock_order_inversion,
    recursive_read,
    reentrant_lock,
    refcell_borrow_across_await,
    stale_map_slot,
    suppression_without_reason,
    temporary_guard_extended,
    unawaited_future,
    unused_suppression,
}
