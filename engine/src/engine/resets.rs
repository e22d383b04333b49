//! The backoff between consecutive resets of a stream. A reset wipes the local replica and rebuilds
//! it.

use std::collections::BTreeMap;

use interlock_sync::time::{Duration, Instant};

/// The delay before a stream's second consecutive reset. It doubles with each further reset.
const PAUSE: Duration = Duration::from_secs(1);
const PAUSE_MAX: Duration = Duration::from_secs(16);
/// The time without a reset after which a stream's backoff starts over.
const BACKOFF_EXPIRY: Duration = Duration::from_secs(120);

/// The backoff state of recently reset streams: the number of consecutive resets, and when the last
/// one was due.
#[derive(Default)]
pub(super) struct Resets(BTreeMap<String, (u32, Instant)>);

impl Resets {
    /// Records a reset of `stream` and returns the delay before the reset may run. An immediate
    /// repeat of a failed reset would not help.
    pub(super) fn pause(&mut self, stream: &str, now: Instant) -> Duration {
        self.0
            .retain(|_, (_, due)| now.saturating_duration_since(*due) < BACKOFF_EXPIRY);
        let (n_earlier, due) = self.0.entry(stream.to_owned()).or_insert((0, now));
        let doublings = n_earlier.checked_sub(1);
        let pause = doublings.map_or(Duration::ZERO, |n| {
            PAUSE.saturating_mul(1 << n.min(10)).min(PAUSE_MAX)
        });
        *n_earlier = n_earlier.saturating_add(1);
        *due = now + pause;
        pause
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn resets_in_a_row_are_further_and_further_apart() {
        let mut resets = Resets::default();
        let mut now = Instant::now();
        let mut pauses = Vec::new();
        for _ in 0..7 {
            let pause = resets.pause("S", now);
            pauses.push(pause.as_secs());
            now += pause + Duration::from_secs(1);
        }
        assert_eq!(pauses, [0, 1, 2, 4, 8, 16, 16]);
        assert_eq!(resets.pause("T", now), Duration::ZERO, "another stream");
        assert_eq!(
            resets.pause("S", now + BACKOFF_EXPIRY + PAUSE_MAX),
            Duration::ZERO,
            "that was long ago"
        );
    }
}
