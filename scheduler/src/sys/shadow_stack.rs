//! Each thread's calls that have no frame yet. Most return before the scheduler looks at the thread.

use std::cell::Cell;
use std::ops::Range;

use super::arch;
use super::linux::c;
use crate::random::mix;

/// The number of calls that can be deferred.
const CALLS_MAX: usize = 24;
/// The part of the first thread's stack below which the kernel may place other mappings.
const MAIN_STACK_BYTES: usize = 64 << 20;

/// The arguments of an entry hook.
#[derive(Clone, Copy, Default)]
pub(crate) struct DeferredCall {
    pub(crate) stack: usize,
    pub(crate) caller: usize,
    pub(crate) address: usize,
}

/// The calls for which patched code does without the full hook.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum FastPath {
    None,
    DefersUser,
    DefersLibrary,
    SkipsLibrary,
    Muted,
}

/// The state that the stubs of `patch/stubs.rs` share with the scheduler. It starts as zero bytes,
/// with which they always call the full hooks.
#[repr(C)]
pub(crate) struct ShadowStack {
    /// The offset of the last deferred call in `calls`, in bytes, and its limits by the callee's owner.
    pub(super) top: Cell<usize>,
    pub(super) user_limit: Cell<usize>,
    pub(super) library_limit: Cell<usize>,
    pub(super) skips_library: Cell<bool>,
    pub(super) is_muted: Cell<bool>,
    /// The addresses of the thread's real stack.
    start: Cell<usize>,
    end: Cell<usize>,
    /// The innermost frame, and then the deferred calls.
    pub(super) calls: [Cell<DeferredCall>; CALLS_MAX + 1],
}

impl ShadowStack {
    /// Returns the calling thread's shadow stack.
    #[inline(always)]
    pub(crate) fn current() -> &'static ShadowStack {
        // SAFETY: `running.rs` reserves it after the thread's word. It is not `Sync`, so the reference
        // cannot leave the thread.
        unsafe { &*arch::thread_word().add(1).cast() }
    }

    /// Sets the stack pointer of the innermost frame, and the treatment of its callees.
    #[inline(always)]
    pub(crate) fn set_frame(&self, stack: usize, path: FastPath) {
        let limit = CALLS_MAX * size_of::<DeferredCall>();
        self.user_limit
            .set(limit * usize::from(path == FastPath::DefersUser));
        self.library_limit
            .set(limit * usize::from(path == FastPath::DefersLibrary));
        self.skips_library
            .set(matches!(path, FastPath::SkipsLibrary | FastPath::Muted));
        self.is_muted.set(path == FastPath::Muted);
        self.calls[0].set(DeferredCall {
            stack,
            ..DeferredCall::default()
        });
    }

    #[inline(always)]
    pub(crate) fn is_empty(&self) -> bool {
        self.top.get() == 0
    }

    /// Removes the deferred calls, from the outermost.
    #[inline(always)]
    pub(crate) fn drain(&self, mut visit: impl FnMut(DeferredCall)) {
        for call in &self.calls[1..=self.top.get() / size_of::<DeferredCall>()] {
            visit(call.get());
        }
        self.top.set(0);
    }

    /// Returns the return address of the call that a running function is making. `stack` is the stack
    /// pointer in its entry hook, which is the same in all its callees. Returns `None` unless that is
    /// in the used part of the thread's stack, since a coroutine's stack may be gone.
    #[inline(always)]
    pub(crate) fn return_address(&self, stack: usize) -> Option<usize> {
        let local = 0_u8;
        let here = (&raw const local).addr();
        let is_in_use = self.start.get() <= here && (here..self.end.get()).contains(&stack);
        // SAFETY: the word is aligned, and between two frames of this thread.
        (is_in_use && stack.is_multiple_of(align_of::<usize>()))
            .then(|| unsafe { (stack as *const usize).read_volatile() })
    }

    /// Returns a hash of a part of the thread's stack, and of its position, unless it is not in use.
    pub(crate) fn digest(&self, part: Range<usize>) -> Option<u64> {
        self.return_address(part.end)?;
        let mut words = part.clone().step_by(size_of::<usize>());
        words.try_fold(part.start as u64, |hash, at| {
            Some(mix(hash, self.return_address(at)? as u64))
        })
    }

    /// Notes the stack of the first thread, for which pthread_getattr_np(3) would read a file.
    pub(super) fn locate_main_stack(&self) {
        // SAFETY: `getauxval` has no preconditions. The kernel puts these bytes above the first frame.
        let end = unsafe { c::getauxval(c::AT_RANDOM) } as usize;
        self.start.set(end.saturating_sub(MAIN_STACK_BYTES));
        self.end.set(end);
    }

    /// Notes the stack of another thread.
    pub(super) fn locate_stack(&self) {
        // This is the size of `pthread_attr_t` on aarch64, where it is larger.
        let mut attributes = [0_u64; 8];
        let attributes = attributes.as_mut_ptr().cast();
        let mut start = std::ptr::null_mut();
        let mut n_bytes = 0;
        // SAFETY: all pointers are to local variables.
        unsafe {
            if c::pthread_getattr_np(c::pthread_self(), attributes) == 0 {
                c::pthread_attr_getstack(attributes, &raw mut start, &raw mut n_bytes);
                c::pthread_attr_destroy(attributes);
            }
        }
        self.start.set(start as usize);
        self.end.set(start as usize + n_bytes);
    }
}
