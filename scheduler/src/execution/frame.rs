//! A running function, and what it inherits from its caller.

use super::locks::LockContext;
use crate::class::{Class, Owner, Purpose, Role};
use crate::source::Source;

/// A running function.
#[derive(Clone, Copy, Debug)]
pub(super) struct Frame {
    /// The stack pointer, by which frames that a panic unwound are recognised.
    pub(super) stack: usize,
    /// A hash of the call sites that lead here.
    pub(super) site: u64,
    /// `true` if this is the code under test, or general code that it called.
    pub(super) is_user: bool,
    /// `true` if this function or a caller is code under test.
    pub(super) has_user: bool,
    /// `true` if the only code under test on the stack is the test's own function.
    pub(super) is_in_test: bool,
    /// `true` on a worker thread of tokio.
    pub(super) is_in_worker: bool,
    /// `true` if the function itself is code under test.
    pub(super) is_owned: bool,
    /// The return address in the innermost caller that is code under test.
    pub(super) user_call: usize,
    /// The part of the build that the function itself belongs to.
    pub(super) source: Source,
    /// The position in the code of the innermost call that the workspace makes.
    pub(super) workspace_call: u32,
    /// `true` in a dependency that writes a log event, and in the formatter of one.
    pub(super) is_logging: bool,
    /// `true` in a logger that has no frames and no steps, until it calls back into the workspace.
    pub(super) is_muted: bool,
    /// `true` if atomic accesses are to the test's objects, and not to a runtime's or a logger's.
    pub(super) touches: bool,
    pub(super) context: LockContext,
    /// `true` if this function began that context.
    pub(super) begins_context: bool,
    /// The tokio task that is being polled, or 0.
    pub(super) task: usize,
    pub(super) role: Role,
    pub(super) purpose: Purpose,
    /// The number of operations that the thread had performed when the function was entered.
    pub(super) n_operations: u32,
}

impl Frame {
    /// The parent of a thread's first frame.
    pub(super) const ROOT: Frame = Frame {
        stack: 0,
        site: 0,
        is_user: false,
        has_user: false,
        is_in_test: false,
        is_in_worker: false,
        is_owned: false,
        user_call: 0,
        source: Source::Other,
        workspace_call: 0,
        is_logging: false,
        is_muted: false,
        touches: false,
        context: LockContext::None,
        begins_context: false,
        task: 0,
        role: Role::None,
        purpose: Purpose::Other,
        n_operations: 0,
    };

    /// Makes a copy of a frame into that of its callee. `offset` is the position of `caller` in the code.
    #[inline(always)]
    pub(super) fn descend(&mut self, callee: &Class, caller: usize, offset: usize) {
        let is_owned = callee.owner == Owner::User;
        let begun = LockContext::begun_by(callee, self);
        self.begins_context = begun.is_some();
        match begun {
            Some(context) => self.context = context,
            None if is_owned && self.context.has_callbacks() => self.context = LockContext::None,
            None => {}
        }

        // The first caller is in the C library, whose address differs between machines.
        let offset = if self.stack == 0 { 0 } else { offset };
        self.site = (self.site.rotate_left(5) ^ offset as u64).wrapping_mul(0x517c_c1b7_2722_0a95);
        if self.is_owned {
            self.user_call = caller;
        }
        if self.is_in_workspace() {
            self.workspace_call = offset as u32;
        }
        self.source = callee.source;
        self.is_logging = callee.purpose == Purpose::LogFormat
            || (!self.is_in_workspace()
                && (self.is_logging || callee.purpose == Purpose::LogWriter));
        if is_owned {
            self.is_in_test = callee.role == Role::Test && (self.is_in_test || !self.has_user);
            self.is_user = true;
            self.has_user = true;
            self.touches = true;
        } else {
            self.is_user &= callee.owner == Owner::Caller;
            self.touches &= !matches!(
                callee.role,
                Role::Logs | Role::Manages | Role::Scopes | Role::SpawnsScoped | Role::PollsTask
            );
        }
        self.is_in_worker |= callee.role == Role::RunsWorker;
        self.is_owned = is_owned;
        self.role = callee.role;
        self.purpose = callee.purpose;
    }

    fn is_in_workspace(&self) -> bool {
        self.source != Source::Other
    }

    /// Mutes the frame of a logger that has just been entered.
    #[inline(always)]
    pub(super) fn mute_if_logging(&mut self) {
        self.is_logging |= self.purpose == Purpose::Logger && !self.is_in_workspace();
        self.is_muted = self.is_logging;
        if self.is_muted {
            (self.is_user, self.is_owned, self.source) = (false, false, Source::Other);
            (self.touches, self.begins_context) = (false, false);
            self.context = LockContext::None;
        }
    }

    /// Returns `true` for the closure through which a `Once` runs its initialiser.
    pub(super) fn is_initialiser(&self) -> bool {
        self.begins_context && self.context == LockContext::None
    }

    pub(super) fn includes_general_code(&self) -> bool {
        !self.is_owned && self.role != Role::UsesOutside
    }

    /// Returns `true` if a callee needs no frame, because it would inherit everything. Most do.
    #[inline(always)]
    pub(super) fn includes(&self, callee: &Class) -> bool {
        match (callee.owner, callee.role) {
            (Owner::Caller, Role::None) => self.includes_general_code(),
            (Owner::Library, Role::None | Role::Composite) => {
                !self.is_user && !self.context.is_interested_in(callee.lock)
            }
            _ => false,
        }
    }
}
