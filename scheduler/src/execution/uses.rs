//! The noting of an execution's [uses](crate::uses) of statics, variables and files. One-time
//! initialisation only counts as a read of its cell, unless it is a `set`, which fails the second time.

use std::ops::Range;

use super::frame::Frame;
use super::locks::LockContext;
use super::{Access, Execution, Values};
use crate::class::Purpose;
use crate::uses::{Effect, ResourceKind};
use crate::waits::internal::{Action, Mode};

impl Frame {
    fn is_of_once(&self) -> bool {
        self.context == LockContext::Once
            || matches!(self.purpose, Purpose::Once | Purpose::SetOnce)
    }
}

impl Execution {
    /// Notes an atomic access, if it is to a static.
    #[cold]
    pub(super) fn note_access(&mut self, me: usize, address: usize, kind: Access, values: Values) {
        let frame = *self.top(me);
        let is_relevant = frame.touches && !frame.is_logging;
        let Some(owner) = self.shared.uses.static_at(address).filter(|_| is_relevant) else {
            return;
        };
        if self.is_initialising(me) {
            if frame.is_of_once() || self.symbols.class(frame.user_call).purpose == Purpose::Once {
                self.shared.uses.last_once = owner;
                let sets = self.threads[me]
                    .frames
                    .iter()
                    .any(|frame| frame.purpose == Purpose::SetOnce);
                self.shared
                    .uses
                    .add_static(owner, if sets { Effect::Writes } else { Effect::Reads });
            }
            return;
        }
        let effect = match (kind, frame.context) {
            (Access::Read, _) => Effect::Reads,
            (_, LockContext::Operation(method)) => match method.action {
                Action::Acquire(Mode::Read)
                | Action::Try(Mode::Read)
                | Action::Release(Mode::Read) => Effect::Reads,
                Action::Release(_) => Effect::Unlocks,
                _ => Effect::Writes,
            },
            _ if values.is_sum => Effect::Counts,
            _ => Effect::Writes,
        };
        self.shared.uses.add_static(owner, effect);
    }

    /// Notes new memory. That of a lazy static's initialiser counts as part of the static.
    #[cold]
    pub(super) fn note_allocation(&mut self, me: usize, memory: Range<usize>) {
        let owner = self.shared.uses.last_once;
        let is_owned = owner != 0 && self.is_initialising(me) && !self.top(me).is_logging;
        if !is_owned {
            self.shared.uses.last_once = 0;
        }
        self.shared.uses.allocate(memory, is_owned.then_some(owner));
    }

    /// Returns `true` if a thread's use of a variable or file belongs in the list.
    pub(crate) fn notes_uses(&self, me: usize) -> bool {
        // The files of `tokio::fs` are used by threads that run no code under test.
        self.shared.uses.is_on && me > 0 && !self.top(me).is_logging && !self.is_initialising(me)
    }

    pub(crate) fn note_use(&mut self, me: usize, kind: ResourceKind, name: &[u8], effect: Effect) {
        if self.notes_uses(me) {
            self.shared.uses.add_named(kind, name, effect);
        }
    }

    fn is_initialising(&self, me: usize) -> bool {
        self.threads[me].frames.iter().any(Frame::is_of_once)
    }
}
