//! The backoff between consecutive resets of a stream. A reset wipes the local replica and rebuilds
//! it.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use interlock_sync::time::{Duration, Instant};

/// The delay before a stream's second consecutive reset. It doubles with each further reset.
const PAUSE: Duration = Duration::from_secs(1);
const PAUSE_MAX: Duration = Duration::from_secs(16);
/// The time without a reset after which a stream's backoff starts over.
const BACKOFF_EXPIRY: Duration = Duration::from_secs(120);

/// The streams that were reset recently.
#[derive(Default)]
pub(super) struct Resets(BTreeMap<String, Series>);

/// The consecutive resets of one stream.
struct Series {
    n_resets: u32,
    last_due: Instant,
    /// The directory of the store that one of them has set aside.
    set_aside: Option<PathBuf>,
}

impl Resets {
    /// Records a reset of `stream` and returns the delay before the reset may run. An immediate
    /// repeat of a failed reset would not help.
    pub(super) fn pause(&mut self, stream: &str, now: Instant) -> Duration {
        self.0
            .retain(|_, series| now.saturating_duration_since(series.last_due) < BACKOFF_EXPIRY);
        let series = self.0.entry(stream.to_owned()).or_insert(Series {
            n_resets: 0,
            last_due: now,
            set_aside: None,
        });
        let doublings = series.n_resets.checked_sub(1);
        let pause = doublings.map_or(Duration::ZERO, |n| {
            PAUSE.saturating_mul(1 << n.min(10)).min(PAUSE_MAX)
        });
        series.n_resets = series.n_resets.saturating_add(1);
        series.last_due = now + pause;
        pause
    }

    /// Records that the present reset of `stream` has set its store aside.
    pub(super) fn record_set_aside(&mut self, stream: &str, store: &Path) {
        if let Some(series) = self.0.get_mut(stream) {
            series.set_aside = Some(store.to_owned());
        }
    }

    /// Returns `true` if one of the consecutive resets of `stream` has set this store aside.
    pub(super) fn has_set_aside(&self, stream: &str, store: &Path) -> bool {
        let series = self.0.get(stream);
        series.is_some_and(|series| series.set_aside.as_deref() == Some(store))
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
