//! Computes the guards held at each point of a function from its IR.
//!
//! Graphs follow Rust's evaluation order: receivers before arguments, arguments and operands from
//! left to right, and the right side of `=` first. For `a += b` the right side comes first only if
//! both are numbers, because an overloaded operator is a call on `a`.
//!
//! Futures and task handles are tracked like guards. If one certainly exists and is dropped unused,
//! `unawaited-future` or `dropped-task-handle` reports it. A handle counts as used if it is
//! awaited, joined, aborted, borrowed, stored or returned. `select!` creates all futures, polls one
//! to completion, drops all of them and runs the handler. Each of its arms is one branch of the
//! graph.

mod acquire;
mod argument_facts;
mod assign;
mod blocks;
pub(crate) mod build;
pub(crate) mod callbacks;
mod callee;
mod calls;
mod captures;
mod chains;
pub(crate) mod closures;
mod collecting;
mod combinators;
mod constructors;
pub(crate) mod control;
mod discards;
mod escaping;
mod exprs;
pub(crate) mod extensions;
mod flags;
pub(crate) mod function;
pub(crate) mod graph;
pub(crate) mod held;
mod implicit;
mod invoke;
pub(crate) mod known;
pub(crate) mod macros;
pub(crate) mod marks;
mod moved_guards;
mod objects;
pub(crate) mod orders;
mod other_paths;
pub(crate) mod owned;
mod ownership;
mod parked;
mod path_values;
pub(crate) mod patterns;
pub(crate) mod polling;
mod presence;
mod projections;
mod returns;
pub(crate) mod solve;
pub(crate) mod tally;
mod targets;
pub(crate) mod trace;
pub(crate) mod tuples;
mod unpolled;
pub(crate) mod value_facts;
mod values;
mod variants;
