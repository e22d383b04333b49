//! Derives concurrency facts from Rust source text: types, lock classes, guard scopes, held sets
//! and summaries.
//!
//! This crate knows nothing about lints or output, and starts no process other than
//! `cargo metadata`.

#![allow(
    clippy::clone_on_copy,
    reason = "whether a name is `Copy` is its own affair"
)]

mod accessors;
mod alone;
mod arms;
mod associated;
mod branches;
mod budget;
mod built;
mod cache;
mod callers_order;
mod cfg;
mod chosen;
mod code;
mod comparisons;
mod conditions;
mod coverage;
mod drops;
mod edit;
mod effects;
mod elements;
mod encoding;
mod facts;
mod file_owner;
mod flow;
mod gates;
mod getters;
mod index;
mod infer;
mod ir;
mod levels;
mod locks;
mod looked_up;
mod lower;
mod macros;
mod memo;
mod methods;
mod models;
mod names;
mod needs;
mod objects;
mod places;
mod project;
mod prover;
mod resolve;
mod sources;
mod span;
mod substitution;
mod summaries;
mod symbols;
mod tasks;
mod threads;
mod tokens;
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
pub use edit::{Edit, EditError};
pub use facts::{
    Assumption, Body, BodyKind, Branch, Call, ChainStep, Construct, Dispatch, Effect, Held, Kept,
    Point, PointKind, Spawn, TaskOutput,
};
pub use file_owner::FileOwner;
pub use gates::Gate;
pub use ir::{Directive, FileIr, Gap, Name, Outline};
pub use locks::{
    AccessPath, Acquisition, BodyId, Extent, LockClass, LockFamily, LockRef, Mode, Projection,
    Root, Wait,
};
pub use models::{ModelError, Unknown, UserModel};
pub use objects::Meeting;
pub use project::{Edition, LoadError, LoadOptions};
pub use prover::{Answer, Doubt, DoubtStep, Goal, LiveCall, Prover, Question, Subject};
pub use sources::{SourceFile, Sources, in_pool};
pub use span::{FileId, LineCol, Span, TextRange};
pub use symbols::SymbolPattern;
pub use tasks::Unheard;
pub use threads::{Beside, Exclusive};
pub use tokens::{byte_range, normalised_tokens};
pub use workspace::{Function, Reach, Workspace};
