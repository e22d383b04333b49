//! Rate limiting for repeated warnings, with a count of the suppressed ones.

use std::sync::atomic::{AtomicU64, Ordering};

use interlock_sync::time::{Duration, Instant};

/// The minimum interval between two warnings.
const PAUSE: Duration = Duration::from_secs(10);

/// A rate limiter for one kind of warning from one component.
pub(crate) struct Throttle {
    begun: Instant,
    /// The earliest time of the next warning, in milliseconds since `begun`.
    due_ms: AtomicU64,
    n_suppressed: AtomicU64,
}

impl Default for Throttle {
    fn default() -> Self {
        Self {
            begun: Instant::now(),
            due_ms: AtomicU64::new(0),
            n_suppressed: AtomicU64::new(0),
        }
    }
}

impl Throttle {
    /// Returns `None` to suppress the warning. Otherwise returns the number of warnings suppressed
    /// since the last one.
    pub(crate) fn admit(&self) -> Option<u64> {
        let millis = |time: Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
        let now_ms = millis(self.begun.elapsed());
        let due_ms = self.due_ms.load(Ordering::Relaxed);
        let next_ms = now_ms + millis(PAUSE);
        // Among concurrent callers, only one logs the warning.
        let should_log = now_ms >= due_ms
            && self
                .due_ms
                .compare_exchange(due_ms, next_ms, Ordering::Relaxed, Ordering::Relaxed)
                .is_ok();
        if !should_log {
            self.n_suppressed.fetch_add(1, Ordering::Relaxed);
            return None;
        }
        Some(self.n_suppressed.swap(0, Ordering::Relaxed))
    }
}

#[cfg(test)]
mod tests {
    use super::Throttle;
    use interlock_sync::time::{Duration, sleep};

    #[tokio::test(start_paused = true)]
    async fn a_warning_is_said_once_in_a_while_and_counted_meanwhile() {
        let throttle = Throttle::default();
        assert_eq!(
            [throttle.admit(), throttle.admit(), throttle.admit()],
            [Some(0), None, None]
        );
        sleep(Duration::from_secs(9)).await;
        assert_eq!(throttle.admit(), None);
        sleep(Duration::from_secs(1)).await;
        assert_eq!([throttle.admit(), throttle.admit()], [Some(3), None]);
    }
}
