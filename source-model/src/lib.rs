//! Analyses Rust source text for concurrency. Computes types, lock classes, the scope of each
//! guard, the guards held at each operation, and the locks that each function acquires.
//!
//! This crate knows nothing about lints or output, and starts no process other than
//! `cargo metadata` and, for another platform, `rustc --print cfg`.

#![allow(
    clippy::clone_on_copy,
    reason = "whether a name is `Copy` is its own affair"
)]

/// `debug_assert!` for this crate, whose `dev` profile has `debug-assertions` off (see the workspace's manifest).
macro_rules! dev_assert {
    ($($argument:tt)*) => {
        if cfg!(dev_profile) {
            assert!($($argument)*);
        }
    };
}

mod analysis;
mod base;
mod body;
mod compat;
#[expect(clippy::disallowed_methods, reason = "this layer edits text")]
mod edit;
#[expect(clippy::disallowed_methods, reason = "this layer loads text")]
mod project;
mod syntax;
mod types;
mod verify;

pub use analysis::callers_order::Keys;
pub use analysis::elements::KeyComparisons;
pub use analysis::file_owner::FileOwner;
pub use analysis::gates::Gate;
pub use analysis::guards::marks::GivenGuard;
pub use analysis::held_at::{HeldAt, HeldAtError, HeldAtGap, HeldByCaller};
pub use analysis::lazy_statics::LazyStatic;
pub use analysis::line_coverage::LineGap;
pub use analysis::objects::Aliasing;
pub use analysis::tasks::UnnoticedProblem;
pub use analysis::threads::{Exclusive, Overlap};
pub use analysis::typed::{Node, NodeId, NodeKind, Trees};
pub use analysis::value_flow::operations::Operation;
pub use analysis::value_flow::origins::Origin;
pub use analysis::workspace::{Function, Reach, Workspace};
pub use base::cfg::{CfgExpr, CfgSet};
pub use base::coverage::{Cause, Coverage, Receiver, ReceiverKind, Unparsed};
pub use base::locks::{
    AccessPath, Acquisition, BodyId, Extent, LockClass, LockFamily, LockRef, Mode, Projection,
    Root, Wait,
};
pub use base::pool::in_pool;
pub use base::span::{FileId, LineCol, Span, TextRange};
pub use base::symbols::SymbolPattern;
pub use base::tokens::{byte_range, normalised_tokens};
pub use body::facts::{
    Assumption, Body, BodyKind, Branch, Call, ChainStep, Construct, Dispatch, Effect, Held, Kept,
    Point, PointKind, Spawn, TaskOutput,
};
pub use compat::deprecated::*;
pub use compat::orders::OrderPaths;
pub use edit::rewrites::{Refusal, Rewrite, RewriteKind};
pub use edit::trial::{TrialModule, TrialPlan, TrialSchedule, Trials};
pub use edit::{Edit, EditError};
pub use project::conditions::Condition;
pub use project::declared_orders::DeclaredOrder;
pub use project::declared_orders::{ListedLock, LockOrder};
pub use project::library_models::{ModelError, Unknown, UserModel, curated_models};
pub use project::sources::{SourceFile, Sources};
pub use project::{Edition, LoadError, LoadOptions, Membership, Project};
pub use syntax::declared_tests::{
    CfgValue, DeclaredModel, DeclaredSearch, DeclaredTest, DeclaredTwin, Unsettled, declared_tests,
};
pub use syntax::ir::{Directive, FileIr, Gap, Name, Outline};
pub use types::primitives::Primitive;
pub use verify::orders::Habit;
pub use verify::orders::released::{Breach, OrderDoubt, OrderStep};
pub use verify::prover::{Answer, Doubt, DoubtStep, Goal, LiveCall, Prover, Question, Subject};

/// Items that only the crates of this tool share. They may change in any release.
#[doc(hidden)]
pub mod internal {
    pub use crate::analysis::call_graph::{CallGraph, CallSite, Follow};
    pub use crate::analysis::cuts::{CallBudget, MAX_CALL_DEPTH, count_cut, cuts_note, may_go_on};
    pub use crate::analysis::declarations::{allows_lint, attribute_args};
    pub use crate::analysis::feasibility::{
        Feasibility, MAX_BRANCHING_CALLS, PathCondition, best_path, feasibility, node_at,
        path_conditions, runs_another_impl,
    };
    pub use crate::analysis::gates::are_one_gate_by_back_reference;
    pub use crate::analysis::library_calls::{LibraryCall, call_does};
    pub use crate::analysis::line_coverage::{type_text, unknown_call_cause};
    pub use crate::analysis::objects::{Sameness, differ_in_type, sameness, written_class};
    pub use crate::analysis::second_pass::SecondPass;
    pub use crate::analysis::signatures::{PublicFunctions, PublicSignature};
    pub use crate::analysis::suspended_conditions::query_without;
    pub use crate::analysis::threads::{
        activity, are_seen_together, have_own_receivers, share_one_run,
    };
    pub use crate::analysis::typed::facts::{NodeFacts, Type, has_field, is_public_field};
    pub use crate::analysis::typed::node_around;
    pub use crate::analysis::value_flow::handles::{
        HandleEffect, calls_own_function, handle_effect,
    };
    pub use crate::analysis::value_flow::library::{is_store, is_unwrap, is_view, polls_arguments};
    pub use crate::analysis::value_flow::origins::{creation, creations};
    pub use crate::analysis::value_flow::uses::{dependent_uses, stores};
    pub use crate::analysis::value_flow::{Object, argument, derivation, inputs, original};
    pub use crate::base::pool::limit_threads;
    pub use crate::base::real_path::RealPath;
    pub use crate::edit::test_code::{
        TestFunction, WrittenItem, test_functions, test_modules, with_items_of, with_tests_of,
        without_other_tests, written_items,
    };
    pub use crate::project::behaviours::Behaviour;
    pub use crate::project::cargo_config::{
        configuration_files, configured_environment, configured_program, configured_runner,
    };
    pub use crate::project::discover;
    pub use crate::project::platform::platform_cfgs;
    pub use crate::project::profiles::{aborts_on_panic, check_profile};
    pub use crate::project::selection::{
        packages_cfgs, profile_cfg, profile_of_cfg, selects_package, targets_cfg, unmatched_target,
        variable_cfg,
    };
    pub use crate::project::sources::enabling::{
        LineState, Switches, TestedModule, compile_errors, line_states, tested_module,
    };
    pub use crate::project::tool_directory::tool_directory;
    pub use crate::syntax::call_at::{WrittenCall, WrittenCalls};
    pub use crate::syntax::ir::INITIALISER;
    pub use crate::verify::orders::{
        Breach, Mark, Marking, Marks, OrderDoubt, OrderEvent, OrderPaths, OrderStep, Sequence,
        functions_naming, marked_order_paths, order_breaches, order_paths, sequence,
    };
    pub use crate::verify::prover::{Blind, Cause, Explanation, explain};
}
