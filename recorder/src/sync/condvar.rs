//! `Condvar`.

use std::fmt;
use std::sync::{self as real, LockResult, WaitTimeoutResult};
use std::time::Duration;

use super::locks::{MutexGuard, map};
use crate::hooks::{Channel, ChannelKind, CondvarWait};

type Timed<'a, T> = LockResult<(MutexGuard<'a, T>, WaitTimeoutResult)>;

pub struct Condvar {
    real: real::Condvar,
    channel: Channel,
}

impl Condvar {
    #[track_caller]
    pub const fn new() -> Condvar {
        Condvar {
            real: real::Condvar::new(),
            channel: Channel::new(ChannelKind::Condvar),
        }
    }

    #[track_caller]
    pub fn notify_one(&self) {
        self.channel.send();
        self.real.notify_one();
    }

    #[track_caller]
    pub fn notify_all(&self) {
        self.channel.send();
        self.real.notify_all();
    }

    #[track_caller]
    pub fn wait<'a, T>(&self, guard: MutexGuard<'a, T>) -> LockResult<MutexGuard<'a, T>> {
        let (release, real) = MutexGuard::split(guard);
        let _wait = CondvarWait::begin(&self.channel, release.0);
        map(self.real.wait(real), |real| MutexGuard { release, real })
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
        let _wait = CondvarWait::begin(&self.channel, release.0);
        map(self.real.wait_timeout(real, limit), |(real, result)| {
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
        let _wait = CondvarWait::begin(&self.channel, release.0);
        let result = self.real.wait_timeout_while(real, limit, condition);
        map(result, |(real, result)| {
            (MutexGuard { release, real }, result)
        })
    }
}

impl Default for Condvar {
    #[track_caller]
    fn default() -> Condvar {
        Condvar::new()
    }
}

impl fmt::Debug for Condvar {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.real.fmt(f)
    }
}
