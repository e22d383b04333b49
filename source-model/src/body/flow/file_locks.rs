//! Advisory file locks. The lock is the path that a file was opened with, and its guard is the file.
//!
//! A file is only followed in the variable that was locked. Other code may unlock it through a
//! reference, so its guard is never certain.

use crate::base::locks::{Acquisition, Extent, LockFamily, LockRef, Mode, Wait};
use crate::base::names::Name;
use crate::base::span::TextRange;
use crate::body::flow::build::{Builder, Value};
use crate::body::flow::graph::Op;
use crate::project::library_models::FnModel;
use crate::syntax::ir::Expr;

impl Builder<'_> {
    /// Lowers the locking or unlocking of the file in the variable `written`.
    pub(super) fn lock_file(
        &mut self,
        written: &Expr,
        file: &Value,
        model: FnModel,
        operation: Name,
        range: TextRange,
    ) {
        if model.acquire.is_none() && !model.unlocks {
            return;
        }
        let Some(slot) = file
            .owner
            .or(file.borrowed)
            .or_else(|| self.slot_to_fill(written))
        else {
            return;
        };
        // Locking a file again replaces its lock.
        self.op(Op::Empty { slot });
        let (Some(acquire), Some(class)) = (model.acquire, file.place.class.clone()) else {
            return;
        };
        let acquisition = Acquisition {
            lock: LockRef {
                class,
                path: file.place.path.clone(),
            },
            lock_type: self.index.show(file.ty.peeled()).into(),
            guarded: None,
            family: LockFamily::RwLock,
            mode: acquire.mode,
            wait: if acquire.is_try {
                Wait::Never
            } else {
                Wait::Thread
            },
            blocking_guard: false,
            reentrant: acquire.mode == Mode::Shared,
            extent: Extent::Whole,
            upgradable: false,
            operation,
            assumed: false,
            momentary: false,
            span: self.span(range),
            in_macro: self.index.in_definition(self.file, range),
        };
        self.acquire(acquisition, true, Some(slot));
    }
}
