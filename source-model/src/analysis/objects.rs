//! Object identity: where locks are created, and which fields receive clones of them.
//!
//! A *construction* is an operation that creates an object or stores one in a field. Constructions
//! are recorded per body, and combined across the workspace in every run.
//!
//! Lowering records four kinds of construction (`flow/objects.rs`):
//!
//! - the values that a struct expression puts into its fields: `Clerk { shelf: stock.clone() }`;
//! - the arguments of a workspace function that creates an object or receives an `Arc`, `Weak`,
//!   `Rc` or lock handle: `Clerk::new(stock.clone())`;
//! - a field that is assigned, swapped or taken;
//! - the object that a function returns.
//!
//! `clone`, `downgrade`, `upgrade` and `Arc::new` preserve an object's identity. The closure of
//! `Arc::new_cyclic` receives the object being built, and both ends of a `watch` channel are one
//! object.
//!
//! If a field always receives locks of one other lock class, outside tests, the field gets that
//! class. The same holds for a parameter and its callers. Otherwise the classes stay separate, and
//! `Workspace::may_be_one_lock` reports that they may share a lock.
//!
//! Equal classes do not imply one object. Two access paths are one object if they are equal, or if
//! every construction of the type stores the same object in both. Two fields that received clones
//! of one value give a `derived` finding; a path that leads back to its start gives an `assumed`
//! one. A field that is assigned anywhere is never taken to alias another. After an assignment,
//! `mem::swap` or `Option::take`, an earlier clone of the field keeps the old object.
//!
//! The records are cached with their file and never depend on another function's body, so an edit
//! lowers only one file again. `--without objects` switches this analysis off.

mod aliases;
mod holdings;
mod instances;
mod names;
mod sources;
mod type_arguments;

use crate::analysis::cuts::TruncatedSearches;
use crate::analysis::objects::aliases::PathAliases;
use crate::analysis::objects::holdings::Holdings;
use crate::analysis::objects::names::Names;
use crate::analysis::objects::sources::Constructions;
use crate::analysis::workspace::Workspace;
use crate::base::locks::{LockClass, LockRef};
use crate::base::memo::Memo;
use crate::base::names::Name;
use crate::base::span::Span;
use crate::base::symbols::SymbolPattern;
use crate::body::built::BuiltBody;
use crate::body::flow::graph::{Op, RawBody, RawCall, Resource, Runnable};
use crate::types::index::Index;

pub use instances::{Sameness, sameness};
pub use type_arguments::differ_in_type;

use rustc_hash::FxHashSet;
use std::sync::Arc;

/// The workspace-wide information on which fields and variables refer to the same object.
#[derive(Debug, Default)]
pub(crate) struct Objects {
    names: Names,
    ways: PathAliases,
    holdings: Holdings,
    generic_types: FxHashSet<Name>,
    /// The field that each acquisition names, if its lock has another class.
    written: Memo<Span, Option<LockClass>>,
}

/// The certainty with which two access paths lead to the same object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Aliasing {
    /// Every construction stores the same object in both fields.
    Certain,
    /// One path is assumed to lead back to the object it started from. The string describes the
    /// assumption.
    Assumed(String),
}

impl Objects {
    pub(crate) fn of(index: &Index, bodies: &[BuiltBody], cuts: &TruncatedSearches) -> Objects {
        let made = Constructions::of(bodies);
        let objects = Objects {
            names: Names::of(&made, index),
            ways: PathAliases::of(&made),
            holdings: Holdings::of(&made),
            generic_types: type_arguments::generic_types(index),
            written: Memo::default(),
        };
        for function in made.cut_at.take() {
            cuts.count("shared objects", index.fns[function as usize].span);
        }
        objects
    }

    /// Rewrites the lock classes in `body`, so that all fields that hold clones of one lock use the
    /// same class.
    pub(crate) fn named(&self, mut body: RawBody) -> RawBody {
        if self.names.is_empty() {
            return body;
        }
        for resource in &mut body.resources {
            if let Resource::Guard { acquisition, .. } = resource
                && let Some(class) = self.names.of_lock(&acquisition.lock.class)
            {
                let written = std::mem::replace(&mut Arc::make_mut(acquisition).lock.class, class);
                // The acquisitions of a macro share one span.
                if matches!(written, LockClass::Field { .. }) && acquisition.in_macro.is_none() {
                    self.written.get(acquisition.span, || Some(written));
                }
            }
        }
        for (op, _) in body.blocks.iter_mut().flat_map(|block| &mut block.ops) {
            if let Op::Call { call, .. } | Op::Inherit { call, .. } = op {
                self.name_call(call);
            }
        }
        body
    }

    fn name_call(&self, call: &mut RawCall) {
        for place in &mut call.args {
            let class = place
                .class
                .as_ref()
                .and_then(|class| self.names.of_lock(class));
            place.class = class.or(place.class.take());
        }
        for (_, runnable) in &mut call.passed {
            if let Runnable::Future(call) = runnable {
                self.name_call(call);
            }
        }
    }
}

/// Returns the field through which an acquisition reaches its lock, if that field only has a clone.
#[must_use]
pub fn written_class(workspace: &Workspace, acquisition: Span) -> Option<LockClass> {
    workspace.objects.written.get(acquisition, || None)
}

impl Workspace {
    /// Returns `true` if two locks, referred to by independently running code, may be the same
    /// object.
    #[must_use]
    pub fn may_be_one_lock(&self, first: &LockRef, second: &LockRef) -> bool {
        // A lock that the caller supplies is a different lock for each caller.
        let is_open =
            |lock: &LockRef| matches!(lock.class, LockClass::Param { .. }) && lock.path.is_none();
        if is_open(first) || is_open(second) {
            return false;
        }
        first.class == second.class || self.objects.names.may_be_one(&first.class, &second.class)
    }

    /// Determines whether two locks of the same class, reached by different access paths, are the
    /// same object.
    #[must_use]
    pub fn meeting(&self, first: &LockRef, second: &LockRef) -> Option<Aliasing> {
        let (Some(path), Some(other)) = (&first.path, &second.path) else {
            return None;
        };
        if first.class != second.class {
            None
        } else {
            self.objects.ways.meeting(path, other, &first.class)
        }
    }

    /// Returns `true` if `pattern` matches the lock class, or a field that receives a clone of the
    /// lock.
    #[must_use]
    pub fn has_name(&self, class: &LockClass, pattern: &SymbolPattern) -> bool {
        pattern.matches(&class.to_string())
            || self
                .objects
                .names
                .others(class)
                .any(|other| pattern.matches(&other.to_string()))
    }
}
