//! Timers on the virtual clock of an execution.

use std::fmt;
use std::future::poll_fn;
use std::ops::{Add, AddAssign, Sub, SubAssign};
use std::panic::Location;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use super::clock::Clock;
use super::object::Object;
use super::recorder::{Kind, Place};

/// The clock's value at the start of an execution. It is large so that code can subtract from its
/// first `Instant`.
const START_OFFSET: Duration = Duration::from_secs(1 << 32);

/// An instant on the execution's virtual clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Instant(Duration);

impl Instant {
    /// Returns the current virtual time.
    pub fn now() -> Self {
        Self(START_OFFSET + Clock::now())
    }

    /// Returns the time since `earlier`, or zero if `earlier` is later than `self`.
    pub fn duration_since(&self, earlier: Self) -> Duration {
        self.0.saturating_sub(earlier.0)
    }

    /// Returns the time since `earlier`, or zero if `earlier` is later than `self`.
    pub fn saturating_duration_since(&self, earlier: Self) -> Duration {
        self.duration_since(earlier)
    }

    /// Returns the time since `earlier`, or `None` if `earlier` is later than `self`.
    pub fn checked_duration_since(&self, earlier: Self) -> Option<Duration> {
        self.0.checked_sub(earlier.0)
    }

    /// Returns the time elapsed since this instant.
    pub fn elapsed(&self) -> Duration {
        Self::now().duration_since(*self)
    }

    /// Adds `duration`, returning `None` on overflow.
    pub fn checked_add(&self, duration: Duration) -> Option<Self> {
        self.0.checked_add(duration).map(Self)
    }

    /// Subtracts `duration`, returning `None` on underflow.
    pub fn checked_sub(&self, duration: Duration) -> Option<Self> {
        self.0.checked_sub(duration).map(Self)
    }
}

impl Add<Duration> for Instant {
    type Output = Self;

    fn add(self, duration: Duration) -> Self {
        Self(self.0 + duration)
    }
}

impl AddAssign<Duration> for Instant {
    fn add_assign(&mut self, duration: Duration) {
        self.0 += duration;
    }
}

impl Sub<Duration> for Instant {
    type Output = Self;

    fn sub(self, duration: Duration) -> Self {
        Self(self.0 - duration)
    }
}

impl SubAssign<Duration> for Instant {
    fn sub_assign(&mut self, duration: Duration) {
        self.0 -= duration;
    }
}

impl Sub for Instant {
    type Output = Duration;

    fn sub(self, earlier: Self) -> Duration {
        self.duration_since(earlier)
    }
}

/// A future that completes at a deadline.
pub struct Sleep {
    deadline: Instant,
    object: Arc<Object>,
    place: Place,
    /// The id of the timer registered with the clock, if any.
    timer: Option<u64>,
}

/// Waits until `duration` has elapsed.
#[track_caller]
pub fn sleep(duration: Duration) -> Sleep {
    let deadline = Instant::now()
        .checked_add(duration)
        .unwrap_or(Instant(Duration::MAX));
    sleep_until(deadline)
}

/// Waits until `deadline`.
#[track_caller]
pub fn sleep_until(deadline: Instant) -> Sleep {
    Sleep {
        deadline,
        object: Object::shared("timer"),
        place: Location::caller(),
        timer: None,
    }
}

impl Sleep {
    /// Returns the deadline.
    pub fn deadline(&self) -> Instant {
        self.deadline
    }

    /// Returns `true` if the deadline has been reached.
    pub fn is_elapsed(&self) -> bool {
        Instant::now() >= self.deadline
    }

    /// Sets a new deadline.
    pub fn reset(mut self: Pin<&mut Self>, deadline: Instant) {
        self.forget();
        self.deadline = deadline;
    }

    fn forget(&mut self) {
        if let Some(timer) = self.timer.take() {
            Clock::remove(timer);
        }
    }
}

impl Future for Sleep {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        // The checker may switch tasks when the clock is read, so this poll needs no scheduling
        // point of its own.
        if self.is_elapsed() {
            let kind = if self.timer.is_some() {
                Kind::GoesOn
            } else {
                Kind::Does
            };
            self.object.record(kind, "sleep", self.place);
            self.forget();
            return Poll::Ready(());
        }

        if !self
            .timer
            .is_some_and(|timer| Clock::update_waker(timer, context.waker()))
        {
            self.object.record(Kind::Waits, "sleep", self.place);
            let deadline = self.deadline.0.saturating_sub(START_OFFSET);
            self.timer = Clock::add(
                deadline,
                context.waker().clone(),
                self.object.clone(),
                self.place,
            );
        }
        Poll::Pending
    }
}

impl Drop for Sleep {
    fn drop(&mut self) {
        if self.timer.is_some() {
            self.object.record(Kind::Leaves, "sleep", self.place);
            self.forget();
        }
    }
}

/// The error for a future that did not complete before its timeout.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Elapsed;

impl fmt::Display for Elapsed {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("deadline has elapsed")
    }
}

impl std::error::Error for Elapsed {}

/// Awaits a future for at most `duration`, and drops it on timeout.
///
/// # Errors
/// The future did not complete in time.
#[track_caller]
pub fn timeout<F: IntoFuture>(
    duration: Duration,
    future: F,
) -> impl Future<Output = Result<F::Output, Elapsed>> {
    let mut sleep = sleep(duration);
    let future = future.into_future();
    async move {
        let mut future = std::pin::pin!(future);
        let first = poll_fn(|context| match future.as_mut().poll(context) {
            Poll::Ready(output) => Poll::Ready(Ok(output)),
            Poll::Pending => Pin::new(&mut sleep).poll(context).map(|()| Err(Elapsed)),
        });
        first.await
    }
}

/// The behaviour of an [`Interval`] after it has missed ticks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum MissedTickBehavior {
    /// The missed ticks fire immediately.
    #[default]
    Burst,
    /// The next tick fires one period after the late one.
    Delay,
    /// The missed ticks are skipped.
    Skip,
}

/// A timer that ticks immediately and then once per period.
pub struct Interval {
    next: Instant,
    period: Duration,
    behavior: MissedTickBehavior,
    place: Place,
}

/// Creates an interval that ticks immediately and then once per period.
///
/// # Panics
/// The period is zero.
#[track_caller]
pub fn interval(period: Duration) -> Interval {
    assert!(!period.is_zero(), "`period` must be non-zero.");
    Interval {
        next: Instant::now(),
        period,
        behavior: MissedTickBehavior::Burst,
        place: Location::caller(),
    }
}

/// Creates an interval that ticks at `start` and then once per period.
///
/// # Panics
/// The period is zero.
#[track_caller]
pub fn interval_at(start: Instant, period: Duration) -> Interval {
    Interval {
        next: start,
        ..interval(period)
    }
}

impl Interval {
    /// Waits for the next tick and returns the instant at which it was due.
    pub fn tick(&mut self) -> impl Future<Output = Instant> + '_ {
        let object = Object::made("timer", self.place);
        let mut sleep = Sleep {
            deadline: self.next,
            object,
            place: self.place,
            timer: None,
        };
        async move {
            Pin::new(&mut sleep).await;
            let (due, now) = (self.next, Instant::now());
            self.next = match self.behavior {
                MissedTickBehavior::Burst => due + self.period,
                MissedTickBehavior::Delay => now + self.period,
                MissedTickBehavior::Skip => {
                    let n_missed = now.duration_since(due).as_nanos() / self.period.as_nanos();
                    due + self.period * (u32::try_from(n_missed).unwrap_or(u32::MAX - 1) + 1)
                }
            };
            due
        }
    }

    /// Sets the behaviour for missed ticks.
    pub fn set_missed_tick_behavior(&mut self, behavior: MissedTickBehavior) {
        self.behavior = behavior;
    }

    /// Schedules the next tick one period from now.
    pub fn reset(&mut self) {
        self.next = Instant::now() + self.period;
    }

    /// Returns the period.
    pub fn period(&self) -> Duration {
        self.period
    }
}
