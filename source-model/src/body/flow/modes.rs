//! Lowers upgrades and downgrades of guards, and unlocking without a drop.

use crate::base::locks::{Acquisition, Mode, Wait};
use crate::base::span::Span;
use crate::body::flow::build::{Builder, Pending, Value};
use crate::body::flow::graph::{Op, Resource, SlotId};
use crate::project::library_models::{AcquireModel, FnModel};

impl Builder<'_> {
    /// Lowers an upgrade or downgrade of a guard, and returns the temporary that owns the new guard.
    /// The old guard is released, unless the change can fail.
    pub(super) fn convert_guard(
        &mut self,
        given: &Value,
        change: AcquireModel,
        span: Span,
    ) -> Option<SlotId> {
        let from = given.owner?;
        let changed = self.changed(from, change, span)?;
        let to = self.new_temporary();
        self.op(if change.is_try {
            Op::Move { from, to }
        } else {
            Op::Consume { slot: from }
        });
        self.hold_changed(changed, change, to);
        Some(to)
    }

    /// Returns the acquisition that the future of an upgrade performs.
    pub(super) fn pending_upgrade(
        &mut self,
        model: FnModel,
        values: &[Value],
        span: Span,
    ) -> Option<Box<Pending>> {
        let changed = self.changed(values.first()?.owner?, model.becomes?, span)?;
        self.consume(&values[0]);
        Some(Box::new(Pending::Acquire {
            acquisition: Acquisition {
                wait: Wait::Task,
                ..changed
            },
            fallible: false,
        }))
    }

    /// Lowers a function that unlocks, or that changes a borrowed guard while its closure runs.
    /// Returns `false` for any other function.
    pub(super) fn run_in_other_mode(
        &mut self,
        model: FnModel,
        values: &[Value],
        span: Span,
    ) -> bool {
        let (guard, closure) = match values {
            [lock] if model.unlocks => {
                self.release_forgotten(lock);
                return true;
            }
            [guard, .., closure] if model.unlocks || model.becomes.is_some() => (guard, closure),
            _ => return false,
        };
        // A guard that the caller holds cannot be taken away, so it would seem to be held.
        let (Some(slot), Some(closure)) = (guard.borrowed, self.runnable(closure)) else {
            return model.unlocks;
        };

        // The closure runs on a side path that ends, so the guard is still there afterwards.
        let after = self.new_block();
        self.edge(after);
        self.continue_in_new();
        let changed = model
            .becomes
            .and_then(|change| Some((self.changed(slot, change, span)?, change)));
        self.op(Op::Empty { slot });
        if let Some((changed, change)) = changed {
            let slot = self.new_temporary();
            self.hold_changed(changed, change, slot);
            self.op(Op::Confirm { slot });
        }
        self.run_here(&closure, span, None, None);
        self.switch_to(after);
        true
    }

    /// Acquires a lock without a guard. Any callee or `Drop` of the workspace may unlock it, so it
    /// is followed only to the next such call, or to the end of the block.
    pub(super) fn lock_raw(&mut self, acquisition: Acquisition) {
        let slot = self.new_slot(None);
        self.state_mut().raw_locks.push(slot);
        self.acquire(
            Acquisition {
                momentary: false,
                ..acquisition
            },
            true,
            Some(slot),
        );
    }

    pub(super) fn give_up_raw_locks(&mut self) {
        for slot in self.state().raw_locks.clone() {
            self.op(Op::Empty { slot });
        }
    }

    fn release_forgotten(&mut self, lock: &Value) {
        for slot in [&self.state().forgotten[..], &self.state().raw_locks].concat() {
            let is_other = matches!(self.only_guard_in(slot), Some(Resource::Guard { acquisition, .. }) if lock.place.class.as_ref().is_some_and(|class| *class != acquisition.lock.class));
            if !is_other {
                self.op(Op::Consume { slot });
            }
        }
    }

    /// Returns the acquisition of the only guard in `slot`, as it is after `change`.
    fn changed(&self, slot: SlotId, change: AcquireModel, span: Span) -> Option<Acquisition> {
        let Resource::Guard { acquisition, .. } = self.only_guard_in(slot)? else {
            return None;
        };
        let mut changed = Acquisition {
            mode: change.mode,
            upgradable: change.upgradable,
            ..Acquisition::clone(&acquisition)
        };
        if change.mode == Mode::Exclusive {
            (changed.span, changed.wait) = (span, Wait::Thread);
        }
        Some(changed)
    }

    /// Puts a changed guard into `slot`. An upgrade waits for the other readers.
    fn hold_changed(&mut self, changed: Acquisition, change: AcquireModel, slot: SlotId) {
        let resource = self.new_resource(Resource::Guard {
            acquisition: changed.into(),
            fallible: change.is_try,
        });
        self.op(match change.mode {
            Mode::Exclusive if !change.is_try => Op::Acquire {
                resource,
                slot: Some(slot),
            },
            _ => Op::Make { resource, slot },
        });
    }
}
