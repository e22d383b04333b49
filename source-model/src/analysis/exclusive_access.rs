//! Finds code that only borrows an object but still has exclusive access to it. This happens before
//! the object is shared with other tasks or threads, and after they have finished.
//!
//! A lock stored inline in an object is exclusively owned wherever the object is not shared,
//! provided that every call path gets the object from one of these:
//!
//! - a parameter taken by value or `&mut`: `fn close(mut self) { self.flush(); }`;
//! - a variable initialised with a new object: `let s = Arc::new(Store::open()); s.replay();`.
//!
//! Call paths are followed upwards through `&self` methods and `&T` parameters. The object counts
//! as shared in a library's `pub` function, a trait method, a spawned function and a function
//! passed by name. Variables bound by a pattern, as with `Arc::get_mut`, also count as shared.
//!
//! An object is shared from the point where it or a clone is moved, stored or captured by a task,
//! until the function has certainly waited for that task: by `join()`, `.await`, a `for` over all
//! handles, a drained `JoinSet` or the end of `thread::scope`. In a loop it is still shared on the
//! next iteration. Branches of one `join!` share it with each other.
//!
//! An exclusively owned lock cannot be contended, so it takes no part in a deadlock between tasks
//! or threads.

mod fresh;
pub(crate) mod joins;
mod parameters;
mod uses;

use std::sync::Arc;

use rustc_hash::FxHashSet as HashSet;

pub(crate) use self::uses::is_wrapper;

use crate::analysis::call_graph::Follow;
use crate::analysis::cuts::CallBudget;
use crate::analysis::workspace::Workspace;
use crate::base::locks::{AccessPath, BodyId, LockClass, LockRef, Projection, Root};
use crate::base::memo::Memo;
use crate::base::span::Span;
use crate::project::conditions::Condition;
use crate::syntax::ir::Name;
use uses::Uses;

/// Memoized results of the exclusive-access analysis for the variables queried so far.
#[derive(Debug, Default)]
pub(crate) struct ExclusiveAccess {
    /// The regions in which an object is shared, keyed by the declaring body and the variable's
    /// name.
    uses: Memo<(BodyId, Name), Option<Arc<Uses>>>,
    /// The arguments that callers pass by reference for a parameter, keyed by body and parameter
    /// position.
    lenders: Memo<(BodyId, u32), Option<Arc<[VariableAt]>>>,
}

/// A variable, or a part of one, at a source location.
#[derive(Clone, Debug)]
struct VariableAt {
    path: AccessPath,
    at: Span,
}

impl Workspace {
    /// Returns `true` if no other task or thread can reach `lock` at `at`. The lock must be part of
    /// an object that is not shared at that location. On every call path, that object must be newly
    /// created, owned or exclusively borrowed.
    #[must_use]
    pub fn has_exclusive_access(&self, lock: &LockRef, at: Span) -> bool {
        let Some(path) = lock
            .path
            .as_ref()
            .filter(|path| self.is_inline_lock(&lock.class, path))
        else {
            return false;
        };
        if !self.is_enabled(Condition::Exclusive) {
            return false;
        }

        // Check the function signatures first. They show that most functions can have unknown
        // callers, so their bodies need not be read.
        let budget = CallBudget::new(self, "callers", at);
        let mut seen: HashSet<(BodyId, Name, Span)> = HashSet::default();
        let mut open = vec![VariableAt {
            path: path.clone(),
            at,
        }];
        while let Some(VariableAt { path, at }) = open.pop() {
            let (Root::Param { body, name, .. } | Root::Local { body, name, .. }) = &path.root
            else {
                return false;
            };
            if !seen.insert((*body, *name, at)) {
                continue;
            }
            if !budget.spend() {
                return false;
            }
            match &path.root {
                Root::Param { body, index, .. } if !self.owns(*body, *index) => {
                    let lenders = self
                        .threads
                        .alone()
                        .lenders
                        .get((*body, *index), || self.lenders(*body, *index));
                    let Some(lenders) = lenders else { return false };
                    open.extend(lenders.iter().cloned());
                }
                _ => {}
            }
        }

        let has_it = |(body, name, at): &(BodyId, Name, Span)| {
            self.uses_of(*body, *name)
                .is_some_and(|uses| uses.has_exclusive_access(at.range))
        };
        seen.iter().all(has_it)
    }

    /// Returns `true` if the lock is stored inline in the root variable of `path`, not behind a
    /// pointer.
    pub(crate) fn is_inline_lock(&self, class: &LockClass, path: &AccessPath) -> bool {
        match (class, path.projections.split_last()) {
            (LockClass::Local { .. } | LockClass::Param { .. } | LockClass::Field { .. }, None) => {
                true
            }
            (LockClass::Element(of), Some((Projection::Element, way)))
                if matches!(**of, LockClass::Field { .. }) && !way.is_empty() =>
            {
                self.is_inline_lock(
                    of,
                    &AccessPath {
                        root: path.root.clone(),
                        projections: way.to_vec(),
                    },
                )
            }
            (LockClass::Field { field, .. }, Some((Projection::Field(last), way))) => {
                field == last && !self.is_pointed_to(class) && self.is_inline_path(way)
            }
            _ => false,
        }
    }

    pub(crate) fn is_inline_path(&self, way: &[Projection]) -> bool {
        way.iter().all(|step| matches!(step, Projection::Field(field) if !self.threads.declared().may_point(*field)))
    }

    /// Returns the argument that each caller passes by reference for a parameter, or `None` if the
    /// function may have unknown callers.
    fn lenders(&self, body: BodyId, index: u32) -> Option<Arc<[VariableAt]>> {
        if body.part != 0
            || !(self.is_borrowed(body, index) || self.is_reference(body, index))
            || !self.calls().are_all_callers_known(body)
        {
            return None;
        }
        let sites = self
            .calls()
            .sites_of_function(body.function, Follow::Possible);
        let lenders = sites.map(|site| {
            let path = self.handed(site.caller, site.point_idx, index)?;
            self.is_inline_path(&path.projections).then(|| VariableAt {
                path: path.clone(),
                at: site.point.span,
            })
        });
        lenders.collect()
    }

    /// Returns the regions in which a variable's object is shared, or `None` if they are unknown.
    fn uses_of(&self, body: BodyId, name: Name) -> Option<Arc<Uses>> {
        self.threads
            .alone()
            .uses
            .get((body, name), || self.read_uses(body, name).map(Arc::new))
    }
}
