//! The wrapper that an edited `lock_api` puts around each raw lock.

use std::any::type_name;
use std::ops::Deref;
use std::panic::Location;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use super::{Acquiring, Attempt, CALLER, Lock, LockKind, Mode, Request, attempted};
use crate::site::{Call, is_in_workspace};

pub(crate) static RAW_GUARDS_MOVE: AtomicBool = AtomicBool::new(false);

/// A raw lock that reports its use. Each method takes the guarded type, and runs the real operation.
pub struct RawLock<R> {
    pub raw: R,
    lock: Lock,
}

/// Tells the runtime that the guards of `parking_lot` are `Send` in this build.
pub fn raw_guards_move() {
    RAW_GUARDS_MOVE.store(true, Relaxed);
}

impl<R> RawLock<R> {
    pub const fn new(raw: R) -> Self {
        RawLock {
            raw,
            lock: Lock::new(),
        }
    }

    #[track_caller]
    #[inline]
    pub fn acquiring<T: ?Sized, G>(&self, mode: Mode, run: impl FnOnce(&R) -> G) -> G {
        let _acquiring = block(&self.lock, mode, type_name::<R>(), type_name::<T>());
        run(&self.raw)
    }

    #[track_caller]
    pub fn trying<T: ?Sized, G: Attempt>(&self, mode: Mode, run: impl FnOnce(&R) -> G) -> G {
        let request = request(&self.lock, mode, false, type_name::<R>(), type_name::<T>());
        attempted(request, run(&self.raw))
    }

    #[track_caller]
    pub fn upgrading<T: ?Sized, G>(&self, mode: Mode, run: impl FnOnce(&R) -> G) -> G {
        let guard = self.acquiring::<T, G>(Mode::Upgrade, run);
        self.lock.release();
        self.lock.convert(mode);
        guard
    }

    pub fn trying_upgrade<T: ?Sized, G: Attempt>(
        &self,
        mode: Mode,
        run: impl FnOnce(&R) -> G,
    ) -> G {
        let result = run(&self.raw);
        if result.is_success() {
            self.lock.convert(mode);
        }
        result
    }

    pub fn downgrading<T: ?Sized, G>(&self, mode: Mode, run: impl FnOnce(&R) -> G) -> G {
        self.lock.convert(mode);
        run(&self.raw)
    }

    #[inline]
    pub fn releasing<T: ?Sized, G>(&self, _: Mode, run: impl FnOnce(&R) -> G) -> G {
        self.lock.release();
        run(&self.raw)
    }
}

impl<R> Deref for RawLock<R> {
    type Target = R;

    fn deref(&self) -> &R {
        &self.raw
    }
}

// These two are not generic, so they are optimised in a debug build too.
#[track_caller]
fn block(lock: &Lock, mode: Mode, raw: &str, guarded: &'static str) -> Option<Acquiring> {
    request(lock, mode, true, raw, guarded).map(Request::block)
}

#[track_caller]
fn request(
    lock: &Lock,
    mode: Mode,
    waits: bool,
    raw: &str,
    guarded: &'static str,
) -> Option<Request> {
    let mut at = Location::caller();
    let mut kind = LockKind::Raw;
    if raw.starts_with("dashmap::") {
        // A map takes its shards inside closures and iterators, which lose the caller's line.
        at = CALLER.get().unwrap_or(at);
        kind = LockKind::Map;
    }
    if !lock.is_recorded() && !is_in_workspace(at) {
        return None;
    }
    let mode = match mode {
        // Of the raw locks, only parking_lot's is known to queue readers behind a writer.
        Mode::Read if !raw.starts_with("parking_lot::") => Mode::RecursiveRead,
        mode => mode,
    };
    lock.request_for(Call {
        at,
        mode,
        kind,
        waits,
        guarded,
    })
}
