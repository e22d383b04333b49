//! The frames that patched code leaves out (`sys/patch`), which are added when the scheduler looks at
//! a thread.
//!
//! Plain functions wait on the shadow stack. General code has no hooks at all: its frame only says
//! where its caller is, and the real stack has that return address. Such an *implied* frame lies one
//! byte below its caller's, and lasts until the next hook.

use super::Execution;
use super::frame::Frame;
use crate::class::Class;
use crate::sys::{self, FastPath, ShadowStack};

/// The state of the test's code.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Code {
    Original,
    Patched,
    /// The code is the original again, but running functions may have been entered without a hook.
    Restored,
}

impl Frame {
    #[inline(always)]
    pub(super) fn is_implied(&self) -> bool {
        self.stack & 1 == 1
    }
}

impl Execution {
    /// Keeps the patched code, unless this execution must see every call.
    pub(super) fn choose_code(&mut self) {
        if self.is_traced || self.shared.plan.tracks_heap() || self.switches_at_calls() {
            sys::restore_code(&self.symbols);
        } else if sys::is_code_patched() {
            self.code = Code::Patched;
            let changes = &self.shared.changes;
            if changes.are_watched
                && sys::restore_functions(&self.symbols, changes.functions()).is_none()
            {
                self.restore_hooks();
            }
        }
    }

    /// Brings back all hooks. Only they show which frames a panic or a coroutine has left.
    #[cold]
    pub(crate) fn restore_hooks(&mut self) {
        if self.code == Code::Patched {
            self.code = Code::Restored;
            sys::restore_code(&self.symbols);
        }
    }

    /// Brings the frames of the calling thread up to date.
    #[inline(always)]
    pub(crate) fn update_frames(&mut self, me: usize) {
        if self.code == Code::Patched {
            self.update_patched_frames(me);
        }
    }

    #[inline(never)]
    fn update_patched_frames(&mut self, me: usize) {
        self.push_deferred(me);
        self.imply_frame(me, None);
    }

    #[inline(always)]
    pub(super) fn push_deferred(&mut self, me: usize) {
        if !ShadowStack::current().is_empty() {
            self.drain_shadow_stack(me);
        }
    }

    #[inline(never)]
    fn drain_shadow_stack(&mut self, me: usize) {
        ShadowStack::current().drain(|call| {
            self.unwind(me, call.stack + 1);
            self.imply_frame(me, Some(call.caller));
            let class = *self.symbols.class(call.address);
            self.add_frame(me, &class, call.caller, call.stack);
        });
        self.publish_frame(me);
    }

    /// Gives a frame to the general code that the innermost function is calling. `caller` is the
    /// return address of a function that is being entered, and which may be that callee itself.
    #[inline(always)]
    pub(super) fn imply_frame(&mut self, me: usize, caller: Option<usize>) {
        let frames = &mut self.threads[me].frames;
        let Some(top) = frames.last() else {
            return;
        };
        let is_coarse = self.shared.plan.granularity.is_coarse();
        if top.is_muted || (is_coarse && !top.is_implied() && top.includes_general_code()) {
            return;
        }
        let stack = top.stack + usize::from(top.is_implied());
        let Some(call) = ShadowStack::current().return_address(stack) else {
            return self.restore_hooks();
        };
        if top.is_implied() {
            if top.user_call == call && caller != Some(call) {
                return;
            }
            frames.pop();
        }
        if caller != Some(call) {
            self.add_frame(me, &Class::default(), call, stack - 1);
        }
    }

    /// Tells the stubs which callees of the innermost frame have no effect but that on the frames.
    #[inline(always)]
    pub(super) fn publish_frame(&self, me: usize) {
        let frame = self.top(me);
        let path = if frame.context.has_callbacks() || frame.stack == 0 {
            FastPath::None
        } else if frame.is_muted {
            FastPath::Muted
        } else if frame.is_user {
            FastPath::DefersUser
        } else if !self.shared.plan.granularity.is_coarse() {
            FastPath::DefersLibrary
        } else {
            FastPath::SkipsLibrary
        };
        ShadowStack::current().set_frame(frame.stack, path);
    }
}
