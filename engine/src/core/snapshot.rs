//! The policy that decides when to snapshot a group's state so that its log can be compacted.
//!
//! A replica writes a snapshot at shutdown and on the triggers below. A stream also writes one
//! after it rejects published messages. Log compaction then keeps 1024 entries for slow followers.
//! A snapshot lists the members at its index, so none is taken while a membership change awaits
//! applying.
//!
//! | trigger | stream | consumer | metadata group |
//! | --- | --- | --- | --- |
//! | new entries | 65 536 | 1024 | – |
//! | new bytes, more than | 8 MiB | 64 KiB | 8 MiB |
//! | minimum interval | – | 10 s | 30 s |
//! | timer | 2 min + jitter | 2 min + jitter | 1 min |

use std::time::Duration;

/// The kind of state that a group replicates.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// A stream.
    Stream,
    /// A consumer.
    Consumer,
    /// The meta layer.
    Meta,
}

/// The exclusive upper bound of the timer's random jitter, for streams and consumers.
pub const TIMER_JITTER: Duration = Duration::from_secs(60);
/// The delay before the timer retries after a first failure.
pub const TIMER_AFTER_FAILURE: Duration = Duration::from_secs(15);

const MIB: u64 = 1024 * 1024;

/// The amount of log growth that triggers a snapshot.
struct Triggers {
    n_entries: u64,
    bytes: u64,
    /// The minimum interval between snapshots.
    apart: Duration,
}

impl Kind {
    fn triggers(self) -> Triggers {
        match self {
            Self::Stream => Triggers {
                n_entries: 65_536,
                bytes: 8 * MIB,
                apart: Duration::ZERO,
            },
            Self::Consumer => Triggers {
                n_entries: 1024,
                bytes: 64 * 1024,
                apart: Duration::from_secs(10),
            },
            Self::Meta => Triggers {
                n_entries: u64::MAX,
                bytes: 8 * MIB,
                apart: Duration::from_secs(30),
            },
        }
    }
}

/// The event that prompts a snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SnapshotTrigger {
    /// The queue of committed entries is empty, because all of them were applied.
    Drained,
    /// The periodic snapshot timer fired.
    Timer,
    /// A follower requested a newer snapshot, because it cannot use the current one.
    Requested,
    /// The engine is shutting down. The node keeps running until the snapshot is written.
    Shutdown,
}

/// The state of the group when a snapshot is considered.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Facts {
    /// The number of entries applied since the last snapshot.
    pub n_entries: u64,
    /// The total size of the entries applied since the last snapshot.
    pub bytes: u64,
    /// `true` if messages were rejected since the last snapshot.
    pub clfs_grew: bool,
    /// `true` while the log is being replayed or the state restored.
    pub is_recovering: bool,
    /// `true` while a snapshot is being written.
    pub is_in_progress: bool,
    /// `true` if the node is closed.
    pub is_closed: bool,
    /// `true` if the node has a write error.
    pub has_write_error: bool,
    /// The time since the last snapshot, if there was one.
    pub since_last: Option<Duration>,
}

/// The decision whether to take a snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// Take a snapshot.
    Take {
        /// `true` to proceed even while a peer is catching up, and to abort a snapshot in progress.
        forced: bool,
    },
    /// Do not take a snapshot now.
    Skip(SkipReason),
}

/// The reason why a snapshot is skipped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SkipReason {
    /// The log is being replayed.
    Recovering,
    /// The node is closed or has a write error.
    NodeUnusable,
    /// No entry was applied since the last snapshot.
    NothingNew,
    /// The log has not grown enough.
    TooLittle,
    /// The last snapshot is too recent.
    TooSoon,
    /// The last attempt failed, so the next attempt waits for the snapshot timer.
    WaitsForTimer,
    /// A snapshot is already being written.
    InProgress,
}

/// The snapshot policy of one group, with its count of consecutive failures.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Snapshots {
    kind: Kind,
    n_failures: u32,
}

impl Snapshots {
    /// Creates a policy with no recorded failures.
    pub fn new(kind: Kind) -> Self {
        Self {
            kind,
            n_failures: 0,
        }
    }

    /// Returns the number of consecutive failures.
    pub fn n_failures(&self) -> u32 {
        self.n_failures
    }

    /// Decides whether to take a snapshot.
    pub fn judge(&self, occasion: SnapshotTrigger, facts: &Facts) -> Verdict {
        if facts.is_recovering {
            return Verdict::Skip(SkipReason::Recovering);
        }
        if facts.is_closed || facts.has_write_error {
            return Verdict::Skip(SkipReason::NodeUnusable);
        }
        // A follower may request a snapshot because of a change that `n_entries` does not count.
        if facts.n_entries == 0 && occasion != SnapshotTrigger::Requested {
            return Verdict::Skip(SkipReason::NothingNew);
        }

        let skip = match occasion {
            // Shutdown is the last chance, so earlier failures and a snapshot in progress do not
            // prevent it.
            SnapshotTrigger::Shutdown if !crate::mutant!(SkipShutdownSnapshot) => None,
            SnapshotTrigger::Shutdown => self.reason_to_wait().or_else(|| busy(facts)),
            SnapshotTrigger::Timer | SnapshotTrigger::Requested => busy(facts),
            SnapshotTrigger::Drained => self
                .reason_to_wait()
                .or_else(|| self.not_due(facts))
                .or_else(|| busy(facts)),
        };

        match skip {
            Some(reason) => Verdict::Skip(reason),
            None => Verdict::Take {
                forced: occasion == SnapshotTrigger::Shutdown || self.n_failures > 0,
            },
        }
    }

    fn reason_to_wait(&self) -> Option<SkipReason> {
        (self.n_failures > 0).then_some(SkipReason::WaitsForTimer)
    }

    fn not_due(&self, facts: &Facts) -> Option<SkipReason> {
        let triggers = self.kind.triggers();
        let has_rejections = self.kind == Kind::Stream && facts.clfs_grew;
        let has_entries = facts.n_entries >= triggers.n_entries && facts.bytes > 0;
        let is_due = has_entries || facts.bytes > triggers.bytes || has_rejections;
        if !is_due {
            Some(SkipReason::TooLittle)
        } else if facts.since_last.is_some_and(|since| since < triggers.apart) {
            Some(SkipReason::TooSoon)
        } else {
            None
        }
    }

    /// Records that a snapshot was installed successfully, which resets the failure count.
    pub fn installed(&mut self) {
        self.n_failures = 0;
    }

    /// Records a failed snapshot. Returns the timer's new delay, if it changes. Do not call this if
    /// the node was closed or the snapshot was aborted, since neither is a failure.
    pub fn failed(&mut self) -> Option<Duration> {
        self.n_failures += 1;
        (self.n_failures == 1).then_some(TIMER_AFTER_FAILURE)
    }

    /// Returns the timer's regular interval. `jitter` is a random duration below [`TIMER_JITTER`].
    pub fn timer(&self, jitter: Duration) -> Duration {
        match self.kind {
            Kind::Stream | Kind::Consumer => Duration::from_secs(120) + jitter,
            Kind::Meta => Duration::from_secs(60),
        }
    }
}

fn busy(facts: &Facts) -> Option<SkipReason> {
    facts.is_in_progress.then_some(SkipReason::InProgress)
}

/// The former name of [`SnapshotTrigger`].
// A re-export, because `use Occasion::Variant` does not compile through a type alias. Rust ignores
// `#[deprecated]` on a re-export, so the former name is hidden instead.
#[doc(hidden)]
pub use SnapshotTrigger as Occasion;

#[cfg(test)]
mod tests {
    use super::*;

    const TAKE: Verdict = Verdict::Take { forced: false };
    const FORCE: Verdict = Verdict::Take { forced: true };

    fn grown(n_entries: u64, bytes: u64) -> Facts {
        Facts {
            n_entries,
            bytes,
            ..Facts::default()
        }
    }

    fn skip(reason: SkipReason) -> Verdict {
        Verdict::Skip(reason)
    }

    #[test]
    fn growth_of_the_log_asks_for_a_snapshot() {
        let far = Some(Duration::from_secs(31));
        let cases = [
            (
                Kind::Stream,
                grown(65_535, 8 * MIB),
                skip(SkipReason::TooLittle),
            ),
            (Kind::Stream, grown(65_536, 1), TAKE),
            (Kind::Stream, grown(1, 8 * MIB + 1), TAKE),
            (
                Kind::Stream,
                Facts {
                    clfs_grew: true,
                    ..grown(1, 1)
                },
                TAKE,
            ),
            (
                Kind::Consumer,
                Facts {
                    clfs_grew: true,
                    ..grown(1, 1)
                },
                skip(SkipReason::TooLittle),
            ),
            (Kind::Consumer, grown(1024, 0), skip(SkipReason::TooLittle)),
            (Kind::Consumer, grown(1024, 1), TAKE),
            (
                Kind::Consumer,
                Facts {
                    since_last: Some(Duration::ZERO),
                    ..grown(1024, 1)
                },
                skip(SkipReason::TooSoon),
            ),
            (
                Kind::Consumer,
                Facts {
                    since_last: far,
                    ..grown(1, 64 * 1024 + 1)
                },
                TAKE,
            ),
            (
                Kind::Meta,
                grown(1_000_000, 8 * MIB),
                skip(SkipReason::TooLittle),
            ),
            (
                Kind::Meta,
                Facts {
                    since_last: far,
                    ..grown(1, 8 * MIB + 1)
                },
                TAKE,
            ),
        ];

        for (kind, facts, expected) in cases {
            assert_eq!(
                Snapshots::new(kind).judge(SnapshotTrigger::Drained, &facts),
                expected,
                "{kind:?} {facts:?}"
            );
        }
    }

    #[test]
    fn the_timer_takes_whatever_is_new() {
        let snapshots = Snapshots::new(Kind::Stream);
        assert_eq!(snapshots.judge(SnapshotTrigger::Timer, &grown(1, 1)), TAKE);
        assert_eq!(
            snapshots.judge(SnapshotTrigger::Timer, &grown(0, 0)),
            skip(SkipReason::NothingNew)
        );
        let jitter = Duration::from_secs(7);
        assert_eq!(snapshots.timer(jitter), Duration::from_secs(127));
        assert_eq!(
            Snapshots::new(Kind::Meta).timer(jitter),
            Duration::from_secs(60)
        );
    }

    #[test]
    fn a_follower_that_asks_is_given_one() {
        let judge =
            |facts: Facts| Snapshots::new(Kind::Stream).judge(SnapshotTrigger::Requested, &facts);
        assert_eq!(
            judge(Facts {
                since_last: Some(Duration::ZERO),
                ..grown(1, 1)
            }),
            TAKE
        );
        assert_eq!(judge(grown(0, 0)), TAKE);
        assert_eq!(
            judge(Facts {
                is_in_progress: true,
                ..grown(1, 1)
            }),
            skip(SkipReason::InProgress)
        );
    }

    #[test]
    fn states_that_forbid_it_do_so_on_every_occasion() {
        for occasion in [
            SnapshotTrigger::Drained,
            SnapshotTrigger::Timer,
            SnapshotTrigger::Requested,
            SnapshotTrigger::Shutdown,
        ] {
            let judge = |facts: Facts| Snapshots::new(Kind::Stream).judge(occasion, &facts);
            let large = grown(100_000, 9 * MIB);
            assert_eq!(
                judge(Facts {
                    is_recovering: true,
                    ..large
                }),
                skip(SkipReason::Recovering)
            );
            assert_eq!(
                judge(Facts {
                    is_closed: true,
                    ..large
                }),
                skip(SkipReason::NodeUnusable)
            );
            assert_eq!(
                judge(Facts {
                    has_write_error: true,
                    ..large
                }),
                skip(SkipReason::NodeUnusable)
            );
        }
    }

    #[test]
    fn a_failure_leaves_the_next_one_to_the_timer_which_forces_it() {
        let mut snapshots = Snapshots::new(Kind::Stream);
        let large = grown(100_000, 9 * MIB);
        assert_eq!(snapshots.judge(SnapshotTrigger::Timer, &large), TAKE);
        assert_eq!(snapshots.failed(), Some(TIMER_AFTER_FAILURE));
        assert_eq!(
            snapshots.judge(SnapshotTrigger::Drained, &large),
            skip(SkipReason::WaitsForTimer)
        );
        assert_eq!(snapshots.judge(SnapshotTrigger::Timer, &large), FORCE);
        let writing = Facts {
            is_in_progress: true,
            ..large
        };
        assert_eq!(
            snapshots.judge(SnapshotTrigger::Timer, &writing),
            skip(SkipReason::InProgress)
        );
        let waits: Vec<_> = (0..4).map(|_| snapshots.failed()).collect();
        assert_eq!(waits, [None; 4]);
        assert_eq!(snapshots.judge(SnapshotTrigger::Timer, &large), FORCE);
        snapshots.installed();
        assert_eq!(
            snapshots.judge(SnapshotTrigger::Drained, &grown(65_536, 1)),
            TAKE
        );
    }

    #[test]
    fn a_shutdown_takes_it_whatever_happened_before() {
        let mut snapshots = Snapshots::new(Kind::Consumer);
        snapshots.failed();
        let busy = Facts {
            is_in_progress: true,
            ..grown(1, 1)
        };
        assert_eq!(snapshots.judge(SnapshotTrigger::Shutdown, &busy), FORCE);
        crate::mutation::set(Some(crate::mutation::Mutation::SkipShutdownSnapshot));
        assert_eq!(
            snapshots.judge(SnapshotTrigger::Shutdown, &busy),
            skip(SkipReason::WaitsForTimer)
        );
        crate::mutation::set(None);
    }
}
