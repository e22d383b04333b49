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
//!
//! # Guard scopes
//!
//! A guard scope is the code in which a lock guard is live. Tests in
//! `source-model/tests/mir_oracle` compare the computed scopes with rustc's MIR in editions 2021
//! and 2024.
//!
//! # Moves and drops
//!
//! The analysis follows a guard through variables, fields, tuples, collections, wrappers, closures
//! and return values. `drop(guard)` releases it. A workspace function that takes the guard by value
//! holds it until that function drops it, or first uses the `Option` around it. So does a closure.
//! The result of a function that a library model lacks *may* keep it, and any other function is
//! assumed to release it at once. After `mem::forget`, `ManuallyDrop::new` or a `leak`, the lock
//! stays held.
//!
//! A guard dropped in only one branch *may* be held afterwards, so a finding that depends on it is
//! marked `assumed`. Boolean flags are tracked: after `if c { drop(guard); done = true; }`, the
//! guard is not held inside `if done`.
//!
//! Calling an `async fn` acquires nothing. Its acquisitions happen where the future is polled: at
//! `.await`, `join!`, `select!` or `block_on`.
//!
//! A function without a library model is `assumed` to run a closure argument before it returns, if
//! the closure borrows local data. This does not apply if the function's name suggests that it
//! keeps the closure (`spawn`, `on_..`, `register`), or if it looks like an adapter whose result is
//! kept. A closure that owns its captures may run at any later time.
//!
//! # Where temporaries are dropped
//!
//! Each target's edition decides the rules. Variables are dropped in reverse order at the end of
//! their block, or at an earlier `break`, `continue`, `return` or `?`. A temporary guard is
//! normally dropped at the end of its statement, including in `let x = m.lock().len();` and
//! `let _ = m.lock();`. These positions differ:
//!
//! | position of the temporary | dropped |
//! | --- | --- |
//! | `let x = &m.lock();`, `let ref x = m.lock();` | at the end of the block; also if the borrow is in a tuple, array, range, struct literal, constructor (`Some(&*m.lock())`), or block or branch tail |
//! | `let x = format_args!("{}", m.lock());`, `let x = pin!(m.lock());` | at the end of the block, even after `drop(x)` |
//! | operand of `&&` or `\|\|`, match arm, closure body | at the end of that expression |
//! | condition of `if`, `while` or a match guard | before the body |
//! | condition of `assert!` or `ensure!` | before the message is built |
//! | scrutinee of `match` or `matches!` | at the end of the statement, **after all arms** |
//! | scrutinee of `while let` | after each iteration's body |
//! | head of `for` | after the loop |
//! | initialiser of `let .. else` | if the pattern fails, before `else`; if it matches, as in `let` |
//!
//! Edition 2024 changed two rules:
//!
//! | position | 2021 and earlier | 2024 |
//! | --- | --- | --- |
//! | scrutinee of `if let`, also in a chain | at the end of the statement, **after `else`** | after the matching branch, or before `else` |
//! | tail of a block or function | **after the block's variables**, with the enclosing statement or body | before the block's variables |

mod acquire;
mod argument_facts;
mod arguments;
mod assign;
mod awaiting;
mod blocks;
mod borrowed_guards;
pub(crate) mod build;
mod callee;
mod calls;
mod captures;
mod chains;
pub(crate) mod closures;
mod collecting;
mod combinators;
pub(crate) mod conditional;
mod constants;
mod constructors;
pub(crate) mod control;
mod copied_locks;
mod discards;
mod escaping;
mod exprs;
pub(crate) mod extensions;
mod file_locks;
pub(crate) mod flags;
mod formulas;
pub(crate) mod function;
pub(crate) mod graph;
mod implicit;
pub(crate) mod inference;
mod invoke;
pub(crate) mod macros;
mod modes;
mod moved_guards;
mod objects;
mod ownership;
mod parked;
mod path_values;
pub(crate) mod patterns;
pub(crate) mod polling;
mod presence;
mod projections;
mod returns;
mod single_polls;
pub(crate) mod tally;
mod targets;
pub(crate) mod tuples;
mod undeclared;
mod unpolled;
pub(crate) mod value_facts;
mod values;
mod variants;
