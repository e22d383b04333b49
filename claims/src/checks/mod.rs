//! The static checks. `check` runs one in a `context`, and gives an `outcome` with its `doubts`. Each
//! other file is one kind of check.

pub(crate) mod acquired_before;
pub(crate) mod call_absent_under_lock;
pub(crate) mod call_present;
pub(crate) mod check;
pub(crate) mod context;
pub(crate) mod doubts;
pub(crate) mod events;
pub(crate) mod graph_acyclic;
pub(crate) mod lint_absent;
pub(crate) mod lock_not_acquired_while;
pub(crate) mod lock_not_reachable;
pub(crate) mod order;
pub(crate) mod outcome;
