//! The scheduler of overlays: a shared library that runs an ordinary test binary under many
//! schedules.
//!
//! The binary is compiled with LLVM's `tsan` pass, which turns each atomic access, function entry
//! and function exit into a call of a hook. The library also replaces the C library's threads,
//! futexes, clocks and waits. The test's threads are real, but only one runs at a time.
//!
//! Three processes take part, all forked before `main`:
//!
//! - the [`search`] plans executions and speaks the model protocol;
//! - the fork server stays as it was at the start, and forks once per execution;
//! - the [`execution`] returns into `main`, and runs the test once.
//!
//! Each execution therefore starts with fresh statics. It works on a [`private_copy`] of the user's
//! files, which the search owns. The processes exchange the plan and its
//! result through [`shared`] memory. Without a request of the model protocol, the hooks do what the
//! originals do.
//!
//! `model-runner/src/build/instrument` runs the user's own `cargo test --no-run`, with the command as the
//! compiler's wrapper. The command embeds the scheduler (`build.rs`), and builds it on first use.
//! It has no dependencies, so that this needs no registry: [`sys`] declares the C library, and the
//! command reads the binary's symbols and lines for it.
//!
//! `class` tells by a function's name whether it is the code under test or a trusted library, and
//! `execution/frames` derives the steps from that. `execution/threads` picks the next thread.
//! Threads that have only a library's housekeeping to do run first and without a choice, which
//! keeps tokio's workers out of the search. A schedule is a list of deviations from the default
//! picks.
//!
//! On x86-64, `sys/patch` removes most hooks from the code in memory, and `sys/carrier` switches
//! threads in user space. Neither changes a step.

#![cfg(all(
    any(target_arch = "x86_64", target_arch = "aarch64"),
    target_os = "linux",
    target_env = "gnu"
))]
#![deny(unsafe_code)]

#[forbid(unsafe_code)]
#[allow(unreachable_pub, reason = "the runner exports it")]
#[path = "../../model-runner/src/protocol/accepted_failure.rs"]
mod accepted_failure;
#[forbid(unsafe_code)]
mod busy_calls;
#[forbid(unsafe_code)]
mod cancel;
#[forbid(unsafe_code)]
mod changes;
#[forbid(unsafe_code)]
mod channels;
#[forbid(unsafe_code)]
mod class;
#[forbid(unsafe_code)]
mod error_roles;
#[forbid(unsafe_code)]
mod execution;
#[forbid(unsafe_code)]
#[path = "../../model-runner/src/protocol/explore_request.rs"]
mod explore_request;
#[forbid(unsafe_code)]
#[path = "../../model-runner/src/protocol/explore_result.rs"]
mod explore_result;
#[forbid(unsafe_code)]
#[path = "../../model-runner/src/protocol/failure_text.rs"]
mod failure_text;
#[forbid(unsafe_code)]
mod faults;
#[forbid(unsafe_code)]
#[path = "../../model-runner/src/protocol/hash.rs"]
mod hash;
#[forbid(unsafe_code)]
mod json;
#[forbid(unsafe_code)]
mod known_functions;
#[forbid(unsafe_code)]
mod lock_methods;
#[forbid(unsafe_code)]
#[path = "../../model-runner/src/protocol/panic_report.rs"]
mod panic_report;
#[forbid(unsafe_code)]
mod private_copy;
#[forbid(unsafe_code)]
#[allow(dead_code, reason = "the runner uses other parts")]
#[path = "../../model-runner/src/process/private_folder.rs"]
mod private_folder;
#[forbid(unsafe_code)]
mod prologue;
#[forbid(unsafe_code)]
mod random;
#[forbid(unsafe_code)]
#[allow(
    dead_code,
    unreachable_pub,
    unused_imports,
    reason = "the library uses other parts"
)]
#[path = "../../scenarios/src/script/mod.rs"]
mod script;
#[forbid(unsafe_code)]
mod search;
#[forbid(unsafe_code)]
mod settings;
#[forbid(unsafe_code)]
mod shared;
#[forbid(unsafe_code)]
mod source;
#[forbid(unsafe_code)]
mod subject;
#[forbid(unsafe_code)]
mod symbols;
#[expect(unsafe_code, reason = "this is the platform layer")]
mod sys;
#[forbid(unsafe_code)]
mod trace;
#[forbid(unsafe_code)]
mod trace_roles;
#[forbid(unsafe_code)]
mod uses;
#[forbid(unsafe_code)]
#[allow(
    dead_code,
    unreachable_pub,
    reason = "the other runtimes use other parts"
)]
#[path = "../../waits/src/lib.rs"]
mod waits;
#[forbid(unsafe_code)]
mod work;
