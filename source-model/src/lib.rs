//! Analyses Rust source text for concurrency. Computes types, lock classes, the scope of each
//! guard, the guards held at each operation, and the locks that each function acquires.
//!
//! This crate knows nothing about lints or output, and starts no process other than
//! `cargo metadata` and, for another platform, `rustc --print cfg`.

#![allow(
    clippy::clone_on_copy,
    reason = "whether a name is `Copy` is its own affair"
)]

mod accessors;
mod arms;
mod associated;
mod assumptions;
mod awaited;
mod branches;
mod budget;
mod built;
mod cache;
mod callers;
mod callers_order;
mod cfg;
mod code;
mod comparisons;
mod conditions;
mod coverage;
mod cuts;
mod declared_tests;
mod deprecated;
mod drops;
mod edit;
mod effects;
mod elements;
mod encoding;
mod exclusive_access;
mod facts;
mod file_owner;
mod flow;
mod gates;
mod getters;
mod held_at;
mod index;
mod infer;
mod ir;
mod lazy_statics;
mod levels;
mod library_models;
mod line_coverage;
mod lock_orders;
mod locks;
mod lookups;
mod lower;
mod macros;
mod memo;
mod methods;
mod names;
mod objects;
mod orders;
mod places;
mod preconditions;
mod project;
mod prover;
mod resolve;
mod rewrites;
mod sources;
mod span;
mod substitution;
mod summaries;
mod symbols;
mod tasks;
mod test_code;
mod threads;
mod tokens;
mod trial;
mod type_args;
mod typed;
mod types;
mod unify;
mod usage;
mod values;
mod walk;
mod workspace;

pub use callers_order::Keys;
pub use cfg::{CfgExpr, CfgSet};
pub use conditions::Condition;
pub use coverage::{Cause, Coverage, Receiver, ReceiverKind, Unparsed};
pub use declared_tests::{
    CfgValue, DeclaredModel, DeclaredSearch, DeclaredTest, DeclaredTwin, Unsettled, declared_tests,
};
pub use deprecated::*;
pub use edit::{Edit, EditError};
pub use elements::KeyComparisons;
pub use facts::{
    Assumption, Body, BodyKind, Branch, Call, ChainStep, Construct, Dispatch, Effect, Held, Kept,
    Point, PointKind, Spawn, TaskOutput,
};
pub use file_owner::FileOwner;
pub use flow::marks::GivenGuard;
pub use gates::Gate;
pub use held_at::{HeldAt, HeldAtError, HeldAtGap, HeldByCaller};
pub use ir::{Directive, FileIr, Gap, Name, Outline};
pub use lazy_statics::LazyStatic;
pub use library_models::{ModelError, Unknown, UserModel, curated_models};
pub use line_coverage::LineGap;
pub use lock_orders::{ListedLock, LockOrder};
pub use locks::{
    AccessPath, Acquisition, BodyId, Extent, LockClass, LockFamily, LockRef, Mode, Projection,
    Root, Wait,
};
pub use objects::Aliasing;
pub use orders::{Breach, DeclaredOrder, Habit, OrderDoubt, OrderPaths, OrderStep};
pub use project::{Edition, LoadError, LoadOptions, Membership, Project};
pub use prover::{Answer, Doubt, DoubtStep, Goal, LiveCall, Prover, Question, Subject};
pub use rewrites::{Refusal, Rewrite, RewriteKind};
pub use sources::{SourceFile, Sources, in_pool};
pub use span::{FileId, LineCol, Span, TextRange};
pub use symbols::SymbolPattern;
pub use tasks::UnnoticedProblem;
pub use threads::{Exclusive, Overlap};
pub use tokens::{byte_range, normalised_tokens};
pub use trial::{TrialModule, TrialPlan, TrialSchedule, Trials};
pub use typed::{Node, NodeId, NodeKind, Operation, Origin, Primitive, Trees};
pub use workspace::{Function, Reach, Workspace};

/// Items that only the crates of this tool share. They may change in any release.
#[doc(hidden)]
pub mod internal {
    pub use crate::conditions::query_without;
    pub use crate::cuts::{count_cut, cuts_note, may_go_on};
    pub use crate::project::cargo_config::{configured_environment, configured_program};
    pub use crate::project::discover;
    pub use crate::project::platform::platform_cfgs;
    pub use crate::project::selection::{
        RELEASE_CFG, selects_package, targets_cfg, unmatched_target,
    };
    pub use crate::prover::{Blind, Cause, Explanation, explain};
    pub use crate::sources::enabling::{
        LineState, Switches, TestedModule, compile_errors, line_states, tested_module,
    };
    pub use crate::sources::limit_threads;
    pub use crate::test_code::{
        TestFunction, test_functions, test_modules, with_tests_of, without_other_tests,
    };
    pub use crate::threads::activity;
}
