//! `Condvar`.

use std::fmt;
use std::sync::{self as real, LockResult, WaitTimeoutResult};
use std::time::Duration;

use super::locks::{MutexGuard, map};
use crate::hooks::CondvarWait;

type Timed<'a, T> = LockResult<(MutexGuard<'a, T>, WaitTimeoutResult)>;

#[derive(Default)]
pub struct Condvar(real::Condvar);

impl Condvar {
    pub const fn new() -> Condvar {
        Condvar(real::Condvar::new())
    }

    pub fn notify_one(&self) {
        self.0.notify_one();
    }

    pub fn notify_all(&self) {
        self.0.notify_all();
    }

    #[track_caller]
    pub fn wait<'a, T>(&self, guard: MutexGuard<'a, T>) -> LockResult<MutexGuard<'a, T>> {
        let (release, real) = MutexGuard::split(guard);
        let _wait = CondvarWait::begin(release.0);
        map(self.0.wait(real), |real| MutexGuard { release, real })
    }

    #[track_caller]
    pub fn wait_while<'a, T, F: FnMut(&mut T) -> bool>(
        &self,
        mut guard: MutexGuard<'a, T>,
        mut condition: F,
    ) -> LockResult<MutexGuard<'a, T>> {
        while condition(&mut guard) {
            guard = self.wait(guard)?;
        }
        Ok(guard)
    }

    #[track_caller]
    pub fn wait_timeout<'a, T>(&self, guard: MutexGuard<'a, T>, limit: Duration) -> Timed<'a, T> {
        let (release, real) = MutexGuard::split(guard);
        let _wait = CondvarWait::begin(release.0);
        map(self.0.wait_timeout(real, limit), |(real, result)| {
            (MutexGuard { release, real }, result)
        })
    }

    #[track_caller]
    pub fn wait_timeout_ms<'a, T>(
        &self,
        guard: MutexGuard<'a, T>,
        limit_ms: u32,
    ) -> LockResult<(MutexGuard<'a, T>, bool)> {
        let result = self.wait_timeout(guard, Duration::from_millis(limit_ms.into()));
        map(result, |(guard, result)| (guard, !result.timed_out()))
    }

    #[track_caller]
    pub fn wait_timeout_while<'a, T, F: FnMut(&mut T) -> bool>(
        &self,
        guard: MutexGuard<'a, T>,
        limit: Duration,
        condition: F,
    ) -> Timed<'a, T> {
        let (release, real) = MutexGuard::split(guard);
        let _wait = CondvarWait::begin(release.0);
        let result = self.0.wait_timeout_while(real, limit, condition);
        map(result, |(real, result)| {
            (MutexGuard { release, real }, result)
        })
    }
}

impl fmt::Debug for Condvar {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}
